//! The requests that only SWI-Prolog makes. All others go on to the host.

use super::machine::{Answer, Machine};
use super::problem_text::{message, placed};
use crate::declaration_text::explained;
use crate::engine::exit;
use crate::engine::host::{Host, Reply};
use crate::engine::request::{Class, Request};
use crate::frame::ProblemKind;
use crate::frame::{Problem, Role, Severity, Trigger};
use crate::invariant::{Dialect, Meaning, Source};
use crate::library::FOR_SWI;
use crate::problem_kind::kind_of;
use crate::reading::Native;
use crate::source::{decoded, with_line_feeds};
use crate::terms::arguments::{arity_of, chars, indicators, items, keys_of, predicate, take};
use crate::terms::errors::{self, Ball};
use synod_core::kb::Indicator;
use synod_term::Term;

/// About how many inferences the machine makes in a millisecond.
const INFERENCES_PER_MILLI: u128 = 25_000;

pub(super) struct Adapter {
    host: Host,
    machine: &'static Machine,
    /// The text of the program's own file.
    text: String,
    /// Whether predicates have been declared whose facts the replica lacks.
    lacks_facts: bool,
    is_loaded: bool,
}

impl Adapter {
    pub(super) fn new(host: Host, machine: &'static Machine) -> Self {
        Self { host, machine, text: String::new(), lacks_facts: true, is_loaded: false }
    }

    pub(super) fn serve(&mut self, name: &str, args: &mut [Term]) -> Result<Answer, Ball> {
        let trigger = |it: &Trigger| {
            it.value().decode().unwrap_or_else(|| exit::fail(exit::SETUP, "a trigger is no term"))
        };
        Ok(match self.request(name, args).inspect_err(|ball| self.host.note_error(ball))? {
            Reply::Done => Answer::Term(Term::atom("k")),
            Reply::Term(term) => Answer::Term(term),
            Reply::Facts(page) => Answer::Facts(page),
            Reply::Triggers(range) => {
                let mut triggers: Vec<Term> =
                    self.host.triggers(range).iter().map(trigger).collect();
                triggers.iter_mut().for_each(|it| read_arguments(&self.host, it));
                Answer::Terms(triggers)
            }
        })
    }

    fn request(&mut self, name: &str, args: &mut [Term]) -> Result<Reply, Ball> {
        let host = &mut self.host;
        let is_check = matches!(host.start.role, Role::Check);
        match (name, args) {
            ("next_goal", []) => {
                return host.next_goal(|host, text, kind| {
                    Ok(Some(host.unread_goal(Term::String(with_line_feeds(text).into()), kind)))
                });
            }
            ("slice", []) => {
                return Ok(Reply::Term(Term::integer(host.slice_millis() * INFERENCES_PER_MILLI)));
            }
            ("throw", [ball]) => return Err(take(ball)),
            // It has been exported.
            ("is_term", [_]) => {}
            ("goal_threw", [text, ball @ ..]) => host.goal_threw(chars(text), ball.first()),
            ("message", [what]) => return Ok(Reply::Term(Term::atom(message(what)))),
            ("explains", [ball]) => return Ok(explained(ball).is_some().into()),
            ("libraries", []) => {
                let library = |(name, text): &(&str, &str)| {
                    Term::structure("-", [Term::atom(*name), Term::string(*text)])
                };
                return Ok(Reply::Term(Term::List(FOR_SWI.iter().map(library).collect())));
            }
            ("packs", []) => {
                let packs = host.start.swi.iter().flat_map(|swi| &swi.packs);
                return Ok(Reply::Term(Term::List(packs.map(|it| Term::atom(&**it)).collect())));
            }
            ("line_feeds", [text]) => {
                return Ok(Reply::Term(Term::string(with_line_feeds(&chars(text)))));
            }
            ("has_sandbox", []) => return Ok(host.start.sandbox.on.into()),
            ("is_check", []) => return Ok(is_check.into()),
            ("source", [path]) => return self.source(&chars(path)).map(Reply::Term),
            ("use_chars", []) => {
                host.has_spellings = false;
                self.machine.use_chars();
            }
            ("problem", [severity, file, line, column, what]) => {
                let severity =
                    if chars(severity) == "error" { Severity::Error } else { Severity::Warning };
                let (file, line, column) = (chars(file), arity_of(line)?, arity_of(column)?);
                let (text, culprit) = placed(what);
                let kind = kind_of(what, &text);
                host.problems
                    .add_about(Problem { severity, kind, file, line, column, text }, culprit);
            }
            ("invariant", [name, goal, clauses, opaque, flagged]) => {
                let source = source_of(host, [clauses, opaque, flagged]);
                host.declare_invariant(&source, name, goal)
                    .map_err(|why| Term::structure("invariant", [Term::atom(why)]))?;
            }
            ("key_rule", [clauses, opaque, flagged]) => {
                let source = source_of(host, [clauses, opaque, flagged]);
                host.declare_key_rule(&source);
            }
            ("loaded", []) => return Ok(host.loaded(&self.text).into()),
            (name, args) => return self.request_of_host(Request::parse(name, args)?),
        }
        Ok(Reply::Done)
    }

