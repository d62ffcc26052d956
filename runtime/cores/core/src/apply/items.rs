//! The encoding of a state except for facts and key versions, as items. They are the first ones of a snapshot, and are
//! part of the digest. `commands.cddl` has the grammar.

use super::agents::{Agent, Agents, DeadLetter, MAX_EARLIER_LAYOUTS, Partitioning};
use super::membership::{write_member, write_removed};
use super::sessions::Session;
use super::tickets::write_ticket;
use super::{Module, Outcome, Queued, State};
use crate::command::{Layout, Mode, Reservation, codec};
use crate::kb::key::Keyer;
use bytes::Bytes;
use std::collections::BTreeMap;
use synod_term::cbor::{Error, Reader, Writer};

/// The maximum number of entries in an item.
pub(super) const MAX_ITEM_ENTRIES: usize = 1024;
/// The size of entries after which an item is closed, in bytes.
pub(super) const ITEM_BYTES: usize = 64 << 10;

/// The kinds of items.
pub(super) mod kind {
    pub(crate) const HEAD: u64 = 0;
    pub(crate) const PREDICATES: u64 = 1;
    pub(crate) const SESSIONS: u64 = 2;
    pub(crate) const AGENTS: u64 = 3;
    pub(crate) const LETTERS: u64 = 4;
    pub(crate) const MODULES: u64 = 5;
    pub(crate) const MEMBERS: u64 = 6;
    pub(crate) const TICKETS: u64 = 7;
    /// `stamps` in the grammar.
    pub(crate) const KEY_VERSIONS: u64 = 8;
    pub(crate) const FACTS: u64 = 9;
    pub(crate) const END: u64 = 10;
    pub(crate) const RESERVATIONS: u64 = 14;
    pub(crate) const ANSWERS: u64 = 15;
    /// Only in images.
    pub(crate) const TABLE: u64 = 100;
    pub(crate) const FACTS_DIGEST: u64 = 101;

    /// Sorts kinds in the order of their items. Those that were added after `END` come before the key versions.
    pub(crate) fn place(kind: u64) -> (bool, u64) {
        ((KEY_VERSIONS..=END).contains(&kind), kind)
    }
}

/// Writes items of one kind, and begins a new one before an item becomes too large.
pub(super) struct ItemWriter<'a> {
    kind: u64,
    entries: Writer,
    len: usize,
    out: &'a mut Vec<Bytes>,
}

impl<'a> ItemWriter<'a> {
    pub(super) fn new(kind: u64, out: &'a mut Vec<Bytes>) -> Self {
        Self { kind, entries: Writer::new(), len: 0, out }
    }

    /// Returns a writer for the next entry.
    fn entry(&mut self) -> &mut Writer {
        if self.len >= MAX_ITEM_ENTRIES || self.entries.len() > ITEM_BYTES {
            self.close();
        }
        self.len += 1;
        &mut self.entries
    }

    fn close(&mut self) {
        if self.len > 0 {
            let entries = std::mem::take(&mut self.entries);
            let mut w = Writer::onto(Vec::with_capacity(entries.len() + 16));
            w.array(1 + self.len).uint(self.kind).raw(entries.as_slice());
            self.out.push(w.into_vec().into());
            self.len = 0;
        }
    }
}

impl Drop for ItemWriter<'_> {
    fn drop(&mut self) {
        self.close();
    }
}

/// Encodes the head and the predicates.
pub(super) fn encode_first(state: &State) -> Vec<Bytes> {
    let mut w = Writer::new();
    if !state.level().is_in_head() {
        w.array(11).uint(kind::HEAD);
    } else {
        w.array(14)
            .uint(kind::HEAD)
            .uint(state.level().0.into())
            .uint(state.membership.raised_at());
        state.membership.corrections().write(&mut w);
    }
    w.uint(state.index()).uint(state.time()).bytes(&state.chain());
    let versions = state.conflicts.key_versions();
    w.uint(versions.floor()).uint(versions.dropped());
    state.membership.write_head(&mut w);
    let mut all = vec![w.into_vec().into()];
    let mut items = ItemWriter::new(kind::PREDICATES, &mut all);
    for (indicator, predicate) in state.kb().predicates() {
        let (w, (below, above)) = (items.entry(), predicate.ends());
        w.array(5).text(&indicator.name).uint(u64::from(indicator.arity)).int(below).int(above);
        w.array(predicate.declared().len());
        for &argument in predicate.declared() {
            let key = Keyer::new(indicator, argument).declared();
            let since = state.conflicts.declared_since(key).unwrap_or_default();
            w.array(2).uint(u64::from(argument)).uint(since);
        }
    }
    drop(items);
    all
}

