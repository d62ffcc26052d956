//! `synod bench rules`: tabled rules and live goals over many facts, on each engine and in plain `swipl`.

mod cases;

use super::node::{Subject, WebNode};
use super::socket::Socket;
use crate::machine::{allow_files, family_time};
use crate::node::{AGENT, Folder};
use crate::report::Report;
use crate::rivals::{swipl, without};
use crate::stream::Stream;
use cases::{CASES, Call, Case, Digest};
use clap::Args;
use futures_util::FutureExt;
use hyper::Method;
use serde_json::{Value, json};
use std::fmt::Write as _;
use std::time::{Duration, Instant};
use synod_cli::Failure;
use synod_term::Term;
use tokio::time::{sleep, timeout};

const PROGRAM: &str = concat!(include_str!("agent.pl"), include_str!("rules.pl"));
const RIVAL: &str = concat!(include_str!("swipl.pl"), include_str!("rules.pl"));
/// Transactions at a time that write the facts.
const IN_FLIGHT: usize = 4;
/// A node is idle if it takes less than `IDLE_SHARE` of a processor for `IDLE_TIME`. Timers and open sockets take some.
const IDLE_TIME: Duration = Duration::from_millis(20);
const IDLE_SHARE: f64 = 0.25;
/// How long a live goal may take to have its right answers, and the node to become idle.
const TIMEOUT: Duration = Duration::from_secs(120);
/// After a longer step the client connects again, since the node closes idle connections.
const MAX_PAUSE: Duration = Duration::from_secs(1);
/// How long the users' JWTs are valid.
const VALID_MS: u64 = 86_400_000;

/// Measure tabled rules and live goals on each engine
///
/// Measures the processor time of permission checks and of a count over nested groups with 100,000 facts, and that of
/// writes while users follow such goals. Compares with incremental tabling in plain swipl if it is installed.
#[derive(Debug, Args)]
pub(crate) struct Rules {
    /// Number of times to measure each count and write; a hundred times as many checks are measured
    #[arg(long, value_name = "N", default_value_t = 20)]
    rounds: u64,
    #[command(flatten)]
    subject: Subject,
}

impl Rules {
    pub(crate) async fn run(self, folder: &Folder, report: &mut Report) -> Result<(), Failure> {
        allow_files()?;
        let facts = cases::facts();
        let rival = self.in_swipl(folder, &facts)?;
        for (case, seconds) in CASES.iter().zip(&rival) {
            report.figure(&format!("{}, swipl", case.name), seconds * 1e3, "ms")?;
        }
        let path = folder.path().join("jwt-secret");
        let secret: String = std::iter::repeat_with(fastrand::alphanumeric).take(64).collect();
        std::fs::write(&path, secret).map_err(|e| Failure::in_file(&path, e))?;
        let path = path.to_string_lossy();
        let users = ["--jwt-issuer", AGENT, "--jwt-audience", AGENT, "--jwt-secret", &path];
        for (n, engine) in self.subject.engines().into_iter().enumerate() {
            let web = WebNode::start_of(&self.subject, engine, folder, n, PROGRAM, &users).await?;
            let (mut stream, count) = (Stream::open(&web.node.client).await?, facts.len() as u64);
            stream.write_facts(count, IN_FLIGHT, |n| facts[n as usize].clone(), |_| {}).await?;
            for (n, case) in CASES.iter().enumerate() {
                let (seconds, name) = (self.measure(&web, case).await?, case.name);
                report.figure(&format!("{name}, {}", engine.name()), seconds * 1e3, "ms")?;
                if let Some(theirs) = rival.get(n) {
                    let name = format!("  {name}, {} / swipl", engine.name());
                    report.figure(&name, seconds / theirs, "times")?;
                }
            }
            web.node.stop().await?;
        }
        Ok(())
    }

    /// Returns the number of the last step of a case. Step 0 is not measured.
    fn last_step(&self, case: &Case) -> u64 {
        case.steps * self.rounds.max(1)
    }

    /// Returns the processor time of the node and its engines for a step, in seconds.
    async fn measure(&self, web: &WebNode, case: &Case) -> Result<f64, Failure> {
        let mut followers = Vec::new();
        for call in (case.step)(0).1 {
            followers.push(Follower::start(web, &call).await?);
        }
        let (mut connection, mut last_use) = (web.client()?.connect().await?, Instant::now());
        let (mut before, last) = (Duration::ZERO, self.last_step(case));
        for n in 0..=last {
            if last_use.elapsed() > MAX_PAUSE {
                connection = web.client()?.connect().await?;
            }
            last_use = Instant::now();
            let (request, followed) = (case.step)(n);
            let mut body = request.inputs();
            if let Some(user) = &request.user {
                body["user"] = json!(user);
            }
            let path = format!("/v1/rpc/{AGENT}/{}", request.name);
            let reply: Value =
                connection.call(Method::POST, &path, body.to_string().into()).await?;
            if digest(&reply["answers"]) != request.right {
                return Err(Failure::error(format!("{path} answers {body} wrongly: {reply}")));
            }
            for (follower, call) in followers.iter_mut().zip(&followed) {
                follower.wait_for(call).await?;
            }
            // Otherwise a live goal whose answers stay the same could be solved once for several writes.
            if n == 0 || !followed.is_empty() {
                until_idle(web).await?;
            }
            if n == 0 {
                before = family_time(&[web.node.pid()]);
            }
        }
        let busy = family_time(&[web.node.pid()]).saturating_sub(before);
        for (follower, call) in followers.iter_mut().zip(&(case.step)(last).1) {
            follower.check_rest(call)?;
        }
        Ok(busy.as_secs_f64() / last as f64)
    }

