//! Calls of other agents on the tape. Their answers come in chunks, under numbers that differ from run to run.

use crate::engine::host::Host;
use crate::engine::host::calls::{Question, SomeAnswers};
use crate::engine::host::tape::{Key, Value};
use crate::terms::arguments::{chars, number};
use crate::terms::errors;
use synod_term::Term;

/// A call that may have further answers.
#[derive(Debug)]
pub(super) struct OpenCall {
    first: Question,
    /// The key of the next chunk.
    key: Key,
    /// How many answers the program has got.
    seen: usize,
    /// The node's number for the call; 0 if the answers so far are those of a call that has ended.
    at_node: u64,
}

fn key_of(request: &str, callee: &str, goal: &[u8]) -> Key {
    Key::hashed(&format!("{request} {callee}"), [goal])
}

impl Host {
    /// Returns the key of a request for answers.
    pub(super) fn key_of_call(&self, name: &str, args: &[Term]) -> Option<Key> {
        match (name, args) {
            ("call" | "udp_request", [callee, goal, ..]) => {
                Some(key_of(name, &chars(callee), &goal.encode().ok()?))
            }
            ("call_more", [call]) => Some(self.taking.open.get(&number(call).ok()?)?.key.clone()),
            _ => None,
        }
    }

    /// Whether the evaluator may call: the machine must not repeat the call if it takes the goal over. A member of a group is
    /// run again for the conflicts of others, or by another engine.
    pub(in crate::engine::host) fn can_keep_call(&self) -> bool {
        !self.taking.tape.is_full() && !self.group.is_shared()
    }

    /// Asks another agent, unless an earlier run has asked the same.
    pub(in crate::engine::host) fn ask_agent(&mut self, question: Question) -> SomeAnswers {
        let new = |key| OpenCall { first: question.clone(), key, seen: 0, at_node: 0 };
        let (mut open, known_as) = match &question {
            Question::Call { agent, goal, .. } => (new(key_of("call", agent, goal)), None),
            Question::Udp { scope, term, .. } => (new(key_of("udp_request", scope, term)), None),
            Question::More(call) => match self.taking.open.remove(call) {
                Some(open) => (open, Some(*call)),
                None => return self.ask_agent_now(question),
            },
        };
        let mut found = match self.taking.tape.take(&open.key) {
            Some(Value::Answers(found)) => found,
            _ => {
                self.taking.lack(|| match &open.first {
                    Question::Call { agent, .. } => format!("calls to {agent}"),
                    _ => "UDP requests".to_owned(),
                });
                match (known_as, open.at_node) {
                    (None, _) => self.ask_agent_now(question),
                    (_, 0) => self.reopen(&open),
                    (_, call) => self.ask_agent_now(Question::More(call)),
                }
            }
        };
        if let Question::Call { goal, .. } = &open.first {
            self.taking.has_called_agent = true;
            self.note_asked(|| Term::decode_spelled(goal).into_iter().collect());
            let error = found.error.as_ref().and_then(|it| Term::decode(it).ok());
            self.batch.has_lost_call |=
                error.is_some_and(|it| errors::is_of_missing_export(&it, goal));
        }
        self.keep_taken(open.key.clone(), true, || Value::Answers(found.clone()));
        open.at_node = found.call;
        found.call = known_as.unwrap_or(found.call);
        if found.call == 0 {
            self.next_call += 1;
            found.call = self.next_call;
        }
        if found.more {
            (open.key, open.seen) = (open.key.next(), open.seen + found.answers.len());
            self.taking.open.insert(found.call, open);
        }
        found
    }

    /// Gets the answers of a call that an earlier run has not wanted. Only the calls of a repeated run are sure to write nothing.
    fn reopen(&mut self, open: &OpenCall) -> SomeAnswers {
        if !self.taking.is_repeated {
            let error = errors::system("after a conflict, the goal needs more answers of a call");
            return SomeAnswers { error: error.encode().ok(), ..SomeAnswers::default() };
        }
        let (mut found, mut seen) = (self.ask_agent_now(open.first.clone()), open.seen);
        while found.more && found.answers.len() <= seen {
            seen -= found.answers.len();
            found = self.ask_agent_now(Question::More(found.call));
        }
        found.answers.drain(..seen.min(found.answers.len()));
        found
    }

    /// Forgets a call, and returns the number by which the node may still know it.
    pub(in crate::engine::host) fn forget_call(&mut self, call: u64) -> u64 {
        self.taking.open.remove(&call).map_or(call, |open| open.at_node)
    }
}
