//! Helpers that run the real program on its own data folder and send requests to its node.

use serde_json::{Value, json};
use std::io::{BufRead, BufReader, Read, Write};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::sync::{Mutex, Once};
use std::time::{Duration, Instant};

/// The timeout for everything that a test waits for. It is generous, since the machine may be busy.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(60);
/// The interval at which a condition is checked at first.
pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(5);
const MAX_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The program under test.
pub(crate) const SYNOD: &str = env!("CARGO_BIN_EXE_synod");

/// A folder with a node's data and the programs of a test.
pub(crate) struct World {
    folder: tempfile::TempDir,
    /// The data folder.
    pub(crate) data: PathBuf,
    is_on_loopback: bool,
}

/// A command that has ended.
#[derive(Debug)]
pub(crate) struct RunOutput {
    /// Its exit status; -1 if a signal ended it.
    pub(crate) code: i32,
    pub(crate) stdout: String,
    pub(crate) stderr: String,
}

impl World {
    pub(crate) fn new() -> Self {
        repeat_panics_on_stdout();
        let folder = tempfile::tempdir().unwrap();
        let data = folder.path().join("data");
        Self { folder, data, is_on_loopback: false }
    }

    /// The same, for nodes that connect to others on this machine only.
    pub(crate) fn on_loopback() -> Self {
        Self { is_on_loopback: true, ..Self::new() }
    }

    /// The same, for a data folder that another world has created.
    pub(crate) fn of_folder(data: &Path) -> Self {
        Self { data: data.to_owned(), ..Self::on_loopback() }
    }

    /// Returns the folder for the test's own files.
    pub(crate) fn path(&self) -> &Path {
        self.folder.path()
    }

    /// Whether a program has declared subjects in one of the node's spaces.
    pub(crate) fn has_subjects(&self) -> bool {
        let mut spaces = std::fs::read_dir(self.data.join("spaces")).unwrap();
        spaces.any(|space| space.unwrap().path().join("subjects.keys").exists())
    }

    /// Writes a program. Returns its path.
    pub(crate) fn program(&self, name: &str, text: &str) -> String {
        let path = self.path().join(name);
        std::fs::write(&path, text).unwrap();
        path.to_str().unwrap().to_owned()
    }

    /// Returns a command of the program on this data folder.
    pub(crate) fn command<A: AsRef<std::ffi::OsStr>>(
        &self,
        args: impl IntoIterator<Item = A>,
    ) -> Command {
        self.command_of(SYNOD, args)
    }

    /// Returns a command of another program, which may run this one.
    pub(crate) fn command_of<A: AsRef<std::ffi::OsStr>>(
        &self,
        program: &str,
        args: impl IntoIterator<Item = A>,
    ) -> Command {
        let mut command = Command::new(program);
        command.args(args).env("SYNOD_DATA", &self.data).stdin(Stdio::null());
        command.env("SYNOD_NO_MDNS", "true");
        if self.is_on_loopback {
            command.env("SYNOD_LISTEN", "/ip4/127.0.0.1/tcp/0");
        }
        command
    }

    /// Runs a command to its end.
    pub(crate) fn run<A: AsRef<std::ffi::OsStr>>(
        &self,
        args: impl IntoIterator<Item = A>,
    ) -> RunOutput {
        self.command(args).output().unwrap().into()
    }

    /// Runs a command that must succeed. Returns its output.
    pub(crate) fn run_ok<A: AsRef<std::ffi::OsStr>>(
        &self,
        args: impl IntoIterator<Item = A>,
    ) -> String {
        let ran = self.run(args);
        assert_eq!(ran.code, 0, "{ran:?}");
        ran.stdout
    }

    /// Returns the answer to `GET /metrics`, with its head.
    pub(crate) fn metrics(&self) -> String {
        let mut socket = UnixStream::connect(self.data.join("control.sock")).unwrap();
        socket.set_read_timeout(Some(TIMEOUT)).unwrap();
        let request = "GET /metrics HTTP/1.1\r\nHost: synod\r\nConnection: close\r\n\r\n";
        socket.write_all(request.as_bytes()).unwrap();
        let mut answer = String::new();
        socket.read_to_string(&mut answer).unwrap();
        answer
    }

    /// Starts a node, and waits until it listens.
    pub(crate) fn up(&self, args: &[&str]) -> Node {
        let mut command = self.command(["up"]);
        command.args(args);
        Node::start(command, &self.data)
    }

