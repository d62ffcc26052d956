//! The compounds that stand for what only SWI-Prolog has.
//!
//! | SWI-Prolog | stored |
//! |---|---|
//! | `Tag{Key: Value}` | `'$dict'(Tag, [Key-Value])`: integer keys first, then atoms by their bytes |
//! | `1.0Inf`, `-1.0Inf`, `1.5NaN` | `'$float'(inf)`, `'$float'('-inf')`, `'$float'(nan)` |
//! | `Name()` | `'$compound'(Name)` |
//! | a compound with one of these functors, or `'$quote'/1` | `'$quote'(Compound)` |

use super::Term;

pub(crate) const DICT: &str = "$dict";
pub(crate) const FLOAT: &str = "$float";
pub(crate) const COMPOUND: &str = "$compound";
pub(crate) const QUOTE: &str = "$quote";

/// What a reserved compound stands for.
#[derive(Clone, Debug, PartialEq)]
pub enum Reserved<'a> {
    /// A dict: its tag, and its keys with their values.
    Dict(&'a Term, Vec<(&'a Term, &'a Term)>),
    /// A float that is not finite, as SWI-Prolog writes it.
    Float(&'static str),
    /// A compound without arguments.
    Compound(&'a str),
    /// A compound that stands for itself.
    Quoted(&'a str, &'a [Term]),
}

impl Term {
    /// What this term stands for, if it is a reserved compound in its proper form.
    pub fn reserved(&self) -> Option<Reserved<'_>> {
        let Self::Compound(name, args) = self else { return None };
        Some(match (&**name, &args[..]) {
            (DICT, [tag @ (Self::Var(_) | Self::Atom(_)), Self::List(pairs)]) => {
                let pairs = pairs.iter().map(pair).collect::<Option<Vec<_>>>()?;
                pairs
                    .is_sorted_by(|a, b| rank(a.0) < rank(b.0))
                    .then_some(Reserved::Dict(tag, pairs))?
            }
            (FLOAT, [Self::Atom(which)]) => Reserved::Float(match &**which {
                "inf" => "1.0Inf",
                "-inf" => "-1.0Inf",
                "nan" => "1.5NaN",
                _ => return None,
            }),
            (COMPOUND, [Self::Atom(name)]) => Reserved::Compound(name),
            (QUOTE, [Self::Compound(name, args)]) if is_reserved(name, args.len()) => {
                Reserved::Quoted(name, args)
            }
            _ => return None,
        })
    }

    /// Whether it has no variables but the tags of dicts, which people leave open in plain data.
    pub fn is_data(&self) -> bool {
        self.lacks_variables(|term| match term {
            Self::Compound(name, args)
                if &**name == DICT && matches!(args[..], [Self::Var(_), _]) =>
            {
                args[1..].iter().chain(None)
            }
            _ => term.all_parts(),
        })
    }
}

pub(crate) fn is_reserved(name: &str, arity: usize) -> bool {
    matches!((name, arity), (DICT, 2) | (FLOAT | COMPOUND | QUOTE, 1))
}

/// Returns a dict of `Key-Value` pairs; `None` if a key comes twice.
pub(crate) fn dict(tag: Term, mut pairs: Vec<Term>) -> Option<Term> {
    pairs.sort_by(|a, b| pair(a).map(|it| rank(it.0)).cmp(&pair(b).map(|it| rank(it.0))));
    Some(Term::structure(DICT, [tag, Term::List(pairs)])).filter(|it| it.reserved().is_some())
}

fn pair(term: &Term) -> Option<(&Term, &Term)> {
    let Term::Compound(name, args) = term else { return None };
    let ("-", [key, value]) = (&**name, &args[..]) else { return None };
    rank(key).map(|_| (key, value))
}

fn rank(key: &Term) -> Option<(Option<&str>, i64)> {
    match key {
        Term::Integer(n) => Some((None, *n)),
        Term::Atom(name) => Some((Some(name), 0)),
        _ => None,
    }
}
