//! Tunnels of a node whose [monitor](Monitor) holds the privileges, in a process of its own. If the monitor ends before
//! the node, all tunnels are closed, and the next start undoes the monitor's changes to the kernel.

use rustix::event::{PollFd, PollFlags, poll};
use std::io;
use std::os::fd::OwnedFd;
use std::path::Path;
use std::sync::Arc;
use synod_api::{Code, ErrorBody, error};
use synod_udp_shim::network::monitor::{Monitor, Restored};
use synod_udp_shim::network::{Mode, Network, NetworkSpec};
use tokio::sync::oneshot;

/// Undoes the changes that a killed node of this data folder has left in the kernel. Returns the result for each state
/// file.
pub(super) fn restore(root: &Path, monitor: Option<&Arc<Monitor>>) -> Vec<Restored> {
    let Some(monitor) = monitor else { return super::restore(root) };
    // This saves a request to the monitor.
    if super::state_files(root).next().is_none() {
        return Vec::new();
    }
    monitor.restore().unwrap_or_else(|why| vec![(root.display().to_string(), Err(why))])
}

/// Opens a tunnel's sockets and makes its changes to the kernel, by the monitor if there is one.
pub(super) fn open(
    spec: &NetworkSpec,
    monitor: Option<&Arc<Monitor>>,
) -> Result<Network, ErrorBody> {
    let refused = |why: String| error(Code::Multicast, why);
    let Some(monitor) = monitor else {
        return Network::open(spec).map_err(|e| refused(e.to_string()));
    };
    match monitor.ended() {
        // Capturing by `join` or `lo` takes no privileges.
        Some(_) if matches!(spec.capture, Some(Mode::Lo | Mode::Join)) => {
            Network::open(spec).map_err(|e| refused(e.to_string()))
        }
        Some(why) => Err(refused(monitor_ended(&why))),
        None => monitor.open(spec).map_err(|e| {
            refused(monitor.ended().map_or_else(|| e.to_string(), |why| monitor_ended(&why)))
        }),
    }
}

fn monitor_ended(why: &str) -> String {
    format!(
        "the process that held this node's privileges has ended: {why}; its changes to the kernel remain, and \
         applications here may not receive what is sent to its groups. Start the node again (synod down, synod up): \
         that undoes the changes, and opens the tunnels"
    )
}

/// What is said of the tunnels after the monitor has ended.
pub(super) fn why_ended(monitor: Option<&Arc<Monitor>>) -> String {
    let why = monitor.and_then(|monitor| monitor.ended());
    monitor_ended(&why.unwrap_or_else(|| "it has ended".to_owned()))
}

/// Waits until the monitor has ended. Returns false if it cannot be watched.
pub(super) async fn wait_for_end(end: io::Result<OwnedFd>) -> bool {
    let (sender, ended) = oneshot::channel();
    // This takes a thread of its own: tokio waits for other descriptors than sockets only with unsafe code.
    let wait = move || {
        drop(sender.send(end.and_then(|end| {
            Ok(rustix::io::retry_on_intr(|| poll(&mut [PollFd::new(&end, PollFlags::IN)], None))?)
        })))
    };
    let ended = match std::thread::Builder::new().name("monitor-end".into()).spawn(wait) {
        Ok(_) => ended.await.unwrap_or_else(|e| Err(io::Error::other(e))),
        Err(e) => Err(e),
    };
    if let Err(e) = ended {
        tracing::error!("cannot watch the process that holds the node's privileges: {e}");
        return false;
    }
    true
}