    /// Passes a request on to the host, and does what this machine needs around it.
    fn request_of_host(&mut self, request: Request<'_>) -> Result<Reply, Ball> {
        let host = &mut self.host;
        // Each fetch reads the whole base, so there is one for all declarations before it.
        if self.lacks_facts
            && !matches!(host.start.role, Role::Check)
            && request.class() == Class::Read
        {
            self.lacks_facts = false;
            host.fetch_facts()?;
        }
        match request {
            Request::ReadAs(_) | Request::Columns(_) => {
                let reply = host.request(request)?;
                self.machine.reading().clone_from(&host.reading);
                Ok(reply)
            }
            // What a migration converts, each fact in a wrapper. The node has spelled it by its own columns, not the new ones.
            Request::OldFacts(_) => {
                let mut reply = host.request(request)?;
                if let Reply::Term(facts) = &mut reply {
                    let rules = host.reading.without_records();
                    facts.parts_mut().flat_map(Term::parts_mut).for_each(|it| rules.apply(it));
                }
                Ok(reply)
            }
            Request::Declare(name, arity, keys) if !self.is_loaded => {
                let keys = keys_of(keys)?;
                self.lacks_facts |= host.facts.replica.declare(predicate(name, arity)?, keys);
                Ok(Reply::Done)
            }
            Request::Checked => {
                (self.lacks_facts, self.is_loaded) = (false, true);
                host.request(request)
            }
            request => host.request(request),
        }
    }

    /// Returns the text of a file of the program.
    fn source(&mut self, path: &str) -> Result<Term, Ball> {
        let bytes = self.host.contents(path, std::fs::read(path).ok());
        let bytes = bytes.ok_or_else(|| errors::existence("source_sink", Term::atom(path)))?;
        let text = decoded(&bytes).unwrap_or_else(|error| {
            let (line, column) = error.place();
            self.host.problems.add(Problem {
                severity: Severity::Error,
                kind: ProblemKind::Other,
                file: path.to_owned(),
                line: line as u32,
                column: column as u32,
                text: crate::source::advice(error.flaw),
            });
            "".into()
        });
        let text = with_line_feeds(&text);
        if path == self.host.start.program {
            self.text.clone_from(&text);
        }
        Ok(Term::String(text.into()))
    }
}

/// Applies the program's rules within a term of Synod's own, whose name a fact may have too.
fn read_arguments(host: &Host, term: &mut Term) {
    term.parts_mut().for_each(|it| host.reading.apply(it));
}

/// `opaque` has predicates as `Name/Arity`, and `flagged` also functions.
fn source_of<'a>(host: &Host, [clauses, opaque, flagged]: [&'a Term; 3]) -> Source<'a> {
    let set = |list| indicators(list).iter().map(|(name, n)| Indicator::new(name, *n)).collect();
    let mut reading = host.reading.clone();
    reading.native = if host.has_spellings { Native::Swi } else { Native::SwiChars };
    Source {
        meaning: Meaning { dialect: Dialect::Swi, reading },
        clauses: items(clauses).iter().collect(),
        opaque: set(opaque),
        flagged: set(flagged),
        ..host.source_of_facts()
    }
}
