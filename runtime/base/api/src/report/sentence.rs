//! The errors of ISO Prolog, of SWI-Prolog and of Synod, each as a sentence.

use synod_term::Term;

/// The most characters of a value in a sentence.
const MAX_CHARS: usize = 200;

/// What is said of an error.
pub(super) struct Told {
    pub(super) sentence: String,
    /// What the reader can do about it.
    pub(super) help: Option<String>,
}

fn parts(term: &Term) -> (&str, &[Term]) {
    match term {
        Term::Compound(name, arguments) => (name, arguments),
        Term::Atom(name) => (name, &[]),
        _ => ("", &[]),
    }
}

/// Returns a value as text. The outline of an error has a variable in its place.
fn value(term: &Term) -> String {
    let text = if let Term::Var(_) = term { "that value".to_owned() } else { term.to_string() };
    match text.char_indices().nth(MAX_CHARS) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text,
    }
}

/// Returns a name such as `not_less_than_zero` as words.
fn words(term: &Term) -> String {
    if let Term::Atom(name) = term { name.replace('_', " ") } else { value(term) }
}

/// Returns a type with its article.
fn a(kind: &Term) -> String {
    match parts(kind) {
        ("oneof", [all]) => format!("one of {all}"),
        ("optional", [inner]) => format!("{} or null", a(inner)),
        ("callable", []) => "a goal".to_owned(),
        ("not_less_than_zero" | "nonneg", []) => "a number of at least 0".to_owned(),
        _ => {
            let name = words(kind);
            format!("{} {name}", if name.starts_with(['a', 'e', 'i', 'o']) { "an" } else { "a" })
        }
    }
}

/// What the second argument of `error/2` says.
#[derive(Default)]
struct Context {
    /// The predicate or the column that has refused a value.
    by: Option<String>,
    /// A remark of whoever has thrown.
    remark: Option<String>,
}

impl Context {
    fn of(term: &Term) -> Self {
        match parts(term) {
            ("column", [of, name]) => {
                Self { by: Some(format!("the column {name} of {of}")), remark: None }
            }
            ("/", [name, arity]) => {
                Self { by: Some(format!("{}/{arity}", parts(name).0)), remark: None }
            }
            (":", [_, inner]) | ("synod", [inner]) => Self::of(inner),
            ("context", [by, remark]) => Self { remark: Self::of(remark).remark, ..Self::of(by) },
            _ => Self {
                by: None,
                remark: term.as_text().filter(|it| it.contains(' ')).map(Into::into),
            },
        }
    }
}

/// Returns `None` for an error of the program's own.
pub(super) fn of(formal: &Term, context: &Term) -> Option<Told> {
    let Context { by, remark } = Context::of(context);
    let who = by.clone().unwrap_or_else(|| "the goal".to_owned());
    let within = by.map(|it| format!(" in {it}")).unwrap_or_default();
    let mut help = None;
    let sentence = match parts(formal) {
        ("instantiation_error", []) => {
            help = Some("give the variable a value in an earlier goal".to_owned());
            format!("{who} needs a value where it has an unbound variable")
        }
        ("uninstantiation_error", [it]) => {
            format!("{who} needs an unbound variable, not {}", value(it))
        }
        ("type_error", [kind, culprit]) if parts(kind).0 == "evaluable" => match parts(culprit) {
            ("/", [name, Term::Integer(0)]) => format!("{} is not a number", value(name)),
            _ => format!("{} is neither a number nor an arithmetic function", value(culprit)),
        },
        ("type_error" | "domain_error", [kind, culprit]) => {
            help = advice(kind, culprit);
            format!("{who} takes {}, not {}", a(kind), value(culprit))
        }
        ("existence_error", [kind, it, ..]) if parts(kind).0 == "procedure" => {
            help = Some("check its name and arity, or define or import it".to_owned());
            format!("there is no predicate {}", value(it))
        }
        ("existence_error", [kind, it, ..]) => format!("there is no {} {}", words(kind), value(it)),
        ("permission_error", [action, kind, it]) => permission(action, kind, it),
        ("evaluation_error", [what]) => match parts(what).0 {
            "zero_divisor" => format!("a number is divided by zero{within}"),
            "undefined" => format!("the result is undefined{within}"),
            _ => format!("the result cannot be represented{within}: {}", words(what)),
        },
        ("resource_error", [what]) => format!("a limit is reached: {}", words(what)),
        ("representation_error", [what]) => {
            if parts(what).0 == "rational" {
                help = Some(
                    "store or send the term `N rdiv D`, with the parts from rational_numerator_denominator/3"
                        .to_owned(),
                );
            }
            format!("a value cannot be represented{within}: {}", words(what))
        }
        ("syntax_error", [what]) => format!("a text cannot be read{within}: {}", words(what)),
        ("system_error", [why]) => why.as_text().map_or_else(|| value(why), Into::into),
        ("invariant_violated", [name]) => violation(name),
        ("invariant_undecided", [name, why]) => {
            format!("the invariant {} cannot be checked: {}", value(name), words(why))
        }
        ("conflict", [keys]) => {
            help = Some("`synod agent insights` shows who else writes them".to_owned());
            format!("others keep changing what the transaction reads: {}", value(keys))
        }
        _ => return None,
    };
    Some(Told { sentence, help: remark.or(help) })
}

