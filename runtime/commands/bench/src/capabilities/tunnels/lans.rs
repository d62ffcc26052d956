//! Datagrams between two devices without nodes, each on a LAN that a box serves.

use super::load::Load;
use super::{RATE, READY_TIMEOUT, SMALL, TO, added, carried, connected};
use crate::{Folder, Hosts, Report};

use std::time::{Duration, Instant};
use synod_api::MeInfo;
use synod_cli::Failure;
use synod_tunnels::{TunnelInfo, TunnelRequest};

/// The hosts that are boxes, and those that are devices.
const BOXES: [usize; 2] = [0, 1];
const DEVICES: [usize; 2] = [2, 3];
/// The number of the first node, whose folder no earlier one has used.
const FIRST_NODE: usize = 10;

pub(super) async fn run(
    time: Duration,
    folder: &Folder,
    report: &mut Report,
) -> Result<(), Failure> {
    let hosts = Hosts::create(BOXES.len() + DEVICES.len())?;
    let (segment, mut floor) = {
        let (sender, member) = (hosts.sender(DEVICES[0])?, hosts.member(DEVICES[1], TO)?);
        let load = Load { sender: &sender, member: &member, to: TO };
        (load.max_rate(SMALL, time)?, load.send(SMALL, RATE, time * 2)?.times)
    };
    report.figure(
        "floor: two devices on one segment, 100 bytes, all arrive",
        segment,
        "datagrams/s",
    )?;

    let (mut nodes, mut ids) = (Vec::new(), Vec::new());
    for (n, device) in BOXES.into_iter().zip(DEVICES) {
        hosts.put_behind(device, n)?;
        let node = hosts.numbered_node(folder, n, FIRST_NODE + n)?;
        let me: MeInfo = node.client.get("/v1/peers/id").await?;
        ids.push(me.peer);
        nodes.push(node);
    }
    let (lans, aliases) = (vec!["lan".to_owned()], vec!["192.168.1.224/28".to_owned()]);
    let request =
        TunnelRequest { lans, aliases, peers: ids, open: false, ..carried("lans", TO, "auto") };
    for node in &nodes {
        let _: TunnelInfo = node.client.post("/v1/tunnels", &request).await?;
    }
    connected(&nodes, true).await?;
    let (sender, member) = (hosts.sender(DEVICES[0])?, hosts.member(DEVICES[1], TO)?);
    let (load, started) = (Load { sender: &sender, member: &member, to: TO }, Instant::now());
    while load.burst(SMALL, 1)?.arrived == 0 {
        if started.elapsed() > READY_TIMEOUT {
            return Err(Failure::error("no datagram arrives through the tunnel between the LANs"));
        }
    }
    let rate = load.max_rate(SMALL, time)?;
    report.figure("between two LANs, 100 bytes, all arrive", rate, "datagrams/s")?;
    report.figure("  of one segment's", rate / segment, "times")?;
    let mut times = load.send(SMALL, RATE, time * 2)?.times;
    report.latencies("between two LANs, 1,000 a second", &mut times)?;
    added(report, &mut times, &mut floor)?;
    for node in nodes {
        node.stop().await?;
    }
    Ok(())
}
