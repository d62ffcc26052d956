//! A node's hold on an agent, and the commands that it makes under it.

use crate::letters::NewLetter;
use std::sync::Arc;
use synod_core::command::{
    Claim, Command, Declaration, Layout, Letter, Mode, Origin, Record, Transaction, split_name,
};
use synod_core::kb::Position;
use synod_core::migration::Migration;
use synod_engine_api::frame::SourceFile;
use synod_engine_api::invariant::is_same_key_rule;

/// What decisions depend on of a program.
#[derive(Clone, Debug)]
pub struct Program {
    /// BLAKE3 of its text.
    pub hash: [u8; 32],
    /// The files that its engine has read.
    pub files: Arc<[SourceFile]>,
    /// On how many nodes it runs.
    pub mode: Mode,
    /// Its partitions.
    pub layout: Layout,
    /// Its replicated predicates.
    pub declared: Vec<Declaration>,
    /// Its invariants, which the driver declares with a claim.
    pub invariants: Arc<[Vec<u8>]>,
    /// Its migrations, which the driver applies before a claim.
    pub migrations: Vec<Migration>,
    /// Whether the log is to record all that it handles and sends.
    pub records: bool,
    /// Whether it has `letters(errors)`: it pauses after many failures, and a changed program begins with the letters.
    pub letters: bool,
    /// Whether it may have a clause for events.
    pub events: bool,
    /// Whether it may have a clause for ordered datagrams.
    pub datagrams: bool,
    /// A digest of its `on(start)` and of what that calls, if it has such a clause.
    pub start: Option<[u8; 32]>,
}

impl Program {
    /// Whether a layout is this program's, perhaps with its rule in the form for another feature level.
    pub(crate) fn has_layout(&self, other: &Layout) -> bool {
        let Layout { count, rule, files } = &self.layout;
        (count, files) == (&other.count, &other.files) && is_same_key_rule(rule, &other.rule)
    }

    /// Whether the claim of another program also describes this one.
    pub(crate) fn is_same_as(&self, claimed: &Self) -> bool {
        (self.hash, self.mode, &self.declared) == (claimed.hash, claimed.mode, &claimed.declared)
            && self.invariants == claimed.invariants
            && self.has_layout(&claimed.layout)
            && self.migrations == claimed.migrations
    }
}

/// Where an agent stands in its epoch.
#[derive(Clone, Debug, Default)]
pub struct Tenure {
    /// The agent's name in the space: `NAME@NODE` if each node runs an instance, `NAME#N` for a partition.
    pub agent: String,
    /// This node's name.
    pub node: String,
    /// The last epoch in which this node has held it; 0 if there is none. A partition begins with the one to claim it after.
    pub epoch: u64,
    /// The number of the epoch's last command.
    pub seq: u64,
    /// The first position that is not handled.
    pub cursor: Position,
}

impl Tenure {
    /// Returns a claim for this node, which is refused if the agent was claimed after the epoch `after`.
    pub fn claim(&self, program: &Program, after: u64) -> Claim {
        let (agent, node) = (self.agent.clone(), self.node.clone());
        let Program { hash, mode, declared, layout, .. } = program.clone();
        let (declared, layout) =
            if self.is_partition() { Default::default() } else { (declared, layout) };
        Claim { agent, node, program: hash, mode, after, declared, layout }
    }

    pub(crate) fn is_partition(&self) -> bool {
        split_name(&self.agent).1 > 0
    }

    /// Returns the origin of the epoch's next command, which moves the cursor to `to`.
    pub(crate) fn origin(
        &mut self,
        to: Position,
        record: Record,
        letter: Option<Position>,
    ) -> Origin {
        self.seq += 1;
        let Self { epoch, seq, cursor: from, .. } = *self;
        Origin::Agent { name: self.agent.clone(), epoch, seq, from, to, record, letter }
    }

    /// Returns the epoch's next command, which makes an event a letter and moves the cursor to `to`.
    pub(crate) fn letter(&mut self, letter: &NewLetter, to: Position) -> Command {
        let (event, reason, time) = (letter.event.clone(), letter.reason(), letter.time);
        self.seq += 1;
        let (agent, epoch, seq, from) = (self.agent.clone(), self.epoch, self.seq, self.cursor);
        Command::Letter(Letter { agent, epoch, seq, from, to, event, reason, time })
    }

    /// Makes a command of an earlier epoch the next one of this.
    pub(crate) fn renumber(&mut self, command: &mut Command) {
        self.seq += 1;
        if let Command::Letter(Letter { epoch, seq, .. })
        | Command::Transact(Transaction { origin: Origin::Agent { epoch, seq, .. }, .. }) =
            command
        {
            (*epoch, *seq) = (self.epoch, self.seq);
        }
    }
}
