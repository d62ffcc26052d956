//! Spelled [`Term`]s as terms of the machine: the inverse of [`super::export`].

use super::export::{RESERVED, rank};
use super::ffi::{self, Api, Levels, Ref};
use std::collections::BTreeMap;
use std::ffi::{CString, c_int};
use synod_term::Term;

/// Binds unbound references. `None` means that the machine's stacks are full, and that it has an exception for it.
pub(super) struct Import<'a> {
    api: &'a Api,
    has_chars: bool,
    levels: Levels,
    variables: BTreeMap<u32, Ref>,
}

fn done(result: u8) -> Option<()> {
    (result != 0).then_some(())
}

impl<'a> Import<'a> {
    /// With `has_chars`, strings become lists of characters.
    ///
    /// # Safety
    /// It is used within one frame of the machine that runs on this thread, and with references of that frame.
    pub(super) unsafe fn new(api: &'a Api, has_chars: bool) -> Self {
        Self { api, has_chars, levels: Levels::default(), variables: BTreeMap::new() }
    }

    /// Returns a reference to a copy of a term.
    pub(super) fn copy(&mut self, term: &Term) -> Option<Ref> {
        let to = self.fresh(1)?;
        self.term(to, term, 0).map(|()| to)
    }

    /// The same for a list whose items have variables of their own.
    pub(super) fn apart(&mut self, items: impl Iterator<Item = Term>, tail: &Term) -> Option<Ref> {
        let (list, (item, rest)) = (self.fresh(1)?, self.levels.at(self.api, 0)?);
        let mut cell = list;
        for term in items {
            // SAFETY: the references are of this frame.
            done(unsafe { (self.api.unify_list)(cell, item, rest) })?;
            self.variables.clear();
            self.term(item, &term, 1)?;
            cell = rest;
        }
        self.term(cell, tail, 1).map(|()| list)
    }

    /// Returns the first of some new references.
    pub(super) fn fresh(&self, count: usize) -> Option<Ref> {
        // SAFETY: there is a frame.
        Some(unsafe { (self.api.new_refs)(count) }).filter(|first| *first != 0)
    }

    fn term(&mut self, to: Ref, term: &Term, depth: usize) -> Option<()> {
        let api = self.api;
        // SAFETY: the references are of this frame.
        unsafe {
            match term {
                Term::Integer(n) => done((api.unify_integer)(to, *n)),
                Term::Float(n) => done((api.unify_float)(to, *n)),
                Term::Big(n) => self.number(to, n.to_string()),
                Term::Rational(n) => {
                    self.number(to, format!("{}r{}", n.numerator(), n.denominator()))
                }
                Term::Atom(name) => self.text(to, ffi::ATOM, name),
                Term::String(text) if self.has_chars => self.text(to, ffi::CHAR_LIST, text),
                Term::String(text) => self.text(to, ffi::STRING, text),
                Term::List(items) => done((api.unify_nil)(self.items(to, items, depth)?)),
                Term::Partial(items, tail) => {
                    let rest = self.items(to, items, depth)?;
                    self.term(rest, tail, depth + 1)
                }
                Term::Compound(name, args) if name.starts_with('$') => {
                    self.reserved(to, name, args, depth)
                }
                Term::Compound(name, args) => self.compound(to, name, args, depth),
                Term::Var(n) => {
                    match *self.variables.entry(*n).or_insert_with(|| (api.copy_ref)(to)) {
                        0 => None,
                        known => done((api.unify)(to, known)),
                    }
                }
            }
        }
    }

    fn text(&self, to: Ref, kind: c_int, text: &str) -> Option<()> {
        // An empty text has no address at which the machine could read.
        let (bytes, mut mark) = (if text.is_empty() { "\0" } else { text }.as_ptr(), 0);
        // SAFETY: the reference is of this frame, and the machine copies the bytes.
        unsafe {
            (self.api.mark_texts)(&raw mut mark);
            let result = (self.api.unify_text)(to, kind | ffi::UTF8, text.len(), bytes);
            (self.api.release_texts)(mark);
            done(result)
        }
    }

    fn number(&self, to: Ref, text: String) -> Option<()> {
        let (read, text) = (self.fresh(1)?, CString::new(text).ok()?);
        // SAFETY: the references are of this frame, and the text ends with a zero.
        unsafe {
            done((self.api.parse)(read, 0, usize::MAX, text.as_ptr()))?;
            done((self.api.unify)(to, read))
        }
    }

    /// Returns the unbound tail.
    fn items(&mut self, mut cell: Ref, items: &[Term], depth: usize) -> Option<Ref> {
        for term in items {
            let (item, rest) = self.levels.at(self.api, depth)?;
            // SAFETY: the references are of this frame.
            done(unsafe { (self.api.unify_list)(cell, item, rest) })?;
            self.term(item, term, depth + 1)?;
            cell = rest;
        }
        Some(cell)
    }

    fn compound(&mut self, to: Ref, name: &str, args: &[Term], depth: usize) -> Option<()> {
        let (api, (argument, _)) = (self.api, self.levels.at(self.api, depth)?);
        let (bytes, mut mark) = (if name.is_empty() { "\0" } else { name }.as_ptr(), 0);
        // SAFETY: the references are of this frame, the machine copies the name, and the functor keeps its atom.
        unsafe {
            (api.mark_texts)(&raw mut mark);
            let atom = (api.new_atom)(ffi::UTF8, name.len(), bytes);
            (api.release_texts)(mark);
            let functor = (api.new_functor)(Some(atom).filter(|it| *it != 0)?, args.len());
            (api.release_atom)(atom);
            done((api.unify_compound)(to, functor))?;
            (1..).zip(args).try_for_each(|(n, term)| {
                done((api.get_argument)(n, to, argument))?;
                self.term(argument, term, depth + 1)
            })
        }
    }

    /// Other writers can use the reserved functors for anything. What does not have their form stays a compound.
    fn reserved(&mut self, to: Ref, name: &str, args: &[Term], depth: usize) -> Option<()> {
        match (name, args) {
            ("$quote", [Term::Compound(name, args)]) if RESERVED.contains(&(name, args.len())) => {
                self.compound(to, name, args, depth)
            }
            ("$compound", [Term::Atom(name)]) => self.compound(to, name, &[], depth),
            ("$float", [Term::Atom(name)]) if matches!(&**name, "inf" | "-inf" | "nan") => {
                // As a number, the machine would take it for the result of a failed computation.
                let text =
                    if &**name == "nan" { "1.5NaN".into() } else { name.replace("inf", "1.0Inf") };
                self.number(to, text)
            }
            ("$dict", [tag, list @ Term::List(pairs)]) if are_sorted(pairs) => {
                let dict = self.fresh(3)?;
                self.term(dict + 1, tag, depth + 1)?;
                self.term(dict + 2, list, depth + 1)?;
                // SAFETY: the references are of this frame, and the names end with a zero.
                unsafe {
                    let create =
                        (self.api.predicate)(c"dict_create".as_ptr(), 3, c"system".as_ptr());
                    match (self.api.call)(0, ffi::QUIETLY, create, dict) {
                        0 => self.compound(to, name, args, depth),
                        _ => done((self.api.unify)(to, dict)),
                    }
                }
            }
            _ => self.compound(to, name, args, depth),
        }
    }
}

fn are_sorted(pairs: &[Term]) -> bool {
    let ranks = pairs.iter().map(|pair| match pair {
        Term::Compound(name, parts) if &**name == "-" && parts.len() == 2 => rank(&parts[0]),
        _ => None,
    });
    std::iter::once(None).chain(ranks).is_sorted_by(|a, b| a < b)
}
