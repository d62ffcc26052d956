//! What a member with a restricted ticket may propose: it writes data and runs its own agents. What is not listed here is
//! refused, so a new command or reserved predicate is closed to it until someone has judged it.

use crate::command::invariants::{DIALECT, STORED};
use crate::command::{Command, Op};
use crate::kb::{End, Indicator};
use crate::migration::{MARKS, SHAPES};
use crate::receipt::Kind;
use crate::runs::NEXT_ID;
use crate::subject::{DECLARED, FORGOTTEN, KEYS, TIED};
use bytes::Bytes;
use synod_term::shape;

/// The predicate whose facts hold the texts of modules and programs.
pub const TEXTS: &str = "$synod_module";
/// What the name of a text begins with that is sent to a node which accepts the programs of members.
pub const PLACED_TEXT: &str = "agent:";

/// Reserved predicates whose facts it may add and remove: those of its agents, imports and private networks.
const CHANGED: [&str; 9] =
    [NEXT_ID, SHAPES, KEYS, STORED, DIALECT, "$import", "$migrating", "$net", "$net_key"];
/// The same, by the beginning of their names.
const CHANGED_FOR_EACH: [&str; 3] = [MARKS, "$rebuilt:", "$rebuilder:"];
/// What the notes begin with that concern the whole space. The others concern the work of agents.
const OF_THE_SPACE: &str = "$synod_";

/// Whether a restricted member may propose these bytes.
pub fn may_propose(command: &Bytes) -> bool {
    let Ok(command) = Command::decode(command) else { return false };
    match command {
        Command::Transact(transaction) => transaction.ops.iter().all(may_do),
        Command::Exchange(exchange) => {
            exchange.predicates.iter().all(|(one, other)| may_change(one) && may_change(other))
                && exchange.checked.iter().flat_map(|it| &it.ops).all(may_do)
        }
        Command::OpenSession { .. }
        | Command::Reserve(_)
        | Command::Unreserve { .. }
        | Command::Claim(_)
        | Command::Letter(_)
        | Command::Release { .. }
        | Command::DropLetters { .. }
        | Command::Rewind(_) => true,
        Command::PublishModule { .. }
        | Command::Admit(_)
        | Command::IssueTicket(_)
        | Command::RevokeTickets { .. }
        | Command::Configure(_)
        | Command::Recover(_)
        | Command::Checkpoint(_)
        | Command::Raise { .. }
        | Command::CorrectTime => false,
    }
}

/// Whether nodes keep their own records in the predicates of a name. No program may declare those.
pub fn is_of_nodes(name: &str) -> bool {
    name.starts_with(OF_THE_SPACE) || [DECLARED, FORGOTTEN, NEXT_ID, TIED].contains(&name)
}

fn may_do(op: &Op) -> bool {
    match op {
        Op::Emit { .. } => true,
        Op::Assert { end, fact } => Indicator::of(fact).is_some_and(|of| match &*of.name {
            TEXTS => *end == End::Last && is_placed_text(fact),
            // It may only add these. Without them, personal data would stay readable.
            DECLARED | TIED => true,
            _ => may_change(&of),
        }),
        Op::Retract { predicate, .. } => may_change(predicate),
        Op::Note { note } => shape::predicate(note)
            .is_some_and(|(name, _)| !name.starts_with(OF_THE_SPACE) || is_receipt(name)),
    }
}

fn may_change(of: &Indicator) -> bool {
    !of.name.starts_with('$')
        || CHANGED.contains(&&*of.name)
        || CHANGED_FOR_EACH.iter().any(|start| of.name.starts_with(start))
}

fn is_receipt(name: &str) -> bool {
    Kind::of(name).is_some()
}

fn is_placed_text(fact: &[u8]) -> bool {
    shape::argument(fact, 1)
        .and_then(shape::predicate)
        .is_some_and(|it| it.0.starts_with(PLACED_TEXT))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::{Draft, Exchange, Origin, REGISTRIES, Transaction};
    use synod_term::Term;

    /// Each predicate, and whether a restricted member may assert and retract its facts.
    const PREDICATES: [(&str, bool, bool); 23] = [
        ("$next_id", true, true),
        ("price", true, true),
        ("rebuild:till:price", true, true),
        ("$keys", true, true),
        ("$invariant", true, true),
        ("$dialect", true, true),
        ("$import", true, true),
        ("$migrating", true, true),
        ("$migrated:price/2", true, true),
        ("$rebuilt:till", true, true),
        ("$rebuilder:till", true, true),
        ("$net", true, true),
        ("$net_key", true, true),
        ("$subject", true, false),
        ("$tied", true, false),
        ("$forgotten", false, false),
        ("$synod_erased", false, false),
        ("$synod_receipt", false, false),
        ("$synod_delivery", false, false),
        ("$synod_module", false, false),
        ("$synod_token", false, false),
        ("$synod_deployed", false, false),
        ("$unheard_of", false, false),
    ];

    fn term(name: &str, first: &str) -> Bytes {
        let arguments = [Term::atom(first), Term::Integer(0), Term::atom("text")];
        Term::structure(name, arguments).encode().unwrap().into()
    }

    fn is_open(command: Command) -> bool {
        Command::decode(&command.encode()).unwrap();
        may_propose(&command.encode())
    }

    /// The same effect has to get the same answer in a transaction and in an exchange, and behind a harmless one.
    fn may(op: Op) -> bool {
        let ops = vec![Op::Assert { end: End::Last, fact: term("price", "tea") }, op];
        let checked = Some(Draft { version: 1, reads: Vec::new(), ops: ops.clone() });
        let origin = Origin::Session { id: 1, seq: 1, acked: 0 };
        let alone = is_open(Command::Transact(Transaction::new(origin, 1, Vec::new(), ops)));
        assert_eq!(
            is_open(Command::Exchange(Exchange { checked, ..Exchange::of_import(Vec::new()) })),
            alone
        );
        alone
    }

    #[test]
    fn facts_are_written_only_as_listed() {
        for (name, is_asserted, is_retracted) in PREDICATES {
            let (of, plain) = (Indicator::new(name, 3), Indicator::new("plain", 3));
            assert_eq!(
                may(Op::Assert { end: End::Last, fact: term(name, "fees") }),
                is_asserted,
                "{name}"
            );
            assert_eq!(
                may(Op::Retract { predicate: of.clone(), order: 1 }),
                is_retracted,
                "{name}"
            );
            for pair in [(of.clone(), plain.clone()), (plain, of)] {
                let exchange = Command::Exchange(Exchange::of_import(vec![pair]));
                assert_eq!(is_open(exchange), is_asserted && is_retracted, "{name}");
            }
        }
    }

    #[test]
    fn the_only_texts_are_those_for_nodes_that_accept_programs() {
        let text = |end, name| may(Op::Assert { end, fact: term(TEXTS, name) });
        assert!(text(End::Last, "agent:till"));
        assert!(!text(End::First, "agent:till") && !text(End::Last, "deployed:till:61"));
    }

    #[test]
    fn no_note_changes_a_registry() {
        let note = |name| may(Op::Note { note: term(name, "key") });
        assert!(["$planned", "$synod_receipt", "$synod_delivery"].into_iter().all(note));
        assert!(!REGISTRIES.into_iter().chain(["$synod_unheard_of"]).any(note));
    }
}
