//! What an invariant or a key rule means, and how its stored form says that.
//!
//! The goal of an invariant, or the clauses of a key rule, stand in `'$dialect'(Dialect, Marks, Reading, Term)`. All of it is in
//! normal form, so `Marks` has the spellings. Without that wrapper they have the meaning of Synod 0.3, [`Dialect::Legacy`].

use crate::reading::{Native, Reading};
use synod_core::invariant::DIALECT;
use synod_solver::Dialect;
use synod_term::spelling::{marks, with_marks};
use synod_term::{Term, TermError};

const NAMES: [(&str, Dialect, Native); 4] = [
    ("scryer", Dialect::Scryer, Native::Scryer),
    ("scryer_swi", Dialect::ScryerSwi, Native::Scryer),
    ("swi", Dialect::Swi, Native::Swi),
    ("swi_chars", Dialect::Swi, Native::SwiChars),
];

/// The Prolog of a program.
#[derive(Clone, Debug, Default)]
pub struct Meaning {
    /// Its term order and arithmetic.
    pub dialect: Dialect,
    /// How it reads stored terms, if it runs on SWI-Prolog.
    pub reading: Reading,
}

impl Meaning {
    pub(super) fn legacy() -> Self {
        Self { dialect: Dialect::Legacy, reading: Reading::default() }
    }

    /// Puts the wrapper around a part of a whole. The marks are those of the whole.
    pub(super) fn wrap(&self, part: Term, whole: &Term) -> Result<Term, TermError> {
        let is_swi = self.dialect == Dialect::Swi;
        let has_chars = is_swi && self.reading.native == Native::SwiChars;
        let is_meant =
            |it: &&(_, _, _)| (it.1, it.2 == Native::SwiChars) == (self.dialect, has_chars);
        let Some((name, ..)) = NAMES.iter().find(is_meant) else { return Ok(part) };
        let marks = marks(&whole.encode()?).ok_or(TermError::NotNormal("an encrypted term"))?;
        let patterns = self.reading.patterns().filter(|_| is_swi).collect();
        let args = [Term::atom(*name), Term::string(marks), Term::list(patterns), part];
        Ok(Term::structure(DIALECT, args))
    }

    /// The reverse. `whole` makes the whole from the part.
    pub(super) fn unwrap(
        stored: &Term,
        whole: impl FnOnce(Term) -> Term,
    ) -> Result<(Self, Term), String> {
        let (DIALECT, [name, marks, patterns, part]) = super::rules::split(stored) else {
            return Ok((Self::legacy(), whole(stored.clone())));
        };
        let known = NAMES.iter().find(|it| name.predicate() == Some((it.0, 0)));
        let newer = || format!("its dialect {name} is that of a newer Synod: upgrade this node");
        let &(_, dialect, native) = known.ok_or_else(newer)?;
        let spelled = || {
            let normal = whole(part.clone()).encode().ok()?;
            Term::decode_spelled(&with_marks(&normal, &marks.as_text()?)?).ok()
        };
        let reading = Reading::new(native, patterns.parts().cloned());
        let mut term = spelled().ok_or("its spellings do not fit it")?;
        // Such an engine sends the host all terms in normal form.
        if native == Native::SwiChars {
            spell_as_lists(&mut term);
        }
        Ok((Self { dialect, reading }, term))
    }

    /// Whether facts and events have to be changed before the solver gets them.
    pub(super) fn respells(&self) -> bool {
        self.reading.native == Native::SwiChars || !self.reading.is_empty()
    }

    /// Returns an encoded fact or event as the program gets it.
    pub(super) fn read(&self, stored: &[u8]) -> Option<Term> {
        if self.dialect != Dialect::Swi {
            return Term::decode(stored).ok();
        }
        let mut term = Term::decode_spelled(stored).ok()?;
        self.reading.apply(&mut term);
        if self.reading.native == Native::SwiChars {
            spell_as_lists(&mut term);
        }
        Some(term)
    }

    /// Returns goals or clauses as Synod 0.3 has stored them for the same program.
    pub(super) fn to_legacy(&self, term: Term) -> Term {
        let mut term = term.normalized();
        match self.dialect {
            Dialect::Swi => rename_functions(&mut term, &[("/", "$quotient")]),
            _ => rename_functions(&mut term, &SCRYERS_FUNCTIONS.map(|(from, to)| (to, from))),
        }
        term
    }
}

/// Turns all strings in a term into lists of characters.
fn spell_as_lists(term: &mut Term) {
    let mut pending = vec![term];
    while let Some(part) = pending.pop() {
        match part {
            Term::String(text) => {
                *part = Term::List(text.chars().map(|c| Term::atom(c.to_string())).collect());
            }
            _ => pending.extend(part.parts_mut()),
        }
    }
}

/// The names under which a program with `library(swi)` has Scryer's own functions, for its files that do not import it.
pub(super) const SCRYERS_FUNCTIONS: [(&str, &str); 2] = [("/", "$divide"), ("**", "$power")];

/// Renames functions in the arithmetic of goals or clauses.
pub(super) fn rename_functions(term: &mut Term, names: &[(&str, &str)]) {
    let mut open = vec![(term, false)];
    while let Some((term, is_evaluated)) = open.pop() {
        match term {
            Term::List(items) => open.extend(items.iter_mut().map(|item| (item, false))),
            Term::Compound(name, args) => {
                if let Some((_, new)) = names.iter().find(|it| is_evaluated && it.0 == &**name) {
                    *name = (*new).into();
                }
                let evaluates = is_evaluated
                    || matches!(&**name, "is" | "<" | ">" | "=<" | ">=" | "=:=" | "=\\=");
                open.extend(args.iter_mut().map(|arg| (arg, evaluates)));
            }
            _ => {}
        }
    }
}
