//! A simulated host: a network namespace, which only root can make.

use super::world::Process;
use std::fs::File;
use std::os::fd::AsFd;
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

/// It is removed on drop.
pub(crate) struct Namespace {
    pub(crate) name: String,
}

impl Namespace {
    /// Makes one in which `lo` is up. The error says why the machine does not allow it.
    pub(crate) fn new() -> Result<Arc<Self>, String> {
        static MADE: AtomicU32 = AtomicU32::new(0);
        let name = format!("syt{}x{}", std::process::id(), MADE.fetch_add(1, Ordering::Relaxed));
        ip(&format!("netns add {name}"))?;
        let namespace = Self { name };
        namespace.ip("link set lo up")?;
        Ok(Arc::new(namespace))
    }

    /// Returns a command that runs here.
    pub(crate) fn command(&self, program: &str) -> Command {
        let mut command = Command::new("ip");
        command.args(["netns", "exec", &self.name, program]).stdin(Stdio::null());
        command
    }

    /// Runs a script up to its first failure. Returns its output.
    pub(crate) fn try_sh(&self, script: &str) -> Result<String, String> {
        output(self.command("sh").args(["-ec", script]))
    }

    /// Runs a script that has to succeed. Returns its output.
    pub(crate) fn sh(&self, script: &str) -> String {
        self.try_sh(script).unwrap_or_else(|why| panic!("{why}"))
    }

    /// Starts a script in a folder. All its processes end with it.
    pub(crate) fn script(&self, folder: &Path, variable: (&str, &str), text: &str) -> Process {
        let mut command = self.command("unshare");
        command.args(["--pid", "--fork", "--kill-child", "--mount-proc", "bash", "-ec", text]);
        command.current_dir(folder).env(variable.0, variable.1);
        Process::start(command, true)
    }

    /// Runs code here. Sockets that it opens stay here.
    pub(crate) fn on<T: Send>(&self, make: impl FnOnce() -> T + Send) -> T {
        let namespace = File::open(format!("/run/netns/{}", self.name)).unwrap();
        let there = move || {
            rustix::thread::move_into_link_name_space(namespace.as_fd(), None).unwrap();
            make()
        };
        std::thread::scope(|scope| scope.spawn(there).join().unwrap())
    }

    /// Lays a cable from a new interface of this host to a new one of another. Both are up.
    pub(crate) fn link(&self, interface: &str, other: &Self, port: &str) -> Result<(), String> {
        let (here, there) = (&self.name, &other.name);
        ip(&format!("-n {there} link add {port} type veth peer name {interface} netns {here}"))?;
        ip(&format!("-n {there} link set dev {port} up"))?;
        ip(&format!("-n {here} link set dev {interface} up"))
    }

    /// Runs `ip` with these arguments.
    pub(crate) fn ip(&self, arguments: &str) -> Result<(), String> {
        ip(&format!("-n {} {arguments}", self.name))
    }
}

impl Drop for Namespace {
    fn drop(&mut self) {
        drop(ip(&format!("netns del {}", self.name)));
    }
}

fn ip(arguments: &str) -> Result<(), String> {
    output(Command::new("ip").args(arguments.split(' ')).stdin(Stdio::null())).map(drop)
}

fn output(command: &mut Command) -> Result<String, String> {
    let output = command.output().map_err(|e| format!("{command:?}: {e}"))?;
    match output.status.success() {
        true => Ok(String::from_utf8(output.stdout).unwrap()),
        false => Err(format!("{command:?}: {}", String::from_utf8_lossy(&output.stderr).trim())),
    }
}
