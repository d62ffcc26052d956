//! Listens on a LAN for a while, and tells what a tunnel could carry there.

use crate::lan::{Tap, open_port};
use crate::presets::{PRESETS, Preset};
use crate::types::{Scan, ScanRequest, Scanned};
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};
use synod_api::{Code, ErrorBody, error};
use synod_udp_shim::network::BEACON_PORT;
use synod_udp_shim::network::lan::{Frames, TapSpec, lan_interface};
use synod_udp_shim::network::monitor::Monitor;
use synod_udp_shim::site::{AddressRange, DHCP, LanInterface, Packet, Parser};
use synod_udp_shim::tunnel::Carried;
use tokio::task::{spawn_blocking, yield_now};
use tokio::time::timeout;

const TIME: Duration = Duration::from_secs(10);
const MAX_TIME: Duration = Duration::from_secs(600);
/// Destinations, and senders of each, that are listed, at most.
const MAX_DESTINATIONS: usize = 1024;
const MAX_SENDERS: usize = 256;

pub(super) async fn scan(
    monitor: Option<Arc<Monitor>>,
    request: ScanRequest,
) -> Result<Scan, ErrorBody> {
    let time = request.time_ms.map_or(TIME, Duration::from_millis);
    if time > MAX_TIME {
        return Err(error(Code::BadRequest, "--time: a scan takes at most 10 minutes"));
    }
    let failed = |why: String| error(Code::Multicast, format!("--lan: {why}"));
    let interface = lan_interface(&request.lan).map_err(failed)?;
    let ranges =
        Vec::from_iter(AddressRange::new([224, 0, 0, 0].into(), [239, 255, 255, 255].into()));
    let spec = TapSpec { interface: interface.index, ranges, has_ipv6: true, hears_all: true };
    // A switch that snoops sends only the groups that were joined.
    let groups: Vec<IpAddr> = PRESETS.iter().filter_map(|it| it.group).map(IpAddr::V4).collect();
    let groups = Vec::from_iter(std::collections::BTreeSet::from_iter(groups));
    let opened = spawn_blocking(move || open_port(monitor.as_deref(), &spec, &groups)).await;
    let port = opened.map_err(|e| error(Code::Internal, e.to_string()))?.map_err(failed)?;
    let tap = Tap::new(port.wire()).map_err(|e| failed(e.to_string()))?;
    let (mut frames, mut parser, started) = (Frames::default(), Parser::default(), Instant::now());
    let mut tally = Tally::default();
    let listen = async {
        while tap.readable().await.is_ok() {
            let are_new = tap.receive(&mut frames);
            for frame in frames.iter().filter(|_| are_new) {
                parser.parse(started.elapsed(), frame, |packet| {
                    if let Packet::Udp(_, datagram) = packet {
                        tally.add(&interface, &datagram);
                    }
                });
            }
            yield_now().await;
        }
    };
    drop(timeout(time, listen).await);
    Ok(Scan { seen: tally.seen.into_values().collect(), is_complete: !tally.is_cut })
}

#[derive(Default)]
struct Tally {
    seen: BTreeMap<SocketAddr, Scanned>,
    is_cut: bool,
}

impl Tally {
    fn add(&mut self, interface: &LanInterface, Carried { source, to, .. }: &Carried<'_>) {
        let (port, sender) = (to.port(), source.ip());
        let (group, preset) = match to.ip() {
            IpAddr::V4(ip) if ip.is_multicast() => (ip.into(), Preset::of(ip, port)),
            IpAddr::V4(ip)
                if (ip.is_broadcast() || interface.is_broadcast(ip)) && !DHCP.contains(&port) =>
            {
                (Ipv4Addr::BROADCAST.into(), Preset::of(Ipv4Addr::BROADCAST, port))
            }
            IpAddr::V4(_) => return,
            group => (group, None),
        };
        let to = SocketAddr::new(group, port);
        if port == BEACON_PORT || port == 0 {
            return;
        }
        if self.seen.len() >= MAX_DESTINATIONS && !self.seen.contains_key(&to) {
            self.is_cut = true;
            return;
        }
        let preset = preset.map(|preset| preset.name.to_owned());
        let new = Scanned { group, port, datagrams: 0, senders: Vec::new(), preset };
        let seen = self.seen.entry(to).or_insert(new);
        seen.datagrams += 1;
        match seen.senders.binary_search(&sender) {
            Err(_) if seen.senders.len() >= MAX_SENDERS => self.is_cut = true,
            Err(at) => seen.senders.insert(at, sender),
            Ok(_) => {}
        }
    }
}
