//! The main loop of a side engine, on the host's side: goals and their answers.

use super::{Host, Reply};
use crate::engine::arguments::indicators;
use crate::engine::descriptors::Descriptors;
use crate::engine::errors::{self, Ball};
use crate::engine::exports::CallLimits;
use crate::engine::fork::{self, Process};
use crate::engine::link::Link;
use crate::engine::run::{Phase, unexpected};
use crate::engine::source_text::converted;
use crate::engine::values::{Shape, of_variables};
use crate::engine::{exit, simple_goal};
use crate::frame::{Answer, Caller, End, FromEngine, GoalKind, GoalText, Problem, ToEngine};
use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::os::fd::AsRawFd;
use synod_term::Term;
use synod_term::text::{self, Dialect, read_named};

/// Bytes of a typed goal that may be solved without the machine.
const MAX_READ_BYTES: usize = 64 << 10;

/// The current goal.
#[derive(Debug, Default)]
pub(super) struct Goals {
    pub(super) id: u64,
    /// Whether this process was forked for the goal.
    pub(super) is_child: bool,
    pub(super) is_running: bool,
    pub(super) chunk: u32,
    /// Whether answers that follow each other quickly share a frame, since another program takes them.
    pub(super) gathers: bool,
    /// Whether another agent has called it.
    is_call: bool,
    is_transaction: bool,
    /// Whether it is a transaction that combines goals, so that it may commit although one of them has failed.
    pub(super) combines: bool,
    /// Whether the transaction is proposed even if it writes nothing. Otherwise a caller who has its writes refused, as by a
    /// number outside of its session, would learn for free which calls write.
    pub(super) must_commit: bool,
    /// Whether its answer has to wait for the commit of its transaction.
    pub(super) holds_answer: bool,
    pub(super) held_answer: Option<Answer>,
    /// How many answers of the chunk were sent or gathered.
    pub(super) sent: u32,
    /// How many answers the machine is to leave out, since they were sent without it.
    pub(super) repeated: u64,
    /// How many more answers the goal may have.
    pub(super) left: Option<u64>,
    pub(super) problems: Vec<Problem>,
    /// Who calls, if the goal is from elsewhere.
    pub(super) caller: Option<Caller>,
    /// What the values of the goal's variables stand for, if the machine tells only them.
    pub(super) variables: Option<Variables>,
    /// How the goal has ended, if not by a lack of (further) answers.
    pub(super) end: Option<End>,
    pub(super) descriptors: Descriptors,
    /// Whether the machine has got the goal, and so may have opened something.
    pub(super) is_in_machine: bool,
    /// The file from which the machine reads the goal's text.
    text: Option<File>,
    /// The text if it was read here.
    typed: String,
    /// The length of the text, without the full stop that the host appends.
    bytes: u64,
}

/// What the values of a goal's variables stand for.
#[derive(Debug)]
pub(super) enum Variables {
    /// They complete the goal of another agent.
    Of(Shape),
    /// They are bindings of these names, for a client that wants them as terms, or else as text.
    Named { names: Vec<String>, as_terms: bool },
}

impl Goals {
    /// Precedes a frame that may change something. The node holds it until the caller has used the answers so far, so these
    /// are sent first. The next answer ends its chunk, since the caller may want no other.
    pub(super) fn note_action(&mut self, link: &Link) {
        if self.is_call {
            drop(link.lock());
            self.chunk = 1;
        }
    }

    /// Reports that the running goal has called `halt`. Returns false if none runs.
    pub(super) fn halted(&mut self, link: &mut Link, status: i64, output: &[u8]) -> bool {
        if !self.is_running {
            return false;
        }
        let end = End::Halted { status };
        let (id, answers) = (self.id, link.take_gathered());
        link.send(&FromEngine::Answers { id, answers, end, output: output.to_vec(), at: 0 });
        true
    }

    /// Returns the goal's text from an offset on.
    pub(super) fn text_from(&self, offset: u64) -> String {
        let Some(mut file) = self.text.as_ref() else {
            let offset = usize::try_from(offset).unwrap_or(usize::MAX);
            return self.typed.get(offset..).unwrap_or_default().to_owned();
        };
        let mut bytes = Vec::new();
        {
            let sought = file.seek(SeekFrom::Start(offset));
            if sought.and_then(|_| file.read_to_end(&mut bytes)).is_err() {
                bytes.clear();
            }
        }
        String::from_utf8_lossy(&bytes).into_owned()
    }
}

