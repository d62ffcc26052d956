//! What workflows store, as replays and rebuilds compare it: one short line for each term, which is the same whatever the files,
//! the lines and the variables of a program are called.

use super::stored::{Run, item_of, parts, slot_in};
use super::words::{self, cut, whole};
use synod_api::json::text_of;
use synod_api::rfc3339;
use synod_core::agenda::{Entry, SCHEDULES, WORKFLOW_FACTS, workflow_about};
use synod_prolog::workflow::branch::{essence, outline_of_wait};
use synod_term::{Term, shape};

/// The most bytes that a line has after its key.
const MAX_BYTES: usize = 240;

/// Whether a predicate of this name has the workflows of an agent.
pub fn is_of_workflows(name: &str) -> bool {
    name.starts_with(WORKFLOW_FACTS)
}

/// Describes an opened fact of such a predicate after a `prefix`. `None` for one that only repeats what others say.
pub fn fact(prefix: &str, fact: &[u8]) -> Option<String> {
    let fact = Term::decode(fact).ok()?;
    if let Some(Run { key, status, goal, state, .. }) = Run::read(&fact) {
        let text = match parts(&state) {
            ("ended", [_, result]) => format!("ended with {}", whole(result)),
            (_, [why]) => format!("{} {} after {}", status.name(), whole(&goal), whole(why)),
            _ => format!("{} {}", status.name(), whole(&goal)),
        };
        return Some(line(&whole(&key), format!("{prefix}{text}"), None));
    }
    let Some([key, slot, value]) = slot_in(&fact) else { return Some(whole(&fact)) };
    let (text, hidden) = match (parts(slot).0, parts(value).1) {
        ("timeline" | "listener" | "cause" | "part" | "held" | "stop", _) => return None,
        ("branch", [n, phase, wait, _, next]) => {
            // A large branch has the same line whether or not it is stored in parts.
            let essence = essence(value).ok()?;
            let wait =
                outline_of_wait(value).filter(|_| essence.is_large).unwrap_or_else(|| wait.clone());
            let mut text = match parts(&wait) {
                ("parked", [ending, _]) => format!("parked after {}", fault(ending)),
                _ => format!("waits for {}", words::wait(&wait)),
            };
            let goals = next
                .parts()
                .nth(2)
                .filter(|_| !essence.is_large)
                .into_iter()
                .flat_map(words::goals_after);
            text.extend(goals.map(|it| format!(", then {it}")));
            let hidden = [slot.clone(), n.clone(), phase.clone(), Term::Integer(essence.digest)];
            (text, Some(Term::structure("branch", hidden)))
        }
        ("mail", _) => (format!("has the mail {}", whole(&item_of(value))), None),
        ("kept", _) => (format!("has the signal {}", whole(item_of(value).parts().next()?)), None),
        ("queued", [first, .., goals]) => {
            (format!("has queued goals from {first} on"), Some(goals.clone()))
        }
        ("compensation", [_, goal, ..]) => (format!("has the compensation {}", whole(goal)), None),
        ("join", [kind, count, left, setback, ..]) => {
            (format!("joins {kind} of {count} goals ({left} left)"), Some(setback.clone()))
        }
        ("parked", [_, outcome]) => (format!("would resume with {}", whole(outcome)), None),
        (name, _) => (format!("has the {name} {}", whole(value)), None),
    };
    Some(line(&whole(key), format!("{prefix}{text}"), hidden))
}

/// The error about a lost choice has the file and the line of its wait.
fn fault(ending: &Term) -> String {
    let formal = ending.parts().next().and_then(|ball| ball.parts().next());
    match formal.map(parts) {
        Some(("permission_error", [action, choice, _])) if parts(action).0 == "backtrack" => {
            format!("a wait has discarded a choice of {}", whole(choice))
        }
        _ => words::fault(ending),
    }
}

/// Describes an event, a trigger or a note, if it is that of a workflow.
pub fn work(term: &[u8]) -> Option<String> {
    let [_, key, what] = workflow_about(term)?;
    let name = match shape::predicate(what)? {
        ("wake", _) => "mail",
        ("work", 0) => "task",
        ("$until", 2) => "condition",
        ("expire", 0) => "expiry",
        ("late", 0) => "late signal",
        (_, 2) => "deadline",
        _ => "activity",
    };
    let (text, hidden) = match (Entry::decode(term), shape::predicate(term)?.0) {
        (Some(it), _) if it.owner == SCHEDULES => {
            (format!("{name} at {}", rfc3339::format(it.due)), None)
        }
        (Some(it), _) => (format!("starts {}", whole(&it.work)), Some(it.rule)),
        (None, "activity") => {
            (format!("result {}", whole(Term::decode(term).ok()?.parts().nth(1)?)), None)
        }
        (None, "event" | synod_core::agenda::WORKFLOW) => (name.to_owned(), None),
        (None, _) => (format!("cancels its {name}"), None),
    };
    Some(line(&text_of(key), text, hidden))
}

/// A digest stands for all that a line does not show, so that lines differ whenever their terms do.
fn line(key: &str, text: String, hidden: Option<Term>) -> String {
    if hidden.is_none() && text.len() <= MAX_BYTES {
        return format!("workflow {key}: {text}");
    }
    let hidden = hidden.and_then(|it| it.encode().ok()).unwrap_or_default();
    let digest = blake3::hash(&[text.as_bytes(), &hidden].concat()).to_hex();
    format!("workflow {key}: {} #{}", cut(text, MAX_BYTES), &digest[..8])
}

#[cfg(test)]
mod tests {
    use synod_term::text::{Dialect, read};

    #[test]
    fn lines_differ_by_what_a_branch_will_do_and_not_by_where_it_stands() {
        let stored = "w(k-branch(0), n, branch(1, forward, time(after(5)), place(p/1, old, 77), k(p(X), O, \
            '$in'(env(m, p/1, old, ['Name'=X]), ('$at'(77, 77, '$wait'(O, _)) -> '$at'(77, 77, go(place(a, b, 1))) ; other)))))";
        let line = |from, to| {
            super::fact(
                "",
                &read(&stored.replace(from, to), Dialect::Scryer).unwrap().encode().unwrap(),
            )
            .unwrap()
        };
        let first = line("", "");
        assert!(
            first.starts_with("workflow k: waits for time after(5), then go(place(a,b,1)) #"),
            "{first}"
        );
        for (from, to, is_same) in [
            ("old", "new", true),
            ("77", "78", true),
            ("Name", "N", true),
            ("b, 1", "b, 2", false),
            ("other", "fail", false),
        ] {
            assert_eq!(line(from, to) == first, is_same, "{from}");
        }
    }

    #[test]
    fn a_lost_choice_has_the_same_line_wherever_its_wait_stands() {
        let line = |place| {
            let error = format!(
                "error(error(permission_error(backtrack, member/2, wait(p/0, {place})), why))"
            );
            let stored = format!(
                "w(k-branch(0), n, branch(1, forward, parked({error}, ready), none, k(p, _, fail)))"
            );
            super::fact("", &read(&stored, Dialect::Scryer).unwrap().encode().unwrap()).unwrap()
        };
        assert_eq!(line("a:1"), line("b:2"));
    }
}
