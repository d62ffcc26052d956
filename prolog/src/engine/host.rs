//! Host calls: the requests of the machine, and the replies to them. What a program writes to the same stream arrives
//! here, too, and goes to the agent's log.

mod answers;
mod asking;
mod batch;
mod callers;
mod calls;
mod evaluated;
mod goals;
mod group;
mod loading;
mod problem_text;
mod requests;
mod retract;
mod solve;
mod sources;
mod transact;
mod writes;

use super::alias::Alias;
use super::arguments::{may_be_cyclic, signed, unreadable};
use super::dynamic::Store;
use super::errors::{self, Ball};
use super::evaluator::Evaluator;
use super::facts::{Facts, Page};
use super::link::Link;
use super::output::Output;
use super::renewal::RenewalPolicy;
use super::replica::Replica;
use super::reply::ReplyVariable;
use super::run::{Phase, RunState};
use super::tables::Tables;
use super::values::Shape;
use super::watchdog::Watchdog;
use super::{exit, text};
use crate::frame::{Effect, FromEngine, Role, Run, Start};
use batch::Batch;
use calls::Asked;
use goals::Goals;
use loading::{Loading, program_output};
use std::collections::BTreeMap;
use std::io::Write;
use std::path::PathBuf;
use synod_term::Term;
use synod_term::text::write_encoded;

/// The state behind the host calls.
#[derive(Debug)]
pub(super) struct Host {
    pub(super) start: Start,
    pub(super) link: Link,
    pub(super) output: Output,
    pub(super) watchdog: Watchdog,
    pub(super) facts: Facts,
    pub(super) run: RunState,
    loading: Loading,
    batch: Batch,
    goals: Goals,
    tables: Tables,
    store: Store,
    pub(super) renewal: RenewalPolicy,
    /// Runs clauses without the machine, if the program allows it.
    pub(super) evaluator: Option<Evaluator>,
    variable: Option<ReplyVariable>,
    /// The text of the current reply.
    pub(super) reply: String,
    /// A reply that waits until the machine has updated its copies.
    deferred: Option<String>,
    /// Whether the program reads `"…"` as something other than characters.
    pub(super) has_other_quotes: bool,
    next_call: u64,
    asked: Asked,
    /// The goals of open calls to other agents, if the machine is told only the values of their variables.
    called: BTreeMap<u64, Shape>,
}

/// The reply to a request.
pub(super) enum Reply {
    /// Nothing but success.
    Done,
    /// A term.
    Term(Term),
    /// The text of a term in [`Host::reply`], without its full stop.
    Text,
    /// The whole text in [`Host::reply`].
    Ready,
}

impl From<bool> for Reply {
    fn from(value: bool) -> Self {
        Self::Term(Term::atom(if value { "true" } else { "false" }))
    }
}

impl Host {
    pub(super) fn new(start: Start, link: Link, output: Output, watchdog: Watchdog) -> Self {
        let replica = Replica::new(
            start.base.clone().map(PathBuf::from),
            Alias::new(start.alias.as_ref()),
            start.subjects.as_ref(),
        );
        let mut loading = Loading::default();
        loading.letters = start.letters;
        let host = Self {
            start,
            link,
            output,
            watchdog,
            facts: Facts::new(replica),
            run: RunState::new(),
            loading,
            batch: Batch::default(),
            goals: Goals::default(),
            tables: Tables::default(),
            store: Store::default(),
            renewal: RenewalPolicy::default(),
            evaluator: None,
            variable: None,
            reply: String::new(),
            deferred: None,
            has_other_quotes: false,
            next_call: 0,
            asked: Asked::default(),
            called: BTreeMap::new(),
        };
        // Booting the machine and loading the program have one time limit.
        host.watchdog.start_timer();
        host
    }

    /// Sets the key that distinguishes requests from what the program writes.
    pub(super) fn set_key(&mut self, key: &str) {
        self.variable = Some(ReplyVariable::new(key));
    }

    /// Writes to the agent's log what the program has written to `user_error`. At a toplevel it is for who sits there.
    pub(super) fn write_log(&mut self, bytes: &[u8]) {
        // An error is ignored: the node may have gone.
        let _ = match self.start.role {
            Role::Side { lasting: true, .. } => std::io::stdout().write_all(bytes),
            _ => std::io::stderr().write_all(bytes),
        };
    }

