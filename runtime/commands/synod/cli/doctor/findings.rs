//! The findings of `synod doctor`: whether each measured value is good, and what to do if not.

use std::collections::BTreeSet;
use std::io::{self, ErrorKind};
use std::time::Duration;
use synod_api::{Finding, KnownPeer, MonitorInfo, SpaceInfo};
use synod_cli::table::bytes;
use synod_node::{CLOSED, JOINING};
use synod_prolog::NoSwi;
use synod_prolog::frame::Swi;

pub(super) const OK: &str = Finding::OK;
const WARN: &str = Finding::WARN;
pub(super) const BAD: &str = Finding::BAD;

/// Failed dials of a peer that take more bytes than this are told by their causes alone.
const LONG_DIALS: usize = 400;
/// Each write waits for one `fdatasync`, so users notice when it takes longer than this.
const SLOW_SYNC: Duration = Duration::from_millis(10);
/// With such a disk leaders lose their followers.
const BAD_SYNC: Duration = Duration::from_millis(100);
/// Room above `--min-free` that is always enough. For a small `--min-free`, three times that is.
const ENOUGH_ROOM: u64 = 768 << 20;
/// The default of `--min-free`, below which the node refuses writes.
const DEFAULT_MIN_FREE: u64 = 256 << 20;
/// With less a disk is full, whatever `--min-free` says.
const NO_SPACE: u64 = 1 << 20;
/// Each connection, engine and segment of a log needs a file descriptor.
const FEW_FILES: u64 = 4096;
const TOO_FEW_FILES: u64 = 256;
/// Milliseconds without a head. Voters publish one each second.
const OBSERVED_LATE: u64 = 5_000;
/// Milliseconds between clocks that make times in logs hard to compare.
const CLOCK_OFF: i64 = 1_000;
/// Milliseconds between clocks that make the expiry of tickets unreliable.
const CLOCK_WRONG: i64 = 60_000;
/// `CAP_NET_ADMIN` and `CAP_NET_RAW` (capabilities(7)).
const NET_ADMIN: u64 = 1 << 12;
const NET_RAW: u64 = 1 << 13;

fn mend(text: impl Into<String>) -> Option<String> {
    Some(text.into())
}

/// A node needs no SWI-Prolog. An agent that does says so when it starts.
pub(super) fn engines(swi: Result<Swi, NoSwi>) -> Finding {
    let found = match swi {
        Ok(swi) => format!("scryer, and swi ({})", swi.library),
        Err(why) => format!("scryer; {why}"),
    };
    Finding::new("engines", OK, found, None)
}

pub(super) fn no_folder(folder: &str) -> Finding {
    let how = mend(format!("synod up --data {folder} makes it"));
    Finding::new("data folder", WARN, format!("{folder} is not there yet"), how)
}

pub(super) fn folder(
    folder: &str,
    is_dir: bool,
    mode: u32,
    unwritable: Option<io::Error>,
) -> Finding {
    let what = "data folder";
    if !is_dir {
        let how = mend("name another one with --data DIR");
        return Finding::new(what, BAD, format!("{folder} is not a folder"), how);
    }
    if let Some(why) = unwritable {
        let how = mend(match why.kind() {
            ErrorKind::PermissionDenied => {
                format!("it has to belong to the node's user: chown -R USER {folder}")
            }
            ErrorKind::StorageFull | ErrorKind::QuotaExceeded => {
                format!("make room: bytes, inodes (df -i {folder}) or a quota are used up")
            }
            _ => "look at the disk and how it is mounted, and at the system's log".to_owned(),
        });
        return Finding::new(what, BAD, format!("{folder} cannot be written: {why}"), how);
    }
    if mode & 0o022 != 0 {
        let how = mend(format!("chmod go-w {folder}"));
        return Finding::new(
            what,
            BAD,
            format!("{folder}: others may write it (mode {mode:04o})"),
            how,
        );
    }
    Finding::new(what, OK, folder, None)
}

