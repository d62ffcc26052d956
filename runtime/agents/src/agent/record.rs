//! How the log records what an agent has sent.

use synod_prolog::frame::Effect;
use synod_term::Term;

/// Replaces a term that is too large for a letter or a record.
pub(crate) const UNRECORDED: &str = "unrecorded";

/// Returns what an effect sends as an encoded `publish(Topic, Term)`, `send(Agent, Term)` or `udp_send(Scope,
/// Term)`. The inner `None` is a term that cannot be encoded.
pub(crate) fn sent_term(effect: &Effect) -> Option<Option<Vec<u8>>> {
    let (name, to, term) = match effect {
        Effect::Publish { topic, term } => ("publish", topic, term),
        Effect::Send { agent, term } => ("send", agent, term),
        Effect::UdpSend { scope, term } => ("udp_send", scope, term),
        _ => return None,
    };
    let term = Term::decode(term).ok();
    let sent = term.map(|term| Term::structure(name, [Term::atom(&**to), term]));
    Some(sent.and_then(|sent| sent.encode().ok()))
}
