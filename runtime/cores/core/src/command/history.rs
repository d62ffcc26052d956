//! Commands by which an agent handles its history again.

use super::codec::{array_up_to, read_indicator, read_name, read_position};
use super::codec::{write_indicator, write_position};
use super::{Draft, MAX_DECLARATIONS, Op};
use crate::kb::{Indicator, Position};
use synod_term::cbor::{Error, Reader, Writer};

/// Moves an agent's cursor back, so that it handles the events from there on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rewind {
    /// The agent's name.
    pub agent: String,
    /// The epoch of its holder.
    pub epoch: u64,
    /// The holder's number, in the same sequence as its transactions.
    pub seq: u64,
    /// The expected cursor.
    pub from: Position,
    /// The new cursor, which is not after it.
    pub to: Position,
}

/// Exchanges two agents: their programs, their places in the log, their letters, and the facts of the given predicates.
/// This ends their epochs, so their holders have to claim them again.
///
/// With the same agent on both sides it ends a [migration](crate::migration): only facts are exchanged, and `checked` also
/// asserts the marks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Exchange {
    /// The one agent, and its epoch.
    pub agent: (String, u64),
    /// The other one.
    pub with: (String, u64),
    /// Predicates of the same arity whose facts take each other's place, the first agent's first. None occurs twice.
    pub predicates: Vec<(Indicator, Indicator)>,
    /// If invariants are concerned: what their check has read, and the facts of those that the first agent has afterwards.
    /// From the third level on it may also have [notes](Self::notes).
    pub checked: Option<Draft>,
}

impl Rewind {
    pub(super) fn write(&self, w: &mut Writer) {
        w.text(&self.agent).uint(self.epoch).uint(self.seq);
        write_position(w, self.from);
        write_position(w, self.to);
    }

    pub(super) fn read(r: &mut Reader<'_>) -> Result<Self, Error> {
        let (agent, epoch, seq) = (read_name(r)?, r.uint()?, r.uint()?);
        Ok(Self { agent, epoch, seq, from: read_position(r)?, to: read_position(r)? })
    }
}

impl Exchange {
    /// Stands for the agent in the exchange of an import. No agent can have this name.
    pub const IMPORTER: &str = "$import";

    /// Returns the exchange by which an import replaces facts. It is applied as that of a migration without marks.
    pub fn of_import(predicates: Vec<(Indicator, Indicator)>) -> Self {
        let agent = (Self::IMPORTER.to_owned(), 0);
        Self { agent: agent.clone(), with: agent, predicates, checked: None }
    }

    /// Whether it is such a one.
    pub fn is_import(&self) -> bool {
        self.is_migration() && self.agent.0 == Self::IMPORTER
    }

    /// Whether it ends a migration.
    pub fn is_migration(&self) -> bool {
        self.agent == self.with
    }

    /// Returns what changes with the facts: [schedules](crate::agenda::Trade), and the entry of a deployment.
    pub fn notes(&self) -> impl Iterator<Item = &Op> {
        self.checked.iter().flat_map(|it| &it.ops).filter(|op| matches!(op, Op::Note { .. }))
    }

    /// Whether it replaces the invariants of an owner. After a migration, those of other instances are about facts that are gone.
    pub fn replaces(&self, owner: &str) -> bool {
        owner == self.agent.0
            || self.is_migration() && crate::migration::is_same_agent(owner, &self.agent.0)
    }

    pub(super) fn write(&self, w: &mut Writer) {
        for (name, epoch) in [&self.agent, &self.with] {
            w.text(name).uint(*epoch);
        }
        w.array(self.predicates.len());
        for (one, other) in &self.predicates {
            w.array(2);
            write_indicator(w, one);
            write_indicator(w, other);
        }
        if let Some(checked) = &self.checked {
            let mut draft = Writer::new();
            checked.write(&mut draft);
            w.bytes(draft.as_slice());
        }
    }

    pub(super) fn read(r: &mut Reader<'_>, is_checked: bool) -> Result<Self, Error> {
        let (agent, with) = ((read_name(r)?, r.uint()?), (read_name(r)?, r.uint()?));
        let len = array_up_to(r, MAX_DECLARATIONS, "predicates")?;
        let mut predicates = Vec::with_capacity(len);
        for _ in 0..len {
            r.array_of(2)?;
            predicates.push((read_indicator(r)?, read_indicator(r)?));
        }
        let checked = is_checked.then(|| Draft::read(&r.bytes()?.to_vec().into())).transpose()?;
        Ok(Self { agent, with, predicates, checked })
    }
}
