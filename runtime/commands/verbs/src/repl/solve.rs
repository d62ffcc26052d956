//! A goal of the toplevel, whose answers are requested one by one.

use super::input::{Input, Line};
use super::keys::{Key, KeyReader};
use crate::answers::say_warnings;
use crate::last_index::LastIndex;
use serde_json::Value;
use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, Ordering};
use synod_api::clock::unix_time;
use synod_api::{Answer, Code, ErrorBody, GoalEvent, GoalRequest};
use synod_cli::{CallError, Client, Events, Failure, Out, Verdict, encode, eprint};
use synod_term::text::{self, Dialect};
use tokio::signal::unix::Signal;

/// The key `f` shows answers up to a multiple of this number.
const FIVE: u64 = 5;

const KEYS: &str = "\
;, space, n: next answer   a: all answers   f: next five   ., return: stop   h: help";

/// How a goal ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum GoalResult {
    Verdict(Verdict),
    /// It threw or could not be parsed, which has been reported.
    Error,
    /// Stopped by Ctrl-C.
    Stopped,
}

/// A goal, and the parts of the session that it uses.
pub(super) struct Goal<'a> {
    pub(super) client: &'a Client,
    pub(super) agent: &'a str,
    pub(super) goal: &'a str,
    pub(super) as_of: Option<u64>,
    pub(super) last_index: &'a mut LastIndex,
    pub(super) out: &'a mut Out,
    pub(super) input: &'a mut Input,
    pub(super) interrupts: Option<&'a mut Signal>,
    pub(super) is_mid_line: &'a AtomicBool,
    pub(super) unread: &'a mut VecDeque<String>,
}

