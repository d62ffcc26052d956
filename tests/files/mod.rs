//! Tests of files between real nodes on loopback, and with peers that break the protocol.

mod blobs;
mod breaks;
mod hostile;
mod mock;
mod sharing;

use crate::nodes::spaces::share;
use crate::world::{Node, RunOutput, World, wait_for};
use serde_json::{Value, json};
use std::path::PathBuf;

const MIB: usize = 1 << 20;

/// A node with its folder, in which its commands run.
struct Peer {
    node: Node,
    world: World,
}

impl Peer {
    fn new(name: &str) -> Self {
        Self::start(World::on_loopback(), &["--node", name])
    }

    fn start(world: World, flags: &[&str]) -> Self {
        Self { node: world.up(flags), world }
    }

    /// Kills it with SIGKILL, and starts it again.
    fn crash(self) -> Self {
        self.node.kill();
        Self::start(self.world, &[])
    }

    fn address(&self) -> String {
        self.node.get("/v1/peers/id")["listening"][0].as_str().unwrap().to_owned()
    }

    fn connect(&self, address: &str) {
        let request = json!({ "address": address });
        wait_for("a connection", || {
            self.node.ask("POST", "/v1/peers/connect", &request).unwrap().0 == 200
        });
    }

    /// Founds the space `team` with another node.
    fn found_with(&self, other: &Self) {
        share("team", [&self.node, &other.node]);
    }

    fn path(&self, name: &str) -> PathBuf {
        self.world.path().join(name)
    }

    fn read(&self, name: &str) -> Vec<u8> {
        std::fs::read(self.path(name)).unwrap()
    }

    fn write(&self, name: &str, bytes: &[u8]) {
        std::fs::create_dir_all(self.path(name).parent().unwrap()).unwrap();
        std::fs::write(self.path(name), bytes).unwrap();
    }

    fn command(&self, words: &str) -> std::process::Command {
        let mut command = self.world.command(["file"]);
        command.args(words.split(' ')).current_dir(self.world.path());
        command
    }

    /// Runs `synod file` with these words.
    fn file(&self, words: &str) -> RunOutput {
        self.command(words).output().unwrap().into()
    }

    fn ok(&self, words: &str) -> String {
        let ran = self.file(words);
        assert_eq!(ran.code, 0, "{words}: {ran:?}");
        ran.stdout.trim_end().to_owned()
    }

    fn json(&self, words: &str) -> Value {
        serde_json::from_str(&self.ok(&format!("{words} --json"))).unwrap()
    }

    /// Checks that a command ends with this status, and says this.
    fn fails(&self, words: &str, code: i32, text: &str) {
        let ran = self.file(words);
        assert!(ran.code == code && ran.stderr.contains(text), "{words}: {ran:?}");
    }

    /// Writes and shares a file. Returns its hash.
    fn share(&self, name: &str, bytes: &[u8], flag: &str) -> String {
        self.write(name, bytes);
        self.ok(format!("share {name} {flag}").trim_end())
    }

    fn stored(&self) -> u64 {
        self.node.get("/v1/files/limits")["stored"].as_u64().unwrap()
    }

    fn dropped(&self, reason: &str) -> u64 {
        let name = format!("synod_files_peers_dropped_total{{reason=\"{reason}\"}} ");
        let metrics = self.world.metrics();
        metrics.lines().find_map(|line| line.strip_prefix(&name)).unwrap().parse().unwrap()
    }
}

/// Bytes of which no two pieces are alike.
fn noise(len: usize) -> Vec<u8> {
    let mut bytes = vec![0; len];
    blake3::Hasher::new().update(&len.to_be_bytes()).finalize_xof().fill(&mut bytes);
    bytes
}