pub(super) fn no_identity(file: &str) -> Finding {
    Finding::new(
        "identity",
        OK,
        format!("{file} is made when the node first takes part in a network"),
        None,
    )
}

pub(super) fn identity(read: Result<String, String>) -> Finding {
    match read {
        Ok(id) => Finding::new("identity", OK, id, None),
        // The error says what to do.
        Err(why) => Finding::new("identity", BAD, why, None),
    }
}

/// Evaluates the sorted times of writes.
pub(super) fn disk(times: Result<Vec<Duration>, String>) -> Finding {
    let what = "disk latency";
    let times = match times {
        Ok(times) if !times.is_empty() => times,
        Ok(_) => {
            return Finding::new(
                what,
                BAD,
                "no write was finished",
                mend("look at the system's log"),
            );
        }
        Err(why) => {
            let how = mend("look at the disk, and at the system's log");
            return Finding::new(
                what,
                BAD,
                format!("a file cannot be written and synced: {why}"),
                how,
            );
        }
    };
    let at = |percent: usize| times[(times.len() * percent / 100).min(times.len() - 1)];
    let ms = |time: Duration| time.as_secs_f64() * 1000.0;
    let (p50, p99) = (at(50), at(99));
    let found = format!("fdatasync p50 {:.2} ms, p99 {:.2} ms", ms(p50), ms(p99));
    let how = "each write waits for the disk once: put the data folder on a local SSD, not on a network's \
               or a shared disk";
    match p50 {
        p50 if p50 >= BAD_SYNC => Finding::new(what, BAD, found, mend(how)),
        p50 if p50 >= SLOW_SYNC || p99 >= BAD_SYNC => Finding::new(what, WARN, found, mend(how)),
        _ => Finding::new(what, OK, found, None),
    }
}

/// Evaluates the free space. `min_free` is that of the node, if it runs.
pub(super) fn free(free: Result<u64, String>, min_free: Option<u64>) -> Finding {
    let what = "free space";
    let kept = min_free.unwrap_or(DEFAULT_MIN_FREE).max(NO_SPACE);
    let low = kept.saturating_add(kept.saturating_mul(3).min(ENOUGH_ROOM));
    let how = mend(match min_free {
        Some(_) => {
            format!("make room: below the node's --min-free, {}, writes are refused", bytes(kept))
        }
        None => format!(
            "make room: below {} writes are refused, unless the node has a lower --min-free",
            bytes(kept)
        ),
    });
    match free {
        Err(why) => Finding::new(what, BAD, why, how),
        Ok(free) if free < kept => Finding::new(what, BAD, bytes(free), how),
        Ok(free) if free < low => Finding::new(what, WARN, bytes(free), how),
        Ok(free) => Finding::new(what, OK, bytes(free), None),
    }
}

/// Evaluates the soft and the hard limit of open files. `None` is no limit.
pub(super) fn open_files(limit: Option<u64>, most: Option<u64>) -> Finding {
    let what = "open files";
    let Some(limit) = limit else { return Finding::new(what, OK, "without limit", None) };
    let most = most.map_or_else(|| "unlimited".to_owned(), |most| most.to_string());
    let how = mend(format!("ulimit -n {most}, or LimitNOFILE= in the service's unit"));
    let found = format!("{limit} at most");
    match limit {
        limit if limit < TOO_FEW_FILES => Finding::new(what, BAD, found, how),
        limit if limit < FEW_FILES => Finding::new(what, WARN, found, how),
        _ => Finding::new(what, OK, found, None),
    }
}

pub(super) fn privileges(effective: u64) -> Finding {
    let what = "privileges";
    let missing: Vec<&str> = [("CAP_NET_ADMIN", NET_ADMIN), ("CAP_NET_RAW", NET_RAW)]
        .into_iter()
        .filter_map(|(name, bit)| (effective & bit == 0).then_some(name))
        .collect();
    if missing.is_empty() {
        return Finding::new(what, OK, "CAP_NET_ADMIN and CAP_NET_RAW, for tunnels", None);
    }
    let found =
        format!("no {}: tunnels that redirect do not work, all else does", missing.join(" and "));
    let how = "if you want them: setcap cap_net_admin,cap_net_raw+ep $(command -v synod)";
    Finding::new(what, WARN, found, mend(how))
}