impl Host {
    /// Replies the next goal to solve: `goal(IsOutside, Kind, File)`, `typed(IsOutside, Kind, Goal, Values)`, or `call(Kind,
    /// Goal, Values, Inferences)` for one of another agent and for simple ones. Values is `v(…)` with the variables of Goal,
    /// or `[]` if the whole goal is to be told of each answer. One from outside may only call what the program exports.
    pub(super) fn next_goal(&mut self) -> Result<Reply, Ball> {
        if self.goals.is_child {
            exit::with(exit::SOLVED);
        }
        self.run.phase = Phase::Goal;
        loop {
            self.facts.earlier_reads = None;
            self.watchdog.stop_timer();
            self.watchdog.limit_time(0);
            self.watchdog.limit_memory(0);
            let (id, goal, kind, chunk, at_least, caller) = match self.link.receive() {
                ToEngine::Goal { id, goal, kind, chunk, at_least, caller } => {
                    (id, goal, kind, chunk, at_least, caller)
                }
                ToEngine::Group { goals, at_least } => {
                    self.watchdog.start_timer();
                    self.solve_group(&goals, at_least);
                    continue;
                }
                ToEngine::Solve { goals, at_least } => {
                    self.watchdog.start_timer();
                    self.solve_all(&goals, at_least);
                    continue;
                }
                // These are about a goal that has ended meanwhile.
                ToEngine::Stop { .. } | ToEngine::More { .. } => continue,
                other => unexpected("a goal", &other),
            };
            self.watchdog.start_timer();
            self.goals.id = id;
            self.goals.is_running = true;
            self.goals.chunk = chunk.max(1);
            self.goals.is_call = matches!(kind, GoalKind::Call);
            self.goals.is_transaction = matches!(kind, GoalKind::Transact);
            self.goals.combines = false;
            self.goals.must_commit = false;
            self.goals.is_in_machine = false;
            self.goals.gathers = matches!(kind, GoalKind::Call | GoalKind::Terms);
            self.facts.earlier_reads = matches!(kind, GoalKind::Live).then(Default::default);
            self.goals.sent = 0;
            (self.goals.holds_answer, self.goals.held_answer) = (false, None);
            self.goals.repeated = 0;
            self.goals.left = None;
            self.goals.end = None;
            self.goals.variables = None;
            self.goals.problems.clear();
            self.asked.begin(false);
            self.run.clear();
            if self.facts.replica.version() < at_least {
                self.pull(at_least);
            }
            self.facts.begin();
            self.goals.caller = caller;
            let term = match goal {
                GoalText::Text { text } => match self.goal_text(&text, kind)? {
                    Some(term) => term,
                    None => continue,
                },
                GoalText::Term { term } => match self.called(&term) {
                    Ok(Some(term)) => term,
                    Ok(None) => continue,
                    Err(ball) => {
                        let term = ball.encode().ok();
                        self.goals.end = Some(End::Error { text: ball.to_string(), term });
                        self.end_goal();
                        continue;
                    }
                },
            };
            self.goals.descriptors.begin();
            self.goals.is_in_machine = true;
            return Ok(Reply::Term(term));
        }
    }

    /// Returns what the machine is to solve for another agent. `None` if it was answered here.
    fn called(&mut self, goal: &[u8]) -> Result<Option<Term>, Ball> {
        let goal = Term::decode(goal).map_err(|e| errors::system(format!("the goal: {e}")))?;
        // Whoever imports something asks whether it is there.
        if matches!(&goal, Term::Compound(name, args) if &**name == "$exports" && args.len() == 1) {
            let exports = Term::structure("$exports", [self.loading.access.indicators()]);
            self.answered_term(false, &Term::structure("answer", [exports, Term::EMPTY]))?;
            return Ok(None);
        }
        let (limits, is_exported) = match &self.goals.caller {
            Some(caller) => self.loading.access.permit(caller, &goal)?,
            None => (CallLimits::default(), false),
        };
        if let Some(writer) = self.loading.access.writer_in(&goal) {
            return Err(errors::permission("call", "outside_transaction", writer));
        }
        self.limit_goal(limits);
        let shape = Shape::of(&goal);
        let values = shape.as_ref().map_or(Term::EMPTY, Shape::variables);
        self.goals.variables = shape.map(Variables::Of);
        if limits.inferences == 0
            && self.goals.variables.is_some()
            && self.evaluate_goal(&goal, &values)
        {
            return Ok(None);
        }
        let kind = Term::atom(if is_exported { "exported" } else { "call" });
        let inferences = Term::integer(limits.inferences);
        Ok(Some(Term::structure("call", [kind, goal, values, inferences])))
    }