    /// Starts a node with an agent that runs this program.
    pub(crate) fn up_with(&self, name: &str, program: &str) -> Node {
        let node = self.up(&[]);
        let path = self.program(&format!("{name}.pl"), program);
        // The time limit includes loading, and the machine may be busy.
        node.run_agent(&path, name, json!({"max_time_ms": 60_000}));
        node
    }
}

impl From<Output> for RunOutput {
    fn from(output: Output) -> Self {
        let text = |bytes: Vec<u8>| String::from_utf8_lossy(&bytes).into_owned();
        let code = output.status.code().unwrap_or(-1);
        Self { code, stdout: text(output.stdout), stderr: text(output.stderr) }
    }
}

/// A running process and the lines that it prints. It is killed on drop.
pub(crate) struct Process {
    child: Child,
    lines: Mutex<Receiver<String>>,
    /// The lines that were read.
    pub(crate) seen: Vec<String>,
}

/// The number of a process's lines that a panic shows. Logs of CI shorten a longer list.
const LINES_IN_PANIC: usize = 12;
/// How long the threads that read the lines of a process may take after its end.
const LAST_LINES_TIMEOUT: Duration = Duration::from_secs(5);

impl Process {
    /// Starts a command and reads its stdout, and its stderr if `with_stderr`.
    pub(crate) fn start(mut command: Command, with_stderr: bool) -> Self {
        // One pipe keeps the lines of both in the order in which they were written.
        let (reader, writer) = std::io::pipe().unwrap();
        command.stderr(if with_stderr {
            writer.try_clone().unwrap().into()
        } else {
            Stdio::inherit()
        });
        Self::reading(command.stdout(writer).spawn().unwrap(), Box::new(reader))
    }

    /// The same, with stderr as the command has it.
    pub(crate) fn with_streams(mut command: Command) -> Self {
        let mut child = command.stdout(Stdio::piped()).spawn().unwrap();
        let stdout = Box::new(child.stdout.take().unwrap());
        Self::reading(child, stdout)
    }

    fn reading(mut child: Child, stdout: Box<dyn Read + Send>) -> Self {
        let (sender, lines) = channel();
        let follow = |stream: Box<dyn Read + Send>| {
            let sender = sender.clone();
            std::thread::spawn(move || {
                for line in BufReader::new(stream).split(b'\n') {
                    let Ok(line) = line else { return };
                    let _ = sender.send(String::from_utf8_lossy(&line).into_owned());
                }
            });
        };
        follow(stdout);
        if let Some(stderr) = child.stderr.take() {
            follow(Box::new(stderr));
        }
        Self { child, lines: Mutex::new(lines), seen: Vec::new() }
    }

    pub(crate) fn pid(&self) -> u32 {
        self.child.id()
    }

    /// Returns the next line.
    pub(crate) fn line(&mut self) -> String {
        match self.lines.get_mut().unwrap().recv_timeout(TIMEOUT) {
            Ok(line) => {
                self.seen.push(line.clone());
                line
            }
            Err(e) => {
                let what = match e {
                    RecvTimeoutError::Timeout => "no further line",
                    RecvTimeoutError::Disconnected => "it ended",
                };
                let last = &self.seen[self.seen.len().saturating_sub(LINES_IN_PANIC)..];
                panic!("{what} behind {last:#?}")
            }
        }
    }

    /// Reads lines until one holds this text.
    pub(crate) fn until(&mut self, text: &str) -> String {
        loop {
            let line = self.line();
            if line.contains(text) {
                return line;
            }
        }
    }

    /// Waits until a node whose log is read takes commands. Its network says "listening on" before that.
    pub(crate) fn until_ready(&mut self, data: &Path) {
        self.until("listening on");
        wait_for("the control socket", || UnixStream::connect(data.join("control.sock")).is_ok());
    }

    /// Sends a signal.
    pub(crate) fn signal(&self, signal: rustix::process::Signal) {
        kill(self.pid(), signal);
    }

    /// Waits until it ends. Returns its exit status.
    pub(crate) fn wait(&mut self) -> i32 {
        let started = Instant::now();
        loop {
            if let Some(status) = self.child.try_wait().unwrap() {
                return status.code().unwrap_or(-1);
            }
            assert!(started.elapsed() < TIMEOUT, "it does not end; it said {:#?}", self.rest());
            std::thread::sleep(POLL_INTERVAL);
        }
    }

