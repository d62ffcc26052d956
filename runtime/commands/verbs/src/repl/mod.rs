//! `synod repl`: a toplevel on an agent's program and the facts of its space.
//!
//! It uses the same stream of answers as `synod query`, but a goal is suspended after each answer until the next one is
//! requested. On a terminal it looks like Scryer's toplevel. Otherwise it reads goals and prints one answer a line, as
//! `synod query` does, and a line `;` requests the next answer.

mod command;
mod complete;
mod goal_buffer;
mod input;
mod keys;
mod scratch;
mod solve;
mod watch;

use super::agent::table;
use super::last_index::LastIndex;
use super::letters::Letters;
use super::space_arg::SpaceArg;
use clap::Args;
use command::Command;
use complete::Names;
use goal_buffer::{GoalBuffer, is_blank};
use input::{Input, Line, MAX_GOAL_BYTES};
use scratch::{Scratch, Source, consults};
use solve::{Goal, GoalResult};
use std::collections::VecDeque;
use std::io::{IsTerminal, stdin, stdout};
use std::path::Path;
use std::time::{Duration, Instant};
use synod_api::{AgentInfo, PredicateInfo};
use synod_cli::client::block_on;
use synod_cli::{Client, EngineArg, Failure, Global, Out, PackArgs, Verb, Verdict, encode, say};
use tokio::signal::unix::{Signal, SignalKind, signal};
use watch::{ChangePrinter, Watches};

const PROMPT: &str = "?- ";
/// The prompt for further lines of a goal.
const CONTINUATION_PROMPT: &str = "|  ";
/// Older names of predicates are fetched again before a line is read.
const MAX_NAMES_AGE: Duration = Duration::from_secs(30);

/// The verb `repl`.
pub static REPL: Verb = Verb {
    path: &["repl"],
    command: || Repl::augment_args(clap::Command::new("repl")),
    run: |given, global| block_on(Verb::parse::<Repl>(given)?.run(global)),
    examples: &[("repl", &["synod repl", "synod repl family.pl", "synod repl --agent bank"])],
};

/// Start an interactive Prolog toplevel
///
/// Goals run in an agent's program, on the facts of its space. Type `:help` for the toplevel's own commands. As in
/// `synod query`, a goal that fails or throws writes nothing.
///
/// Without a terminal, or without line editing (TERM=dumb), the toplevel reads goals and prints one answer per line. A
/// line with only `;` asks for the next answer. It then exits with 2 if any goal raised an error, or else with 1 if any
/// goal failed.
#[derive(Debug, Args)]
pub(crate) struct Repl {
    /// Programs to consult in a separate toplevel, independent of any running agents
    #[arg(value_name = "FILE", conflicts_with = "agent")]
    files: Vec<String>,
    /// Agent whose program solves the goals [default: the only agent]
    #[arg(long, env = "SYNOD_AGENT", value_name = "NAME", hide_env = true)]
    agent: Option<String>,
    #[command(flatten)]
    engine: EngineArg,
    #[command(flatten)]
    packs: PackArgs,
    #[command(flatten)]
    space: SpaceArg,
}