/// Evaluates the privileges of a running node.
pub(super) fn node_privileges(monitor: Option<&MonitorInfo>) -> Finding {
    let what = "privileges";
    match monitor {
        None => {
            let found = "the node was started without CAP_NET_ADMIN and CAP_NET_RAW: tunnels that \
                 redirect do not work, all else does";
            let how = "if you want them: synod down; setcap cap_net_admin,cap_net_raw+ep \
                       $(command -v synod); synod up";
            Finding::new(what, WARN, found, mend(how))
        }
        Some(MonitorInfo { pid, ended: None }) => {
            let found = format!("held apart from the node, by process {pid}");
            Finding::new(what, OK, found, None)
        }
        Some(MonitorInfo { ended: Some(why), .. }) => {
            let found = format!(
                "the process that held them is gone: {why}. What is sent to the tunnels' groups on this host \
                 may be received by nobody"
            );
            Finding::new(what, BAD, found, mend("start the node again: synod down, synod up"))
        }
    }
}

pub(super) fn ports(tcp: Option<String>, udp: Option<String>) -> Finding {
    let what = "ports";
    let how = "a firewall or a sandbox forbids it: allow the node to listen, or name addresses with --listen";
    match (tcp, udp) {
        (None, None) => Finding::new(what, OK, "TCP and UDP ports can be listened on", None),
        (Some(why), _) => {
            Finding::new(what, BAD, format!("no TCP port can be listened on: {why}"), mend(how))
        }
        (None, Some(why)) => {
            let found = format!("no UDP port can be listened on, so no QUIC: {why}");
            Finding::new(what, WARN, found, mend(how))
        }
    }
}

pub(super) fn damaged_table(found: String) -> Finding {
    let how =
        mend("no data is lost: check this disk, and restart the node, which rebuilds the file");
    Finding::new("tables", BAD, found, how)
}

pub(super) fn nothing_left() -> Finding {
    Finding::new("network", OK, "no node has left anything in the kernel", None)
}

pub(super) fn no_node(data: &str) -> Finding {
    let how = mend(format!(
        "synod log verify --data {data} checks the logs; start it with: synod up --data {data}"
    ));
    Finding::new("node", WARN, "it does not run, so its logs and peers were not looked at", how)
}

pub(super) fn no_network() -> Finding {
    let how = mend("to join a network: synod space create NAME, or start the node with --listen");
    Finding::new("network", OK, "the node takes no part in a network", how)
}

/// Compares the clock with the last entry of all logs. Both are in microseconds since 1970; `last` is 0 if there is
/// none.
pub(super) fn clock(now: u64, last: u64) -> Finding {
    let behind = last.saturating_sub(now) / 1000;
    let how = mend(
        "set the clock, unless it is right and that of a leader was wrong: timedatectl set-ntp true",
    );
    match i64::try_from(behind).unwrap_or(i64::MAX) {
        behind if behind >= CLOCK_WRONG => {
            let found = format!("it is {} s behind the last entry of a log", behind / 1000);
            Finding::new("clock", BAD, found, how)
        }
        behind if behind >= CLOCK_OFF => {
            let found = format!("it is {} s behind the last entry of a log", behind / 1000);
            Finding::new("clock", WARN, found, how)
        }
        _ => Finding::new("clock", OK, "not behind any log", None),
    }
}

pub(super) fn clock_of(node: &str, ahead_ms: i64) -> Finding {
    let what = format!("clock of {node}");
    let found = format!("{:+.1} s against this one's", ahead_ms as f64 / 1000.0);
    let how = mend(format!("set this clock or that of {node}: timedatectl set-ntp true"));
    match ahead_ms.saturating_abs() {
        off if off >= CLOCK_WRONG => Finding::new(&what, BAD, found, how),
        off if off >= CLOCK_OFF => Finding::new(&what, WARN, found, how),
        _ => Finding::new(&what, OK, found, None),
    }
}

