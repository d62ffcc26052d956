//! The changes of the knowledge base by a command, and their encoding, which engines receive.

use crate::command::{codec, orders};
use crate::kb::{Fact, Indicator, Kb, MAX_ORDER, Position};
use bytes::Bytes;
use synod_term::cbor::{Error, Reader, Writer};

/// The effects of a transaction, which replicas apply and agents are notified of.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    /// The index of the command.
    pub index: u64,
    /// The time of the command, in microseconds since 1970. Engines are not told.
    pub time: u64,
    /// The origin: the name of an agent, or the label of a session.
    pub by: String,
    /// Whether `by` names an agent. A session can have any label. Engines are not told.
    pub is_by_agent: bool,
    /// The effects, each with the number of its operation in the command.
    pub effects: Vec<(u32, Effect)>,
}

/// An effect of a transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// A fact was added.
    Asserted {
        /// Its predicate.
        predicate: Indicator,
        /// Its clause order.
        order: i64,
        /// The fact, encoded.
        fact: Bytes,
    },
    /// A fact was retracted.
    Retracted {
        /// Its predicate.
        predicate: Indicator,
        /// Its clause order.
        order: i64,
        /// The fact, encoded.
        fact: Bytes,
    },
    /// An event was emitted.
    Emitted {
        /// The event, encoded.
        event: Bytes,
    },
    /// A [note](crate::command::Op::Note) was written.
    Noted {
        /// The note, encoded.
        note: Bytes,
    },
}

impl Effect {
    fn retraction(&self) -> Option<(&Indicator, i64, &Bytes)> {
        let Self::Retracted { predicate, order, fact } = self else { return None };
        Some((predicate, *order, fact))
    }

    /// Whether it is a trigger of some agent without being watched: an event, or the result of an activity.
    pub fn is_trigger(&self) -> bool {
        match self {
            Self::Emitted { .. } => true,
            Self::Noted { note } => crate::agenda::result_in(note).is_some(),
            Self::Asserted { .. } | Self::Retracted { .. } => false,
        }
    }
}

const ASSERTED: u64 = 0;
const RETRACTED: u64 = 1;
const EMITTED: u64 = 2;
const NOTED: u64 = 3;
const RETRACTED_MANY: u64 = 4;
/// The bytes of retracted facts beyond which a replica only gets their clause orders.
const MAX_RETRACTED_BYTES: usize = 256 << 10;

impl Change {
    /// Returns the [origin](crate::agenda::origin) of the operation with a number.
    pub fn origin_of(&self, n: u32) -> Option<u64> {
        match self.effects.get(self.effects.partition_point(|(it, _)| *it <= n))? {
            (next, Effect::Noted { note }) if *next == n + 1 => crate::agenda::origin_in(note),
            _ => None,
        }
    }

    /// Writes one item: `[index, by, [n, kind, …]*]`.
    pub fn write(&self, w: &mut Writer) {
        self.write_effects(w, false, |_| true);
    }

    /// Like [`Change::write`], but only with the effects on these predicates, for an engine's replica. Writes nothing
    /// if there are none. Retractions may be read back without their facts and numbers.
    pub fn write_for(&self, w: &mut Writer, is_wanted: impl Fn(&Indicator) -> bool) {
        let retracted = self.effects.iter().filter_map(|(_, effect)| effect.retraction());
        let is_large = retracted.map(|(.., fact)| fact.len()).sum::<usize>() > MAX_RETRACTED_BYTES;
        self.write_effects(w, is_large, |effect| match effect {
            Effect::Asserted { predicate, .. } | Effect::Retracted { predicate, .. } => {
                is_wanted(predicate)
            }
            Effect::Emitted { .. } | Effect::Noted { .. } => false,
        });
    }