    /// Carries out a request and publishes the reply.
    pub(super) fn call(&mut self, request: &[u8]) {
        self.reply.clear();
        let mut is_ready = false;
        let done = match std::str::from_utf8(request).map(text::read) {
            Ok(Ok(Term::Compound(name, args))) if &*name == "@sure" => {
                args.into_iter().next().map_or(Ok(Reply::Done), |request| self.request(request))
            }
            Ok(Ok(_)) if may_be_cyclic(request) => Ok(Reply::Term(Term::atom("@cyclic"))),
            Ok(Ok(request)) => self.request(request),
            Ok(Err(error)) => Err(unreadable(&error)),
            Err(_) => Err(errors::system("a request is not UTF-8")),
        };
        match done {
            Ok(Reply::Done) => self.reply.push('k'),
            Ok(Reply::Text) => self.reply.push('.'),
            Ok(Reply::Ready) => is_ready = true,
            Ok(Reply::Term(term)) => self.write_term(&term),
            Err(ball) => {
                self.note_error(&ball);
                self.reply.clear();
                self.write_term(&Term::structure("@error", [ball]));
            }
        }
        if !is_ready {
            self.quote_strings_as_chars();
        }
        self.renewal.count_atoms(&self.reply);
        if self.deferred.is_none() {
            self.facts.refresh_copies();
            if let Some(updates) = self.facts.copies.take_updates() {
                self.deferred = Some(std::mem::take(&mut self.reply));
                self.write_term(&updates);
                self.quote_strings_as_chars();
                self.renewal.count_atoms(&self.reply);
            }
        }
        if let Some(variable) = &mut self.variable {
            variable.set(&self.reply);
        }
    }

    /// Has the machine read the reply with strings as characters (`again/1` in `synod_host.pl`).
    fn quote_strings_as_chars(&mut self) {
        if self.has_other_quotes && self.reply.contains('"') {
            self.reply.insert_str(0, "'@again'. ");
        }
    }

    fn write_term(&mut self, term: &Term) {
        text::write(term, &mut self.reply);
        self.reply.push('.');
    }

    /// Writes a page of facts as a list. Its tail is the number of the enumeration, or `[]` after the last fact.
    fn write_page(&mut self, page: Page) -> Reply {
        if page.facts.is_empty() && page.more.is_none() {
            self.reply.push_str("[]");
            return Reply::Text;
        }
        self.reply.push('[');
        for (n, found) in page.facts.iter().enumerate() {
            if n > 0 {
                self.reply.push(',');
            }
            if page.are_handles {
                self.reply.push_str("h(");
                self.reply.push_str(&found.order.to_string());
                self.reply.push(',');
            }
            // Each fact of a page has variables of its own.
            let is_ground = synod_term::shape::is_ground(&found.fact);
            let prefix = if is_ground { String::new() } else { format!("_{n}_") };
            if write_encoded(&found.fact, &mut self.reply, &prefix).is_err() {
                exit::fail(exit::SETUP, "a fact of the replica is no term");
            }
            if page.are_handles {
                self.reply.push(')');
            }
        }
        if let Some(more) = page.more {
            self.reply.push('|');
            self.reply.push_str(&more.to_string());
        }
        self.reply.push(']');
        Reply::Text
    }

    fn halt(&mut self, status: &Term) -> Result<Reply, Ball> {
        let status = signed(status)?;
        if self.is_preparing() {
            // The agent passes such a handler over, and goes on.
            return Err(errors::permission("halt", "engine", Term::atom("goal")));
        }
        if status == 0 {
            self.check_halt()?;
        }
        let output = self.output.drain();
        if !self.goals.halted(&mut self.link, status, &output) {
            let is_shown = self.run.phase == Phase::Loading || status == 0 && !self.batch.is_fixed;
            if is_shown && !output.is_empty() {
                let effects = vec![Effect::Output { bytes: program_output(&output) }];
                self.link.send(&FromEngine::Effects { run: Run::Transaction, effects });
            }
            self.link.send(&FromEngine::Halted { status, warnings: self.loading.take_warnings() });
        }
        exit::success()
    }

    pub(super) fn agent(&self) -> &str {
        if let Some(alias) = &self.start.alias {
            return &alias.agent;
        }
        match &self.start.role {
            Role::Agent { name, .. } => name,
            Role::Side { agent, .. } => agent,
            Role::Check => "check",
        }
    }
}