    /// Reads the lines that it has printed so far. Returns all lines.
    pub(crate) fn rest(&mut self) -> Vec<String> {
        // The last lines of one that has ended may still be on their way. Its children may keep the streams open.
        let has_ended = self.child.try_wait().unwrap().is_some();
        let patience = if has_ended { LAST_LINES_TIMEOUT } else { Duration::ZERO };
        let lines = self.lines.get_mut().unwrap();
        self.seen.extend(std::iter::from_fn(|| lines.recv_timeout(patience).ok()));
        self.seen.clone()
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // A node's monitor outlives a killed node until it has undone its changes to the kernel, which can take seconds.
        let monitor = matches!(self.child.try_wait(), Ok(None)).then(|| monitor(self.pid()));
        drop(self.child.kill());
        drop(self.child.wait());
        if let Some(monitor) = monitor.flatten().filter(|_| !std::thread::panicking()) {
            wait_for("the monitor to end", || !is_running(monitor));
        }
    }
}

/// Sends a signal to a process that may have ended. After a stop signal, waits until all threads have stopped, which
/// can take a while on a busy machine.
pub(crate) fn kill(pid: u32, signal: rustix::process::Signal) {
    let process = rustix::process::Pid::from_raw(i32::try_from(pid).unwrap()).unwrap();
    let _ = rustix::process::kill_process(process, signal);
    if signal == rustix::process::Signal::STOP {
        wait_for("a process to stand still", || is_stopped(pid));
    }
}

/// Whether none of a process's threads runs, or there is no such process.
fn is_stopped(pid: u32) -> bool {
    let Ok(tasks) = std::fs::read_dir(format!("/proc/{pid}/task")) else { return true };
    tasks.flatten().all(|task| {
        let stat = std::fs::read_to_string(task.path().join("stat")).unwrap_or_default();
        // The state follows the name, which is in parentheses and may contain any character.
        let state = stat.rsplit_once(") ").and_then(|(_, rest)| rest.chars().next());
        state.is_none_or(|state| "TtZX".contains(state))
    })
}

/// A running node. It and its engines are killed on drop.
pub(crate) struct Node {
    process: Process,
    data: PathBuf,
}

impl Node {
    pub(crate) fn start(command: Command, data: &Path) -> Self {
        let mut process = Process::start(command, false);
        process.until("listening on");
        Self { process, data: data.to_owned() }
    }

    /// Does not wait for it.
    pub(crate) fn starting(command: Command, data: &Path) -> Self {
        Self { process: Process::start(command, false), data: data.to_owned() }
    }

    /// Starts a node by a command that also runs a program, and prints what its agent does.
    pub(crate) fn run_with(command: Command, data: &Path) -> Self {
        let mut process = Process::start(command, true);
        process.until_ready(data);
        Self { process, data: data.to_owned() }
    }

    /// Waits until it prints this text.
    pub(crate) fn wait_output(&mut self, text: &str) {
        self.process.until(text);
    }

    pub(crate) fn pid(&self) -> u32 {
        self.process.pid()
    }

    /// Kills the node with SIGKILL, and waits until its engines and its monitor have ended.
    pub(crate) fn kill(mut self) {
        let mut children = children(self.pid());
        children.extend(monitor(self.pid()));
        self.process.signal(rustix::process::Signal::KILL);
        assert_eq!(self.process.wait(), -1);
        wait_for("the engines to end", || children.iter().all(|pid| !is_running(*pid)));
    }

    /// Kills the node with SIGKILL, and waits for none of its children.
    pub(crate) fn kill_alone(mut self) {
        self.process.signal(rustix::process::Signal::KILL);
        assert_eq!(self.process.wait(), -1);
    }

    /// Kills the monitor first, so that the node's changes to the kernel remain.
    pub(crate) fn kill_with_monitor(self) {
        self.process.signal(rustix::process::Signal::STOP);
        if let Some(monitor) = monitor(self.pid()) {
            kill(monitor, rustix::process::Signal::KILL);
        }
        self.kill();
    }

    /// Stops the node and waits.
    pub(crate) fn down(mut self) {
        self.process.signal(rustix::process::Signal::TERM);
        assert_eq!(self.process.wait(), 0);
    }

    /// Sends a request. Returns the status and the body.
    pub(crate) fn ask(
        &self,
        method: &str,
        path: &str,
        body: &Value,
    ) -> std::io::Result<(u16, Value)> {
        ask(&self.data, method, path, body)
    }

