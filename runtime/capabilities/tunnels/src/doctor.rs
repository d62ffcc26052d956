//! The checks of `synod doctor` for tunnels, and for changes to the kernel that killed nodes have left.

use super::remarks::ways_of_answers;
use super::types::TunnelInfo;
use super::{firewall, left_over, remove_leftovers, restore, state_files};
use futures_util::future::BoxFuture;
use std::path::Path;
use synod_api::Finding;
use synod_capability::Checks;
use synod_cli::{Client, Failure};

pub(super) const CHECKS: Checks = Checks { host, node, repair };

/// Checks this host. The state files of a running node are no finding, since it undoes its changes when it stops.
fn host(data: &Path, is_up: bool) -> Vec<Finding> {
    let mut found: Vec<Finding> = left_in_kernel(left_over()).into_iter().collect();
    // The text also says what to do.
    found.extend(firewall().map(|text| Finding::new("network", Finding::WARN, text, None)));
    if !is_up {
        found.extend(state_files(data).map(|file| left_by_node(&file.display().to_string())));
    }
    found
}

fn node(client: &Client) -> BoxFuture<'_, Result<Vec<Finding>, Failure>> {
    Box::pin(async {
        let tunnels: Vec<TunnelInfo> = client.get("/v1/tunnels").await?;
        Ok(tunnels.iter().filter_map(tunnel).collect())
    })
}

fn repair(data: &Path) -> Vec<Finding> {
    let files = restore(data).into_iter().map(|(file, result)| restored(&file, result));
    let mut found: Vec<Finding> = files.collect();
    // The rest was left by nodes of other data folders.
    found.extend(removed(remove_leftovers()));
    found
}

fn restored(file: &str, restored: Result<bool, String>) -> Finding {
    match restored {
        Ok(_) => Finding::new(
            "network",
            Finding::OK,
            format!("removed the kernel changes listed in {file}"),
            None,
        ),
        Err(why) => {
            let how =
                Some("try again as root: sudo synod doctor --fix-network --data DIR".to_owned());
            Finding::new("network", Finding::BAD, format!("{file}: {why}"), how)
        }
    }
}

fn removed(left: Result<String, String>) -> Option<Finding> {
    match left {
        Ok(left) if left.is_empty() => None,
        Ok(left) => Some(Finding::new("network", Finding::OK, format!("removed {left}"), None)),
        Err(why) => {
            let found = format!(
                "cannot check for kernel changes left by nodes of other data folders: {why}"
            );
            let how = Some("try again as root: sudo synod doctor --fix-network".to_owned());
            Some(Finding::new("network", Finding::WARN, found, how))
        }
    }
}

fn left_by_node(file: &str) -> Finding {
    let found = format!(
        "a node was killed, and its changes to the kernel remain: they are in {file}. \
         Applications on this host may not receive what is sent to its groups"
    );
    Finding::new(
        "network",
        Finding::BAD,
        found,
        Some("undo the changes: sudo synod doctor --fix-network --data DIR".to_owned()),
    )
}

/// The finding for changes that are still in the kernel. An error is none: without privileges they cannot be listed.
fn left_in_kernel(left: Result<String, String>) -> Option<Finding> {
    let left = left.ok().filter(|left| !left.is_empty())?;
    let found = format!(
        "a node was killed, and has left {left}: applications on this host may not receive what is sent to its groups"
    );
    Some(Finding::new(
        "network",
        Finding::BAD,
        found,
        Some("undo the changes: sudo synod doctor --fix-network".to_owned()),
    ))
}

/// The finding for an open tunnel. One that could not be opened is among the node's warnings.
fn tunnel(tunnel: &TunnelInfo) -> Option<Finding> {
    let what = format!("tunnel {}", tunnel.name);
    let (open, all) = (tunnel.peers.iter().filter(|peer| peer.open).count(), tunnel.peers.len());
    let found = format!("captures by {}; {open} of {all} peers take part", tunnel.capture);
    let found = [vec![found], ways_of_answers(&tunnel.peers)].concat().join("; ");
    match &tunnel.remarks[..] {
        _ if tunnel.capture == "none" => None,
        [] if all == 0 => {
            let how = "add the tunnel on other nodes, and see with `synod peer connections` \
                whether they are connected";
            Some(Finding::new(&what, Finding::WARN, found, Some(how.to_owned())))
        }
        [] => Some(Finding::new(&what, Finding::OK, found, None)),
        remarks => Some(Finding::new(
            &what,
            Finding::WARN,
            format!("{found}; {}", remarks.join("; ")),
            None,
        )),
    }
}