impl Goal<'_> {
    pub(super) async fn solve(mut self) -> Result<GoalResult, Failure> {
        let id = unique_id();
        let request = GoalRequest {
            goal: self.goal.to_owned(),
            agent: Some(self.agent.to_owned()),
            seen_index: if self.as_of.is_some() { 0 } else { self.last_index.get() },
            as_of: self.as_of,
            step: Some(id.clone()),
            ..GoalRequest::default()
        };
        // Signals from before the goal do not concern it.
        if let Some(interrupts) = &mut self.interrupts {
            let mut context = std::task::Context::from_waker(std::task::Waker::noop());
            while interrupts.poll_recv(&mut context).is_ready() {}
        }
        let reply = self.client.post_events("/v1/query", &request);
        let Some(reply) = interruptible(&mut self.interrupts, reply).await else {
            return self.stopped();
        };
        let events: Events<GoalEvent> = match reply {
            Ok(events) => events,
            Err(CallError::ErrorReply(error)) => return self.error(error, 0),
            Err(error) => return Err(error.into()),
        };
        self.show_answers(events, &id).await
    }

    async fn show_answers(
        &mut self,
        mut events: Events<GoalEvent>,
        id: &str,
    ) -> Result<GoalResult, Failure> {
        let (mut count, mut show_until) = (0, 0);
        // Not shown yet, since what is printed after an answer depends on whether it is the last.
        let mut pending: Option<Answer> = None;
        loop {
            // Dropping the stream ends the goal.
            let next = interruptible(&mut self.interrupts, events.next()).await;
            let Some(next) = next else { return self.stopped() };
            match next? {
                Some(GoalEvent::Answer(answer)) => pending = Some(answer),
                Some(GoalEvent::More) => {
                    if let Some(answer) = pending.take() {
                        count += 1;
                        if !self.show_and_ask(&answer, count, &mut show_until).await? {
                            return Ok(GoalResult::Verdict(Verdict::Yes));
                        }
                    }
                    let path = format!("/v1/goals/{}/more", encode(id));
                    let _: Value = self.client.post(&path, &Value::Null).await?;
                }
                Some(GoalEvent::Output { text }) => {
                    if let Some(answer) = pending.take() {
                        count += 1;
                        self.answer(&answer, count, "\n")?;
                    }
                    show_output(self.out, &text)?;
                }
                Some(end @ GoalEvent::End { succeeded, index, stale_ms, .. }) => {
                    match pending.take() {
                        Some(answer) => self.answer(&answer, count + 1, ".\n")?,
                        None => self.no_answer(succeeded, count)?,
                    }
                    say_warnings(&end);
                    if self.as_of.is_none() {
                        self.last_index.update_by_read(index, stale_ms.is_some());
                    }
                    let verdict = if succeeded { Verdict::Yes } else { Verdict::No };
                    return Ok(GoalResult::Verdict(verdict));
                }
                Some(GoalEvent::Error(error)) => {
                    if let Some(answer) = pending.take() {
                        count += 1;
                        self.answer(&answer, count, "\n")?;
                    }
                    return self.error(error, count);
                }
                None => {
                    let why =
                        "the connection to the node was lost before the last answer".to_owned();
                    return Err(CallError::NoReply(why).into());
                }
            }
        }
    }

    fn is_terminal(&self) -> bool {
        self.interrupts.is_some()
    }

    /// Shows answer number `count`, on a terminal followed by `end`.
    fn answer(&mut self, answer: &Answer, count: u64, end: &str) -> Result<(), Failure> {
        if self.out.is_json() {
            return self.out.json(answer);
        }
        if !self.is_terminal() {
            return self.out.line(format_args!("{}.", answer.text));
        }
        self.out.end_line()?;
        self.out.text(&format!("{}{}{end}", prefix(count - 1), answer.text))
    }

    /// Shows that there is no further answer.
    fn no_answer(&mut self, succeeded: bool, count: u64) -> Result<(), Failure> {
        if self.is_terminal() {
            return self.out.line(format_args!("{}false.", prefix(count)));
        }
        if succeeded || self.out.is_json() { Ok(()) } else { self.out.line("false.") }
    }

    /// Shows an answer that may not be the last. Returns whether the next one is requested.
    async fn show_and_ask(
        &mut self,
        answer: &Answer,
        count: u64,
        show_until: &mut u64,
    ) -> Result<bool, Failure> {
        if !self.is_terminal() {
            self.answer(answer, count, "")?;
            return Ok(match self.input.read("").await {
                Line::Text(line) if line == ";" || line == " " => true,
                Line::Text(line) if line.trim().is_empty() || line == "." => false,
                Line::Text(line) => {
                    self.unread.push_back(line);
                    false
                }
                Line::Bad(why) => return Err(Failure::error(why)),
                Line::End | Line::Interrupted => false,
            });
        }
        if count < *show_until {
            self.answer(answer, count, "\n")?;
            return Ok(true);
        }
        let broken = |error: std::io::Error| Failure::error(format!("the terminal: {error}"));
        // Before the answer is shown, so that a key pressed after it is not read as a line.
        let mut keys = KeyReader::new().map_err(broken)?;
        self.is_mid_line.store(true, Ordering::Relaxed);
        self.answer(answer, count, "")?;
        let is_requested = loop {
            let pressed = tokio::task::spawn_blocking(move || (keys.next(), keys)).await;
            let (key, returned) = pressed.map_err(|error| Failure::error(error.to_string()))?;
            keys = returned;
            match key.map_err(broken)? {
                Key::Next => {}
                Key::Stop => break false,
                Key::All => *show_until = u64::MAX,
                Key::Five => *show_until = (count / FIVE + 1) * FIVE,
                Key::Help => {
                    self.out.text(&format!("\n% {KEYS}\n"))?;
                    continue;
                }
            }
            break true;
        };
        self.is_mid_line.store(false, Ordering::Relaxed);
        self.out.end_line()?;
        if !is_requested {
            self.out.line(";  ... .")?;
        }
        drop(keys);
        Ok(is_requested)
    }

    /// Reports an error, on a terminal as Scryer's toplevel does, otherwise as `synod query` does.
    fn error(&mut self, error: ErrorBody, count: u64) -> Result<GoalResult, Failure> {
        self.is_mid_line.store(false, Ordering::Relaxed);
        if self.is_terminal() {
            self.out.end_line()?;
            if error.code == Code::Threw {
                let (prefix, ball) = (prefix(count), &error.message);
                if is_error(ball) {
                    self.out.line(format_args!("{prefix}{ball}."))?;
                } else {
                    self.out.line(format_args!("{prefix}throw({ball})."))?;
                }
                return Ok(GoalResult::Error);
            }
        }
        Failure::in_text(error, self.goal).print();
        Ok(if self.is_terminal() { GoalResult::Stopped } else { GoalResult::Error })
    }

    fn stopped(&mut self) -> Result<GoalResult, Failure> {
        self.is_mid_line.store(false, Ordering::Relaxed);
        self.out.text("\n")?;
        self.out.line("% stopped")?;
        Ok(GoalResult::Stopped)
    }
}

/// Awaits a future until Ctrl-C is pressed.
async fn interruptible<T>(
    interrupts: &mut Option<&mut Signal>,
    future: impl Future<Output = T>,
) -> Option<T> {
    match interrupts {
        None => Some(future.await),
        Some(interrupts) => tokio::select! {
            output = future => Some(output),
            _ = interrupts.recv() => None,
        },
    }
}

/// Returns what is printed before an answer if `count` answers precede it.
fn prefix(count: u64) -> &'static str {
    if count == 0 { "   " } else { ";  " }
}

/// Shows what a program has printed.
pub(super) fn show_output(out: &mut Out, text: &str) -> Result<(), Failure> {
    if out.is_json() {
        eprint(text);
        return Ok(());
    }
    out.text(text)
}

/// Whether a thrown term is an ISO error term, which the toplevel shows without `throw/1`.
fn is_error(ball: &str) -> bool {
    match text::read(ball, Dialect::Scryer) {
        Ok(term) => term.predicate() == Some(("error", 2)),
        // It contains operators that the program defines.
        Err(_) => ball.starts_with("error("),
    }
}

/// Returns an id for a goal, made of the process id and the time.
fn unique_id() -> String {
    format!("{}-{}", std::process::id(), unix_time().as_nanos())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn iso_errors_are_distinguished_from_other_balls() {
        assert!(is_error("error(type_error(evaluable,foo/0),(is)/2)"));
        assert!(is_error("error(a =>> b,c)"), "an operator that is not known here");
        assert!(!is_error("oops") && !is_error("error(x)"));
    }
}
