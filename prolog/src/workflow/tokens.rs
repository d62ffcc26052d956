//! A term as a flat list of *tokens*, in which a small change of the term is a local change.
//!
//! | tokens | stand for |
//! |---|---|
//! | a positive number and an atom | a compound of that arity and name, before its arguments |
//! | 0 | a new variable |
//! | -1 or -2, and a number | a list or a partial list of so many items, before these and its tail |
//! | -3 and a number | that number |
//! | -4 - N | the variable that was new N variables ago |
//! | any other term without parts | itself |

use std::collections::BTreeMap;
use synod_term::{MAX_DEPTH, Term, TermError};

const LIST: i64 = -1;
const PARTIAL: i64 = -2;
const INTEGER: i64 = -3;
const LAST_VARIABLE: i64 = -4;

/// The first argument of these has the wait, so it comes last: the frames of a recursion then follow each other.
fn is_reversed(name: &str) -> bool {
    matches!(name, "," | ";" | "->" | "catch")
}

/// Returns the tokens of a term.
pub(super) fn tokens_of(term: &Term) -> Result<Vec<Term>, TermError> {
    tokens_with(term, |_, _| None)
}

/// The same, where `shown` may choose the arguments of a compound.
pub(super) fn tokens_with<'a>(
    term: &'a Term,
    shown: impl Fn(&str, &'a [Term]) -> Option<Vec<&'a Term>>,
) -> Result<Vec<Term>, TermError> {
    let (mut tokens, mut open) = (Vec::new(), vec![(term, 0)]);
    let mut variables = BTreeMap::<u32, i64>::new();
    while let Some((term, depth)) = open.pop() {
        if depth > MAX_DEPTH {
            return Err(TermError::TooDeep);
        }
        let (first, count) = (open.len(), |all: &[Term]| Term::Integer(all.len() as i64));
        let mut is_in_order = true;
        match term {
            Term::Compound(name, args) => {
                let chosen = shown(name, args).unwrap_or_else(|| args.iter().collect());
                tokens.extend([Term::Integer(chosen.len() as i64), Term::Atom(name.clone())]);
                open.extend(chosen.into_iter().map(|it| (it, depth + 1)));
                is_in_order = !is_reversed(name);
            }
            Term::List(items) | Term::Partial(items, _) if !items.is_empty() => {
                let kind = if matches!(term, Term::List(_)) { LIST } else { PARTIAL };
                tokens.extend([Term::Integer(kind), count(items)]);
                open.extend(term.parts().map(|it| (it, depth + 1)));
            }
            Term::Integer(_) => tokens.extend([Term::Integer(INTEGER), term.clone()]),
            Term::Var(n) => {
                let next = variables.len() as i64;
                let own = *variables.entry(*n).or_insert(next);
                tokens.push(Term::Integer(if own == next {
                    0
                } else {
                    LAST_VARIABLE - (next - 1 - own)
                }));
            }
            _ => tokens.push(term.clone()),
        }
        if is_in_order {
            open[first..].reverse();
        }
    }
    Ok(tokens)
}

/// A term whose parts are still being read.
struct Open {
    /// The name of a compound.
    name: Option<Box<str>>,
    is_partial: bool,
    wanted: usize,
    parts: Vec<Term>,
}

impl Open {
    fn close(mut self) -> Option<Term> {
        Some(match self.name {
            Some(name) => {
                if is_reversed(&name) {
                    self.parts.reverse();
                }
                Term::Compound(name, self.parts)
            }
            None if self.is_partial => {
                let tail = self.parts.pop()?;
                Term::Partial(self.parts, Box::new(tail))
            }
            None => Term::List(self.parts),
        })
    }
}

/// The inverse of [`tokens_of`]. `None` for tokens that it cannot have made.
pub(super) fn term_of(tokens: Vec<Term>) -> Option<Term> {
    let (mut tokens, mut open, mut variables) = (tokens.into_iter(), Vec::<Open>::new(), 0_i64);
    loop {
        let mut term = match tokens.next()? {
            Term::Integer(0) => {
                variables += 1;
                Term::Var(u32::try_from(variables - 1).ok()?)
            }
            Term::Integer(INTEGER) => tokens.next()?,
            Term::Integer(n @ ..=LAST_VARIABLE) => {
                Term::Var(u32::try_from(variables - 1 + (n - LAST_VARIABLE)).ok()?)
            }
            Term::Integer(n) if open.len() <= MAX_DEPTH => {
                let (name, wanted) = match (n, tokens.next()?) {
                    (1.., Term::Atom(name)) => (Some(name), n),
                    (LIST | PARTIAL, Term::Integer(len @ 1..)) => {
                        (None, len.checked_add((n == PARTIAL).into())?)
                    }
                    _ => return None,
                };
                open.push(Open {
                    name,
                    is_partial: n == PARTIAL,
                    wanted: usize::try_from(wanted).ok()?,
                    parts: Vec::new(),
                });
                continue;
            }
            Term::Integer(_) => return None,
            leaf => leaf,
        };
        loop {
            let Some(around) = open.last_mut() else {
                return tokens.next().is_none().then_some(term);
            };
            around.parts.push(term);
            let Some(whole) = open.pop_if(|it| it.parts.len() == it.wanted) else { break };
            term = whole.close()?;
        }
    }
}

/// Roughly the bytes of a token.
pub(super) fn bytes_of(token: &Term) -> usize {
    match token {
        Term::Atom(text) | Term::String(text) => 3 + text.len(),
        Term::Integer(-24..24) => 1,
        Term::Big(n) => n.bits() as usize / 8,
        _ => 5,
    }
}