fn permission(action: &Term, kind: &Term, culprit: &Term) -> String {
    let it = value(culprit);
    match (parts(action).0, parts(kind).0) {
        ("call", "remote") => format!("{it} is not exported to this caller"),
        ("call", "outside_transaction") => {
            format!("{it} writes, so it must be called as a transaction, as by `synod transact`")
        }
        ("call", "combined_goals") => format!("{it} writes, so it must be the whole transaction"),
        (_, "static_procedure" | "private_procedure") => {
            format!("{it} cannot be changed or inspected: it is neither replicated nor dynamic")
        }
        _ => format!("it is not permitted to {} {it} ({})", words(action), words(kind)),
    }
}

/// Returns what is usually meant by a value that lacks a type.
pub(super) fn advice(kind: &Term, culprit: &Term) -> Option<String> {
    let it = value(culprit);
    Some(match (parts(kind), culprit) {
        (("optional", [inner]), _) => return advice(inner, culprit),
        (("number" | "integer" | "float", _), Term::Compound(name, _))
            if ["+", "-", "*", "/", "//", "mod", "min", "max"].contains(&&**name) =>
        {
            format!("only is/2 calculates: write `X is {it}`, and use X")
        }
        (("integer", _), Term::Float(_)) => "round it with round/1, or divide with //".to_owned(),
        (("string", _), Term::Atom(name)) => {
            format!("{it} is an atom: write {}, in double quotes", value(&Term::string(&**name)))
        }
        (("atom" | "oneof", _), Term::String(text)) => {
            format!("double quotes make a string: write {}", value(&Term::atom(&**text)))
        }
        _ => return None,
    })
}

/// Says how facts break an invariant, or the declaration of their columns.
pub fn violation(name: &Term) -> String {
    let columns = |fact: &Term| {
        let pair = |it: &Term| match parts(it) {
            ("=", [name, it]) => Some(format!("{name} = {}", value(it))),
            _ => None,
        };
        let all: Option<Vec<_>> = parts(fact).1.iter().map(pair).collect();
        all.filter(|it| !it.is_empty()).map(|it| it.join(" and "))
    };
    match parts(name) {
        ("unique", [fact]) if let Some(columns) = columns(fact) => {
            format!("more than one {} has {columns}, which must be unique", parts(fact).0)
        }
        ("references", [fact, target]) if let Some(columns) = columns(fact) => {
            format!("a fact of {} has {columns}, which refers to no {target}", parts(fact).0)
        }
        ("type", [fact, kind]) if let Some(columns) = columns(fact) => {
            format!("a fact of {} has {columns}, but that column takes {}", parts(fact).0, a(kind))
        }
        _ => format!("the invariant {} is broken", value(name)),
    }
}

#[cfg(test)]
mod tests {
    use crate::report::in_words;

    #[test]
    fn the_errors_of_both_engines_read_alike() {
        for (errors, sentence) in [
            (
                &[
                    "error(type_error(evaluable,a/0),(is)/2)",
                    "error(type_error(evaluable,a/0),context(system:(is)/2,_12))",
                ][..],
                "a is not a number",
            ),
            (
                &[
                    "error(instantiation_error,(is)/2)",
                    "error(instantiation_error,context(system:(is)/2,_))",
                ],
                "is/2 needs a value where it has an unbound variable",
            ),
            (&["error(existence_error(procedure,p/1),p/1)"], "there is no predicate p/1"),
            (&["error(type_error(integer,_),_)"], "the goal takes an integer, not that value"),
            (
                &["error(invariant_violated(unique(item(id=1))),synod)"],
                "more than one item has id = 1, which must be unique",
            ),
            (
                &["error(invariant_violated(type(a(price=4.5),integer)),synod)"],
                "a fact of a has price = 4.5, but that column takes an integer",
            ),
        ] {
            errors.iter().for_each(|it| assert_eq!(in_words(it), sentence));
        }
    }
}
