//! The effects of a test's handlers, which are recorded as terms and not performed.

use super::arguments::decoded;
use crate::frame::Effect;
use synod_term::Term;

/// Returns the goal that has caused an effect; none for output and lines of the log.
pub(super) fn goal_of(effect: &Effect) -> Option<Term> {
    let term = |bytes: &[u8]| decoded(bytes).ok();
    let atom = |name: &String| Term::atom(name.as_str());
    let indicator = |name, arity: u32| Term::structure("/", [atom(name), Term::integer(arity)]);
    let (name, args) = match effect {
        Effect::Publish { topic, term: bytes } => ("publish", vec![atom(topic), term(bytes)?]),
        Effect::Send { agent, term: bytes } => ("send", vec![atom(agent), term(bytes)?]),
        Effect::UdpSend { scope, term: bytes } => ("udp_send", vec![atom(scope), term(bytes)?]),
        Effect::After { micros, term: bytes } => ("after", vec![seconds(*micros), term(bytes)?]),
        Effect::Every { micros, term: bytes } => ("every", vec![seconds(*micros), term(bytes)?]),
        Effect::Cancel { term: bytes } => ("cancel", vec![term(bytes)?]),
        Effect::Watch { name, arity, .. } => ("watch", vec![indicator(name, *arity)]),
        Effect::Unwatch { name, arity } => ("unwatch", vec![indicator(name, *arity)]),
        Effect::WatchGoal { goal } => ("watch", vec![Term::structure("live", [term(goal)?])]),
        Effect::UnwatchGoal { goal } => ("unwatch", vec![Term::structure("live", [term(goal)?])]),
        Effect::Subscribe { topic } => ("subscribe", vec![atom(topic)]),
        Effect::Unsubscribe { topic } => ("unsubscribe", vec![atom(topic)]),
        Effect::Capability { goal } => return term(goal),
        Effect::Log { .. } | Effect::Output { .. } => return None,
    };
    Some(Term::Compound(name.into(), args))
}

/// A whole number of seconds is an integer, as people write it.
fn seconds(micros: u64) -> Term {
    match micros % 1_000_000 {
        0 => Term::integer(micros / 1_000_000),
        _ => Term::Float(micros as f64 / 1e6),
    }
}