    /// Replies how many inferences a typed goal from elsewhere may take, which calls these predicates; 0 for no limit.
    /// Or `whole`: then the machine asks again, with `whole(Goal)`.
    pub(super) fn permit_goal(&mut self, asked: &Term) -> Result<Reply, Ball> {
        let unlimited = Reply::Term(Term::Integer(0));
        let Some(caller) = &self.goals.caller else {
            return self.permit_writers(asked).map(|()| unlimited);
        };
        if self.loading.access.judges_whole_goal(caller) {
            return match asked {
                Term::Compound(name, goal) if &**name == "whole" && goal.len() == 1 => {
                    self.loading.access.permit(caller, &goal[0]).map(|_| unlimited)
                }
                _ => Ok(Reply::Term(Term::atom("whole"))),
            };
        }
        let called = indicators(asked);
        self.goals.combines = self.goals.is_transaction && called.len() > 1;
        let called = called.iter().map(|(name, arity)| (&**name, *arity as usize));
        let limits = self.loading.access.permit_predicates(caller, called)?;
        self.permit_writers(asked)?;
        self.limit_goal(limits);
        Ok(Reply::Term(Term::integer(limits.inferences)))
    }

    /// Refuses a goal that calls these predicates, if one of them is exported with `writes` and the goal is not its transaction.
    fn permit_writers(&mut self, called: &Term) -> Result<(), Ball> {
        let called = indicators(called);
        let called = called.iter().map(|(name, arity)| (&**name, *arity as usize));
        let Some(writer) = self.loading.access.writer_among(called) else { return Ok(()) };
        if !self.goals.is_transaction {
            return Err(errors::permission("call", "outside_transaction", writer));
        }
        if self.goals.combines {
            return Err(errors::permission("call", "combined_goals", writer));
        }
        self.goals.must_commit = true;
        Ok(())
    }

    /// Limits the running goal, which is from elsewhere.
    fn limit_goal(&mut self, limits: CallLimits) {
        self.goals.left = (limits.answers > 0).then_some(limits.answers);
        self.watchdog.limit_time(limits.time);
        self.watchdog.limit_memory(limits.memory);
    }

    /// Forks the process, because the goal may leave something in the machine. The reply is a seed for random numbers in
    /// the child, which solves the goal, and `solved` in the parent when the child has done so.
    pub(super) fn fork(&mut self) -> Result<Reply, Ball> {
        // Otherwise the child might find it locked by a thread that it does not have.
        let waiting = self.link.lock();
        let process = fork::fork(&self.watchdog);
        drop(waiting);
        match process {
            Ok(Process::Child) => {
                self.goals.is_child = true;
                // Otherwise all children would draw the same numbers.
                Ok(Reply::Term(Term::Integer(i64::from(seed()?))))
            }
            Ok(Process::Parent) => {
                self.goals.is_running = false;
                Ok(Reply::Term(Term::atom("solved")))
            }
            Err(error) => exit::fail(exit::SETUP, &format!("no process for the goal: {error}")),
        }
    }

    /// Returns what the machine is to solve for a goal that was typed. `None` if it was answered here.
    fn goal_text(&mut self, text: &str, kind: GoalKind) -> Result<Option<Term>, Ball> {
        // A goal that was copied with its prompt.
        let text = text.strip_prefix("?- ").unwrap_or(text);
        let converted = converted(text);
        let text = converted.as_deref().unwrap_or(text);
        let is_checked = self.goals.caller.is_some() || self.loading.access.has_writers();
        let is_outside = Term::atom(if is_checked { "true" } else { "false" });
        self.goals.bytes = text.len() as u64;
        let is_read_here = self.reads_quotes_of(text);
        if let Some((goal, names)) = simple_goal::read(text).filter(|_| is_read_here) {
            self.goals.text = None;
            text.clone_into(&mut self.goals.typed);
            let values = of_variables(names.iter().map(|(_, n)| *n));
            let names = names.into_iter().map(|(name, _)| name).collect();
            let as_terms = matches!(kind, GoalKind::Terms);
            self.goals.variables = Some(Variables::Named { names, as_terms });
            let permitted = self.permitted(&goal, &kind);
            if let Some((limits, _)) = permitted {
                self.limit_goal(limits);
                if limits.inferences == 0 && self.evaluate_goal(&goal, &values) {
                    return Ok(None);
                }
            }
            let Some((limits, true)) = permitted else {
                let typed = [is_outside, word(&kind), goal, values];
                return Ok(Some(Term::structure("typed", typed)));
            };
            let inferences = Term::integer(limits.inferences);
            let call = [Term::atom("asked"), goal, values, inferences];
            return Ok(Some(Term::structure("call", call)));
        }
        if is_read_here && self.evaluate_text(text, &kind) {
            return Ok(None);
        }
        let (file, path) = text_file(&format!("{text}\n.\n"))?;
        self.goals.text = Some(file);
        Ok(Some(Term::structure("goal", [is_outside, word(&kind), Term::string(path)])))
    }

