//! The task of one LAN: it follows the interface, reads its frames, and sends beacons.

use super::kernel::open_port;
use super::options::outside;
use super::state::{Lans, Trouble};
use super::tapping::Tap;
use parking_lot::MutexGuard;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddrV4};
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};
use synod_bridge::PeerId;
use synod_net::signature::is_signed_by;
use synod_space::Links;
use synod_udp_shim::network::BEACON_PORT;
use synod_udp_shim::network::lan::{Frames, Port, TapSpec, lan_interface};
use synod_udp_shim::network::monitor::Monitor;
use synod_udp_shim::site::{
    AddressRange, Format, Frame, LanInterface, Mac, Packet, Parser, Site, SiteBeacon, Way,
    segment_frame,
};
use synod_udp_shim::tunnel::segment::BEACON_INTERVAL;
use synod_udp_shim::tunnel::{Carried, Groups, Reason};
use tokio::task::{spawn_blocking, yield_now};
use tokio::time::{MissedTickBehavior, interval, sleep};

const TICK: Duration = Duration::from_millis(50);
/// How often the interface is looked up.
const LOOKUP_INTERVAL: Duration = Duration::from_millis(500);
/// Beacons that are verified in that time, at most, since each verification takes time.
const MAX_VERIFIED: u32 = 256;
/// How long a box that is no peer is named after its last beacon.
const STRANGER_TIME: Duration = Duration::from_secs(5);

/// What the task of a LAN knows.
pub(super) struct Serving {
    pub(super) lans: Arc<Lans>,
    pub(super) lan: usize,
    pub(super) name: String,
    pub(super) range: Option<AddressRange>,
    pub(super) groups: Groups,
    pub(super) monitor: Option<Arc<Monitor>>,
    /// The node's boot number, and the number of beacons that this task has sent.
    pub(super) number: (u64, u64),
}

/// An interface with its sockets.
pub(super) type Opened = (LanInterface, Port);

/// What is kept while the sockets of a LAN are read.
#[derive(Default)]
struct Reading {
    parser: Parser,
    batch: Batch,
    verified: u32,
    stranger: Option<Instant>,
    told_hosts: Option<Instant>,
}

/// The datagrams that are sent to the peers together.
#[derive(Default)]
struct Batch {
    /// Each has its payload in `bytes`.
    datagrams: Vec<(Way, Mac, Carried<'static>, Range<usize>)>,
    bytes: Vec<u8>,
}

impl Batch {
    fn push(&mut self, way: Way, mac: Mac, Carried { source, ttl, bytes, .. }: Carried<'_>) {
        let (Way::Everywhere(to) | Way::Peer(_, to), start) = (way, self.bytes.len());
        self.bytes.extend_from_slice(bytes);
        self.datagrams.push((
            way,
            mac,
            Carried { source, to, ttl, bytes: &[] },
            start..self.bytes.len(),
        ));
    }

    fn iter(&self) -> impl Iterator<Item = (Way, Mac, Carried<'_>)> {
        self.datagrams.iter().map(|(way, mac, one, payload)| {
            (*way, *mac, Carried { bytes: &self.bytes[payload.clone()], ..*one })
        })
    }
}

impl Serving {
    /// Opens the sockets. The error says why the LAN cannot be used now.
    pub(super) async fn open(&self) -> Result<Opened, String> {
        let ipv4 = |address| match address {
            IpAddr::V4(address) => Some(address),
            IpAddr::V6(_) => None,
        };
        let groups = self.groups.ranges().into_iter().map(|range| range.ends());
        let groups =
            groups.filter_map(|(first, last)| AddressRange::new(ipv4(first)?, ipv4(last)?));
        let ranges = groups.chain(self.range).collect();
        let (name, monitor, groups) =
            (self.name.clone(), self.monitor.clone(), self.groups.groups().to_vec());
        let open = move || {
            let interface = lan_interface(&name)?;
            let has_ipv6 = groups.iter().any(IpAddr::is_ipv6);
            let spec = TapSpec { interface: interface.index, ranges, has_ipv6, hears_all: false };
            let port = open_port(monitor.as_deref(), &spec, &groups)
                .map_err(|why| format!("{name}: {why}"))?;
            Ok((interface, port))
        };
        spawn_blocking(open).await.map_err(|e| e.to_string())?
    }

    /// Serves the LAN whenever its interface can be used, until the tunnel is closed.
    pub(super) async fn run(mut self, mut opened: Result<Opened, String>) {
        loop {
            let trouble = match opened {
                Ok((interface, port)) => {
                    let misfit =
                        self.range.and_then(|range| outside(&self.name, &interface, range));
                    self.lans.set_trouble(Trouble::Interface(self.lan), misfit);
                    let port = Arc::new(port);
                    self.set(Some((interface.clone(), Arc::clone(&port))));
                    let ended = self.serve(&interface, &port).await;
                    self.set(None);
                    ended.err().map(|e| format!("{}: {e}", self.name))
                }
                Err(why) => Some(why),
            };
            if let Some(why) = trouble {
                let text = format!("a LAN is not served, and is tried again: {why}");
                self.lans.set_trouble(Trouble::Interface(self.lan), Some(text));
                sleep(LOOKUP_INTERVAL).await;
            }
            opened = self.open().await;
        }
    }

