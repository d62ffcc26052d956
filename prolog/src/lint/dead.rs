//! Goals and directives that can never work on a node. The rest of their program may, so these findings are only notes.

use super::goals::{Goal, Key, Use};
use super::outline::{Part, compound, indicator, tails, written};
use super::program::{Finding, Program, Rule};
use super::types::{arguments, may_be_atom};
use std::collections::{BTreeMap, BTreeSet};
use synod_core::kb::Pattern;
use synod_json::Type;
use synod_term::Term;

/// The predicates that need a caller.
const OF_CALLER: [Key<'static>; 2] = [("caller", 1), ("caller_claim", 2)];

pub(super) fn check(program: &Program<'_>) -> Vec<Finding> {
    let of_library = || program.goals().filter(|(_, it)| !program.is_own(it.key()));
    let by_goal = of_library().filter_map(|(rule, goal)| {
        let text = key_as_string(program, goal)
            .or_else(|| claim(program, rule, goal))
            .or_else(|| caller_name(program, rule, goal))
            .or_else(|| unhandled_schedule(program, rule, goal))
            .or_else(|| unordered(program, goal))?;
        rule.source.warn(goal.at, text)
    });
    by_goal.chain(without_caller(program)).collect()
}

fn variable(part: Part<'_>) -> Option<&str> {
    if let [it] = part {
        Some(it.text).filter(|name| it.is_variable() && *name != "_")
    } else {
        None
    }
}

fn key_as_string(program: &Program<'_>, goal: &Goal<'_>) -> Option<String> {
    let path = match goal.key() {
        ("json_get", 3) => *goal.arguments.get(1)?,
        ("caller_claim", 2) => *goal.arguments.first()?,
        _ => return None,
    };
    let key = match program.term(path)? {
        // A string of one letter is the path of that key.
        Term::String(key) if key.chars().count() > 1 => key,
        Term::List(steps) => steps.into_iter().find_map(|it| match it {
            Term::String(key) => Some(key),
            _ => None,
        })?,
        _ => return None,
    };
    Some(format!("the keys of JSON are atoms: write {}, not {key:?}", Term::atom(&*key)))
}

/// Returns the first column of a clause that has a variable and cannot take its value, with the column's type.
fn unfit_column(
    program: &Program<'_>,
    rule: &Rule<'_>,
    name: &str,
    fits: impl Fn(&Type) -> bool,
) -> Option<String> {
    let mut typed =
        rule.clause.head.iter().chain(&rule.goals).flat_map(|it| arguments(program, rule, it));
    let wrong = typed.find(|it| variable(it.argument) == Some(name) && !fits(&it.column.kind))?;
    Some(format!("{} takes {}", wrong.describe(""), wrong.column.kind))
}

fn claim(program: &Program<'_>, rule: &Rule<'_>, goal: &Goal<'_>) -> Option<String> {
    let value = *goal.arguments.get(1).filter(|_| goal.key() == ("caller_claim", 2))?;
    if let Some(name) = variable(value).filter(|_| !goal.context.is_optional) {
        let column = unfit_column(program, rule, name, |it| *it != Type::Atom)?;
        return Some(format!("the text of a claim is a string, but {column}: convert {name}"));
    }
    match program.term(value)? {
        Term::Atom(name) if !matches!(&*name, "true" | "false" | "null") => {
            Some(format!("the text of a claim is a string, never an atom: write {name:?}"))
        }
        Term::List(items) if !items.is_empty() && !items.iter().all(Term::is_char) => {
            Some("a claim with several values is array(List), never a bare list".to_owned())
        }
        _ => None,
    }
}

fn caller_name(program: &Program<'_>, rule: &Rule<'_>, goal: &Goal<'_>) -> Option<String> {
    let (kind, names) = compound(goal.arguments.first().filter(|_| goal.key() == ("caller", 1))?)?;
    let [name] = names[..] else { return None };
    match variable(name) {
        Some(name) if !goal.context.is_optional => {
            let column = unfit_column(program, rule, name, may_be_atom)?;
            Some(format!("the name in {kind}({name}) is an atom, but {column}: declare it as atom"))
        }
        _ => matches!(program.term(name)?, Term::String(_) | Term::Integer(_))
            .then(|| format!("the name in {kind}(…) is an atom, never {}", written(name))),
    }
}

fn unhandled_schedule(program: &Program<'_>, rule: &Rule<'_>, goal: &Goal<'_>) -> Option<String> {
    // Such a program may have handlers that the engine has not reported.
    let is_known = !program.dynamic.contains(&("on", 1)) && !program.expanded.contains("on");
    let is_declared = goal.key() == ("schedule", 2) && rule.clause.directive().is_some();
    let event = *goal.arguments.get(1).filter(|_| is_known && is_declared)?;
    let trigger =
        Pattern::exact(Term::structure("event", [Term::atom("schedule"), program.term(event)?]));
    (!program.declared.handlers.iter().any(|head| trigger.matches(head))).then(|| {
        let event = written(event);
        format!(
            "no clause handles this schedule: add on(event(_, schedule, {event:.60})), unless \
             another agent has one"
        )
    })
}

fn unordered(program: &Program<'_>, goal: &Goal<'_>) -> Option<String> {
    let ("ascending" | "descending" | "retract_range", [key, fact, ..]) =
        (goal.name, &goal.arguments[..])
    else {
        return None;
    };
    let (key, (name, all)) = (variable(key)?, compound(fact)?);
    let places = || (1..).zip(&all).filter(|it| variable(it.1) == Some(key)).map(|it| it.0);
    let (arity, first) = (all.len(), places().next()?);
    let is_ordered = |n| program.declared.ordered.contains(&(name.to_owned(), arity, n));
    (program.is_replicated((name, arity)) && !places().any(is_ordered)).then(|| {
        format!("argument {first} of {name}/{arity} is not ordered: add `+ ordered({first})` to its declaration")
    })
}

/// Finds the calls of handlers and workflows that need a caller, themselves or in each clause of what they call.
fn without_caller<'a>(program: &Program<'a>) -> Vec<Finding> {
    let mut rules = BTreeMap::<_, Vec<_>>::new();
    for rule in &program.rules {
        rules.entry(rule.clause.head.as_ref().map(Goal::key)).or_default().push(rule);
    }
    let mut needing: BTreeSet<Key<'a>> =
        OF_CALLER.into_iter().filter(|it| !program.is_own(*it)).collect();
    loop {
        let needs = |it: &Goal<'a>| !it.context.is_optional && needing.contains(&it.key());
        let all_need = |rules: &[&Rule<'a>]| rules.iter().all(|it| it.goals.iter().any(needs));
        let keys = rules.iter().filter_map(|(key, rules)| key.filter(|_| all_need(rules)));
        let new: Vec<_> =
            keys.filter(|it| !needing.contains(it) && !program.dynamic.contains(it)).collect();
        if new.is_empty() {
            break;
        }
        needing.extend(new);
    }
    let declarations = program.rules.iter().filter(|it| it.clause.directive() == Some("workflow"));
    let workflows: BTreeSet<_> =
        declarations.flat_map(|it| tails(it.clause.body).filter_map(indicator)).collect();
    let calls =
        program.goals().filter(|(_, it)| it.how == Use::Calls && needing.contains(&it.key()));
    let notes = calls.filter_map(|(rule, goal)| {
        let what = match rule.clause.head.as_ref()?.key() {
            ("on", 1) => "handler",
            key => workflows.contains(&key).then_some("workflow")?,
        };
        let (name, arity) = goal.key();
        let text = format!(
            "a {what} has no caller, so {name}/{arity} always fails here: ask for the caller in \
             the export, and pass it on"
        );
        rule.source.warn(goal.at, text)
    });
    notes.collect()
}
