//! Privilege separation: `up` and `run` start a monitor process, which keeps their capabilities, and drop their own.
//! The hidden verb `synod monitor` is that process.

use super::foreground::NodeArgs;
use super::user::User;
use clap::Args;
use rustix::thread::CapabilitySet;
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use synod_cli::{Failure, Global, Verb, Verdict};
use synod_net::remembered_listen;
use synod_store::folder::NETWORK;
use synod_store::process::this_program;
use synod_udp_shim::network::monitor::{MONITOR_CAPABILITIES, Monitor as Process, serve};
use synod_udp_shim::privileges;

/// Lower ports need `CAP_NET_BIND_SERVICE`.
const FIRST_UNPRIVILEGED_PORT: u16 = 1024;

/// The verb `monitor`.
pub(super) static MONITOR: Verb = Verb {
    path: &["monitor"],
    command: || Monitor::augment_args(clap::Command::new("monitor")).hide(true),
    run: |given, _| Verb::parse::<Monitor>(given)?.run(),
    examples: &[],
};

/// Hold a node's privileges (internal: started by the node)
#[derive(Debug, Args)]
pub(crate) struct Monitor {
    /// Folder in which changes to the kernel's network configuration are recorded
    #[arg(long, hide = true)]
    folder: PathBuf,
}

impl Monitor {
    /// Serves the node, whose socket is the standard input.
    pub(crate) fn run(self) -> Result<Verdict, Failure> {
        let failed = |error: std::io::Error| Failure::error(format!("monitor: {error}"));
        let socket: OwnedFd = rustix::io::fcntl_dupfd_cloexec(std::io::stdin(), 3)
            .map_err(|error| failed(error.into()))?;
        let null = std::fs::File::open("/dev/null").map_err(failed)?;
        rustix::stdio::dup2_stdin(&null).map_err(|error| failed(error.into()))?;
        // Its lines go to the node's log, and have the same form. It has no environment that could forbid colour.
        let log = tracing_subscriber::fmt().with_writer(std::io::stderr).with_ansi(false);
        log.log_internal_errors(false).with_target(false).init();
        serve(socket, &self.folder, |line| tracing::warn!("{line}")).map_err(failed)?;
        Ok(Verdict::Yes)
    }
}

/// Starts a monitor if this process has the capabilities for it, and drops them here. This has to happen before there
/// is a second thread, since capabilities belong to threads.
pub(crate) fn separate_privileges(
    global: &Global,
    data: &Path,
    node: &NodeArgs,
) -> Result<Option<Arc<Process>>, Failure> {
    let executable = std::env::current_exe().map_err(|error| {
        Failure::error(format!("cannot find the path of the synod executable: {error}"))
    })?;
    let user = prepare_user(global, data, node)?;
    if let Some(user) = &user {
        // `SETPCAP` is needed to reduce the bounding set, which children inherit.
        user.switch_to(MONITOR_CAPABILITIES | CapabilitySet::SETPCAP, &executable)?;
    }
    let has_privileges = privileges::are_held();
    if !has_privileges && user.is_none() {
        return Ok(None);
    }
    let monitor = has_privileges.then(|| start(data)).transpose()?;
    // The node may join a network, and so listen on a port below 1024, at any time and from any thread. No thread can
    // drop the capabilities of another, so this one is kept as long as the node runs.
    let listen = match node.listen() {
        [] => remembered_listen(data),
        given => given.to_vec(),
    };
    let keep = match listen.iter().any(|address| is_privileged(address)) {
        true => CapabilitySet::NET_BIND_SERVICE,
        false => CapabilitySet::empty(),
    };
    privileges::keep_only(keep, Some(&executable))
        .map_err(|error| Failure::error(format!("cannot drop the node's privileges: {error}")))?;
    Ok(monitor.map(Arc::new))
}

fn start(data: &Path) -> Result<Process, Failure> {
    // The path appears in the records.
    let data = data.canonicalize().unwrap_or_else(|_| data.to_owned());
    let folder = data.join(NETWORK);
    let args = ["monitor".as_ref(), "--folder".as_ref(), folder.as_os_str()];
    Process::start(this_program(), args).map_err(|error| {
        Failure::error(format!(
            "the process that is to hold the node's privileges cannot be started: {error}; without \
             CAP_NET_ADMIN and CAP_NET_RAW none is needed, and tunnels that redirect do not work"
        ))
    })
}

/// Returns the user of `--user`, for whom the data folder is created if it does not exist.
pub(crate) fn prepare_user(
    global: &Global,
    data: &Path,
    node: &NodeArgs,
) -> Result<Option<User>, Failure> {
    let Some(name) = node.user() else { return Ok(None) };
    if !global.has_data_option() {
        let text =
            format!("--user {name} needs a data folder of its own: give one with --data DIR");
        return Err(Failure::error(text));
    }
    let user = User::find(name)?;
    user.prepare_folder(data)?;
    Ok(Some(user))
}

/// Whether an address has a privileged port: `/ip4/0.0.0.0/tcp/443`.
fn is_privileged(address: &str) -> bool {
    let parts: Vec<&str> = address.split('/').collect();
    parts.windows(2).any(|pair| {
        let port = pair[1].parse::<u16>().unwrap_or(0);
        matches!(pair[0], "tcp" | "udp") && (1..FIRST_UNPRIVILEGED_PORT).contains(&port)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn privileged_ports_are_recognised() {
        for port in ["/ip4/0.0.0.0/tcp/443", "/ip6/::/udp/1023/quic-v1", "/dns4/x/tcp/1"] {
            assert!(is_privileged(port), "{port}");
        }
        for free in ["/ip4/0.0.0.0/tcp/0", "/ip4/0.0.0.0/tcp/1024", "/ip4/0.0.0.0", "", "tcp"] {
            assert!(!is_privileged(free), "{free}");
        }
    }
}
