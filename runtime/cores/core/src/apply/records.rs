//! How notes change the registries and the receipts of a state.

use super::agents::Agents;
use super::fact_store::FactStore;
use super::outcome::Refusal;
use crate::command::Op;
use crate::kb::{Fact, Position};
use crate::level::Level;
use crate::receipt::{KEPT_MICROS, Kind, MAX_RECEIPTS, Receipt};
use crate::registry::{Entry, Registry, fence_in, short};
use bytes::Bytes;
use synod_term::{Term, shape};

/// Old receipts that a new one removes. With more than one, their number falls again after a busy day.
const MAX_EXPIRED: usize = 8;

/// Returns the receipt with a key, and the index of its commit.
pub(super) fn receipt(facts: &mut FactStore, kind: Kind, key: &str) -> Option<(Receipt, u64)> {
    let goal = Term::structure(
        kind.functor(),
        [Term::atom(key), Term::Var(0), Term::Var(1), Term::Var(2)],
    );
    let predicate = kind.predicate();
    let plan = facts.prepare(&predicate, &goal.encode().ok()?);
    let all = facts.kb().predicate(&predicate)?;
    all.find(&plan, None, usize::MAX).into_iter().find_map(|(order, fact)| {
        Some((Receipt::of(&fact).filter(|it| it.key == key)?, all.fact(order)?.id.index))
    })
}

pub(super) fn check(
    facts: &mut FactStore,
    agents: &Agents,
    level: Level,
    op: &Op,
) -> Option<Refusal> {
    let Op::Note { note } = op else {
        let (name, arity) = op.written()?;
        let of = (name, arity as usize);
        let since = match Kind::of(name).filter(|_| arity == 4) {
            Some(kind) => kind.level(),
            None => Registry::of(of)?.level(),
        };
        return (level >= since).then_some(Refusal::Malformed);
    };
    let predicate = shape::predicate(note)?;
    if let Some(kind) = receipt_kind(level, predicate) {
        return receipt(facts, kind, &Receipt::of(note)?.key).map(|_| Refusal::OutOfWindow);
    }
    let (registry, is_stale) = match Registry::of(predicate) {
        Some(registry) => {
            let change = Entry::of(note)?;
            (
                registry,
                registry.place_of(facts.kb(), &change.key).map_or(0, |it| it.1) != change.index,
            )
        }
        None => {
            let (registry, (agent, program)) = (Registry::Deployments, fence_in(note)?);
            let is_other = short(&agents.get(agent)?.program) != program;
            (registry, is_other && registry.place_of(facts.kb(), agent).is_some())
        }
    };
    is_stale.then(|| Refusal::Conflict(vec![registry.conflict()]))
}

pub(super) fn follow(
    facts: &mut FactStore,
    level: Level,
    time: u64,
    id: Position,
    note: &Bytes,
) -> Option<()> {
    let predicate = shape::predicate(note)?;
    if let Some(kind) = receipt_kind(level, predicate) {
        return add_receipt(facts, time, kind, id, note);
    }
    let (registry, change) = (Registry::of(predicate)?, Entry::of(note)?);
    if let Some((order, _)) = registry.place_of(facts.kb(), &change.key) {
        facts.drop_record(&registry.predicate(), order);
    }
    if !change.text.is_empty() {
        facts.add_record(&registry.predicate(), Fact { id, bytes: note.clone() });
    }
    Some(())
}

/// Returns the kind of receipt that a note adds. Below their level, some members would pass over the notes of deliveries.
fn receipt_kind(level: Level, (name, arity): (&str, usize)) -> Option<Kind> {
    Kind::of(name).filter(|it| arity == 3 && (*it == Kind::Call || level >= it.level()))
}

fn add_receipt(
    facts: &mut FactStore,
    now: u64,
    kind: Kind,
    id: Position,
    note: &[u8],
) -> Option<()> {
    let Term::Compound(name, mut args) = Term::decode(note).ok()? else { return None };
    args.push(Term::integer(now));
    let (predicate, bytes) =
        (kind.predicate(), Bytes::from(Term::Compound(name, args).encode().ok()?));
    facts.add_counted_record(&predicate, Fact { id, bytes });
    for _ in 0..MAX_EXPIRED {
        let all = facts.kb().predicate(&predicate)?;
        let (order, oldest) = all.facts_after(None).next()?;
        let Term::Integer(time) = Term::decode(shape::argument(&oldest.bytes, 4)?).ok()? else {
            break;
        };
        if all.len() <= MAX_RECEIPTS
            && (kind == Kind::Delivery || now.saturating_sub(time.unsigned_abs()) <= KEPT_MICROS)
        {
            break;
        }
        facts.drop_record(&predicate, order);
    }
    Some(())
}