/// Encodes everything except for facts and key versions.
pub(super) fn encode(state: &State) -> Vec<Bytes> {
    let mut all = encode_first(state);
    let mut items = ItemWriter::new(kind::SESSIONS, &mut all);
    for (&id, session) in state.sessions.iter() {
        write_session(items.entry(), id, session);
    }
    drop(items);
    let mut items = ItemWriter::new(kind::AGENTS, &mut all);
    for (name, agent) in state.agents() {
        write_agent(items.entry(), name, agent);
    }
    drop(items);
    let mut items = ItemWriter::new(kind::LETTERS, &mut all);
    for (name, agent) in state.agents() {
        for (&position, letter) in &agent.letters {
            let w = items.entry().array(5 + usize::from(letter.time.is_some())).text(name);
            codec::write_position(w, position);
            w.raw(&letter.event).text(&letter.reason).uint(letter.index);
            if let Some(time) = letter.time {
                w.uint(time);
            }
        }
    }
    drop(items);
    let mut items = ItemWriter::new(kind::MODULES, &mut all);
    for (name, module) in state.modules() {
        let w = items.entry().array(4).text(name).text(&module.text);
        w.uint(module.index).uint(module.after);
    }
    drop(items);
    let mut items = ItemWriter::new(kind::MEMBERS, &mut all);
    for (&id, member) in state.membership.members() {
        write_member(items.entry(), id, member);
    }
    for (&id, removed) in state.membership.removed() {
        write_removed(items.entry(), id, removed);
    }
    drop(items);
    let mut items = ItemWriter::new(kind::TICKETS, &mut all);
    for (hash, ticket) in state.membership.all_tickets() {
        write_ticket(items.entry(), &hash, ticket);
    }
    drop(items);
    let mut items = ItemWriter::new(kind::RESERVATIONS, &mut all);
    for queued in state.reservations() {
        queued.reservation.write(items.entry().array(6).uint(queued.renewed));
    }
    drop(items);
    let mut items = ItemWriter::new(kind::ANSWERS, &mut all);
    for (&(index, session, seq), answer) in state.sessions.answers().iter() {
        items.entry().array(4).uint(index).uint(session).uint(seq).bytes(answer);
    }
    drop(items);
    all
}

/// Reads the entries of an item into a state. The kind of the item has been read.
pub(super) fn read(
    state: &mut State,
    kind: u64,
    entries: usize,
    r: &mut Reader<'_>,
    item: &Bytes,
) -> Result<(), Error> {
    for _ in 0..entries {
        let is_new = match kind {
            kind::SESSIONS => {
                let (id, session) = read_session(r)?;
                state.sessions.restore(id, session)
            }
            kind::AGENTS => {
                let (name, agent) = read_agent(r)?;
                state.agents.restore(name, agent)
            }
            kind::RESERVATIONS => {
                r.array_of(6)?;
                let (renewed, reservation) = (r.uint()?, Reservation::read(r)?.into());
                state.reservations.restore(Queued { reservation, renewed });
                true
            }
            kind::ANSWERS => {
                r.array_of(4)?;
                let place = (r.uint()?, r.uint()?, r.uint()?);
                state.sessions.restore_answer(place, Bytes::copy_from_slice(r.bytes()?))
            }
            kind::LETTERS => read_letter(&mut state.agents, r, item)?,
            kind::MODULES => {
                r.array_of(4)?;
                let (name, text) = (codec::read_name(r)?, r.text()?.to_owned());
                let module = Module { text, index: r.uint()?, after: r.uint()? };
                state.modules.restore(name, module)
            }
            kind::MEMBERS => state.membership.restore_member(r)?,
            kind::TICKETS => state.membership.restore_ticket(r)?,
            _ => return Err(r.invalid("an unknown kind of item")),
        };
        if !is_new {
            return Err(r.invalid("an entry that was there already"));
        }
    }
    Ok(())
}

fn write_session(w: &mut Writer, id: u64, session: &Session) {
    w.array(6).uint(id).text(&session.label).bytes(&session.nonce);
    w.uint(session.used).uint(session.acked).array(session.outcomes.len());
    for (&seq, outcome) in &session.outcomes {
        w.array(2).uint(seq);
        outcome.write(w);
    }
}

