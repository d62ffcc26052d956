//! Calls of other agents on the tape. Their answers come in chunks, under numbers that differ from run to run.

use super::{Keeping, Taking};
use crate::engine::host::open_calls::{Question, SomeAnswers};
use crate::engine::host::tape::{Key, Value};
use crate::engine::request::Request;
use crate::terms::arguments::{chars, number};
use synod_term::Term;

/// A call that may have further answers.
#[derive(Debug)]
pub(in crate::engine::host) struct OpenCall {
    first: Question,
    /// The number by which the program knows the call, once it has got answers.
    known_as: Option<u64>,
    /// The key of the next chunk.
    key: Key,
    /// How many answers the program has got.
    seen: usize,
    /// The node's number for the call; 0 if the answers so far are those of a call that has ended.
    at_node: u64,
}

/// Where the next answers of a call come from.
pub(in crate::engine::host) enum AnswerSource {
    Tape(SomeAnswers),
    Node(Question),
    /// The call has ended at the node. It is made again, and so many answers are passed over.
    Again(Question, usize),
}

fn key_of(request: &str, callee: &str, goal: &[u8]) -> Key {
    Key::hashed(&format!("{request} {callee}"), [goal])
}

impl Taking {
    /// Returns the call that a question begins or continues. `None` if it continues one that the tape does not know.
    pub(in crate::engine::host) fn call_of(&mut self, question: &Question) -> Option<OpenCall> {
        let key = match question {
            Question::Call { agent, goal, .. } => key_of("call", agent, goal),
            Question::Udp { scope, term, .. } => key_of("udp_request", scope, term),
            Question::More(call) => return self.open.remove(call),
        };
        Some(OpenCall { first: question.clone(), known_as: None, key, seen: 0, at_node: 0 })
    }

    /// Takes the answers to a question from the tape, or says how to get them.
    pub(in crate::engine::host) fn source_of(
        &mut self,
        open: &OpenCall,
        question: Question,
    ) -> AnswerSource {
        if let Some(Value::Answers(found)) = self.tape.take(&open.key) {
            return AnswerSource::Tape(found);
        }
        self.lack(|| match &open.first {
            Question::Call { agent, .. } => format!("calls to {agent}"),
            _ => "UDP requests".to_owned(),
        });
        match (open.known_as, open.at_node) {
            (None, _) => AnswerSource::Node(question),
            (_, 0) => AnswerSource::Again(open.first.clone(), open.seen),
            (_, call) => AnswerSource::Node(Question::More(call)),
        }
    }

    /// Puts answers on the tape, and returns them under the number by which the program knows their call.
    pub(in crate::engine::host) fn keep_answers(
        &mut self,
        keeping: Keeping,
        mut open: OpenCall,
        mut found: SomeAnswers,
        new_number: impl FnOnce() -> u64,
    ) -> SomeAnswers {
        if let Some(goal) = open.goal() {
            self.note_asked(|| Term::decode_spelled(goal).into_iter().collect());
        }
        self.keep(keeping, open.key.clone(), true, || Value::Answers(found.clone()));
        open.at_node = found.call;
        found.call = open.known_as.unwrap_or(found.call);
        if found.call == 0 {
            found.call = new_number();
        }
        if found.more {
            (open.key, open.seen) = (open.key.next(), open.seen + found.answers.len());
            open.known_as = Some(found.call);
            self.open.insert(found.call, open);
        }
        found
    }

    /// Returns the key of a request for answers.
    pub(super) fn key_of_call(&self, request: &Request<'_>) -> Option<Key> {
        match request {
            Request::Call(callee, goal, ..) | Request::CallUdp(callee, goal, _) => {
                Some(key_of(request.name(), &chars(callee), &goal.encode().ok()?))
            }
            Request::CallMore(call) => Some(self.open.get(&number(call).ok()?)?.key.clone()),
            _ => None,
        }
    }

    /// Forgets a call, and returns the number by which the node may still know it.
    pub(in crate::engine::host) fn forget_call(&mut self, call: u64) -> u64 {
        self.open.remove(&call).map_or(call, |open| open.at_node)
    }
}

impl OpenCall {
    /// Returns the encoded goal, if the call is to another agent.
    pub(in crate::engine::host) fn goal(&self) -> Option<&[u8]> {
        if let Question::Call { goal, .. } = &self.first { Some(goal) } else { None }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn question() -> Question {
        let goal = Term::atom("p").encode().unwrap();
        Question::Call { agent: "a".into(), goal, chunk: 1, timeout_ms: 0 }
    }

    /// Returns a tape on which an earlier run has got one answer of the node's call 5, which has more.
    fn rewound(are_calls_open: bool) -> Taking {
        let mut taking = Taking::default();
        let open = taking.call_of(&question()).unwrap();
        assert!(matches!(taking.source_of(&open, question()), AnswerSource::Node(_)));
        let found =
            SomeAnswers { call: 5, answers: vec![vec![1]], more: true, ..SomeAnswers::default() };
        taking.keep_answers(Keeping::default(), open, found, || 0);
        taking.rewind(are_calls_open);
        taking
    }

    /// Repeats the call, and returns where its second answer comes from.
    fn source_of_second(taking: &mut Taking) -> AnswerSource {
        let open = taking.call_of(&question()).unwrap();
        let AnswerSource::Tape(found) = taking.source_of(&open, question()) else {
            panic!("the call is made again")
        };
        let more = Question::More(taking.keep_answers(Keeping::default(), open, found, || 9).call);
        let open = taking.call_of(&more).unwrap();
        taking.source_of(&open, more)
    }

    #[test]
    fn a_second_run_continues_a_call_that_is_still_open() {
        let source = source_of_second(&mut rewound(true));
        assert!(matches!(source, AnswerSource::Node(Question::More(5))));
    }

    #[test]
    fn a_call_that_has_ended_is_made_again_behind_the_answers_on_the_tape() {
        let source = source_of_second(&mut rewound(false));
        assert!(matches!(source, AnswerSource::Again(first, 1) if first == question()));
    }
}
