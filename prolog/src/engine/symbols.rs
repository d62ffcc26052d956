//! Terms as flat sequences, in which strings and lists are cells like other compounds.

use synod_term::{BigInt, Term};

/// A part of a term.
#[derive(Debug, Hash, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Symbol {
    Variable,
    /// A float's bits, changed so that they have its order.
    Float(i64),
    Integer(BigInt),
    Rational,
    Functor(String, usize),
}

impl Symbol {
    /// Whether it may stand for different terms. A rational may be the compound `rdiv/2`.
    pub(crate) fn is_open(&self) -> bool {
        matches!(self, Self::Variable | Self::Rational)
    }
}

/// Returns false only if two terms do not unify. Each occurrence of a variable counts as another one.
pub(crate) fn may_unify(mut a: &[Symbol], mut b: &[Symbol]) -> bool {
    while let ([x, after_x @ ..], [y, after_y @ ..]) = (a, b) {
        if x.is_open() || y.is_open() {
            (a, b) = (without_first(a), without_first(b));
        } else if x == y {
            (a, b) = (after_x, after_y);
        } else {
            return false;
        }
    }
    true
}

/// Returns what follows the first term of a sequence.
pub(crate) fn without_first(mut symbols: &[Symbol]) -> &[Symbol] {
    let mut missing = 1;
    while let (1.., [first, rest @ ..]) = (missing, symbols) {
        missing += if let Symbol::Functor(_, arity) = first { *arity } else { 0 };
        missing -= 1;
        symbols = rest;
    }
    symbols
}

/// Returns the parts of a term in the order in which they are written.
pub(crate) fn symbols(term: &Term) -> Vec<Symbol> {
    let mut all = Vec::new();
    add_symbols(term, &mut all);
    all
}

fn add_symbols(term: &Term, all: &mut Vec<Symbol>) {
    let functor = |name: &str, arity| Symbol::Functor(name.to_owned(), arity);
    match term {
        Term::Var(_) => all.push(Symbol::Variable),
        Term::Float(float) => {
            let size = float.abs().to_bits().cast_signed();
            all.push(Symbol::Float(if *float < 0.0 { -size } else { size }));
        }
        Term::Integer(n) => all.push(Symbol::Integer((*n).into())),
        Term::Big(n) => all.push(Symbol::Integer(n.clone())),
        Term::Rational(_) => all.push(Symbol::Rational),
        Term::Atom(name) => all.push(functor(name, 0)),
        Term::Compound(name, arguments) => {
            all.push(functor(name, arguments.len()));
            arguments.iter().for_each(|argument| add_symbols(argument, all));
        }
        Term::String(text) => {
            all.extend(text.chars().flat_map(|c| [functor(".", 2), Symbol::Functor(c.into(), 0)]));
            all.push(functor("[]", 0));
        }
        Term::List(items) | Term::Partial(items, _) => {
            for item in items {
                all.push(functor(".", 2));
                add_symbols(item, all);
            }
            match term {
                Term::Partial(_, tail) => add_symbols(tail, all),
                _ => all.push(functor("[]", 0)),
            }
        }
    }
}
