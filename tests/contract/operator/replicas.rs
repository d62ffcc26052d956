//! The replicas of a cluster on loopback, each on a volume of its own, and the ways in which users reach them.

use super::shop::SHOP;
use super::violation::{Checked, Rule};
use crate::group::Place;
use crate::nodes::volume::Volume;
use crate::support::setting;
use crate::world::{Process, RunOutput, SYNOD, TIMEOUT, World, ask, is_running};
use rustix::process::Signal;
use serde_json::Value;
use std::fs::OpenOptions;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::os::unix::fs::PermissionsExt;
use std::sync::Mutex;
use std::time::Duration;

/// How many replicas the configuration lists. These come first.
pub(super) const LISTED: usize = 3;
/// How many replicas there are after scaling up.
pub(super) const MAX_REPLICAS: usize = 5;
/// The ports of all rounds are above this one, and below those that the kernel hands out.
const FIRST_PORT: usize = 10_000;
/// The size of a volume.
const VOLUME_BYTES: u64 = 1 << 30;
const MIN_FREE_BYTES: u64 = 64 << 20;
/// How long a client waits for an answer before it tries another replica.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(15);
/// How many lines of each replica's log a failure shows.
const LOG_LINES: usize = 15;

struct Replica {
    /// Apart from its place, so that clients read that while the operator works.
    process: Mutex<Option<Process>>,
    volume: Volume,
    place: Place,
}

pub(super) struct Replicas {
    all: Vec<Replica>,
    /// Has the configuration, the programs and the backups.
    pub(super) files: World,
    first_port: usize,
}

pub(super) fn name(n: usize) -> String {
    format!("r{n}")
}

impl Replicas {
    /// Returns replicas that do not run yet. Rounds with different numbers use different ports.
    pub(super) fn new(round: u16) -> Self {
        let (binary, files) = (setting("OPERATOR_BIN", SYNOD.to_owned()), World::new());
        let first_port = FIRST_PORT + usize::from(round) * 2 * MAX_REPLICAS;
        let replica = |n| {
            let mut place = Place::at(&name(n), &format!("127.0.0.1:{}", first_port + n), None);
            place.binary.clone_from(&binary);
            let volume = Volume::new(&place.world.data, VOLUME_BYTES);
            Replica { process: Mutex::default(), volume, place }
        };
        let all = (0..MAX_REPLICAS).map(replica).collect();
        let replicas = Self { all, files, first_port };
        replicas.write_configuration();
        replicas
    }

    fn write_configuration(&self) {
        for secret in ["cluster.secret", "pay.secret"] {
            let path = self.files.program(secret, &secret.repeat(4));
            std::fs::set_permissions(path, PermissionsExt::from_mode(0o600)).unwrap();
        }
        let peers: Vec<_> = (0..LISTED).map(|n| self.all[n].place.address()).collect();
        let mut text = format!(
            "cluster = {SHOP:?}\ncluster-peer = {peers:?}\ncluster-secret = \"cluster.secret\"\n\
             election-timeout = \"400ms\"\ndrain = \"1s\"\nmin-free = \"{}MiB\"\n",
            MIN_FREE_BYTES >> 20
        );
        text += &format!("allow-http = [\"127.0.0.1\"]\nsecret = [{:?}]\n", self.pay_secret());
        self.files.program("synod.toml", &text);
    }

    /// Returns the value of `--secret`.
    pub(super) fn pay_secret(&self) -> String {
        format!("pay=@{}", self.file("pay.secret"))
    }

    /// Returns the path of one of the operator's files.
    pub(super) fn file(&self, name: &str) -> String {
        self.files.path().join(name).to_str().unwrap().to_owned()
    }

    fn web_address(&self, n: usize) -> String {
        format!("127.0.0.1:{}", self.port(n))
    }

    /// Starts a replica, and does not wait for it. All have the same settings, apart from names and ports.
    pub(super) fn start(&self, n: usize) {
        let Replica { place, process, .. } = &self.all[n];
        let mut command = place.up();
        command.args(["--config", &self.file("synod.toml"), "--web", &self.web_address(n)]);
        // One replica notes the spans of its writes in the log, and exports none.
        if n == 0 {
            let collector = format!("http://{}", self.web_address(n));
            command.env("SYNOD_OTLP", collector).env("SYNOD_OTLP_SAMPLE", "0");
        }
        let log = OpenOptions::new().create(true).append(true).open(place.world.path().join("log"));
        command.stderr(log.unwrap());
        *process.lock().unwrap() = Some(Process::with_streams(command));
    }

    /// Stops replicas at the same time, as a service manager does.
    pub(super) fn stop(&self, replicas: &[usize]) -> Checked {
        let take = |n: &usize| Some((*n, self.all[*n].process.lock().unwrap().take()?));
        let stopping: Vec<_> = replicas.iter().filter_map(take).collect();
        stopping.iter().for_each(|(_, process)| process.signal(Signal::TERM));
        stopping.into_iter().try_for_each(|(n, mut process)| {
            let code = process.wait();
            Rule::ReadyServes.demand(code == 0, || format!("r{n} has stopped with status {code}"))
        })
    }

    pub(super) fn kill(&self, n: usize) {
        drop(self.all[n].process.lock().unwrap().take());
    }