    /// Whether the quotes in a text mean here what they mean to the machine.
    pub(super) fn reads_quotes_of(&self, text: &str) -> bool {
        !self.has_other_quotes || !text.contains('"')
    }

    /// Solves a typed goal without the machine, whose operators it needs to be read. Returns false if that cannot be done.
    fn evaluate_text(&mut self, text: &str, kind: &GoalKind) -> bool {
        let Some(text::Read { term: goal, variables }) = self.read_here(text) else { return false };
        let Some((limits, _)) = self.permitted(&goal, kind) else { return false };
        let values = of_variables(variables.iter().map(|(_, n)| *n));
        let names = variables.into_iter().map(|(name, _)| name).collect();
        let as_terms = matches!(kind, GoalKind::Terms);
        self.limit_goal(limits);
        self.goals.variables = Some(Variables::Named { names, as_terms });
        let is_solved = limits.inferences == 0 && self.evaluate_goal(&goal, &values);
        if !is_solved {
            self.goals.variables = None;
        }
        is_solved
    }

    /// Reads a goal as the machine would.
    pub(super) fn read_here(&self, text: &str) -> Option<text::Read> {
        let may = self.loading.has_standard_operators && text.len() <= MAX_READ_BYTES;
        may.then(|| read_named(text, Dialect::Scryer).ok()).flatten()
    }

    /// Reads a goal of one of many clients. `None` if only the machine can read it.
    pub(super) fn read_plain(&self, text: &str) -> Option<text::Read> {
        let simple =
            || simple_goal::read(text).map(|(term, variables)| text::Read { term, variables });
        let read = || simple().or_else(|| self.read_here(text));
        self.reads_quotes_of(text).then(read).flatten()
    }

    /// Returns the limits of a goal that may be called and changes nothing, and whether it is an exported predicate, which the
    /// machine can call as it is. Who may not call it is told so by the machine.
    pub(super) fn permitted(&self, goal: &Term, kind: &GoalKind) -> Option<(CallLimits, bool)> {
        if !matches!(kind, GoalKind::Query | GoalKind::Terms | GoalKind::Live)
            || self.loading.access.writer_in(goal).is_some()
        {
            return None;
        }
        self.permitted_in_transaction(goal)
    }

    /// The same for a goal that is run as a transaction.
    pub(super) fn permitted_in_transaction(&self, goal: &Term) -> Option<(CallLimits, bool)> {
        let access = &self.loading.access;
        match &self.goals.caller {
            Some(caller) => access.permit(caller, goal).ok(),
            None => Some((CallLimits::default(), access.has(goal))),
        }
    }

    /// Replies whether only a full stop follows the offset up to which the machine has read the goal.
    pub(super) fn read_to(&mut self, to: &Term) -> Result<Reply, Ball> {
        let to = crate::engine::arguments::number(to)?;
        if to >= self.goals.bytes {
            return Ok(true.into());
        }
        let is_over = self.goals.text_from(to).lines().all(|line| {
            let line = line.split('%').next().unwrap_or_default().trim();
            line.is_empty() || line == "."
        });
        if !is_over {
            self.problem_in_goal(to, "text after the end of the goal".into());
        }
        Ok(is_over.into())
    }
}

fn word(kind: &GoalKind) -> Term {
    Term::atom(match kind {
        GoalKind::Query | GoalKind::Live => "query",
        GoalKind::Transact => "transact",
        GoalKind::Call => "call",
        GoalKind::Terms => "terms",
    })
}

/// Returns a random number with which a machine begins its own.
pub(super) fn seed() -> Result<u32, Ball> {
    let mut bytes = [0; 4];
    let read = File::open("/dev/urandom").and_then(|mut random| random.read_exact(&mut bytes));
    read.map_err(|error| errors::system(error.to_string()))?;
    Ok(u32::from_ne_bytes(bytes))
}

/// Creates a file in memory with a text for the machine to read. Returns it with its path.
pub(super) fn text_file(text: &str) -> Result<(File, String), Ball> {
    let create = || {
        let fd = rustix::fs::memfd_create("synod-text", rustix::fs::MemfdFlags::CLOEXEC)?;
        let mut file = File::from(fd);
        file.write_all(text.as_bytes())?;
        io::Result::Ok(file)
    };
    let file = create().map_err(|error| errors::system(error.to_string()))?;
    let path = format!("/proc/self/fd/{}", file.as_raw_fd());
    Ok((file, path))
}