    /// Sends a POST request that must succeed.
    pub(crate) fn post(&self, path: &str, body: &Value) -> Value {
        let (status, answer) = self.ask("POST", path, body).unwrap();
        assert_eq!(status, 200, "{path} {body}: {answer}");
        answer
    }

    pub(crate) fn get(&self, path: &str) -> Value {
        let (status, answer) = self.ask("GET", path, &Value::Null).unwrap();
        assert_eq!(status, 200, "{path}: {answer}");
        answer
    }

    /// Runs an agent until the node stops.
    pub(crate) fn run_agent(&self, program: &str, name: &str, options: Value) -> Value {
        self.post("/v1/run", &json!({"program": program, "name": name, "options": options}))
    }

    /// Runs an agent now, and again whenever the node starts.
    pub(crate) fn run_kept(&self, program: &str, name: &str, options: Value) {
        let run = json!({"program": program, "name": name, "keep": true, "options": options});
        self.post("/v1/run", &run);
    }

    pub(crate) fn broadcast(&self, term: &str) -> u64 {
        let answer = self.post("/v1/broadcast", &json!({ "term": term }));
        answer["index"].as_u64().unwrap_or_else(|| panic!("{answer}"))
    }

    /// Returns the texts of a goal's answers.
    pub(crate) fn query(&self, agent: &str, goal: &str) -> Vec<String> {
        let answer = self.post("/v1/query", &json!({"goal": goal, "agent": agent}));
        let text = |answer: &Value| answer["text"].as_str().unwrap().to_owned();
        answer["answers"].as_array().unwrap().iter().map(text).collect()
    }

    /// Returns the agent as `agent list` shows it.
    pub(crate) fn agent(&self, name: &str) -> Value {
        let agent = self.agent_if_any(name);
        assert!(!agent.is_null(), "there is no agent {name}");
        agent
    }

    /// Returns the agent as `agent list` shows it, or null if there is none.
    pub(crate) fn agent_if_any(&self, name: &str) -> Value {
        self.named("/v1/agents", name)
    }

    /// Returns the space as `space list` shows it, or null if there is none.
    pub(crate) fn space(&self, name: &str) -> Value {
        self.named("/v1/spaces", name)
    }

    fn named(&self, path: &str, name: &str) -> Value {
        let all = self.get(path);
        all.as_array().unwrap().iter().find(|one| one["name"] == name).cloned().unwrap_or_default()
    }

    /// Waits until a goal has an answer.
    pub(crate) fn wait_query(&self, agent: &str, goal: &str) -> Vec<String> {
        let mut answers = Vec::new();
        wait_for(goal, || {
            answers = self.query(agent, goal);
            !answers.is_empty()
        });
        answers
    }

    /// Waits until a condition holds for an agent.
    pub(crate) fn wait_agent(&self, name: &str, is_so: impl Fn(&Value) -> bool) -> Value {
        let started = Instant::now();
        loop {
            let agent = self.agent_if_any(name);
            if !agent.is_null() && is_so(&agent) {
                return agent;
            }
            assert!(started.elapsed() < TIMEOUT, "it stays {agent}\n{:#?}", self.log(name));
            pause(started, Duration::ZERO);
        }
    }

    /// Returns the lines of an agent's log: `LEVEL TEXT`.
    pub(crate) fn log(&self, name: &str) -> Vec<String> {
        let lines = self.get(&format!("/v1/agents/{name}/logs?tail=1000"));
        let line = |line: &Value| {
            format!("{} {}", line["level"].as_str().unwrap(), line["text"].as_str().unwrap())
        };
        lines.as_array().unwrap().iter().map(line).collect()
    }

    pub(crate) fn letters(&self, name: &str) -> Vec<Value> {
        self.get(&format!("/v1/agents/{name}/letters")).as_array().unwrap().clone()
    }
}

