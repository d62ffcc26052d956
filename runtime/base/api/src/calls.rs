//! The calls that have written to a space, and conditions on them.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::fmt;
use synod_term::Term;
use synod_term::text::{self, Dialect};

/// A typed call or a goal whose writes are in a command.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct LogCall {
    /// The agent whose program has run.
    pub agent: String,
    /// `call` for a predicate of the program as one transaction, `goal` for anything else.
    pub kind: String,
    /// What was called, `name/arity`.
    pub predicate: String,
    /// Who has called, as `caller/1` gives it, or `forgotten`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub caller: Option<String>,
    /// Whether an administrator has acted as that caller.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub by_admin: bool,
    /// Its effects are those whose `n` is at least this.
    pub from: u32,
    /// And less than this.
    pub to: u32,
    /// If an administrator asks for inputs: the recorded goal, or `secret`, `too_large` or `forgotten`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub input: Option<String>,
}

impl LogCall {
    /// Whether the operation with this number is one of its own.
    pub fn has(&self, n: u32) -> bool {
        (self.from..self.to).contains(&n)
    }

    /// Whether lines name it. That the node's own user has run `assertz/1` or a conjunction tells a reader nothing.
    pub fn is_notable(&self) -> bool {
        self.kind == "call" || self.caller.as_deref().is_some_and(|it| it != "local")
    }
}

impl fmt::Display for LogCall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "in {}", self.predicate)?;
        self.caller.iter().try_for_each(|caller| write!(f, " for {caller}"))?;
        if self.by_admin {
            f.write_str(" by an administrator")?;
        }
        self.input.iter().try_for_each(|input| write!(f, " with {input}"))
    }
}

/// Conditions on calls, as people write them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CallFilter {
    /// `name/arity`, or a name.
    pub call: Option<String>,
    /// A caller, such as `user(ann)` or `local`, or only its name.
    pub caller: Option<String>,
}

impl CallFilter {
    /// Whether it has no conditions.
    pub fn is_empty(&self) -> bool {
        self.call.is_none() && self.caller.is_none()
    }

    /// Whether a call matches.
    pub fn admits(&self, call: &LogCall) -> bool {
        let matches = |wanted: &Option<String>, shown: Option<&String>| {
            wanted.as_ref().is_none_or(|wanted| shown.is_some_and(|it| is_meant(wanted, it)))
        };
        matches(&self.call, Some(&call.predicate)) && matches(&self.caller, call.caller.as_ref())
    }
}

/// Whether a text is a term or the name in it. Names such as `ann@example.com` need no quotes.
fn is_meant(wanted: &str, shown: &str) -> bool {
    if wanted == shown {
        return true;
    }
    let read = |text| text::read(text, Dialect::Scryer).ok();
    let Some(term) = read(shown) else { return false };
    let (Some((kind, _)), Some(inner @ Term::Atom(name))) = (term.predicate(), term.parts().next())
    else {
        return false;
    };
    wanted == &**name
        || wanted == format!("{kind}({name})")
        || read(wanted).is_some_and(|it| it == term || it == *inner)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_is_found_with_and_without_its_quotes_and_its_kind() {
        for wanted in ["a@b.c", "'a@b.c'", "user(a@b.c)", "user( 'a@b.c' )"] {
            assert!(is_meant(wanted, "user('a@b.c')"), "{wanted}");
        }
        assert!(is_meant("add", "add/2") && is_meant("42", "user('42')"));
        for wanted in ["", "a", "token(ann)", "user", "X", "(("] {
            assert!(!is_meant(wanted, "user(ann)"), "{wanted}");
        }
        assert!(!is_meant("add/3", "add/2"));
    }
}
