//! Answers to goals, on the host's side.

use super::answer_form::{self, answer_of_terms};
use super::answer_stream::MAX_ANSWER_BYTES;
use super::{Host, Reply, fallback, goal_writes, member};
use crate::engine::exit;
use crate::frame::{self, Binding, End, FromEngine, Renewal, Role};
use crate::terms::arguments::{arguments, chars, items};
use crate::terms::errors::{self, Ball};
use synod_term::Term;

/// Sends an answer. Replies `k` if the machine is to look for the next one, else `stop`.
pub(super) fn answered(
    host: &mut Host,
    is_open: bool,
    text: &Term,
    bindings: &Term,
    residuals: &Term,
) -> Result<Reply, Ball> {
    let bindings = items(bindings).iter().map(binding).collect();
    let residuals = items(residuals).iter().map(chars).collect();
    let answer = frame::Answer { text: chars(text), bindings, residuals, term: None };
    send_answer(host, is_open, answer)
}

/// Does the same for an answer without variables and constraints, whose text needs no knowledge of the machine. Replies
/// `text` if it is another one.
pub(super) fn answered_plainly(
    host: &mut Host,
    is_open: bool,
    names: &Term,
) -> Result<Reply, Ball> {
    let answer =
        answer_form::plain_answer(host.plain_notation(), items(names).iter().filter_map(equation));
    answer.map_or_else(ask_for_text, |answer| send_answer(host, is_open, answer))
}

/// Has the machine write an answer.
fn ask_for_text() -> Result<Reply, Ball> {
    Ok(Reply::Term(Term::atom("text")))
}

/// Does the same for a client that wants terms: `names` is a list of `Name=Value`.
pub(super) fn answered_terms(host: &mut Host, is_open: bool, names: &Term) -> Result<Reply, Ball> {
    send_answer(host, is_open, answer_of_terms(items(names).iter().filter_map(equation)))
}

/// Sends an answer to another agent, and replies the same.
pub(super) fn answered_term(host: &mut Host, is_open: bool, term: &Term) -> Result<Reply, Ball> {
    let answer = host.goals.form.answer_for_agent(host.has_spellings, term)?;
    send_answer(host, is_open, answer)
}

/// Sends an answer by the values of the goal's variables, and replies the same. Replies `text` if the machine has to
/// write it.
pub(super) fn answered_values(
    host: &mut Host,
    is_open: bool,
    values: &[Term],
) -> Result<Reply, Ball> {
    let answer =
        host.goals.form.answer_of_values(host.has_spellings, host.plain_notation(), values)?;
    answer.map_or_else(ask_for_text, |answer| send_in_form(host, is_open, answer))
}

pub(super) fn send_answer(
    host: &mut Host,
    is_open: bool,
    answer: frame::Answer,
) -> Result<Reply, Ball> {
    let answer = host.goals.form.typed_answer(host.has_spellings, answer)?;
    send_in_form(host, is_open, answer)
}

/// Sends an answer that has the form in which it is wanted.
fn send_in_form(host: &mut Host, is_open: bool, answer: frame::Answer) -> Result<Reply, Ball> {
    let would_commit = host.group.is_transactional() || host.goals.writes.is_open();
    if would_commit && host.goals.stream.has_thrown_before {
        return Err(fallback::contradiction());
    }
    if host.group.is_transactional() {
        return member::keep_member(host, answer).map(|()| Reply::Term(Term::atom("stop")));
    }
    if host.goals.stream.skip_repeated() {
        if is_open {
            return Ok(Reply::Done);
        }
        end_goal(host);
        return Ok(Reply::Term(Term::atom("stop")));
    }
    if !host.goals.stream.admit() {
        end_goal(host);
        return Ok(Reply::Term(Term::atom("stop")));
    }
    let end = host.goals.stream.count(&answer, is_open)?;
    if host.goals.writes.is_open() {
        let end = host.goals.stream.end_of_writer(end);
        return send_after_commit(host, answer, end);
    }
    host.goals.stream.note_answers();
    let (is_open, is_full) = (!matches!(end, End::Done), matches!(end, End::More));
    if host.group.is_shared() {
        host.group.collect(Some(answer), end);
        let continues = is_open && !is_full && !host.group.has_to_stop();
        host.goals.stream.set_running(continues);
        return Ok(if continues { Reply::Done } else { Reply::Term(Term::atom("stop")) });
    }
    // A child has no watchdog, which would send what waits.
    if host.goals.stream.gathers() && !host.fork.is_child() && matches!(end, End::Running) {
        host.goals.stream.gather(&host.link, &host.facts, answer);
    } else {
        send_answers(host, Some(answer), end);
    }
    if !is_open {
        host.goals.stream.set_running(false);
    }
    if is_open && !is_full {
        // The limit is for each answer.
        host.watchdog.start_timer();
    }
    let continues =
        is_open && (!is_full || host.goals.stream.wait_for_more(&mut host.link, &host.watchdog));
    // The short reply is the frequent one.
    Ok(if continues { Reply::Done } else { Reply::Term(Term::atom("stop")) })
}