    /// Returns the same for each case in `swipl`, which solves each live goal again after a write. Empty without `swipl`.
    fn in_swipl(&self, folder: &Folder, facts: &[Term]) -> Result<Vec<f64>, Failure> {
        let mut text = format!("{RIVAL}\n:- discontiguous([joined/2, shared/2]).\n");
        // Writing to a string cannot fail.
        facts.iter().for_each(|fact| _ = writeln!(text, "{fact}."));
        for (number, case) in CASES.iter().enumerate() {
            for (request, followed) in (0..=self.last_step(case)).map(case.step) {
                let calls: Vec<_> = [request].iter().chain(&followed).map(Call::text).collect();
                _ = writeln!(text, "step({number}, [{}]).", calls.join(", "));
            }
        }
        let path = folder.path().join("rival.pl");
        std::fs::write(&path, text).map_err(|e| Failure::in_file(&path, e))?;
        let Ok(output) = swipl("measure", &path).output() else {
            without("swipl", "install SWI-Prolog for the comparison");
            return Ok(Vec::new());
        };
        let printed = String::from_utf8_lossy(&output.stdout);
        let times: Vec<f64> = printed.lines().filter_map(|line| line.parse().ok()).collect();
        match output.status.success() && times.len() == CASES.len() {
            true => Ok(times),
            false => {
                Err(Failure::error(format!("swipl: {}", String::from_utf8_lossy(&output.stderr))))
            }
        }
    }
}

impl Call {
    /// Returns the inputs beside the user.
    fn inputs(&self) -> Value {
        self.inputs.iter().copied().collect()
    }

    /// Returns the call as `swipl.pl` takes it.
    fn text(&self) -> String {
        let outputs: Vec<_> = self.outputs.iter().map(|name| name.to_uppercase()).collect();
        let inputs = self.inputs.iter().map(|(_, value)| value.to_string());
        let arguments: Vec<_> =
            self.user.iter().cloned().chain(inputs).chain(outputs.clone()).collect();
        let (name, (count, sum)) = (self.name, self.right);
        format!("call({name}({}), [{}], {count}-{sum})", arguments.join(","), outputs.join(","))
    }
}

/// A user who follows a goal on a socket of their own.
struct Follower {
    socket: Socket,
    shown: Digest,
}

impl Follower {
    /// Follows a call as its user, and waits for the first answers.
    async fn start(web: &WebNode, call: &Call) -> Result<Self, Failure> {
        let user = json!({ "user": call.user, "valid_ms": VALID_MS });
        let signed: Value = web.node.client.post("/v1/web/jwt", &user).await?;
        let mut socket = Socket::open_as(web, signed["token"].as_str().unwrap_or_default()).await?;
        let path = format!("/v1/rpc/{AGENT}/my_{}/live", call.name);
        socket.ask(1, &path, Some(call.inputs())).await?;
        let mut follower = Self { socket, shown: (0, 0) };
        follower.take_change(call).await?;
        Ok(follower)
    }

    /// Takes changes until the answers are right.
    async fn wait_for(&mut self, call: &Call) -> Result<(), Failure> {
        while self.shown != call.right {
            self.take_change(call).await?;
        }
        Ok(())
    }

    /// Checks that the answers stay right with the changes that have arrived since they were.
    fn check_rest(&mut self, call: &Call) -> Result<(), Failure> {
        while self.take_change(call).now_or_never().transpose()?.is_some() {
            if self.shown != call.right {
                return Err(Failure::error(format!("the live goal {} went wrong", call.text())));
            }
        }
        Ok(())
    }

    async fn take_change(&mut self, call: &Call) -> Result<(), Failure> {
        let (count, sum) = self.shown;
        let wrong = |why: &str| {
            let goal = call.text();
            Failure::error(format!(
                "the live goal {goal} shows {count} answers with the sum {sum}, and {why}"
            ))
        };
        let reply = timeout(TIMEOUT, self.socket.reply()).await;
        let change = reply.map_err(|_| wrong("does not change"))??.data;
        if change["event"] != "change" {
            return Err(wrong(&format!("then {change}")));
        }
        let (added, removed) = (digest(&change["added"]), digest(&change["removed"]));
        self.shown =
            ((count + added.0).wrapping_sub(removed.0), (sum + added.1).wrapping_sub(removed.1));
        Ok(())
    }
}

fn digest(answers: &Value) -> Digest {
    let answers = answers.as_array().map_or(&[][..], Vec::as_slice);
    let outputs = answers.iter().filter_map(Value::as_object).flat_map(|answer| answer.values());
    (answers.len() as u64, outputs.filter_map(Value::as_u64).sum())
}

async fn until_idle(web: &WebNode) -> Result<(), Failure> {
    let idle = async {
        loop {
            let (start, before) = (Instant::now(), family_time(&[web.node.pid()]));
            sleep(IDLE_TIME).await;
            let busy = family_time(&[web.node.pid()]).saturating_sub(before);
            if busy < start.elapsed().mul_f64(IDLE_SHARE) {
                return;
            }
        }
    };
    timeout(TIMEOUT, idle).await.map_err(|_| Failure::error("the node does not become idle"))
}