pub(super) fn warning(is_loss: bool, text: &str) -> Finding {
    Finding::new("node", if is_loss { BAD } else { WARN }, text, None)
}

pub(super) fn spaces(spaces: &[SpaceInfo]) -> Vec<Finding> {
    let is_closed = |space: &SpaceInfo| matches!(&*space.role, CLOSED | JOINING);
    let shared = spaces.iter().filter(|space| space.voters > 0 || is_closed(space));
    let judged = shared.map(|space| {
        if is_closed(space) || space.observed.is_some() {
            return observed_or_closed(space);
        }
        let what = format!("space {}", space.name);
        let found = format!("{} of {} voters reachable", space.voters_reachable, space.voters);
        let has_quorum = space.voters_reachable > space.voters / 2;
        let mut how = format!("synod space members --space {} shows who is missing", space.name);
        if !has_quorum {
            how += &format!(
                ". Nothing is written until they return; if they are lost for good, see synod space recover {}",
                space.name
            );
        }
        let how = mend(how);
        match &space.leader {
            Some(leader) if space.voters_reachable == space.voters => {
                Finding::new(&what, OK, format!("led by {leader}, {found}"), None)
            }
            Some(leader) if has_quorum => {
                Finding::new(&what, WARN, format!("led by {leader}, {found}"), how)
            }
            Some(leader) => Finding::new(&what, BAD, format!("led by {leader}, {found}"), how),
            None if has_quorum => {
                // A node that was removed, or whose disk is full, reaches the voters and follows none.
                let how = space.read_only.as_deref().unwrap_or(
                    "a link that went down counts as reachable for up to 6 s: run synod doctor \
                     again after that",
                );
                Finding::new(&what, BAD, format!("no leader is known, {found}"), mend(how))
            }
            None => Finding::new(&what, BAD, format!("no leader is known, {found}"), how),
        }
    });
    judged.collect()
}

/// Evaluates a space that is closed on this node or only observed, and so has no known leader.
fn observed_or_closed(space: &SpaceInfo) -> Finding {
    let what = format!("space {}", space.name);
    if let Some(why) = &space.read_only {
        let how = format!(
            "follow the advice in this finding, or run synod space leave {} and join again",
            space.name
        );
        return Finding::new(&what, BAD, why.clone(), mend(how));
    }
    let (age_ms, lag) = space.observed.map_or((0, 0), |observed| (observed.age_ms, observed.lag));
    let age = age_ms as f64 / 1000.0;
    let found = format!(
        "observed, {lag} commands behind what a voter said {age:.1} s ago, {} of {} voters reachable",
        space.voters_reachable, space.voters
    );
    let how = mend(format!("synod space members --space {} shows whom it can ask", space.name));
    match age_ms {
        _ if space.voters_reachable == 0 => Finding::new(&what, BAD, found, how),
        OBSERVED_LATE.. => Finding::new(&what, WARN, found, how),
        _ => Finding::new(&what, OK, found, None),
    }
}

pub(super) fn peer(peer: &KnownPeer, reached: Result<(), String>) -> Finding {
    let name = peer.node.as_deref().or(peer.peer.as_deref());
    let address = peer.addresses.first().map(|known| known.address.as_str());
    let what = format!("peer {}", name.or(address).unwrap_or("without a name"));
    match reached {
        Ok(()) => Finding::new(&what, OK, "reachable", None),
        Err(why) => {
            // Peers are wanted if a user has added them. Others come and go.
            let state = if peer.wanted { BAD } else { WARN };
            let id = peer.peer.as_deref().or(address).unwrap_or_default();
            let how = mend(format!(
                "is it running, and may this machine connect to it? If it is gone for good: synod peer rm {id}"
            ));
            Finding::new(&what, state, format!("not reachable: {}", briefly(why)), how)
        }
    }
}

