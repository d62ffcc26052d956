//! The arguments that a program would read differently, and the error that says which lines to write.

use std::collections::{BTreeMap, BTreeSet};
use synod_api::{Code, ErrorBody, error};
use synod_core::agenda::WORKFLOW_FACTS;
use synod_core::kb::Indicator;
use synod_prolog::reading::{Form, Native, Reading};
use synod_term::Term;

/// The most predicates and events that an error names.
const MAX_NAMED: usize = 32;

/// What a stored term is.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    Fact,
    Event,
}

/// What has been found so far.
pub(super) struct Changes {
    /// How the new program reads.
    pub(super) now: Reading,
    /// The events that it has clauses for, if these are all.
    handled: Option<Vec<String>>,
    /// The arguments, and what has them.
    found: BTreeMap<Indicator, (BTreeSet<usize>, BTreeSet<Kind>)>,
}

/// Returns the name of the slot that a fact of a workflow is in.
fn slot_of(fact: &Term) -> Option<&str> {
    fact.predicate().filter(|(name, arity)| name.starts_with(WORKFLOW_FACTS) && *arity == 3)?;
    Some(fact.parts().next()?.parts().nth(1)?.predicate()?.0)
}

impl Changes {
    pub(super) fn new(now: Reading, handled: Option<Vec<String>>) -> Self {
        Self { now, handled, found: BTreeMap::new() }
    }

    /// Looks at a term that was read in another way before.
    pub(super) fn add(&mut self, before: &Reading, kind: Kind, term: &Term) {
        // A large branch does not show its lists, so it is taken to have text.
        let with_text = (slot_of(term) == Some("part")).then(|| {
            let mut shown = term.clone();
            shown.parts_mut().skip(2).for_each(|it| {
                *it = Term::List(vec![Term::string("ab"), Term::List(vec![Term::atom("a")])])
            });
            shown
        });
        let changed = self.now.undeclared_changes(before, with_text.as_ref().unwrap_or(term));
        let Some((name, arity)) = term.predicate().filter(|_| !changed.is_empty()) else { return };
        let is_handled = |all: &Vec<String>| all.contains(&format!("{name}/{arity}"));
        if name.starts_with('$')
            || slot_of(term) == Some("timeline")
            || kind == Kind::Event && !self.handled.as_ref().is_none_or(is_handled)
        {
            return;
        }
        let (arguments, kinds) = self.found.entry(Indicator::new(name, arity as u32)).or_default();
        arguments.extend(changed);
        kinds.insert(kind);
    }

    /// Returns why the program is refused, if it is. The text goes into logs that `synod forget` does not reach, so it
    /// shows no values.
    pub(super) fn refusal(&self, agent: &str) -> Option<ErrorBody> {
        if self.found.is_empty() {
            return None;
        }
        let is_swi = self.now.native == Native::Swi;
        let mut lines = vec![match is_swi {
            true => format!(
                "{agent} would read stored terms differently on swi, where \"ab\" is not [a,b] and \
                 \"\" is not []. Say in the program which is meant, argument by argument:"
            ),
            false => format!(
                "{agent} would read stored terms differently on scryer, where \"ab\" is [a,b], \"\" \
                 is [], and a dict is a compound. If the program expects that, add these lines:"
            ),
        }];
        for (of, (arguments, kinds)) in self.found.iter().take(MAX_NAMED) {
            let kinds = kinds.iter().map(|it| if *it == Kind::Fact { "facts" } else { "events" });
            let kinds = kinds.collect::<Vec<_>>().join(" and ");
            let rule = |form| self.now.extended(&of.name, of.arity as usize, arguments, form);
            if of.name.starts_with(WORKFLOW_FACTS) {
                lines.push(format!(
                    "  facts of {of}: no line can say this for workflows. Wait until they have ended, and their results have expired"
                ));
            } else if is_swi {
                lines.push(format!("  {kinds} of {of}, one of:"));
                lines.push(format!("    {}  % [a,b] and []", rule(Form::LIST)));
                lines.push(format!("    {}  % \"ab\" and \"\"", rule(Form::STRING)));
            } else {
                lines.push(format!("  {kinds} of {of}:"));
                lines.push(format!("    {}", rule(Form::LIST)));
            }
        }
        if self.found.len() > MAX_NAMED {
            lines.push(format!("  and {} more", self.found.len() - MAX_NAMED));
        }
        if is_swi {
            lines.push("  or, to keep all text as lists, as on scryer:".to_owned());
            lines.push("    :- set_prolog_flag(double_quotes, chars).".to_owned());
        }
        lines.push("Nothing has changed".to_owned());
        Some(error(Code::Refused, lines.join("\n")))
    }
}
