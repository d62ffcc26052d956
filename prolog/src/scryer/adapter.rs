//! Stands between the machine, whose requests and replies are text, and the host.

mod problems;
mod requests;
mod tables;

use super::evaluator::{Imports, PureLibraries};
use super::files::Files;
use super::notation::Notation;
use super::text::{self, is_ambiguous, unreadable};
use super::typed::Typed;
use super::workarounds::atoms::Atoms;
use super::workarounds::dynamic::Store;
use super::workarounds::reply::ReplyVariable;
use crate::engine::exit;
use crate::engine::host::{Host, Reply};
use crate::terms::errors::{self, Ball};
use std::collections::{BTreeMap, BTreeSet};
use synod_term::Term;

/// The host, and what only Scryer needs beside it.
pub(super) struct Adapter {
    pub(super) host: Host,
    variable: ReplyVariable,
    /// The text of the current reply.
    reply: String,
    /// A reply that waits until the machine has updated its copies.
    deferred: Option<String>,
    /// What the machine writes in place of the atom of two quotes.
    two_quotes: String,
    /// Whether the current request has a rational that is a number, and not the compound `rdiv/2`.
    has_rational: bool,
    notation: Notation,
    files: Files,
    typed: Typed,
    /// The predicates that the program sees.
    names: Vec<(String, u32)>,
    /// The program's clauses, until they are compiled.
    clauses: Vec<Term>,
    /// Those of the files that it uses, by their paths.
    used_clauses: BTreeMap<String, Vec<Term>>,
    /// What the machine has imported into each module.
    imports: Imports,
    /// The clauses of the libraries that they may call.
    pure: PureLibraries,
    /// The tabled predicates that the evaluator may call.
    evaluated_tables: BTreeSet<(String, u32)>,
    /// A text from which the program has read a term, as far as the machine has sent it.
    read_text: String,
    store: Store,
    atoms: Atoms,
}

impl Adapter {
    /// `key` distinguishes requests from what the program writes.
    pub(super) fn new(host: Host, key: &str) -> Self {
        Self {
            host,
            variable: ReplyVariable::new(key),
            reply: String::new(),
            deferred: None,
            two_quotes: format!("{key}_quotes"),
            has_rational: false,
            notation: Notation::default(),
            files: Files::default(),
            typed: Typed::default(),
            names: Vec::new(),
            clauses: Vec::new(),
            used_clauses: BTreeMap::new(),
            imports: Imports::default(),
            pure: PureLibraries::default(),
            read_text: String::new(),
            evaluated_tables: BTreeSet::new(),
            store: Store::default(),
            atoms: Atoms::default(),
        }
    }

    /// Carries out a request and publishes the reply.
    pub(super) fn call(&mut self, request: &[u8]) {
        let request = std::str::from_utf8(request);
        match request.map(text::read) {
            Ok(Ok(Term::Atom(name))) if &*name == "@resume" => {
                self.reply = self.deferred.take().unwrap_or_default();
                if self.reply == "k" {
                    self.reply.push('.');
                }
            }
            read => {
                let done = match read {
                    Ok(Ok(Term::Compound(name, args))) if &*name == "@sure" => self.sure(args),
                    Ok(Ok(_)) if request.is_ok_and(is_ambiguous) => {
                        Ok(Reply::Term(Term::atom("@unsure")))
                    }
                    Ok(Ok(request)) => self.request(request),
                    Ok(Err(error)) => Err(unreadable(&error)),
                    Err(_) => Err(errors::system("a request is not UTF-8")),
                };
                self.write(done);
            }
        }
        if self.deferred.is_none()
            && let Some(updates) = self.host.facts.take_updates()
        {
            self.deferred = Some(std::mem::take(&mut self.reply));
            self.write(Ok(Reply::Term(updates)));
        }
        self.variable.set(&self.reply);
    }

    /// Carries out a request that the machine has looked through. A second argument says that it has rewritten it, and whether
    /// it has found a rational.
    fn sure(&mut self, args: Vec<Term>) -> Result<Reply, Ball> {
        let mut args = args.into_iter();
        let (Some(mut request), kind) = (args.next(), args.next()) else { return Ok(Reply::Done) };
        let mut open = Vec::from_iter(kind.is_some().then_some(&mut request));
        while let Some(term) = open.pop() {
            if let Term::Atom(name) | Term::Compound(name, _) = term
                && **name == *self.two_quotes
            {
                *name = "''".into();
            }
            open.extend(term.parts_mut());
        }
        self.has_rational = kind == Some(Term::atom("rational"));
        let reply = self.request(request);
        self.has_rational = false;
        reply
    }

    /// Makes the text of a reply.
    fn write(&mut self, done: Result<Reply, Ball>) {
        let out = &mut self.reply;
        out.clear();
        let no_term = |what| exit::fail(exit::SETUP, &format!("{what} is no term"));
        match done {
            Ok(Reply::Done) => return out.push('k'),
            Ok(Reply::Term(term)) => text::write(&term.normalized(), out),
            Ok(Reply::Facts(page)) => {
                text::write_page(&page, out).unwrap_or_else(|| no_term("a fact of the replica"));
            }
            Ok(Reply::Triggers(range)) => text::write_triggers(self.host.triggers(range), out)
                .unwrap_or_else(|| no_term("a trigger")),
            Err(ball) => {
                self.host.note_error(&ball);
                text::write(&Term::structure("@error", [ball.normalized()]), out);
            }
        }
        out.push('.');
        if !self.notation.reads_quotes_of(out) {
            // The machine then reads it with strings as characters (`again/1` of the host call).
            out.insert_str(0, "'@again'. ");
        }
        self.atoms.count_atoms(out);
        self.host.renewal.of_machine = self.atoms.renewal();
    }
}