    fn set(&self, opened: Option<(LanInterface, Arc<Port>)>) {
        let (interface, port) = opened.unzip();
        *self.lans.ports[self.lan].lock() = port;
        let mut site = self.lans.site();
        site.set_interface(self.lans.shared.now(), self.lan, interface);
        self.lans.finish(site);
    }

    /// Returns when the interface has changed.
    async fn serve(&mut self, interface: &LanInterface, port: &Port) -> io::Result<()> {
        let (wire, taken) = (Tap::new(port.wire())?, Tap::new(port.taken())?);
        let (mut frames, mut reading, mut dropped) = (Frames::default(), Reading::default(), 0);
        let (mut ticks, mut lookups) = (interval(TICK), interval(LOOKUP_INTERVAL));
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        lookups.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            let (tap, is_taken) = tokio::select! {
                ready = wire.readable() => ready.map(|()| (&wire, false))?,
                ready = taken.readable() => ready.map(|()| (&taken, true))?,
                _ = ticks.tick() => {
                    self.tick(port, &mut reading);
                    continue;
                }
                _ = lookups.tick() => {
                    let before = std::mem::replace(&mut dropped, port.dropped());
                    self.lans.shared.count_drops(Reason::Kernel, dropped.wrapping_sub(before).into());
                    reading.verified = 0;
                    if reading.stranger.take_if(|at| at.elapsed() >= STRANGER_TIME).is_some() {
                        self.lans.set_trouble(Trouble::Stranger(self.lan), None);
                    }
                    if lan_interface(&self.name).as_ref() != Ok(interface) {
                        return Ok(());
                    }
                    continue;
                }
            };
            if tap.receive(&mut frames) {
                self.handle(&frames, is_taken, &mut reading);
                // The tasks that write to the peers share this thread.
                yield_now().await;
            }
        }
    }

    fn tick(&mut self, port: &Port, reading: &mut Reading) {
        let Some(net) = self.lans.shared.net() else { return };
        let mut site = self.lans.site();
        let beacon = site.tick(
            self.lans.shared.now(),
            self.lan,
            self.lans.is_cut_off.load(Ordering::Relaxed),
        );
        if let Some(beacon) = beacon {
            self.number.1 += 1;
            let (tunnel, id) = (self.lans.shared.name().to_owned(), net.me().to_bytes());
            let beacon = SiteBeacon { tunnel, id, number: self.number, ..beacon };
            let signed = |format| {
                let part = beacon.signed_part(format);
                [&part[..], &net.sign(&part)[..]].concat()
            };
            let say = |to, bytes: &[u8]| {
                port.send_frame(&segment_frame(
                    beacon.mac,
                    beacon.address,
                    SocketAddrV4::new(to, BEACON_PORT),
                    bytes,
                ));
            };
            // A box that reads both versions takes the second for a repetition. Nodes of 0.3.0 read only the second.
            if site.has_company(self.lans.shared.now(), self.lan) {
                say(Ipv4Addr::BROADCAST, &signed(Format::Ids));
            }
            let bytes = signed(Format::Addresses);
            // No switch keeps a broadcast from another box, whatever groups that has joined.
            say(Ipv4Addr::BROADCAST, &bytes);
            // Hosts that have the tunnel themselves listen at its first group.
            let is_due = reading.told_hosts.is_none_or(|at| at.elapsed() >= BEACON_INTERVAL / 2);
            if let Some(group) =
                self.groups.ipv4().first().filter(|_| beacon.is_forwarder && is_due)
            {
                say(*group, &bytes);
                reading.told_hosts = Some(Instant::now());
            }
        }
        self.add_waited(&mut site, &mut reading.batch);
        self.send(site, Instant::now(), &mut reading.batch);
    }