/// Sends a request to the node of a data folder. Returns the status and the body.
pub(crate) fn ask(
    data: &Path,
    method: &str,
    path: &str,
    body: &Value,
) -> std::io::Result<(u16, Value)> {
    let mut socket = UnixStream::connect(data.join("control.sock"))?;
    socket.set_read_timeout(Some(TIMEOUT))?;
    let mut body = body.clone();
    // The variable of the command line, by which any test can be tried on the other engine.
    if let ("/v1/run", Ok(engine)) = (path, std::env::var("SYNOD_ENGINE"))
        && body["program"].is_string()
        && body["options"]["engine"].is_null()
    {
        body["options"]["engine"] = engine.into();
    }
    let body = if body.is_null() { String::new() } else { body.to_string() };
    let head = format!(
        "{method} {path} HTTP/1.1\r\nHost: synod\r\nConnection: close\r\nAccept: application/json\r\n\
         Content-Type: application/json\r\nContent-Length: {}\r\n\r\n",
        body.len()
    );
    socket.write_all(head.as_bytes())?;
    socket.write_all(body.as_bytes())?;
    let mut answer = Vec::new();
    socket.read_to_end(&mut answer)?;
    let broken = || std::io::Error::from(std::io::ErrorKind::UnexpectedEof);
    let answer = String::from_utf8_lossy(&answer);
    let (head, body) = answer.split_once("\r\n\r\n").ok_or_else(broken)?;
    let status = head.split(' ').nth(1).and_then(|status| status.parse().ok());
    Ok((status.ok_or_else(broken)?, serde_json::from_str(body).map_err(|_| broken())?))
}

/// Sets the flag on drop, so that a failed test also ends its other threads.
pub(crate) struct SetOnDrop<'a>(pub(crate) &'a AtomicBool);

impl Drop for SetOnDrop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

/// Prints panics to stdout, too, where the logs of the nodes do not bury them.
fn repeat_panics_on_stdout() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        let hook = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |panic| {
            println!("{panic}");
            hook(panic);
        }));
    });
}

/// Waits until a condition holds.
pub(crate) fn wait_for(what: &str, mut is_so: impl FnMut() -> bool) {
    let started = Instant::now();
    loop {
        let asked = Instant::now();
        if is_so() {
            return;
        }
        assert!(started.elapsed() < TIMEOUT, "waited too long for {what}");
        pause(started, asked.elapsed());
    }
}

/// Sleeps for a twentieth of the wait so far, and longer after a costly check, since other tests need the processors.
fn pause(started: Instant, check: Duration) {
    let time = (started.elapsed() / 20).max(2 * check);
    std::thread::sleep(time.clamp(POLL_INTERVAL, MAX_POLL_INTERVAL));
}

/// Returns the running engines of a node.
pub(crate) fn children(pid: u32) -> Vec<u32> {
    all_children(pid).into_iter().filter(|pid| !is_monitor(*pid)).collect()
}

/// Returns the monitor process of a node, if it has one.
pub(crate) fn monitor(pid: u32) -> Option<u32> {
    all_children(pid).into_iter().find(|pid| is_monitor(*pid))
}

/// Waits for the monitor process, which gets its name a moment after its start.
pub(crate) fn wait_monitor(pid: u32) -> u32 {
    wait_for("a monitor", || monitor(pid).is_some());
    monitor(pid).unwrap()
}

fn is_monitor(pid: u32) -> bool {
    let command = std::fs::read_to_string(format!("/proc/{pid}/comm")).unwrap_or_default();
    command.starts_with("synod:")
}

fn all_children(pid: u32) -> Vec<u32> {
    let mut found = Vec::new();
    let Ok(tasks) = std::fs::read_dir(format!("/proc/{pid}/task")) else { return found };
    for task in tasks.flatten() {
        let children = std::fs::read_to_string(task.path().join("children")).unwrap_or_default();
        found.extend(children.split_whitespace().filter_map(|pid| pid.parse::<u32>().ok()));
    }
    found
}

/// Returns the processor time that a process has used, in ticks of 10 ms (proc_pid_stat(5)).
pub(crate) fn cpu_ticks(pid: u32) -> u64 {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
    let after_name = stat.rsplit(')').next().unwrap_or_default();
    after_name.split_whitespace().nth(11).and_then(|ticks| ticks.parse().ok()).unwrap_or(0)
}

/// Parses one JSON value a line.
pub(crate) fn json_lines(text: &str) -> Vec<Value> {
    text.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

/// Returns how many runs give a different result, by the last line of `synod replay --agent`.
pub(crate) fn differing_runs(output: &str) -> u64 {
    let summary = output.lines().last().and_then(|line| line.split_once(" replayed; "));
    let count = summary.and_then(|(_, rest)| rest.split(' ').next()?.parse().ok());
    count.unwrap_or_else(|| panic!("no summary ends {output}"))
}

/// Whether a process is there and has not ended.
pub(crate) fn is_running(pid: u32) -> bool {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
    let state = stat.rsplit(')').next().unwrap_or_default().trim_start().chars().next();
    state.is_some_and(|state| !matches!(state, 'Z' | 'X'))
}