    fn write_effects(&self, w: &mut Writer, packs: bool, is_wanted: impl Fn(&Effect) -> bool) {
        let is_run = |a: &(u32, Effect), b: &(u32, Effect)| {
            packs && a.1.retraction().zip(b.1.retraction()).is_some_and(|(a, b)| a.0 == b.0)
        };
        let runs = || self.effects.chunk_by(is_run).filter(|run| is_wanted(&run[0].1));
        let len = runs().count();
        if len == 0 {
            return;
        }
        w.array(3).uint(self.index).text(&self.by).array(len);
        for run in runs() {
            let (n, effect) = &run[0];
            match effect {
                Effect::Retracted { predicate, .. } if packs => {
                    codec::write_indicator(
                        w.array(4).uint(u64::from(*n)).uint(RETRACTED_MANY),
                        predicate,
                    );
                    w.bytes(&orders::pack(run.iter().filter_map(|it| Some(it.1.retraction()?.1))));
                }
                Effect::Asserted { predicate: _, order, fact } => {
                    w.array(4).uint(u64::from(*n)).uint(ASSERTED).int(*order).raw(fact);
                }
                Effect::Retracted { predicate: _, order, fact } => {
                    w.array(4).uint(u64::from(*n)).uint(RETRACTED).int(*order).raw(fact);
                }
                Effect::Emitted { event } => {
                    w.array(3).uint(u64::from(*n)).uint(EMITTED).raw(event);
                }
                Effect::Noted { note } => {
                    w.array(3).uint(u64::from(*n)).uint(NOTED).raw(note);
                }
            }
        }
    }

    /// Reads the item that [`Change::write`] writes.
    pub fn read(r: &mut Reader<'_>) -> Result<Self, Error> {
        r.array_of(3)?;
        let (index, by) = (r.uint()?, codec::read_name(r)?);
        let len = r.array()?;
        if len == 0 {
            return Err(r.invalid("a change without effects"));
        }
        let mut effects = Vec::new();
        for _ in 0..len {
            let items = r.array()?;
            let (n, kind) = (r.uint32()?, r.uint()?);
            if (kind, items) == (RETRACTED_MANY, 4) {
                let of = codec::read_indicator(r)?;
                let effect =
                    |order| Effect::Retracted { predicate: of.clone(), order, fact: Bytes::new() };
                effects.extend(orders::read(r)?.into_iter().map(|order| (n, effect(order))));
                continue;
            }
            effects.push((
                n,
                match (kind, items) {
                    (ASSERTED, 4) => {
                        let (order, predicate, fact) = read_fact(r)?;
                        Effect::Asserted { predicate, order, fact }
                    }
                    (RETRACTED, 4) => {
                        let (order, predicate, fact) = read_fact(r)?;
                        Effect::Retracted { predicate, order, fact }
                    }
                    (EMITTED, 3) => Effect::Emitted { event: Bytes::copy_from_slice(r.item()?) },
                    (NOTED, 3) => Effect::Noted { note: Bytes::copy_from_slice(r.item()?) },
                    _ => return Err(r.invalid("an unknown effect")),
                },
            ));
        }
        Ok(Self { index, time: 0, by, is_by_agent: false, effects })
    }

    /// Whether a handler of this agent has made the change.
    pub fn is_by(&self, agent: &str) -> bool {
        self.is_by_agent && self.by == agent
    }

    /// The predicate of each written fact. A predicate may occur several times.
    pub fn predicates(&self) -> impl Iterator<Item = &Indicator> {
        self.effects.iter().filter_map(|(_, effect)| match effect {
            Effect::Asserted { predicate, .. } | Effect::Retracted { predicate, .. } => {
                Some(predicate)
            }
            Effect::Emitted { .. } | Effect::Noted { .. } => None,
        })
    }

    /// Applies the change to a replica.
    pub fn apply_to(&self, kb: &mut Kb) {
        self.apply_to_with(kb, |_, _| {});
    }

    /// Like [`Change::apply_to`], but calls `before` before each effect is applied.
    pub fn apply_to_with(&self, kb: &mut Kb, mut before: impl FnMut(&Effect, &Kb)) {
        for (n, effect) in &self.effects {
            before(effect, kb);
            match effect {
                Effect::Asserted { predicate, order, fact } => {
                    let id = Position { index: self.index, n: *n };
                    kb.place(predicate, *order, Fact { id, bytes: fact.clone() });
                }
                Effect::Retracted { predicate, order, .. } => drop(kb.retract(predicate, *order)),
                Effect::Emitted { .. } | Effect::Noted { .. } => {}
            }
        }
    }
}

fn read_fact(r: &mut Reader<'_>) -> Result<(i64, Indicator, Bytes), Error> {
    let order = r.int()?;
    if !(-MAX_ORDER..=MAX_ORDER).contains(&order) {
        return Err(r.invalid("an order that no fact can have"));
    }
    let fact = r.item()?;
    let predicate = Indicator::of(fact).ok_or_else(|| r.invalid("a fact of no predicate"))?;
    Ok((order, predicate, Bytes::copy_from_slice(fact)))
}
