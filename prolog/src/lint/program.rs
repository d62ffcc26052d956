//! What the rules know of a program: its declarations from the engine, and its clauses from their outlines.

use super::goals::{Clause, Goal, Key};
use super::outline::{self, Part, Token, clauses, indicator, tails, tokens};
use super::places::{ignored_lines, line_and_column};
use crate::frame::ProblemKind;
use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use synod_json::{Relation, Signature};
use synod_term::Term;

/// The most warnings about one file.
const MAX_FINDINGS: usize = 200;

/// What an engine has reported of a program.
#[derive(Debug, Default)]
pub struct Declared {
    /// The replicated predicates.
    pub replicated: Vec<(String, u32)>,
    /// Their ordered keys, each with the number of its argument.
    pub ordered: Vec<(String, usize, u32)>,
    /// Those with columns.
    pub relations: Vec<Relation>,
    /// The typed exports.
    pub exports: Vec<Exported>,
    /// The encoded heads of its handlers, such as `activity(Key, ok(Value))`.
    pub handlers: Vec<Vec<u8>>,
    /// Whether it loads a module whose declarations are unknown.
    pub is_partial: bool,
}

/// A typed export.
#[derive(Debug)]
pub struct Exported {
    /// Its name and arguments.
    pub signature: Signature,
    /// Who may call it.
    pub to: Vec<String>,
    /// Whether it has the option `writes`.
    pub writes: bool,
}

/// A warning.
#[derive(Clone, Debug)]
pub struct Finding {
    /// The path of its file.
    pub file: String,
    /// From 1.
    pub line: u32,
    /// From 1, in characters.
    pub column: u32,
    /// What tools decide by.
    pub kind: ProblemKind,
    /// What is wrong.
    pub text: String,
}

impl Finding {
    pub(super) fn of_kind(self, kind: ProblemKind) -> Self {
        Self { kind, ..self }
    }
}

/// A file of the program.
pub(super) struct Source<'a> {
    pub(super) path: &'a str,
    text: &'a str,
    tokens: Vec<Token<'a>>,
    ignored: BTreeSet<u32>,
    findings: Cell<usize>,
}

impl<'a> Source<'a> {
    pub(super) fn all(files: &'a [(String, String)]) -> Vec<Self> {
        let source = |(path, text): &'a (String, String)| {
            let (tokens, ignored) = (tokens(text), ignored_lines(text));
            Self { path, text, tokens, ignored, findings: Cell::new(0) }
        };
        files.iter().map(source).collect()
    }

    /// Returns a warning at an offset, unless a comment says that the line is meant.
    pub(super) fn warn(&self, at: usize, text: String) -> Option<Finding> {
        let (line, column) =
            (self.findings.get() < MAX_FINDINGS).then(|| line_and_column(self.text, at))?;
        (!self.ignored.contains(&line)).then(|| {
            self.findings.update(|n| n + 1);
            Finding { file: self.path.to_owned(), line, column, kind: ProblemKind::Other, text }
        })
    }
}

/// A clause with its place.
pub(super) struct Rule<'a> {
    pub(super) source: &'a Source<'a>,
    /// The file of its module; empty for the module of the main file.
    module: &'a str,
    pub(super) clause: Clause<'a>,
    pub(super) goals: Vec<Goal<'a>>,
    /// False for a test, which may be wrong on purpose, and for a clause that `:- if(…)` may leave out.
    is_checked: bool,
}

pub(super) struct Program<'a> {
    pub(super) declared: &'a Declared,
    pub(super) rules: Vec<Rule<'a>>,
    /// The modules in which each predicate has clauses or is dynamic.
    homes: BTreeMap<Key<'a>, BTreeSet<&'a str>>,
    pub(super) dynamic: BTreeSet<Key<'a>>,
    /// The names in the program's term and goal expansions. A term with such a name may mean something else.
    pub(super) expanded: BTreeSet<&'a str>,
    /// Whether double quotes may stand for codes or an atom.
    has_other_quotes: bool,
}

impl<'a> Program<'a> {
    pub(super) fn new(sources: &'a [Source<'a>], declared: &'a Declared) -> Self {
        let (rules, homes, dynamic, expanded, has_other_quotes) = Default::default();
        let mut program = Self { declared, rules, homes, dynamic, expanded, has_other_quotes };
        let mut rules = Vec::new();
        for (n, source) in sources.iter().enumerate() {
            let (mut module, mut conditions) = ("", 0);
            for clause in clauses(&source.tokens).map(Clause::of) {
                match clause.directive() {
                    Some("module") if n > 0 => module = source.path,
                    Some("if" | "begin_tests") => conditions += 1,
                    Some("endif" | "end_tests") => conditions -= 1,
                    _ => program.note(&clause, module),
                }
                let is_test = clause.head.as_ref().is_some_and(|it| it.key() == ("test", 1));
                let is_checked = conditions == 0 && !is_test;
                rules.push(Rule { source, module, clause, goals: Vec::new(), is_checked });
            }
        }
        for rule in &mut rules {
            rule.goals = rule.clause.goals(|key| program.is_own(key));
        }
        Self { rules, ..program }
    }

    fn note(&mut self, clause: &Clause<'a>, module: &'a str) {
        let has = |words: &[&str]| clause.tokens.iter().any(|it| words.contains(&it.text));
        let mut defined = Vec::from_iter(clause.head.as_ref().map(Goal::key));
        if has(&["dynamic", "thread_local"]) {
            let dynamic: Vec<_> = tails(clause.body).filter_map(indicator).collect();
            self.dynamic.extend(&dynamic);
            defined.extend(dynamic);
        }
        for key in defined {
            self.homes.entry(key).or_default().insert(module);
        }
        if has(&["term_expansion", "goal_expansion"]) {
            self.expanded.extend(clause.tokens.iter().filter_map(Token::name));
        }
        self.has_other_quotes |= has(&["double_quotes"]) && has(&["codes", "atom"]);
    }

    pub(super) fn checked(&self) -> impl Iterator<Item = &Rule<'a>> {
        self.rules.iter().filter(|it| it.is_checked)
    }

    /// Returns the calls and writes that mean what they say.
    pub(super) fn goals(&self) -> impl Iterator<Item = (&Rule<'a>, &Goal<'a>)> {
        let all = self.checked().flat_map(|rule| rule.goals.iter().map(move |it| (rule, it)));
        all.filter(|(_, goal)| !self.expanded.contains(goal.name))
    }

    pub(super) fn is_replicated(&self, key: Key<'_>) -> bool {
        self.declared.replicated.iter().any(|(name, arity)| (&**name, *arity as usize) == key)
    }

    pub(super) fn is_own(&self, key: Key<'a>) -> bool {
        self.homes.contains_key(&key) || self.is_replicated(key)
    }

    /// Whether the module of a rule has a predicate of its own, where the main module has another of that name.
    pub(super) fn is_private(&self, rule: &Rule<'a>, key: Key<'a>) -> bool {
        let homes =
            self.homes.get(&key).filter(|it| !rule.module.is_empty() && it.contains(rule.module));
        homes.is_some_and(|it| it.len() > 1 || self.is_replicated(key))
    }

    /// Reads an argument, if its text tells what it is.
    pub(super) fn term(&self, part: Part<'a>) -> Option<Term> {
        let is_unclear = |it: &Token<'a>| {
            self.has_other_quotes && it.text.starts_with('"') || self.expanded.contains(it.text)
        };
        if part.iter().any(is_unclear) { None } else { outline::term(part) }
    }
}
