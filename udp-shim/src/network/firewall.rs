//! Checks whether a firewall blocks multicast on `lo`. All that a tunnel captures and delivers goes that way, so a
//! firewall that drops unknown traffic even on `lo` blocks all of it.

use super::beacon::BEACON_PORT;
use crate::join::{Join, JoinError, MAX_DATAGRAM_BYTES};
use crate::spec::{Interface, JoinSpec};
use std::io;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::time::{Duration, Instant};

/// How long to wait for a datagram that was sent on `lo`.
const TIMEOUT: Duration = Duration::from_millis(300);

/// Sends a datagram to a group on `lo`, at the port of beacons. Returns a description of the problem if it does not
/// arrive.
pub fn loopback_problem(group: Ipv4Addr) -> Result<Option<String>, JoinError> {
    let kernel = |call| move |source| JoinError::Kernel { call, source };
    let to = SocketAddrV4::new(group, BEACON_PORT);
    let join = Join::open(&JoinSpec::new(to, Interface::Name("lo".into())))?;
    let sender = join.spec().voice()?;
    sender.set_multicast_ttl_v4(0).map_err(kernel("setting IP_MULTICAST_TTL"))?;
    // Other processes may do the same check now. The source port identifies this one's datagram.
    let port = sender.local_addr().map_err(kernel("asking for a port"))?.port();
    let shut = |how, rule| {
        Ok(Some(format!(
            "a firewall of this host {how} what is sent on lo: nothing that a tunnel carries is \
             heard here; let it accept what goes out and comes in by lo (`nft insert rule inet \
             filter {rule} lo accept`, with your firewall's table and chain)"
        )))
    };
    match sender.send_to(b"", to) {
        Err(e) if e.kind() == io::ErrorKind::PermissionDenied => {
            return shut("refuses", "output oifname");
        }
        sent => sent.map_err(kernel("sending on lo"))?,
    };
    let (mut buffer, deadline) = (Box::new([0; MAX_DATAGRAM_BYTES]), Instant::now() + TIMEOUT);
    loop {
        let remaining = deadline.saturating_duration_since(Instant::now());
        let received =
            join.recv(&mut buffer, Some(remaining)).map_err(kernel("receiving on lo"))?;
        match received {
            None => return shut("drops", "input iifname"),
            Some(received) if received.source.port() == port => return Ok(None),
            Some(_) => {}
        }
    }
}
