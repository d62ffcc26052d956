//! The node of `synod dev`, and the log of its agent.

use super::child;
use super::folder::Folder;
use crate::cli::following::{MAX_EARLIER_LINES, POLL_INTERVAL};
use std::ffi::OsString;
use std::fs::File;
use std::net::{Ipv4Addr, TcpListener};
use std::ops::Range;
use std::process::Stdio;
use synod_api::LogLine;
use synod_api::clock::unix_micros;
use synod_cli::{Client, Failure, Out, encode};
use synod_verbs::lines;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::Child;

/// The ports that are tried in turn. The default of `--web` is left to the project's real node.
const PORTS: Range<u16> = 7700..7732;

/// The node has no peers, so a copy of the project may take its data for the original.
const OWN_FLAGS: [&str; 6] = [
    "--node=dev",
    "--listen=/ip4/127.0.0.1/tcp/0",
    "--no-mdns",
    "--original",
    "--drain=0",
    "--busy-poll=0",
];

#[derive(Default)]
pub(super) struct Node {
    child: Option<Child>,
}

impl Node {
    /// Starts the node, and returns when it answers.
    pub(super) async fn start(
        &mut self,
        folder: &Folder,
        port: Option<u16>,
        args: &[OsString],
    ) -> Result<(), Failure> {
        if let Some(port) = port {
            try_port(port).map_err(|why| {
                Failure::error(format!(
                    "port {port}: {why}; choose another --port, or leave the flag out"
                ))
            })?;
            return self.start_on(folder, port, args).await;
        }
        for port in PORTS.filter(|port| try_port(*port).is_ok()) {
            match self.start_on(folder, port, args).await {
                // Another process has taken the port meanwhile.
                Err(_) if try_port(port).is_err() => {}
                started => return started,
            }
        }
        self.start_on(folder, 0, args).await
    }

    async fn start_on(
        &mut self,
        folder: &Folder,
        port: u16,
        args: &[OsString],
    ) -> Result<(), Failure> {
        let mut command = child::command("up", &folder.data)?;
        command.args(OWN_FLAGS).args(args);
        if cfg!(feature = "web") {
            command.arg(format!("--web=127.0.0.1:{port}"));
            command.args(["--jwt-issuer=synod-dev", "--jwt-audience=synod-dev", "--jwt-secret"]);
            command.arg(folder.file("secret"));
        }
        command.stdout(Stdio::piped()).stderr(File::create(folder.file("log"))?);
        // The node prints one line when it is ready.
        if let Some(stdout) = self.child.insert(command.spawn()?).stdout.take()
            && BufReader::new(stdout).lines().next_line().await?.is_some()
        {
            return Ok(());
        }
        Err(self
            .ended(folder)
            .await
            .err()
            .unwrap_or_else(|| Failure::error("the node was stopped")))
    }

    /// Waits until the node ends. That is no error after `synod down`.
    pub(super) async fn ended(&mut self, folder: &Folder) -> Result<(), Failure> {
        let Some(child) = &mut self.child else { return Ok(()) };
        let (status, log) = (child.wait().await?, folder.file("log"));
        if status.success() {
            return Ok(());
        }
        let text = child::end_of(&File::open(&log)?)?;
        Err(match text.lines().rev().find_map(|line| line.strip_prefix("synod: ")) {
            Some(why) => Failure::error(why),
            None => Failure::error(format!("the node has ended ({status}): see {}", log.display())),
        })
    }

    pub(super) async fn stop(&mut self) {
        if let Some(child) = &mut self.child {
            child::stop(child).await;
        }
    }
}

fn try_port(port: u16) -> std::io::Result<()> {
    TcpListener::bind((Ipv4Addr::LOCALHOST, port)).map(drop)
}

/// Prints the lines that an agent logs from now on, through all restarts of the agent and of its node. Returns only errors.
pub(super) async fn show_log(client: Client, agent: String, mut out: Out) -> Failure {
    let path = format!("/v1/agents/{}/logs?tail={MAX_EARLIER_LINES}&follow=true", encode(&agent));
    let mut newest = unix_micros();
    loop {
        let begins = newest + 1;
        if let Ok(mut events) = client.get_events::<LogLine>(&path).await {
            while let Ok(Some(line)) = events.next().await {
                newest = newest.max(line.time);
                if let Err(failure) = lines::print_output(&mut out, &line, begins) {
                    return failure;
                }
            }
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
