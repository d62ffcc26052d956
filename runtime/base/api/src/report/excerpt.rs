//! The line of a program at which a goal has failed. An engine knows only where the goal's clause begins, so the goal is looked
//! for in that clause. If several goals could be meant, all of them are shown.

use super::Sources;
use super::place::{Frame, Place};
use super::text::{is_name, masked};
use std::ops::Range;

/// With more candidates than this, the beginning of the clause says as much.
const MAX_CANDIDATES: usize = 3;
/// The most characters of a line that are shown.
const MAX_CHARS: usize = 200;
const SYMBOLS: &str = "+-*/\\^<>=~:.?@#&$";

/// Returns the line, counted from 1, of the first clause that begins with `head` and has `word` in its first line.
pub fn clause_line(program: &str, head: &str, word: &str) -> Option<usize> {
    let is_meant = |line: &str| {
        line.strip_prefix(head).is_some_and(|rest| {
            !rest.starts_with(is_name) && (word.is_empty() || !occurrences(rest, word).is_empty())
        })
    };
    program.lines().position(is_meant).map(|it| it + 1)
}

/// Returns `--> file:line`, and the lines of the program with the goal marked.
pub(super) fn lines(place: &Place, sources: Sources<'_>) -> Vec<String> {
    let Some(frame) = place.frames.first().filter(|it| it.line > 0) else { return Vec::new() };
    let arrow = |at: String| format!("  --> {}:{at}", frame.file);
    let program = sources(&frame.file).unwrap_or_default();
    let code = masked(&program, true);
    let Some(clause) = rest_of_clause(&code, frame) else {
        return vec![arrow(frame.line.to_string())];
    };
    let marks = marks(&code, &clause, place);
    let marks = if marks.len() > MAX_CANDIDATES { &[][..] } else { &marks[..] };
    let position = |at: usize| {
        let start = program[..at].rfind('\n').map_or(0, |it| it + 1);
        (program[..at].matches('\n').count() + 1, start, program[start..at].chars().count())
    };
    let source = |(line, start, _): (usize, usize, usize)| {
        let text = program[start..].lines().next().unwrap_or_default().trim_end();
        let shown = text.chars().take(MAX_CHARS).map(|c| if c.is_control() { ' ' } else { c });
        format!("{line:>2} | {}", shown.collect::<String>())
    };
    let mut lines = vec![match marks {
        [only] => {
            let (line, _, column) = position(only.start);
            arrow(format!("{line}:{}", column + 1))
        }
        _ => arrow(frame.line.to_string()),
    }];
    lines.extend(marks.is_empty().then(|| source(position(clause.start))));
    for mark in marks {
        let at @ (line, _, column) = position(mark.start);
        let (margin, width) = (format!("{line:>2}").len(), program[mark.clone()].chars().count());
        lines.push(source(at));
        let carets = format!("{:margin$} | {:column$}{}", "", "", "^".repeat(width));
        lines.extend((column < MAX_CHARS).then_some(carets));
    }
    lines
}

/// Returns the text from a frame's line to the end of its clause. `None` if that is no clause of the frame's predicate, as
/// after a change of the program.
fn rest_of_clause(code: &str, frame: &Frame) -> Option<Range<usize>> {
    let start: usize = code.split_inclusive('\n').take(frame.line - 1).map(str::len).sum();
    let is_end = |at: &usize| {
        code[at + 1..].chars().next().is_none_or(char::is_whitespace)
            && !code[..*at].ends_with(|c| SYMBOLS.contains(c))
    };
    let ends = || code.match_indices('.').map(|(at, _)| at).filter(is_end);
    let head = ends().take_while(|at| *at < start).last().map_or(0, |at| at + 1);
    let name = frame.predicate.split('/').next()?;
    let rest = code[head..].trim_start().strip_prefix(name)?;
    let end = ends().find(|at| *at >= start).filter(|_| !rest.starts_with(is_name))?;
    Some(start..end)
}

/// Returns where the name of the goal stands in the body of its clause.
fn marks(code: &str, clause: &Range<usize>, place: &Place) -> Vec<Range<usize>> {
    let Some((name, _)) = place.called() else { return Vec::new() };
    let text = &code[clause.clone()];
    let necks = [":-", "-->"].iter().filter_map(|neck| Some(text.find(neck)? + neck.len()));
    let body = clause.start + necks.min().unwrap_or(0);
    let found = occurrences(&code[body..clause.end], name);
    let mut all: Vec<_> = found.iter().map(|at| body + at..body + at + name.len()).collect();
    // The writes of a clause differ by their facts.
    let is_write = name.starts_with("assert") || name.starts_with("retract");
    let goal = place.goal.as_ref().filter(|it| is_write && it.parts().count() == 1);
    if let Some((fact, _)) = goal.and_then(|it| it.parts().next()?.predicate()) {
        all.retain(|mark| {
            let argument = code[mark.end..].trim_start_matches(['(', ' ', '\n']);
            argument.starts_with(|c: char| !c.is_lowercase())
                || argument.split(|c| !is_name(c)).next() == Some(fact)
        });
    }
    all
}

/// Returns where a name stands in a text as a whole token.
fn occurrences(text: &str, name: &str) -> Vec<usize> {
    let is_word = name.starts_with(is_name);
    let joins = |c: char| if is_word { is_name(c) } else { SYMBOLS.contains(c) };
    let is_whole =
        |at: &usize| !text[..*at].ends_with(joins) && !text[at + name.len()..].starts_with(joins);
    let all = text.match_indices(name).map(|(at, _)| at);
    all.filter(|at| !name.is_empty() && is_whole(at)).collect()
}
