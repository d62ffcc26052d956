//! Writes that miss their predicate, and writes that an export may not make.

use super::goals::{Goal, Key, Use};
use super::places::mention;
use super::program::{Exported, Finding, Program, Rule};
use crate::frame::ProblemKind;
use crate::near;
use std::collections::{BTreeMap, BTreeSet};
use synod_core::similar::similar;

/// Predicates of the library that write to the log.
const WRITERS: [&str; 5] =
    ["broadcast", "schedule_event", "cancel_event", "start_activity", "cancel_activity"];

/// Finds writes to predicates that are neither replicated nor dynamic. The loaders report only assertions, and only the
/// first of a predicate.
pub(super) fn check_targets(program: &Program<'_>) -> Vec<Finding> {
    let replicated = &program.declared.replicated;
    let goals = program.rules.iter().flat_map(|it| &it.goals);
    let asserted: Vec<_> = goals.filter(|it| it.how == Use::Asserts).map(Goal::key).collect();
    let tokens = program.rules.iter().flat_map(|it| it.clause.tokens);
    let assertions = tokens.filter(|it| matches!(it.text, "assert" | "asserta" | "assertz"));
    let asserts_computed_facts = assertions.count() > asserted.len();
    let asserted = BTreeSet::from_iter(asserted);
    let is_undeclared = |key| {
        !program.declared.is_partial
            && !program.is_replicated(key)
            && !program.dynamic.contains(&key)
    };
    let writes = program.goals().filter(|(_, it)| it.is_write() && is_undeclared(it.key()));
    let warnings = writes.filter_map(|(rule, goal)| {
        let (name, arity) = (goal.name, goal.key().1 as u32);
        let may_have_clauses = asserts_computed_facts || asserted.contains(&goal.key());
        let text = match goal.how {
            _ if may_have_clauses && similar(name, arity, replicated).is_empty() => return None,
            Use::Asserts => near::undeclared(name, arity, replicated),
            _ => {
                let text = format!("{name}/{arity} is not declared, so this retracts no fact");
                near::suggest(
                    &text,
                    ": declare it as replicated or dynamic",
                    name,
                    arity,
                    replicated,
                )
            }
        };
        let is_lost = goal.how == Use::Asserts;
        let kind = if is_lost { ProblemKind::NotReplicated } else { ProblemKind::Other };
        Some(rule.source.warn(goal.at, text)?.of_kind(kind))
    });
    warnings.collect()
}

/// Finds dynamic predicates that a program with only exports asserts. The loaders report those of a program with handlers.
pub(super) fn check_dynamic(program: &Program<'_>) -> Vec<Finding> {
    let directives = |name| program.checked().filter(move |it| it.clause.directive() == Some(name));
    if program.is_own(("on", 1)) || directives("exported").next().is_none() {
        return Vec::new();
    }
    let assertions =
        program.goals().filter(|(rule, it)| it.how == Use::Asserts && rule.clause.head.is_some());
    let asserted: BTreeSet<_> = assertions.map(|(_, it)| it.key()).collect();
    let lost = asserted.intersection(&program.dynamic).filter(|it| !program.is_replicated(**it));
    let warnings = lost.filter_map(|key| {
        let (source, at) = directives("dynamic")
            .find_map(|it| Some((it.source, mention(it.clause.body, *key)?)))?;
        source.warn(at, near::undeclared(key.0, key.1 as u32, &program.declared.replicated))
    });
    warnings.map(|it| it.of_kind(ProblemKind::NotReplicated)).collect()
}

/// Finds typed exports that write without the option `writes`.
pub(super) fn check_exports(program: &Program<'_>) -> Vec<Finding> {
    let mut rules = BTreeMap::<_, Vec<_>>::new();
    for rule in program.checked() {
        let head = rule.clause.head.as_ref().map(Goal::key);
        if let Some(key) = head.filter(|it| !program.is_private(rule, *it)) {
            rules.entry(key).or_default().push(rule);
        }
    }
    let exports = &program.declared.exports;
    let warnings = exports.iter().filter_map(|Exported { signature, to, .. }| {
        let (name, arity) = (&*signature.name, signature.fields.len());
        // Other agents may call an export that writes without the option. Users have only its route.
        let is_for_users = to.iter().any(|it| it == "users");
        let is_route = is_for_users || arity > 0 && !to.iter().all(|it| it.starts_with("agent("));
        if !is_route || exports.iter().any(|it| it.writes && it.signature == *signature) {
            return None;
        }
        let write = first_write(program, &rules, (name, arity), is_for_users)?;
        let (verb, (other, n)) = (if write.is_write() { "changes" } else { "calls" }, write.key());
        let text = format!(
            "{name}/{arity} {verb} {other}/{n}, but a typed call of it can only read: add `writes` to the options of this export"
        );
        let declarations = program.checked().filter(|it| it.clause.directive() == Some("exported"));
        let mut places = declarations.filter_map(|it| Some((it.source, mention(it.clause.body, (name, arity))?)));
        places.next().and_then(|(source, at)| source.warn(at, text))
    });
    warnings.collect()
}

/// Returns a write that a predicate makes, itself or through others.
fn first_write<'a>(
    program: &Program<'a>,
    rules: &BTreeMap<Key<'a>, Vec<&'a Rule<'a>>>,
    start: Key<'a>,
    with_transactions: bool,
) -> Option<&'a Goal<'a>> {
    let (mut seen, mut open) = (BTreeSet::from([start]), vec![start]);
    while let Some(caller) = open.pop() {
        for rule in rules.get(&caller).into_iter().flatten() {
            for goal in &rule.goals {
                let key = goal.key();
                if goal.context.is_transaction && !with_transactions
                    || program.is_private(rule, key)
                {
                    continue;
                }
                match goal.is_write() {
                    true if program.is_replicated(key) => return Some(goal),
                    false if WRITERS.contains(&goal.name) && !program.is_own(key) => {
                        return Some(goal);
                    }
                    false if seen.insert(key) => open.push(key),
                    _ => {}
                }
            }
        }
    }
    None
}
