//! A stream of 8 Mbit/s over a link with a round trip of 40 ms that loses 1 % of its packets.

use super::load::Load;
use super::{RATE, TO, carried, connected};
use crate::{Folder, Hosts, Impairment, Report};
use serde_json::{Value, json};
use std::net::SocketAddrV4;
use std::time::Duration;
use synod_cli::Failure;

const LINK: Impairment =
    Impairment { delay: Duration::from_millis(20), loss: 0.01, bits_per_second: None };
const BYTES: usize = 1000;
/// The stream lasts so many times as long as other loads, since TCP's buffers hide the first seconds.
const LONGER: u32 = 5;
/// The number of the first node, whose folder no earlier one has used.
const FIRST_NODE: usize = 20;

pub(super) async fn run(
    time: Duration,
    folder: &Folder,
    report: &mut Report,
) -> Result<(), Failure> {
    let hosts = Hosts::create(3)?;
    hosts.stop_multicast()?;
    let _link = hosts.impair([0, 1], 2, LINK)?;
    let (sender, member) = (hosts.sender(0)?, hosts.member(1, TO)?);
    let mut measure = |name: &str, to: SocketAddrV4| -> Result<(), Failure> {
        let mut sent =
            Load { sender: &sender, member: &member, to }.send(BYTES, RATE, time * LONGER)?;
        let arrived = 100.0 * sent.arrived as f64 / sent.sent.max(1) as f64;
        report.figure(&format!("{name}, arrive"), arrived, "%")?;
        report.latencies(name, &mut sent.times)
    };
    measure("floor: plain UDP on a lossy link", SocketAddrV4::new(Hosts::address(1), TO.port()))?;
    let node = |n: usize| hosts.numbered_node(folder, n, FIRST_NODE + n);
    let nodes = [node(0)?, node(1)?];
    for (carry, name) in [("auto", "8 Mbit/s on that link"), ("streams", "the same by streams")] {
        for node in &nodes {
            let _: Value = node.client.post("/v1/tunnels", &carried("lossy", TO, carry)).await?;
        }
        connected(&nodes, carry == "auto").await?;
        measure(name, TO)?;
        for node in &nodes {
            let _: Value = node.client.post("/v1/tunnels/lossy/remove", &json!({})).await?;
        }
    }
    for node in nodes {
        node.stop().await?;
    }
    Ok(())
}
