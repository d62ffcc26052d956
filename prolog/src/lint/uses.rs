//! What the texts of a program name, export and have clauses for.

use super::goals::Clause;
use super::outline::{clauses, compound, indicator, tails, tokens};
use super::places::mention;
use super::program::{Declared, Program, Source};
use synod_core::kb::Pattern;
use synod_term::Term;

/// Whether a text has an atom.
pub fn names(texts: &[String], atom: &str) -> bool {
    texts.iter().any(|text| tokens(text).iter().any(|it| it.name() == Some(atom)))
}

/// Whether a text calls or imports a predicate, which is given as `name/arity`.
pub fn calls(texts: &[String], predicate: &str) -> bool {
    let key =
        predicate.rsplit_once('/').and_then(|(name, arity)| Some((name, arity.parse().ok()?)));
    key.is_some_and(|key| texts.iter().any(|text| mention(&tokens(text), key).is_some()))
}

/// Returns what the text of a module exports, each as `name/arity`.
pub fn exported_by(text: &str) -> Vec<String> {
    let tokens = tokens(text);
    let declaration = clauses(&tokens).map(Clause::of).find(|it| it.directive() == Some("module"));
    let list = declaration.and_then(|it| compound(it.body)?.1.get(1).copied()).unwrap_or_default();
    tails(list).filter_map(indicator).map(|(name, arity)| format!("{name}/{arity}")).collect()
}

/// The heads of a predicate's clauses, each with its encoded arguments. Where the text leaves a doubt, they match anything.
#[derive(Debug)]
pub struct Heads(Vec<Vec<Option<Vec<u8>>>>);

impl Heads {
    /// Finds them in the texts of a program.
    pub fn of(texts: Vec<String>, key: (&str, usize)) -> Self {
        let files: Vec<_> = texts.into_iter().map(|it| (String::new(), it)).collect();
        let (sources, declared) = (Source::all(&files), Declared::default());
        let program = Program::new(&sources, &declared);
        let mut heads = Vec::new();
        for clause in program.rules.iter().map(|it| &it.clause) {
            match &clause.head {
                Some(head) if head.key() == key => {
                    let encoded = |it| program.term(it)?.normalized().encode().ok();
                    heads.push(head.arguments.iter().copied().map(encoded).collect());
                }
                // Such a head has a module or an operator.
                None if clause.directive().is_none() && mention(clause.tokens, key).is_some() => {
                    heads.push(Vec::new());
                }
                _ => {}
            }
        }
        if heads.is_empty() || program.dynamic.contains(&key) || program.expanded.contains(key.0) {
            heads.push(Vec::new());
        }
        Self(heads)
    }

    /// Whether a goal may unify with one of them.
    pub fn may_match(&self, goal: &Term) -> bool {
        let given: Vec<_> = goal.parts().map(|it| Pattern::exact(it.clone())).collect();
        self.0.iter().any(|head| {
            head.iter()
                .zip(&given)
                .all(|(it, given)| it.as_ref().is_none_or(|it| given.matches(it)))
        })
    }
}