/// Shortens a long list of failed dials, `ADDRESS: CAUSE; ...`, to its different causes.
fn briefly(dials: String) -> String {
    if dials.len() <= LONG_DIALS {
        return dials;
    }
    let causes = dials.split("; ").filter_map(|dial| dial.rsplit(": ").next());
    let causes: BTreeSet<&str> = causes.map(|cause| cause.trim_end_matches('.')).collect();
    format!("{} (synod peer log has the addresses)", Vec::from_iter(causes).join(", "))
}

pub(super) fn more_peers(more: usize) -> Finding {
    Finding::new("peers", OK, format!("{more} more are known and were not dialed"), None)
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_api::ObservedInfo;

    fn state(finding: Finding) -> String {
        // Each problem says what to do.
        assert!(finding.state == OK || finding.mend.is_some(), "{finding:?}");
        finding.state
    }

    #[test]
    fn a_disk_is_judged_by_its_latency() {
        let of = |ms: u64| disk(Ok(vec![Duration::from_millis(ms); 50]));
        assert_eq!(
            ["ok", "warn", "bad"],
            [of(1), of(10), of(100)].map(state).each_ref().map(|s| &**s)
        );
        assert_eq!(state(disk(Err("no".into()))), BAD);
        assert_eq!(state(disk(Ok(Vec::new()))), BAD);
        let mut times = vec![Duration::from_millis(1); 99];
        times.push(Duration::from_millis(200));
        assert_eq!(state(disk(Ok(times.clone()))), WARN, "one in a hundred is very slow");
        assert!(disk(Ok(times)).found.contains("p50 1.00 ms, p99 200.00 ms"));
    }

    #[test]
    fn a_clock_is_judged_by_the_log_and_by_others() {
        let day = 24 * 3600 * 1_000_000;
        assert_eq!(state(clock(2 * day, day)), OK);
        assert_eq!(state(clock(day, day + 2_000_000)), WARN);
        assert_eq!(state(clock(day, 2 * day)), BAD);
        assert_eq!(state(clock_of("beta", 500)), OK);
        assert_eq!(state(clock_of("beta", -2_000)), WARN);
        assert_eq!(state(clock_of("beta", -86_400_000)), BAD);
        assert_eq!(state(clock_of("beta", i64::MIN)), BAD);
    }

    #[test]
    fn privileges_belong_in_a_monitor() {
        let monitor = |ended: Option<&str>| MonitorInfo { pid: 7, ended: ended.map(str::to_owned) };
        assert_eq!(state(node_privileges(None)), WARN);
        assert_eq!(state(node_privileges(Some(&monitor(None)))), OK);
        let gone = node_privileges(Some(&monitor(Some("it has ended"))));
        assert!(gone.found.contains("it has ended"));
        assert_eq!(state(gone), BAD);
    }

    #[test]
    fn a_folder_that_others_may_write_is_bad() {
        assert_eq!(state(folder("/d", true, 0o700, None)), OK);
        assert_eq!(state(folder("/d", true, 0o755, None)), OK);
        assert_eq!(state(folder("/d", true, 0o777, None)), BAD);
        assert_eq!(state(folder("/d", false, 0o700, None)), BAD);
    }

    #[test]
    fn the_mend_of_a_folder_that_cannot_be_written_fits_the_reason() {
        for (kind, how) in [
            (ErrorKind::PermissionDenied, "chown"),
            (ErrorKind::StorageFull, "df -i /d"),
            (ErrorKind::ReadOnlyFilesystem, "mounted"),
        ] {
            let found = folder("/d", true, 0o700, Some(kind.into()));
            assert!(found.mend.as_ref().unwrap().contains(how), "{found:?}");
            assert_eq!(state(found), BAD);
        }
    }

    #[test]
    fn observed_and_closed_spaces_are_judged_without_a_leader() {
        let none = || Finding {
            what: String::new(),
            state: String::new(),
            found: String::new(),
            mend: None,
        };
        let of = |change: fn(&mut SpaceInfo)| {
            let observed = ObservedInfo {
                age_ms: 900,
                lag: 2,
                heads: 9,
                refused: 0,
                old: 0,
                fetched: 1,
                snapshots: 0,
            };
            let mut info = info("observer");
            (info.voters, info.voters_reachable, info.observed) = (3, 1, Some(observed));
            change(&mut info);
            spaces(&[info]).pop().unwrap_or_else(none)
        };
        let well = of(|_| {});
        assert!(well.found.contains("observed, 2 commands behind"), "{well:?}");
        assert_eq!(state(well), OK, "one reachable voter is enough");
        assert_eq!(state(of(|info| info.observed.as_mut().unwrap().age_ms = 6_000)), WARN);
        assert_eq!(state(of(|info| info.voters_reachable = 0)), BAD);
        assert_eq!(state(of(|info| info.read_only = Some("apart".into()))), BAD);
        let closed = of(|info| {
            (info.role, info.voters, info.observed) = (CLOSED.to_owned(), 0, None);
            info.read_only = Some("its log is damaged".into());
        });
        assert!(closed.found.contains("damaged"), "{closed:?}");
        assert!(
            closed.mend.as_ref().unwrap().starts_with("follow the advice in this finding, or ")
        );
        assert_eq!(state(closed), BAD);
    }

    fn info(role: &str) -> SpaceInfo {
        let text = format!(
            r#"{{"name": "s", "id": "", "role": "{role}", "term": 1, "voters": 0, "voters_reachable": 0,
            "index": 1, "facts": 0, "log_bytes": 0, "first": 1, "retain": "everything", "free_bytes": 0,
            "min_free_bytes": 0, "commands_per_s": 0.0, "proposals": 0, "max_proposals": 0,
            "proposal_bytes": 0, "max_proposal_bytes": 0, "refused": 0}}"#
        );
        serde_json::from_str(&text).unwrap()
    }

    #[test]
    fn limits_are_judged() {
        assert_eq!(state(open_files(None, None)), OK);
        assert_eq!(state(open_files(Some(1024), Some(4096))), WARN);
        assert!(open_files(Some(64), Some(4096)).mend.unwrap().contains("ulimit -n 4096"));
        assert_eq!(state(open_files(Some(64), None)), BAD);
        assert_eq!(state(free(Ok(10 << 30), None)), OK);
        assert_eq!(state(free(Ok(1 << 29), None)), WARN);
        assert_eq!(state(free(Ok(1 << 20), None)), BAD);
        assert_eq!(state(free(Ok(100 << 20), Some(4 << 20))), OK);
        assert_eq!(state(free(Ok(10 << 30), Some(20 << 30))), BAD);
        assert_eq!(state(privileges(NET_ADMIN | NET_RAW)), OK);
        let half = privileges(NET_ADMIN);
        assert!(half.found.contains("CAP_NET_RAW") && !half.found.contains("CAP_NET_ADMIN"));
        assert_eq!(state(ports(None, None)), OK);
        assert_eq!(state(ports(None, Some("no".into()))), WARN);
        assert_eq!(state(ports(Some("no".into()), None)), BAD);
    }

    #[test]
    fn an_unreachable_peer_is_bad_only_if_it_was_added() {
        let of = |wanted| KnownPeer {
            peer: Some("12D3".to_owned()),
            node: None,
            wanted,
            connected: false,
            addresses: Vec::new(),
        };
        assert_eq!(state(peer(&of(true), Ok(()))), OK);
        assert_eq!(state(peer(&of(true), Err("refused".into()))), BAD);
        assert_eq!(state(peer(&of(false), Err("refused".into()))), WARN);
    }

    #[test]
    fn many_failed_dials_are_told_by_their_causes() {
        let one = "/ip4/192.0.2.1/tcp/4001: Connection refused";
        assert_eq!(briefly(one.to_owned()), one);
        let many = format!("{}; /ip4/192.0.2.2/tcp/4001: no answer", [one; 20].join("; "));
        let said = "Connection refused, no answer (synod peer log has the addresses)";
        assert_eq!(briefly(many), said);
    }
}