impl Repl {
    pub(crate) async fn run(self, global: &Global) -> Result<Verdict, Failure> {
        let client = global.client()?;
        // None for a node elsewhere.
        let own = global.data().ok().map(|data| data.join("cli"));
        let found = if self.files.is_empty() {
            self.find_agent(&client, own.as_deref()).await?
        } else {
            None
        };
        let (mut scratch, agent) = match found {
            Some(agent) => (None, agent),
            None => {
                let (space, packs) = (self.space.space.clone(), self.packs.allow_pack);
                let engine = self.engine.asked.unwrap_or_default();
                let started =
                    Scratch::start(&client, &global.data()?, space, engine, packs).await?;
                (Some(started.0), started.1)
            }
        };
        let space = SpaceArg { space: Some(agent.space.clone()) };
        let last_index = LastIndex::load(global, &space.find(&client).await?);
        let names = Names::default();
        let terminal = if stdin().is_terminal() && stdout().is_terminal() && !global.out().is_json()
        {
            Input::terminal(own.map(|own| own.join("history")), names.clone())?
        } else {
            None
        };
        let (input, printer, interrupts) = match terminal {
            Some((input, printer)) => {
                let interrupts = signal(SignalKind::interrupt())
                    .map_err(|error| Failure::error(format!("signals: {error}")))?;
                (input, Some(printer), Some(interrupts))
            }
            None => (Input::lines(), None, None),
        };
        let printer = ChangePrinter::new(printer, global.out().is_json());
        let mut session = Session {
            watches: Watches::new(client.clone(), agent.space.clone(), printer.clone()),
            client,
            global,
            agent,
            last_index,
            out: global.out(),
            input,
            interrupts,
            printer,
            names,
            names_requested: None,
            as_of: None,
            unread: VecDeque::new(),
            verdict: Verdict::Yes,
            has_error: false,
            has_halted: false,
            scratch: scratch.take(),
        };
        let mut hangup = signal(SignalKind::hangup())?;
        let mut terminate = signal(SignalKind::terminate())?;
        let ended = tokio::select! {
            ended = session.run(self.files) => ended,
            // What was started for the toplevel ends with it, as at Ctrl-D.
            _ = hangup.recv() => Ok(Verdict::Yes),
            _ = terminate.recv() => Ok(Verdict::Yes),
        };
        if let Some(scratch) = session.scratch.take() {
            scratch.stop(&session.client).await;
        }
        ended
    }

    /// Finds the agent by its name, or the only one that is loaded. `None` if there is none, and none was named.
    async fn find_agent(
        &self,
        client: &Client,
        own: Option<&Path>,
    ) -> Result<Option<AgentInfo>, Failure> {
        let agents: Vec<AgentInfo> = client.get("/v1/agents").await?;
        let space = self.space.space.as_deref();
        let is_match = |agent: &AgentInfo| match &self.agent {
            Some(name) => agent.name == *name,
            None => {
                let is_loaded = matches!(&*agent.state, "running" | "standby" | "waiting");
                // A toplevel that was killed has left its own.
                let is_scratch = own.is_some_and(|own| Path::new(&agent.program).starts_with(own));
                let has_engine =
                    self.engine.asked.is_none_or(|it| it == agent.engine.unwrap_or_default());
                is_loaded
                    && has_engine
                    && !is_scratch
                    && space.is_none_or(|space| agent.space == space)
            }
        };
        let known = agents.iter().map(|agent| agent.name.clone()).collect::<Vec<_>>().join(", ");
        let mut matches = agents.into_iter().filter(is_match);
        match (matches.next(), matches.next(), &self.agent) {
            (Some(agent), None, _) => Ok(Some(agent)),
            (Some(_), Some(_), _) => {
                Err(Failure::error(format!("several agents run: say which with --agent ({known})")))
            }
            (None, _, Some(name)) if !known.is_empty() => {
                Err(Failure::error(format!("no agent {name} runs here; there is {known}")))
            }
            (None, _, named) => {
                let space = self.space.find(client).await?;
                Err(Failure::error(match space.observed {
                    None if named.is_none() => return Ok(None),
                    Some(_) => format!(
                        "this node only observes {name}, and runs no agents of it: use a member of {name}; here, \
                         `synod facts PATTERN --space {name}` gives its facts",
                        name = space.name
                    ),
                    None => "no agent runs here: start one with `synod run FILE`".to_owned(),
                }))
            }
        }
    }
}

/// A toplevel.
struct Session<'a> {
    client: Client,
    global: &'a Global,
    agent: AgentInfo,
    last_index: LastIndex,
    out: Out,
    input: Input,
    /// SIGINT; set on a terminal only.
    interrupts: Option<Signal>,
    printer: ChangePrinter,
    watches: Watches,
    names: Names,
    names_requested: Option<Instant>,
    as_of: Option<u64>,
    /// Lines that were read while an answer was shown, and are no reply to it.
    unread: VecDeque<String>,
    /// `No` if a goal has failed.
    verdict: Verdict,
    has_error: bool,
    /// Whether `halt` was called.
    has_halted: bool,
    /// The program, if the toplevel has one of its own.
    scratch: Option<Scratch>,
}

