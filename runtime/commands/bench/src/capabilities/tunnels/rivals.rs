//! The programs that the tunnel is compared with in the same run: a relay by `socat`, and stock SWI-Prologs.

use crate::{Folder, Hosts, Process};
use std::io::{BufRead, BufReader};
use std::net::SocketAddrV4;
use std::process::Stdio;
use std::time::{Duration, Instant};
use synod_cli::Failure;

const PAXOS: &str = include_str!("paxos.pl");
/// The number of SWI-Prologs, each on a host of its own.
pub(crate) const QUORUM: usize = 3;
/// How often the key is set, including 50 times to warm up.
const SETS: usize = 1050;
/// The port between the two halves of the relay.
const RELAY_PORT: u16 = 30_005;
const PAXOS_TIMEOUT: Duration = Duration::from_secs(300);

/// The two ways to relay with socat.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Relay {
    /// One direction, with a single process: the fastest load.
    OneWay,
    /// A process for each datagram, which also returns replies, as in socat's manual.
    Answered,
}

/// Starts the two halves of a relay, which carries datagrams to a group from the first host to the second.
pub(crate) fn relay(hosts: &Hosts, to: SocketAddrV4, how: Relay) -> Result<Vec<Process>, Failure> {
    let (group, port) = (to.ip(), to.port());
    let mut halves = Vec::new();
    let (from, other) = (Hosts::address(0), Hosts::address(1));
    let (one_way, receive, fork) = match how {
        Relay::OneWay => (&["-u"][..], "UDP4-RECV", ""),
        Relay::Answered => (&[][..], "UDP4-RECVFROM", ",fork"),
    };
    let member = format!("bind={group},reuseaddr,ip-add-membership={group}:{from}");
    let first =
        [format!("{receive}:{port},{member}{fork}"), format!("UDP4-SENDTO:{other}:{RELAY_PORT}")];
    let second = [
        format!("{receive}:{RELAY_PORT}{fork}"),
        format!("UDP4-DATAGRAM:{group}:{port},ip-multicast-if={other},ip-multicast-ttl=0"),
    ];
    for (n, ends) in [first, second].into_iter().enumerate() {
        let mut command = hosts.command(n, "socat".as_ref());
        command.args(one_way).args(["-b", "65507"]).args(ends).stdout(Stdio::null());
        halves.push(Process::rival(&mut command)?);
    }
    Ok(halves)
}

/// The rate at which one of three stock SWI-Prologs sets a key, or its output if that is something else.
pub(crate) fn paxos(hosts: &Hosts, folder: &Folder) -> Result<Result<f64, String>, Failure> {
    let failed = |e: std::io::Error| Failure::error(format!("swipl: {e}"));
    let path = folder.path().join("paxos.pl");
    std::fs::write(&path, PAXOS).map_err(failed)?;
    let mut all = Vec::new();
    for n in 0..QUORUM {
        let goal = match n + 1 {
            QUORUM => format!("lead({n},{SETS})"),
            _ => format!("serve({n})"),
        };
        let mut command = hosts.command(n, "swipl".as_ref());
        command.args(["-q", "-g", &goal, "-t", "halt"]).arg(&path);
        all.push(Process::rival(command.stdout(Stdio::piped()).stderr(Stdio::null()))?);
        let Some(stdout) = all[n].0.stdout.take() else { continue };
        let started = Instant::now();
        for line in BufReader::new(stdout).lines() {
            let line = line.map_err(failed)?;
            if let Some(rate) = line.strip_prefix("rate(").and_then(|rest| rest.strip_suffix(')')) {
                return Ok(rate.parse().map_err(|_| line.clone()));
            }
            if line.starts_with("failed") {
                return Ok(Err(line));
            }
            if n + 1 < QUORUM && line == "ready" {
                break;
            }
            if started.elapsed() > PAXOS_TIMEOUT {
                break;
            }
        }
    }
    Ok(Err("it said nothing".to_owned()))
}