    /// Returns the replicas that the operator has started and not stopped.
    pub(super) fn started(&self) -> Vec<usize> {
        (0..MAX_REPLICAS).filter(|n| self.all[*n].process.lock().unwrap().is_some()).collect()
    }

    pub(super) fn is_running(&self, n: usize) -> bool {
        self.all[n].process.lock().unwrap().as_ref().is_some_and(|it| is_running(it.pid()))
    }

    /// Calls a function with a replica's process id, while the operator cannot stop it.
    pub(super) fn while_running<T>(&self, n: usize, with: impl FnOnce(u32) -> T) -> Option<T> {
        self.all[n].process.lock().unwrap().as_ref().map(|it| with(it.pid()))
    }

    /// A port of this replica alone.
    pub(super) fn port(&self, n: usize) -> u16 {
        (self.first_port + MAX_REPLICAS + n) as u16
    }

    /// All that a replica has logged.
    pub(super) fn log(&self, n: usize) -> String {
        std::fs::read_to_string(self.all[n].place.world.path().join("log")).unwrap()
    }

    /// Gives a stopped replica an empty volume.
    pub(super) fn wipe(&self, n: usize) {
        self.all[n].volume.wipe();
    }

    /// Leaves a replica's volume half of `--min-free`, or gives it its size back.
    pub(super) fn set_full(&self, n: usize, is_full: bool) {
        self.all[n].volume.limit(is_full.then_some(MIN_FREE_BYTES / 2));
    }

    /// Runs `synod` with a replica's data folder. A command that hangs ends with status 124.
    pub(super) fn synod(&self, n: usize, args: &[&str]) -> RunOutput {
        let limit = (2 * TIMEOUT).as_secs().to_string();
        let Place { world, binary, .. } = &self.all[n].place;
        let mut command = world.command_of("timeout", [&limit, binary]);
        command.args(args).output().unwrap().into()
    }

    /// Sends a request to the control socket, which must succeed: GET if there is no body, else POST.
    pub(super) fn ask(&self, n: usize, path: &str, body: &Value) -> Checked<Value> {
        let method = if body.is_null() { "GET" } else { "POST" };
        match ask(&self.all[n].place.world.data, method, path, body) {
            Ok((200, answer)) => Ok(answer),
            other => Err(Rule::ReadyServes.violated(format!("r{n} answers {path} with {other:?}"))),
        }
    }

    /// Returns the shop's entry in a replica's list of `spaces` or `agents`.
    pub(super) fn shop_in(&self, n: usize, list: &str) -> Checked<Value> {
        self.entry_in(n, list, SHOP)
    }

    /// The same for any name.
    pub(super) fn entry_in(&self, n: usize, list: &str, name: &str) -> Checked<Value> {
        let all = self.ask(n, &format!("/v1/{list}"), &Value::Null)?;
        let entry = all.as_array().unwrap().iter().find(|it| it["name"] == name).cloned();
        entry.ok_or_else(|| Rule::ReadyServes.violated(format!("the {list} of r{n} lack {name}")))
    }

    /// Sends a request to the web API. Returns the connection, on which the answer comes.
    pub(super) fn request(
        &self,
        n: usize,
        request: &str,
        headers: &str,
        body: &str,
    ) -> std::io::Result<TcpStream> {
        let address = self.web_address(n);
        let mut stream = TcpStream::connect(&address)?;
        stream.set_read_timeout(Some(REQUEST_TIMEOUT))?;
        let length = body.len();
        let head = format!("{request} HTTP/1.0\r\nHost: {address}\r\nContent-Length: {length}");
        stream.write_all(format!("{head}\r\n{headers}\r\n{body}").as_bytes())?;
        Ok(stream)
    }

    /// Sends a request to the web API. Returns the status and the body, or 0 and the error of the connection.
    pub(super) fn web(&self, n: usize, request: &str, headers: &str, body: &str) -> (u16, String) {
        let exchange = || {
            let mut answer = String::new();
            self.request(n, request, headers, body)?.read_to_string(&mut answer).map(|_| answer)
        };
        let answer = exchange().unwrap_or_else(|error| format!("\r\n\r\n{error}"));
        let (head, body) = answer.split_once("\r\n\r\n").unwrap_or_default();
        (head.split(' ').nth(1).and_then(|it| it.parse().ok()).unwrap_or(0), body.to_owned())
    }

    /// Whether a load balancer would send requests to a replica.
    pub(super) fn is_ready(&self, n: usize) -> bool {
        self.web(n, "GET /readyz", "", "").0 == 200
    }

    /// Returns what the started replicas say of themselves, for the report of a failure.
    pub(super) fn describe(&self) -> String {
        let describe = |n: usize| {
            let log = self.log(n);
            let lines: Vec<_> = log.lines().filter(|it| !it.contains("connected ")).collect();
            let last = lines[lines.len().saturating_sub(LOG_LINES)..].join("\n");
            let tail = LOG_LINES.to_string();
            let commands: [&[&str]; 5] = [
                &["status", "--ready"],
                &["status"],
                &["pending"],
                &["agent", "letters", SHOP],
                &["agent", "logs", SHOP, "--tail", &tail],
            ];
            let said = commands.map(|args| self.synod(n, args)).map(|ran| ran.stdout + &ran.stderr);
            format!("--- r{n}\n{}{last}\n", said.concat())
        };
        self.started().into_iter().map(describe).collect()
    }
}