/// Does the same for a goal that has written. The answer waits for further ones of its transaction, and for the commit.
fn send_after_commit(host: &mut Host, answer: frame::Answer, end: End) -> Result<Reply, Ball> {
    host.goals.writes.add_answer(answer, host.run.mark(&host.facts))?;
    let end = if end == End::Running { Some(end) } else { close_writes(host, end) };
    host.watchdog.start_timer();
    let continues = match end {
        Some(End::Running) => true,
        Some(End::More) => host.goals.stream.wait_for_more(&mut host.link, &host.watchdog),
        _ => false,
    };
    host.goals.stream.set_running(continues);
    Ok(if continues { Reply::Done } else { Reply::Term(Term::atom("stop")) })
}

/// Ends the goal's own transaction, and sends its answers. Returns what follows them, or `None` if the goal runs again.
fn close_writes(host: &mut Host, end: End) -> Option<End> {
    let (found, end) = goal_writes::close(host, end)?;
    let (mut answers, output) = (host.link.take_gathered(), host.output.drain());
    answers.extend(found);
    send_frame(host, answers, end.clone(), output);
    host.goals.stream.note_answers();
    Some(end)
}

pub(super) fn end_goal(host: &mut Host) {
    let end = host.goals.stream.take_end(host.problems.take_of_goal());
    match host.goals.writes.is_open() {
        true => drop(close_writes(host, end)),
        false => send_answers(host, None, end),
    }
    host.goals.stream.set_running(false);
}

fn send_answers(host: &mut Host, last: Option<frame::Answer>, end: End) {
    if host.group.holds_results() {
        return host.group.collect(last, end);
    }
    let mut answers = host.link.take_gathered();
    answers.extend(last);
    let output = host.output.drain();
    send_frame(host, answers, end, output);
}

/// Sends the result of a transaction that has run alone. It stays committed if its answer is too large.
pub(super) fn send_committed(
    host: &mut Host,
    answers: Vec<frame::Answer>,
    end: End,
    output: Vec<u8>,
) {
    if answers.iter().all(|answer| answer.size() <= MAX_ANSWER_BYTES) {
        return send_frame(host, answers, end, output);
    }
    let ball = errors::resource("answer_size");
    let end = End::Error { text: ball.to_string(), term: ball.encode().ok() };
    send_frame(host, Vec::new(), end, output);
}

fn send_frame(host: &mut Host, answers: Vec<frame::Answer>, end: End, output: Vec<u8>) {
    let output = host.goals.stream.output_for_frame(&host.facts, &mut host.link, output);
    if !matches!(end, End::Running) {
        ask_for_renewal(host);
    }
    host.goals.stream.send(
        &mut host.facts,
        &mut host.link,
        host.fork.is_child(),
        answers,
        end,
        output,
    );
}

/// Tells the node to use another engine for the next goal, if goals have kept too many descriptors.
pub(super) fn ask_for_renewal(host: &mut Host) {
    // What a child has opened ends with it, and a toplevel would lose its clauses.
    let is_kept = matches!(host.start.role, Role::Side { lasting: true, .. });
    if host.group.has_used_machine()
        && !host.fork.is_child()
        && !is_kept
        && let Some(open) = host.goals.descriptors.kept_by_goals()
    {
        host.link.send(&FromEngine::Renew { why: Renewal::Files { open } });
    }
}

/// Returns the name and the value of `Name=Value`.
fn equation(term: &Term) -> Option<(String, &Term)> {
    let [name, value] = arguments(term) else { return None };
    Some((chars(name), value))
}

/// `b(Name, Text, t(Value))`, or `cyclic` in place of the value.
fn binding(term: &Term) -> Binding {
    let [name, text, value] = arguments(term) else {
        exit::fail(exit::SETUP, "a binding is no binding")
    };
    let term = arguments(value).first().and_then(|value| value.encode().ok());
    Binding { name: chars(name), text: chars(text), term }
}