impl Session<'_> {
    async fn run(&mut self, files: Vec<String>) -> Result<Verdict, Failure> {
        if self.is_terminal() {
            let AgentInfo { name, space, .. } = &self.agent;
            self.out.line(format_args!(
                "% {name} in space {space}; :help says what there is, Ctrl-D leaves"
            ))?;
        }
        if !files.is_empty() {
            let consulted = self.consult(files.into_iter().map(Source::File).collect()).await;
            self.report_failure(consulted)?;
        }
        let mut buffer = GoalBuffer::default();
        loop {
            self.refresh_names();
            match self.next_line(buffer.is_blank()).await {
                Line::End => break,
                Line::Interrupted => buffer.clear(),
                Line::Bad(why) if self.is_terminal() => {
                    say(format_args!("synod: {why}"));
                    buffer.clear();
                }
                Line::Bad(why) => return Err(Failure::error(why)),
                Line::Text(line) if buffer.is_blank() && command::is_command(&line) => {
                    self.input.remember(&line);
                    let done = self.run_command(&line).await;
                    self.report_failure(done)?;
                }
                Line::Text(line) => {
                    buffer.push(&line);
                    self.solve_all(&mut buffer).await?;
                    if self.has_halted {
                        buffer.clear();
                        break;
                    }
                    if buffer.len() > MAX_GOAL_BYTES {
                        let most = MAX_GOAL_BYTES >> 20;
                        let why = format!(
                            "a goal can have at most {most} MiB, and this one has no full stop \
                             within that limit"
                        );
                        if !self.is_terminal() {
                            return Err(Failure::error(why));
                        }
                        say(format_args!("synod: {why}"));
                        buffer.clear();
                    }
                }
            }
        }
        if !buffer.is_blank() && !self.is_terminal() {
            return Err(Failure::error("the last goal has no full stop"));
        }
        if self.has_error && !self.is_terminal() {
            return Err(Failure::Reported);
        }
        Ok(if self.is_terminal() { Verdict::Yes } else { self.verdict })
    }

    fn is_terminal(&self) -> bool {
        self.interrupts.is_some()
    }

    async fn next_line(&mut self, is_first: bool) -> Line {
        if let Some(line) = self.unread.pop_front() {
            return Line::Text(line);
        }
        let prompt = match (is_first, self.as_of) {
            (false, _) => CONTINUATION_PROMPT.to_owned(),
            (true, None) => PROMPT.to_owned(),
            (true, Some(index)) => format!("@{index} {PROMPT}"),
        };
        self.input.read(&prompt).await
    }

    /// Solves the complete goals of a buffer.
    async fn solve_all(&mut self, buffer: &mut GoalBuffer) -> Result<(), Failure> {
        while let Some(goal) = buffer.next_goal() {
            let goal = goal.trim();
            if is_blank(goal) {
                continue;
            }
            self.input.remember(&format!("{goal}."));
            if goal == "halt" {
                self.has_halted = true;
                return Ok(());
            }
            if goal == "help" {
                self.out.line(command::HELP)?;
                continue;
            }
            if let Some(sources) = consults(goal) {
                let consulted = self.consult(sources).await;
                let is_consulted = consulted.is_ok();
                self.report_failure(consulted)?;
                if is_consulted && !self.out.is_json() {
                    self.out.line("true.")?;
                }
                continue;
            }
            let solved = self.solve(goal).await;
            if let Some(scratch) = &mut self.scratch {
                if matches!(solved, Ok(GoalResult::Stopped))
                    && self.interrupts.is_some()
                    && scratch.has_solved
                {
                    say(format_args!("% what goals had asserted here is gone with the engine"));
                }
                scratch.solved(goal);
            }
            match self.report_failure(solved)? {
                Some(GoalResult::Verdict(Verdict::No)) => self.verdict = Verdict::No,
                Some(GoalResult::Error) => self.has_error = true,
                Some(GoalResult::Verdict(Verdict::Yes) | GoalResult::Stopped) | None => {}
            }
        }
        if buffer.is_blank() {
            buffer.clear();
        }
        Ok(())
    }

    async fn consult(&mut self, sources: Vec<Source>) -> Result<(), Failure> {
        let Some(mut scratch) = self.scratch.take() else {
            let AgentInfo { name, program, .. } = &self.agent;
            return Err(Failure::error(format!(
                "the program of {name} is {program}: change it there, and `synod agent reload {name}`"
            )));
        };
        let mut consulted = Ok(());
        for source in sources {
            let printed = match source {
                Source::File(name) => scratch.add_file(&self.client, &name).await,
                Source::User => {
                    let clauses = self.typed_clauses().await;
                    scratch.add(&self.client, &clauses).await
                }
            };
            consulted = printed.and_then(|text| solve::show_output(&mut self.out, &text));
            if consulted.is_err() {
                break;
            }
        }
        self.scratch = Some(scratch);
        self.names_requested = None;
        consulted
    }

    /// Reads clauses up to `end_of_file.` or Ctrl-D.
    async fn typed_clauses(&mut self) -> String {
        let mut clauses = String::new();
        while let Line::Text(line) = self.next_line(false).await {
            if line.trim() == "end_of_file." {
                break;
            }
            clauses.push_str(&line);
            clauses.push('\n');
        }
        clauses
    }

    async fn solve(&mut self, goal: &str) -> Result<GoalResult, Failure> {
        Goal {
            client: &self.client,
            agent: &self.agent.name,
            goal,
            as_of: self.as_of,
            last_index: &mut self.last_index,
            out: &mut self.out,
            input: &mut self.input,
            interrupts: self.interrupts.as_mut(),
            is_mid_line: &self.printer.is_mid_line,
            unread: &mut self.unread,
        }
        .solve()
        .await
    }

    /// Prints an error and goes on. Only a closed pipe ends the session.
    fn report_failure<T>(&mut self, done: Result<T, Failure>) -> Result<Option<T>, Failure> {
        match done {
            Ok(done) => Ok(Some(done)),
            Err(Failure::PipeClosed) => Err(Failure::PipeClosed),
            Err(failure) => {
                self.has_error = !self.is_terminal();
                failure.print();
                Ok(None)
            }
        }
    }

    async fn run_command(&mut self, line: &str) -> Result<(), Failure> {
        match command::parse(line).map_err(Failure::error)? {
            Command::AsOf(index) => self.as_of = index,
            Command::Watch(predicate) => self.watches.add(&predicate).await?,
            Command::Unwatch(predicate) => {
                if !self.watches.remove(&predicate) {
                    return Err(Failure::error(format!("{predicate} is not watched")));
                }
            }
            Command::Letters => {
                match Letters::of(&self.agent.name).run(&self.client, self.global).await {
                    Err(Failure::No(why)) => say(format_args!("synod: {why}")),
                    listed => listed.map(drop)?,
                }
            }
            Command::Agents => {
                let agents: Vec<AgentInfo> = self.client.get("/v1/agents").await?;
                table(&agents).answer(&agents, &mut self.out)?;
            }
            Command::Help => self.out.line(command::HELP)?,
        }
        Ok(())
    }

    /// Fetches the names for completion in the background, if they are old.
    fn refresh_names(&mut self) {
        let is_fresh = self.names_requested.is_some_and(|at| at.elapsed() < MAX_NAMES_AGE);
        if !self.is_terminal() || is_fresh {
            return;
        }
        self.names_requested = Some(Instant::now());
        let (client, names) = (self.client.clone(), self.names.clone());
        let path = format!("/v1/agents/{}/predicates", encode(&self.agent.name));
        tokio::spawn(async move {
            // An error is reported by the next goal.
            if let Ok(found) = client.get::<Vec<PredicateInfo>>(&path).await {
                names.set(found);
            }
        });
    }
}
