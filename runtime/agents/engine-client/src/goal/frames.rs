//! Converts what engines send into types of the control API.

use std::collections::BTreeMap;
use synod_api::{Problem, Reason, json};
use synod_core::kb::Indicator;
use synod_core::transaction::Reading;
use synod_programs::errors::error_term;
use synod_programs::file_names::as_original;
use synod_prolog::frame::{self, Severity, ToEngine};
use synod_term::Term;

/// Converts an engine's problems.
pub fn problems(found: Vec<frame::Problem>) -> Vec<Problem> {
    let problem = |p: frame::Problem| Problem {
        severity: match p.severity {
            Severity::Warning if p.kind == frame::ProblemKind::Note => "note".to_owned(),
            Severity::Warning => "warning".to_owned(),
            Severity::Error => "error".to_owned(),
        },
        file: as_original(&p.file),
        line: p.line,
        column: p.column,
        text: as_original(&p.text),
    };
    found.into_iter().map(problem).collect()
}

/// Converts an engine's answer.
pub fn answer_of(answer: frame::Answer) -> synod_api::Answer {
    let value = |binding: &frame::Binding| json::of_encoded(binding.term.as_deref(), &binding.text);
    let bindings = answer.bindings.iter().map(|b| (b.name.clone(), value(b))).collect();
    synod_api::Answer {
        text: answer.text,
        bindings,
        residuals: answer.residuals,
        ..Default::default()
    }
}

/// Returns the values of an answer as text that does not depend on the engine or its operators.
pub fn terms_of(answer: &frame::Answer) -> BTreeMap<String, String> {
    let text = |it: &frame::Binding| Some((it.name.clone(), json::text_of(it.term.as_ref()?)));
    answer.bindings.iter().filter_map(text).collect()
}

/// Converts what an engine has read.
pub fn reading(read: frame::Reading) -> Reading {
    let ranges = read.ranges.into_iter().map(Into::into).collect();
    Reading { predicate: Indicator::new(&read.name, read.arity), keys: read.keys, ranges }
}

/// Returns the error for writes to past facts.
pub fn past_error() -> Term {
    let formal = [Term::atom("modify"), Term::atom("past"), Term::atom("facts")];
    error_term(Term::structure("permission_error", formal))
}

/// Returns the error for writes of a goal that may only read.
pub fn read_only_error() -> Term {
    let formal = [Term::atom("modify"), Term::atom("read_only"), Term::atom("goal")];
    error_term(Term::structure("permission_error", formal))
}

/// Returns what an encoded exception says to clients: whether the goal would have to be a transaction.
pub fn reason_of(thrown: &[u8]) -> Option<Reason> {
    let thrown = Term::decode(thrown).ok()?;
    let formal =
        thrown.parts().next().filter(|it| it.predicate() == Some(("permission_error", 3)))?;
    let reasons = ["read_only", "outside_transaction"].map(Term::atom);
    formal.parts().any(|it| reasons.contains(it)).then_some(Reason::WouldWrite)
}

/// Returns the frame that answers a request of an engine.
pub fn reply(result: Result<Term, Term>) -> ToEngine {
    let (answer, error) = match result {
        Ok(term) => (term.encode().ok(), None),
        Err(term) => (None, term.encode().ok()),
    };
    ToEngine::Reply { answer, error }
}

/// Returns an argument of a compound term, counted from 0.
pub fn argument(term: &Term, n: usize) -> Option<&Term> {
    match term {
        Term::Compound(_, args) => args.get(n),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_api::json::MAX_LEVELS;

    #[test]
    fn what_is_nested_deeper_than_readers_read_is_text() {
        let nested = |levels: usize| {
            let term = (1..levels).fold(Term::atom("a"), |term, _| Term::structure("f", [term]));
            let (term, text) = (Some(term.encode().unwrap()), "f(…)".to_owned());
            let bindings = vec![frame::Binding { name: "X".to_owned(), text, term }];
            let text = "X = f(…)".to_owned();
            let answer = answer_of(frame::Answer { text, bindings, residuals: vec![], term: None });
            serde_json::to_string(&synod_api::GoalEvent::Answer(answer)).unwrap()
        };
        let deepest = nested(MAX_LEVELS);
        assert!(deepest.contains("functor"));
        assert!(serde_json::from_str::<synod_api::GoalEvent>(&deepest).is_ok());
        assert!(nested(MAX_LEVELS + 1).contains(r#""X":{"text":"f(…)"}"#));
        assert!(nested(synod_term::MAX_DEPTH - 1).contains(r#""X":{"text":"f(…)"}"#));
    }
}
