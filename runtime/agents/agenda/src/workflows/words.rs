//! The stored terms of workflows, in words for people.

use super::stored::parts;
use synod_api::json::text_of;
use synod_api::workflows::WorkflowClause;
use synod_term::Term;

/// The most bytes that are shown of a term.
const MAX_BYTES: usize = 500;

/// Returns a term as text that reads as the same term.
pub fn whole(term: &Term) -> String {
    text_of(&term.encode().unwrap_or_default())
}

/// Returns a term as text that fits into a line.
pub fn short(term: &Term) -> String {
    cut(whole(term), MAX_BYTES)
}

pub(super) fn cut(mut text: String, max: usize) -> String {
    if text.len() > max {
        text.replace_range(text.floor_char_boundary(max).., "…");
    }
    text
}

/// Describes a wait, or what else a timeline has.
pub(super) fn wait(wait: &Term) -> String {
    match parts(wait) {
        (kind @ ("activity" | "signal" | "time" | "compensation"), [what, ..]) => {
            format!("{kind} {}", short(what))
        }
        ("join", [kind, _, goals]) => format!("{kind} of {}", short(goals)),
        ("until", [goal, _]) => format!("condition {}", short(goal)),
        ("end", [key]) => format!("the end of {}", short(key)),
        ("untaken", [signal]) => format!("signal {} was not taken", short(signal)),
        ("untaken_before", [signal]) => format!("signal {} was not taken by the run before", short(signal)),
        ("unchanged", [why]) => match parts(why) {
            ("clause", [of]) => format!("the old rest of {} stays, since no clause is the same up to its wait", short(of)),
            _ => "a goal that was written inside await_all/1, await_first/1 or compensate/1 stays as it was given".to_owned(),
        },
        ("stop", []) => "its cancellation".to_owned(),
        ("losers", []) => "the compensations of the goals that have lost a race".to_owned(),
        ("ready", []) => "its turn".to_owned(),
        _ => short(wait),
    }
}

/// Describes how a step has ended that did not succeed.
pub(super) fn fault(ending: &Term) -> String {
    match parts(ending) {
        ("error", [ball]) => short(ball),
        _ => "a failure".to_owned(),
    }
}

/// Returns `FILE:LINE`.
pub(super) fn place(place: &Term) -> Option<String> {
    let ("place", [_, file, line]) = parts(place) else { return None };
    Some(format!("{}:{line}", name(file)))
}

fn name(atom: &Term) -> String {
    parts(atom).0.replace(char::is_control, "?")
}

/// Returns a stored rest, and then each part of it that has the wait.
fn towards_wait(rest: &Term) -> impl Iterator<Item = &Term> {
    std::iter::successors(Some(rest), |it| match parts(it) {
        ("," | ";" | "->", [inner, _])
        | ("catch", [inner, _, _])
        | ("$in", [_, inner])
        | ("$at" | "$apart", [_, _, inner]) => Some(inner),
        _ => None,
    })
}

/// Returns the clauses that a stored rest is in, the innermost first.
pub(super) fn clauses(rest: &Term) -> impl Iterator<Item = WorkflowClause> {
    let (mut frames, mut is_apart) = (Vec::<(&[Term], Option<&Term>)>::new(), false);
    for part in towards_wait(rest).map(parts) {
        match (part, frames.last_mut()) {
            (("$in", [env, _]), _) => {
                let env = parts(env).1;
                // A condition runs on a copy of its clause, which has the newer bindings.
                frames.pop_if(|it| is_apart && it.0.get(..3) == env.get(..3));
                frames.push((env, None));
            }
            (("$at", [_, line, _]), Some(frame)) => frame.1 = Some(line),
            _ => {}
        }
        is_apart = part.0 == "$apart";
    }
    frames.into_iter().rev().filter_map(|frame| {
        let ([_, predicate, file, bindings], Some(line)) = frame else { return None };
        let bindings = bindings.parts().filter_map(|it| match parts(it).1 {
            [variable, value] if !matches!(value, Term::Var(_)) => {
                let shown =
                    if let ("$omitted", [beginning]) = parts(value) { beginning } else { value };
                Some((name(variable), short(shown)))
            }
            _ => None,
        });
        let place = format!("{}:{line}", name(file));
        Some(WorkflowClause { predicate: short(predicate), place, bindings: bindings.collect() })
    })
}

/// Returns the goals that follow a wait that succeeds, without the interpreter's wrappers.
pub(super) fn goals_after(rest: &Term) -> Vec<String> {
    let later = towards_wait(rest).filter_map(|it| match parts(it) {
        ("," | "->", [_, goal]) if parts(goal).0 != "true" => Some(goal.clone()),
        _ => None,
    });
    let mut goals: Vec<Term> = later.collect();
    let mut open: Vec<&mut Term> = goals.iter_mut().collect();
    while let Some(term) = open.pop() {
        while let ("$at", [_, _, inner]) | ("$apart", [inner]) = parts(term) {
            *term = inner.clone();
        }
        open.extend(term.parts_mut());
    }
    goals.iter().rev().map(short).collect()
}
