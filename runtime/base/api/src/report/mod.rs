//! Errors as people read them: a sentence, the line of the program, and the calls that have led there.
//!
//! An error travels and is stored as one line, which has its term as text and may end with `at PLACE`. Programs rely on these
//! lines, and dead letters keep them for years. So a report is made from such a line, wherever a person is to see it.

mod columns;
mod excerpt;
mod place;
mod sentence;
mod text;

pub use columns::mismatch;
pub use excerpt::clause_line;
pub use sentence::violation;

use place::Place;
use sentence::Told;
use synod_term::Term;
use synod_term::text::{Dialect, read_as_written};

/// Returns the text of a program's file, by the name that a place has for it.
pub type Sources<'a> = &'a dyn Fn(&str) -> Option<String>;

/// For a reader who may not see the program.
pub const NO_SOURCES: Sources<'static> = &|_| None;

/// Longer messages are not worth reading again.
const MAX_BYTES: usize = 64 << 10;
/// A longer second argument of `error/2` is left out.
const MAX_CONTEXT: usize = 160;

/// Returns the report for a message, or `None` if that would say no more. Further lines of the message follow the report.
pub fn of(message: &str, sources: Sources<'_>) -> Option<String> {
    let (first, rest) = message.split_once('\n').map_or((message, None), |it| (it.0, Some(it.1)));
    if first.len() > MAX_BYTES {
        return None;
    }
    let (first, place) = place::split(first);
    let worded = Worded::of(&first);
    if place.is_none() && worded.is_none() {
        return None;
    }
    let mut lines = vec![worded.as_ref().map_or(&first, |it| &it.line).clone()];
    if let Some(place) = &place {
        lines.extend(excerpt::lines(place, sources));
        lines.push(format!("   = {}", place.text));
    }
    let help = worded.as_ref().and_then(|it| it.help.clone());
    let help = help.or_else(|| recursion(&first, place.as_ref()?));
    lines.extend(help.map(|it| format!("   = help: {it}")));
    lines.extend(worded.map(|it| format!("   = term: {}", it.term)));
    lines.extend(rest.map(str::to_owned));
    Some(lines.join("\n"))
}

/// The same for a message whose place is known apart from it.
pub fn at(message: &str, place: Option<&str>, sources: Sources<'_>) -> Option<String> {
    match place {
        None => of(message, sources),
        Some(it) if it.starts_with("at ") || it.starts_with("in ") => {
            of(&format!("{message} {it}"), sources)
        }
        Some(it) => of(&format!("{message} at {it}"), sources),
    }
}

/// Whether a message says that a run has used up its time, its memory or its stack.
pub fn is_of_limit(message: &str) -> bool {
    ["took more ", "resource_error(stack)"].iter().any(|it| message.contains(it))
}

/// Returns a message with a sentence in place of its error term.
pub fn in_words(message: &str) -> String {
    Worded::of(message).map_or_else(|| message.to_owned(), |it| it.line)
}

/// A message whose error term has become a sentence.
struct Worded {
    line: String,
    help: Option<String>,
    term: String,
}

impl Worded {
    fn of(message: &str) -> Option<Self> {
        let (range, comma) = text::error_term(message)?;
        let read = |text: &str| read_as_written(text, Dialect::Scryer).ok();
        let formal = read(&message[range.start + "error(".len()..comma])?;
        // The context may be anything that the machine can write.
        let context = read(&message[comma + 1..range.end - 1]).unwrap_or(Term::Var(0));
        let Told { sentence, help } = sentence::of(&formal, &context)?;
        let (before, after) = (&message[..range.start], &message[range.end..]);
        let line = match before {
            _ if before.is_empty() || before.ends_with(": ") => {
                format!("{before}{sentence}{after}")
            }
            _ if before.ends_with("threw ") => format!("{before}an error: {sentence}{after}"),
            _ => format!("{before}an error ({sentence}){after}"),
        };
        // SWI-Prolog gives its stack as the context.
        let is_long = range.end - comma > MAX_CONTEXT;
        let term = match is_long {
            true => format!("{},_)", &message[range.start..comma]),
            false => message[range].to_owned(),
        };
        Some(Self { line, help, term })
    }
}

