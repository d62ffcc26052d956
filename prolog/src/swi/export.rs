//! Terms of the machine as spelled [`Term`]s. What would not come back as it is, is an error.

use super::ffi::{self, Api, Levels, Ref};
use crate::terms::errors::{self, Ball};
use synod_term::{BigInt, MAX_ARITY, MAX_DEPTH, Term};

/// The most parts of a term. With shared parts, a small term of the machine can have any number.
const MAX_PARTS: usize = 4 << 20;
/// The levels that a request adds to the terms in it.
const REQUEST_DEPTH: usize = 8;
/// The functors by which terms are stored that only SWI-Prolog has.
pub(super) const RESERVED: [(&str, usize); 4] =
    [("$dict", 2), ("$float", 1), ("$compound", 1), ("$quote", 1)];

/// Copies a term out of the machine.
///
/// # Safety
/// `term` belongs to a frame of the machine that runs on this thread.
pub(super) unsafe fn export(api: &Api, term: Ref) -> Result<Term, Ball> {
    let mut export = Export { api, levels: Levels::default(), variables: Vec::new(), parts: 0 };
    // SAFETY: by the caller's promise.
    export.term(term, 0).map_err(|ball| match unsafe { (api.is_acyclic)(term) } {
        0 => errors::representation("cyclic_term"),
        _ => ball,
    })
}

/// All references that its methods take are the one of [`export`], or made from it in the same frame.
struct Export<'a> {
    api: &'a Api,
    levels: Levels,
    /// With their numbers, in the machine's order of variables.
    variables: Vec<(Ref, u32)>,
    parts: usize,
}

impl Export<'_> {
    fn term(&mut self, term: Ref, depth: usize) -> Result<Term, Ball> {
        self.parts += 1;
        if self.parts > MAX_PARTS {
            return Err(errors::resource("term_size"));
        }
        let (mut integer, mut float) = (0, 0.0);
        // SAFETY: the reference is valid, and results go to local variables.
        Ok(unsafe {
            match (self.api.term_type)(term) {
                ffi::VARIABLE => self.variable(term)?,
                ffi::ATOM => Term::Atom(self.text(term)?),
                ffi::STRING => Term::String(self.text(term)?),
                ffi::NIL => Term::EMPTY,
                ffi::INTEGER if (self.api.get_integer)(term, &raw mut integer) != 0 => {
                    Term::Integer(integer)
                }
                ffi::INTEGER | ffi::RATIONAL => {
                    exact(&self.text(term)?).ok_or_else(|| errors::resource("term_size"))?
                }
                ffi::FLOAT if (self.api.get_float)(term, &raw mut float) != 0 => inexact(float),
                ffi::LIST_PAIR => self.list(term, depth)?,
                ffi::COMPOUND => self.compound(term, depth)?,
                ffi::DICT => dict(self.arguments(term, self.functor(term).1, depth)?),
                _ => return Err(errors::representation("blob")),
            }
        })
    }

    fn level(&mut self, depth: usize) -> Result<(Ref, Ref), Ball> {
        let level = (depth < MAX_DEPTH + REQUEST_DEPTH).then(|| self.levels.at(self.api, depth));
        level.flatten().ok_or_else(|| errors::resource("term_depth"))
    }

    fn variable(&mut self, term: Ref) -> Result<Term, Ball> {
        // SAFETY: both references are valid.
        let order = |(known, _): &(Ref, u32)| unsafe { (self.api.compare)(*known, term) }.cmp(&0);
        let at = match self.variables.binary_search_by(order) {
            Ok(at) => at,
            // SAFETY: the reference is valid.
            Err(at) => match unsafe { (self.api.copy_ref)(term) } {
                0 => return Err(errors::resource("term_size")),
                copy => {
                    self.variables.insert(at, (copy, self.variables.len() as u32));
                    at
                }
            },
        };
        Ok(Term::Var(self.variables[at].1))
    }

    fn text(&mut self, term: Ref) -> Result<Box<str>, Ball> {
        let (mut mark, mut len, mut bytes) = (0, 0, std::ptr::null());
        let flags = (ffi::ATOMIC_TEXT | ffi::UTF8).cast_unsigned();
        // SAFETY: the bytes are copied before the machine runs again and before their buffer is released.
        let text = unsafe {
            (self.api.mark_texts)(&raw mut mark);
            let is_text = (self.api.get_text)(term, &raw mut len, &raw mut bytes, flags) != 0;
            let bytes = is_text.then(|| std::slice::from_raw_parts(bytes, len));
            let text = bytes.and_then(|bytes| std::str::from_utf8(bytes).ok()).map(Box::from);
            (self.api.release_texts)(mark);
            text
        };
        self.parts += len / size_of::<Term>();
        text.ok_or_else(|| errors::representation("character"))
    }

    fn list(&mut self, list: Ref, depth: usize) -> Result<Term, Ball> {
        let ((item, rest), mut cell, mut items) = (self.level(depth)?, list, Vec::new());
        // SAFETY: the references are valid.
        while unsafe { (self.api.get_list)(cell, item, rest) } != 0 {
            items.push(self.term(item, depth + 1)?);
            cell = rest;
        }
        match self.term(rest, depth + 1)? {
            Term::List(_) => Ok(Term::List(items)),
            Term::String(_) => Err(errors::representation("list_tail")),
            Term::Atom(name) if &*name == "[]" => Err(errors::representation("list_tail")),
            tail => Ok(Term::Partial(items, Box::new(tail))),
        }
    }

    fn functor(&self, compound: Ref) -> (ffi::Handle, usize) {
        let (mut name, mut arity) = (0, 0);
        // SAFETY: the reference is valid, and results go to local variables.
        unsafe { (self.api.get_functor)(compound, &raw mut name, &raw mut arity) };
        (name, arity)
    }

    fn compound(&mut self, term: Ref, depth: usize) -> Result<Term, Ball> {
        let ((atom, arity), (_, name)) = (self.functor(term), self.level(depth)?);
        // SAFETY: the reference is valid, and the term keeps the atom.
        unsafe { (self.api.put_atom)(name, atom) };
        let Term::Atom(name) = self.term(name, depth)? else {
            return Err(errors::representation("functor"));
        };
        match (&*name, arity) {
            (_, 0) => return Ok(Term::structure("$compound", [Term::Atom(name)])),
            (".", 2) => return Err(errors::representation("functor")),
            _ if arity > MAX_ARITY => return Err(errors::representation("max_arity")),
            _ => {}
        }
        let is_reserved = RESERVED.contains(&(&name, arity));
        let term = Term::Compound(name, self.arguments(term, arity, depth)?);
        Ok(if is_reserved { Term::structure("$quote", [term]) } else { term })
    }

    fn arguments(&mut self, term: Ref, arity: usize, depth: usize) -> Result<Vec<Term>, Ball> {
        let ((argument, _), mut all) = (self.level(depth)?, Vec::with_capacity(arity));
        for n in 1..=arity {
            // SAFETY: the references are valid, and the term has this argument.
            unsafe { (self.api.get_argument)(n, term, argument) };
            all.push(self.term(argument, depth + 1)?);
        }
        Ok(all)
    }
}