    fn handle(&self, frames: &Frames, is_taken: bool, reading: &mut Reading) {
        let (Self { lans, lan, .. }, at, now) = (self, Instant::now(), self.lans.shared.now());
        let mut site = lans.site();
        let mut parser = std::mem::take(&mut reading.parser);
        for frame in frames.iter() {
            // A rule has changed the destination of what is taken, and it has been on no wire.
            let frame = Frame { is_intact: frame.is_intact || is_taken, ..frame };
            parser.parse(now, frame, |packet| {
                let (mac, datagram) = match packet {
                    Packet::Arp(arp) => {
                        site.heard_arp(now, *lan, arp);
                        return self.add_waited(&mut site, &mut reading.batch);
                    }
                    Packet::Damaged => return lans.shared.count_drops(Reason::Malformed, 1),
                    // Those of hosts are not carried either: nodes of other sites would take these for neighbours.
                    Packet::Udp(_, one) if one.to.port() == BEACON_PORT => {
                        return self.heard_beacon(&mut site, one.bytes, reading);
                    }
                    Packet::Udp(mac, datagram) => (mac, datagram),
                };
                let way = match is_taken {
                    true => site.taken(now, *lan, &datagram),
                    false => site.captured(now, (*lan, mac), &datagram),
                };
                self.add(way, mac, datagram, &mut reading.batch);
            });
        }
        reading.parser = parser;
        self.send(site, at, &mut reading.batch);
    }

    fn add(
        &self,
        way: Result<Option<Way>, Reason>,
        mac: Mac,
        datagram: Carried<'_>,
        batch: &mut Batch,
    ) {
        match way {
            Ok(Some(way)) => batch.push(way, mac, datagram),
            Ok(None) => {}
            Err(reason) => self.lans.shared.count_drops(reason, 1),
        }
    }

    /// Adds the datagrams that have waited until their devices were known.
    fn add_waited(&self, site: &mut Site, batch: &mut Batch) {
        for (mac, waited) in site.take_waited(self.lan) {
            let way = site.captured(self.lans.shared.now(), (self.lan, mac), &waited.carried());
            self.add(way, mac, waited.carried(), batch);
        }
    }

    /// Sends a batch to the peers and to the box's other LANs, and empties it.
    fn send(&self, site: MutexGuard<'_, Site>, at: Instant, batch: &mut Batch) {
        let (Self { lans, lan, .. }, now) = (self, self.lans.shared.now());
        let visitors: Vec<_> = site.visitors().map(|(peer, _)| peer).collect();
        let (mut for_all, mut for_one, mut relayed) = (Vec::new(), Vec::new(), Vec::new());
        for (way, mac, one) in batch.iter() {
            let translated = |is_wanted: bool| {
                is_wanted
                    .then(|| site.for_visitors(now, *lan, &one, &mut lans.slots.lock()))
                    .flatten()
            };
            match way {
                Way::Peer(peer, _) => {
                    for_one.push((peer, one, translated(visitors.contains(&peer))))
                }
                Way::Everywhere(_) => {
                    let translated = translated(!visitors.is_empty());
                    if translated.is_some() {
                        for_one
                            .extend(visitors.iter().map(|peer| (*peer, one, translated.clone())));
                    }
                    for_all.push((one, translated.is_some()));
                    relayed.extend(site.relayed(
                        now,
                        (*lan, mac),
                        Carried { ttl: lans.ttl.unwrap_or(one.ttl), ..one },
                    ));
                }
            }
        }
        let idle = site.idle_boxes();
        // The notice of a new device comes before its datagrams.
        lans.finish(site);
        for run in for_all.chunk_by(|one, other| one.1 == other.1) {
            let but = [&idle[..], if run[0].1 { &visitors } else { &[] }].concat();
            lans.shared.send_to_all(at, &but, run.iter().map(|(one, _)| *one));
        }
        for (peer, one, translated) in for_one {
            lans.shared.send_to_one(
                at,
                peer,
                &Carried { bytes: translated.as_deref().unwrap_or(one.bytes), ..one },
            );
        }
        lans.send(relayed);
        batch.datagrams.clear();
        batch.bytes.clear();
    }

    fn heard_beacon(&self, site: &mut Site, bytes: &[u8], reading: &mut Reading) {
        let shared = &self.lans.shared;
        let Some((beacon, part, signature)) = SiteBeacon::read(bytes) else { return };
        if beacon.tunnel != shared.name() {
            return site.heard_stranger(shared.now(), self.lan, &beacon);
        }
        if reading.verified >= MAX_VERIFIED {
            return;
        }
        reading.verified += 1;
        let signer = PeerId::from_bytes(&beacon.id)
            .ok()
            .filter(|_| is_signed_by(&beacon.id, part, signature));
        match signer {
            Some(peer) if shared.allows(peer) => site.heard_beacon(shared.now(), self.lan, beacon),
            // Anybody on the LAN could silence this box if it gave way to a stranger.
            Some(peer) if shared.net().is_some_and(|net| net.me() != peer) => {
                site.heard_stranger(shared.now(), self.lan, &beacon);
                let text = format!(
                    "{} on {} also serves a tunnel of this name, and is no peer of this one, so devices may hear \
                     everything twice: remove the tunnel there, or let {peer} take part, by --space or --peer",
                    beacon.address, self.name
                );
                reading.stranger = Some(Instant::now());
                self.lans.set_trouble(Trouble::Stranger(self.lan), Some(text));
            }
            _ => {}
        }
    }
}
