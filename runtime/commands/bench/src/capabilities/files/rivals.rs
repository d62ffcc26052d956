//! Other programs that copy a file over loopback, each with a server of the bench's own.

use crate::Process;
use std::net::{Ipv4Addr, TcpStream};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

const START_TIMEOUT: Duration = Duration::from_secs(10);
/// It has to be started by its absolute path.
const SSHD: &str = "/usr/sbin/sshd";

/// Copies a file. Returns the seconds that this takes, or why it cannot be measured.
pub(super) type Rival = fn(&Path, &Path) -> Result<f64, String>;

/// Runs a command to its end. Returns the seconds that it took.
fn timed(command: &mut Command) -> Result<f64, String> {
    let (program, started) = (command.get_program().display().to_string(), Instant::now());
    let output = command.stdin(Stdio::null()).output().map_err(|e| format!("{program}: {e}"))?;
    let said = String::from_utf8_lossy(&output.stderr);
    match output.status.success() {
        true => Ok(started.elapsed().as_secs_f64()),
        false => Err(format!("{program}: {}", said.lines().last().unwrap_or("it has failed"))),
    }
}

fn free_port() -> Result<u16, String> {
    Ok(crate::rivals::free_ports(1).map_err(|e| e.to_string())?[0])
}

/// Starts a server, and waits until it listens.
fn serve(command: &mut Command, port: u16) -> Result<Process, String> {
    let started = Instant::now();
    let program = command.get_program().display().to_string();
    let server = Process::start(command.stdout(Stdio::null()).stderr(Stdio::null()));
    let server = server.map_err(|_| format!("{program} is not installed"))?;
    while TcpStream::connect((Ipv4Addr::LOCALHOST, port)).is_err() {
        if started.elapsed() > START_TIMEOUT {
            return Err(format!("{program} does not start"));
        }
        std::thread::sleep(Duration::from_millis(20));
    }
    Ok(server)
}

/// `curl` from `python3 -m http.server`.
pub(super) fn curl(source: &Path, copy: &Path) -> Result<f64, String> {
    // The server shows a folder to all users of this host, so that has only the one file.
    let (folder, port) = (source.with_extension("www"), free_port()?);
    let linked =
        std::fs::create_dir(&folder).and_then(|()| std::fs::hard_link(source, folder.join("file")));
    linked.map_err(|e| e.to_string())?;
    let mut python = Command::new("python3");
    python.args(["-m", "http.server", "--bind", "127.0.0.1", &port.to_string()]);
    let _server = serve(python.current_dir(&folder), port)?;
    let url = format!("http://127.0.0.1:{port}/file");
    let seconds =
        timed(Command::new("curl").args(["-qsSf", "--noproxy", "*", &url, "-o"]).arg(copy));
    drop(std::fs::remove_dir_all(&folder));
    seconds
}

/// `scp` without compression, from an `sshd` that accepts one new key.
pub(super) fn scp(source: &Path, copy: &Path) -> Result<f64, String> {
    let (key, port) = (source.with_file_name("key"), free_port()?);
    timed(Command::new("ssh-keygen").args(["-q", "-t", "ed25519", "-N", "", "-f"]).arg(&key))?;
    let mut sshd = Command::new(SSHD);
    sshd.args(["-f", "/dev/null", "-p", &port.to_string(), "-h"]).arg(&key);
    for option in [
        "ListenAddress=127.0.0.1",
        "PidFile=none",
        "StrictModes=no",
        "AuthenticationMethods=publickey",
        "Subsystem=sftp internal-sftp",
        &format!("AuthorizedKeysFile=\"{}.pub\"", key.display()),
    ] {
        sshd.args(["-o", option]);
    }
    // Says what is wrong, such as a missing /run/sshd.
    timed(Command::new(SSHD).arg("-t").args(sshd.get_args()))?;
    let _server = serve(sshd.arg("-D"), port)?;
    let mut scp = Command::new("scp");
    scp.args(["-B", "-F", "/dev/null", "-P", &port.to_string(), "-i"]).arg(&key);
    for option in [
        "Compression=no",
        "StrictHostKeyChecking=no",
        "UserKnownHostsFile=/dev/null",
        "IdentitiesOnly=yes",
    ] {
        scp.args(["-o", option]);
    }
    timed(scp.arg(format!("127.0.0.1:{}", source.display())).arg(copy))
}