/// Returns the advice for a run that has passed a limit within a predicate that calls itself.
fn recursion(message: &str, place: &Place) -> Option<String> {
    let (name, arity) = place.called()?;
    let own = format!("{name}/{arity}");
    (is_of_limit(message) && place.frames.iter().any(|it| it.predicate == own)).then(|| {
        format!("{own} calls itself: check that a clause ends the recursion, and that each call gets closer to it")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const DESK: &str = "\
borrow(Who) :- lend(Who, 14).
lend(Who, Days) :-
    assertz(seen(Who)),  % assertz(loan(_))
    Due = Days * 86400,
\tassertz(loan(Who, Due)).
walk(N) :-
    N > 0.5, M is N + 1,
    walk(M).
twice :-
    p(1),
    p(2).
";

    fn report(message: &str) -> String {
        of(message, &|file| (file == "desk.pl").then(|| DESK.to_owned())).unwrap()
    }

    #[test]
    fn an_error_has_a_sentence_its_line_and_its_calls() {
        let term = "error(type_error(number,14*86400),column(loan/2,due))";
        let place = "at assertz(loan('at in (a:1)',14*86400)) in lend/2 (desk.pl:2), from borrow/1 (desk.pl:1)";
        let expected = format!(
            "the goal's call threw an error: the column due of loan/2 takes a number, not 14*86400; see there
  --> desk.pl:5:2
 5 |  assertz(loan(Who, Due)).
   |  ^^^^^^^
   = {place}
   = help: only is/2 calculates: write `X is 14*86400`, and use X
   = term: {term}"
        );
        assert_eq!(report(&format!("the goal's call threw {term} {place}; see there")), expected);
    }

    #[test]
    fn the_line_is_that_of_the_goal_and_never_a_guess() {
        let arrow = |place: &str| {
            let report = report(&format!("failed at {place}"));
            let shown = report.lines().skip(1).take_while(|it| !it.starts_with("   = "));
            shown.filter(|it| !it.contains('^')).collect::<Vec<_>>().join("\n")
        };
        assert_eq!(
            arrow("0>0.5 in walk/1 (desk.pl:6)"),
            "  --> desk.pl:7:7\n 7 |     N > 0.5, M is N + 1,"
        );
        assert_eq!(arrow("walk/1 in walk/1 (desk.pl:6)"), "  --> desk.pl:8:5\n 8 |     walk(M).");
        assert_eq!(
            arrow("p(2) in twice/0 (desk.pl:9)"),
            "  --> desk.pl:9\n10 |     p(1),\n11 |     p(2)."
        );
        // The program has changed since, or the reader may not see it.
        assert_eq!(arrow("p(2) in twice/0 (desk.pl:6)"), "  --> desk.pl:6");
        assert_eq!(arrow("p(2) in twice/0 (other.pl:9)"), "  --> other.pl:9");
    }

    #[test]
    fn a_limit_within_a_recursion_names_the_predicate() {
        let message = "took more memory than allowed at walk(1000) in walk/1 (desk.pl:6)";
        assert!(report(message).contains("help: walk/1 calls itself"));
        assert!(!report("failed at walk(1) in walk/1 (desk.pl:6)").contains("help"));
    }

    #[test]
    fn other_messages_and_the_terms_of_programs_stay_as_they_are() {
        for message in [
            "the index is in use",
            "on(event(error(instantiation_error,_))) failed",
            "error(mine(1),_)",
            "'error(instantiation_error,_)'",
            "error(type_error(é",
            "é (é:1)",
        ] {
            assert_eq!(of(message, NO_SOURCES), None, "{message}");
        }
    }
}