fn read_session(r: &mut Reader<'_>) -> Result<(u64, Session), Error> {
    r.array_of(6)?;
    let id = r.uint()?;
    let (label, nonce) = (codec::read_name(r)?, r.fixed()?);
    let (used, acked) = (r.uint()?, r.uint()?);
    let mut outcomes = BTreeMap::new();
    for _ in 0..r.array()? {
        r.array_of(2)?;
        outcomes.insert(r.uint()?, Outcome::read(r)?);
    }
    Ok((id, Session { label, nonce, used, acked, outcomes }))
}

fn write_agent(w: &mut Writer, name: &str, agent: &Agent) {
    let is_partitioned = agent.partitioning != Partitioning::default();
    w.array(9 + usize::from(is_partitioned)).text(name);
    match &agent.holder {
        Some(holder) => w.text(holder),
        None => w.null(),
    };
    w.uint(agent.epoch).uint(agent.claimed_after).bool(agent.mode == Mode::Each);
    w.bytes(&agent.program);
    codec::write_declared(w, &agent.declared);
    codec::write_position(w, agent.cursor);
    match &agent.last {
        Some((seq, outcome)) => {
            w.array(2).uint(*seq);
            outcome.write(w);
        }
        None => drop(w.null()),
    }
    if is_partitioned {
        write_partitioning(w, &agent.partitioning);
    }
}

fn write_partitioning(w: &mut Writer, of: &Partitioning) {
    of.layout.write(w.array(3));
    w.bool(of.is_open).array(of.earlier.len());
    for (layout, cursors) in &of.earlier {
        layout.write(w.array(2));
        w.array(cursors.len());
        cursors.iter().for_each(|cursor| codec::write_position(w, *cursor));
    }
}

fn read_partitioning(r: &mut Reader<'_>) -> Result<Partitioning, Error> {
    r.array_of(3)?;
    let (layout, is_open, mut earlier) = (Layout::read(r)?, r.bool()?, Vec::new());
    for _ in 0..codec::array_up_to(r, MAX_EARLIER_LAYOUTS, "layouts")? {
        r.array_of(2)?;
        let layout = Layout::read(r)?;
        r.array_of(1 + layout.count as usize)?;
        let cursors = (0..=layout.count).map(|_| codec::read_position(r));
        earlier.push((layout, cursors.collect::<Result<_, _>>()?));
    }
    Ok(Partitioning { layout, is_open, earlier })
}

fn read_agent(r: &mut Reader<'_>) -> Result<(String, Agent), Error> {
    let len @ (9 | 10) = r.array()? else { return Err(r.invalid("an agent of another length")) };
    let name = codec::read_name(r)?;
    let holder = if r.null() { None } else { Some(codec::read_name(r)?) };
    let (epoch, claimed_after) = (r.uint()?, r.uint()?);
    let mode = if r.bool()? { Mode::Each } else { Mode::One };
    let (program, declared) = (r.fixed()?, codec::read_declared(r)?);
    let cursor = codec::read_position(r)?;
    let last = if r.null() {
        None
    } else {
        r.array_of(2)?;
        Some((r.uint()?, Outcome::read(r)?))
    };
    let letters = BTreeMap::new();
    let partitioning = if len == 10 { read_partitioning(r)? } else { Partitioning::default() };
    let agent = Agent {
        holder,
        epoch,
        claimed_after,
        mode,
        program,
        declared,
        cursor,
        last,
        letters,
        partitioning,
    };
    Ok((name, agent))
}

/// Returns whether the letter is new.
fn read_letter(agents: &mut Agents, r: &mut Reader<'_>, item: &Bytes) -> Result<bool, Error> {
    let len @ (5 | 6) = r.array()? else { return Err(r.invalid("a letter of another length")) };
    let name = codec::read_name(r)?;
    let Some(letters) = agents.letters_to_restore(&name) else {
        return Err(r.invalid("a letter of an agent that is not there"));
    };
    let position = codec::read_position(r)?;
    let event = codec::read_term(r, item)?;
    let reason = codec::read_reason(r)?;
    // A copy, since a slice would keep the whole item in memory.
    let event = Bytes::copy_from_slice(&event);
    let letter = DeadLetter {
        event,
        reason,
        index: r.uint()?,
        time: (len == 6).then(|| r.uint()).transpose()?,
    };
    Ok(letters.insert(position, letter).is_none())
}
