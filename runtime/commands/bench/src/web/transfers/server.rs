//! HTTP servers in Node.js before the databases that are compared with.

use crate::node::Folder;
use crate::rivals::Process;
use std::ffi::OsStr;
use std::process::{Command, Stdio};
use synod_cli::{Client, Failure};

/// The part that all servers import, and its name.
const HTTP: (&str, &str) = ("http.mjs", include_str!("http.mjs"));

/// A server, killed when dropped.
#[derive(Debug)]
pub(super) struct Server {
    _process: Process,
    pub(super) client: Client,
}

impl Server {
    /// Starts a script that prints the port of its server.
    pub(super) fn start(
        folder: &Folder,
        (name, script): (&str, &str),
        arguments: &[&OsStr],
    ) -> Result<Self, Failure> {
        let failed = |why: &dyn std::fmt::Display| Failure::error(format!("{name}: {why}"));
        for (name, text) in [HTTP, (name, script)] {
            std::fs::write(folder.path().join(name), text).map_err(|e| failed(&e))?;
        }
        let mut command = Command::new("node");
        command.arg(folder.path().join(name)).args(arguments).stdout(Stdio::piped());
        let mut process = Process::rival(&mut command)?;
        let port = process.first_line().map_err(|e| failed(&e))?;
        let port: u16 = port.trim().parse().map_err(|_| failed(&"it did not start"))?;
        // It asks for no token.
        let client = Client::remote(&format!("http://127.0.0.1:{port}"), Some("none"), None)?;
        Ok(Self { _process: process, client })
    }
}