/// Reads an integer or a rational. `None` if it is too large.
fn exact(text: &str) -> Option<Term> {
    if text.len() > 3 * synod_term::MAX_INTEGER_BYTES {
        return None;
    }
    match text.split_once(['r', '/']) {
        Some((above, below)) => Term::rational(above.parse().ok()?, below.parse().ok()?)
            .ok()
            .filter(|term| matches!(term, Term::Rational(_))),
        None => text.parse::<BigInt>().ok().map(Term::integer),
    }
}

fn inexact(float: f64) -> Term {
    let name = match float {
        _ if float.is_finite() => return Term::Float(float),
        f64::INFINITY => "inf",
        f64::NEG_INFINITY => "-inf",
        _ => "nan",
    };
    Term::structure("$float", [Term::atom(name)])
}

/// Takes the tag, and then each value before its key. Their order depends on the process, so they are sorted.
fn dict(arguments: Vec<Term>) -> Term {
    let (mut parts, mut pairs) = (arguments.into_iter(), Vec::new());
    let tag = parts.next().unwrap_or(Term::EMPTY);
    while let (Some(value), Some(key)) = (parts.next(), parts.next()) {
        pairs.push([key, value]);
    }
    pairs.sort_by(|[a, _], [b, _]| rank(a).cmp(&rank(b)));
    let pairs = pairs.into_iter().map(|pair| Term::structure("-", pair));
    Term::structure("$dict", [tag, Term::List(pairs.collect())])
}

/// The place of a key among those of a stored dict; none if it is no key.
pub(super) fn rank(key: &Term) -> Option<(Option<&str>, i64)> {
    match key {
        Term::Integer(n) => Some((None, *n)),
        Term::Atom(name) => Some((Some(name), 0)),
        Term::List(items) if items.is_empty() => Some((Some("[]"), 1)),
        _ => None,
    }
}
