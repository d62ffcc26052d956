//! A PostgreSQL server with its default settings, on a Unix socket in the bench's folder.

use crate::node::Folder;
use rustix::process::{Pid, Signal, geteuid, kill_process};
use std::fs::File;
use std::os::unix::fs::chown;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};
use synod_cli::Failure;
use tokio::time::sleep;

/// The user `nobody`. PostgreSQL refuses to run as root.
const NOBODY: u32 = 65534;
/// Where Debian installs the programs of each version.
const VERSIONS: &str = "/usr/lib/postgresql";
const READY_TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// A server, stopped when dropped.
#[derive(Debug)]
pub(crate) struct Postgres {
    server: Child,
    /// The folder of its data and its socket.
    pub(crate) folder: PathBuf,
}

impl Postgres {
    /// Starts a server for a number of clients at once. Returns `None` if PostgreSQL is not installed.
    pub(crate) async fn start(folder: &Folder, clients: usize) -> Result<Option<Self>, Failure> {
        let (Some(initdb), Some(postgres)) = (program("initdb"), program("postgres")) else {
            return Ok(None);
        };
        // The server looks for its files from its own folder.
        let at = folder.path().canonicalize().map_err(failed)?;
        let (data, log) = (at.join("pg"), at.join("postgres.log"));
        std::fs::create_dir(&data).map_err(failed)?;
        if geteuid().is_root() {
            chown(&data, Some(NOBODY), Some(NOBODY)).map_err(failed)?;
        }
        let output = File::create(&log).map_err(failed)?;
        let spawn = |mut command: Command| {
            let output = output.try_clone()?;
            command.stdin(Stdio::null()).stdout(output.try_clone()?).stderr(output).spawn()
        };
        let mut create = command(&initdb);
        create.args(["--username", "postgres", "--auth", "trust", "--encoding", "UTF8"]);
        create.args(["--no-locale", "--pgdata"]).arg(&data);
        if !spawn(create).and_then(|mut child| child.wait()).map_err(failed)?.success() {
            return Err(last_line(&log));
        }
        let mut serve = command(&postgres);
        serve.arg("-D").arg(&data).arg("-k").arg(&data);
        // Some connections are reserved.
        serve.args(["-c", "listen_addresses=", "-N", &(clients + 10).to_string()]);
        let mut server = Self { server: spawn(serve).map_err(failed)?, folder: data };
        server.wait(&log).await?;
        Ok(Some(server))
    }

    /// Waits until it can be connected to, which the last line of this file says (`pg_ctl` reads it, too).
    async fn wait(&mut self, log: &Path) -> Result<(), Failure> {
        let until = Instant::now() + READY_TIMEOUT;
        let state = self.folder.join("postmaster.pid");
        while Instant::now() < until {
            let text = std::fs::read_to_string(&state).unwrap_or_default();
            if text.trim_end().ends_with("ready") {
                return Ok(());
            }
            if self.server.try_wait().map_err(failed)?.is_some() {
                break;
            }
            sleep(POLL_INTERVAL).await;
        }
        Err(last_line(log))
    }
}

impl Drop for Postgres {
    fn drop(&mut self) {
        // If it were killed, its shared memory would remain.
        let pid = i32::try_from(self.server.id()).ok().and_then(Pid::from_raw);
        // Fails if it has ended.
        let _ = pid.map(|pid| kill_process(pid, Signal::QUIT));
        drop(self.server.wait());
    }
}

/// Finds a program in the `PATH`, or else in the newest version of Debian's package.
fn program(name: &str) -> Option<PathBuf> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let in_path = std::env::split_paths(&path).map(|folder| folder.join(name));
    let version = |path: &PathBuf| path.file_name()?.to_str()?.parse::<u32>().ok();
    let versions = std::fs::read_dir(VERSIONS).into_iter().flatten().flatten();
    let newest = versions.map(|entry| entry.path()).max_by_key(version);
    in_path.chain(newest.map(|path| path.join("bin").join(name))).find(|path| path.is_file())
}

/// A command that runs as `nobody` if this is root. It may pass through folders of other users, since the bench's folder
/// may be below one.
fn command(program: &Path) -> Command {
    if !geteuid().is_root() {
        return Command::new(program);
    }
    let mut command = Command::new("setpriv");
    command.args([format!("--reuid={NOBODY}"), format!("--regid={NOBODY}")]);
    command.args(["--clear-groups", "--inh-caps=+dac_override", "--ambient-caps=+dac_override"]);
    command.arg(program);
    command
}

fn last_line(log: &Path) -> Failure {
    let log = std::fs::read_to_string(log).unwrap_or_default();
    failed(log.lines().last().unwrap_or("it did not start"))
}

fn failed(error: impl std::fmt::Display) -> Failure {
    Failure::error(format!("PostgreSQL: {error}"))
}
