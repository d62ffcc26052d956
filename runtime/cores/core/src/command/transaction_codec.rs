//! The encoding of transactions. A transaction lists the predicates that it retracts from in a table.

use super::codec::{TRANSACT, array_up_to, write_indicator, write_position};
use super::codec::{read_indicator, read_name, read_position, read_term};
use super::draft::{Draft, MAX_TRANSACTION_BYTES};
use super::orders;
use super::{ClientNumber, MAX_RECORD_TERMS, MAX_TOGETHER, Op, Origin, Record, Transaction};
use crate::kb::{End, Indicator, MAX_PREDICATES};
use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};
use synod_term::cbor::{Error, ErrorKind, Reader, Writer};
use synod_term::shape;

const ASSERTZ: u64 = 0;
const ASSERTA: u64 = 1;
const RETRACT: u64 = 2;
const EMIT: u64 = 3;
const NOTE: u64 = 4;
const RETRACT_MANY: u64 = 5;
/// So many retractions fit into the room that a command has beside its writes.
const FEW_RETRACTIONS: usize = 1024;

/// Whether retractions that follow each other are written as one item. That needs the second level, so it is only done where
/// they would not fit otherwise.
fn is_packed(ops: &[Op]) -> bool {
    let size = |op: &Op| match op {
        Op::Retract { .. } => 14,
        Op::Assert { fact: term, .. } | Op::Emit { event: term } | Op::Note { note: term } => {
            2 + term.len()
        }
    };
    ops.iter().filter_map(retraction).nth(FEW_RETRACTIONS).is_some()
        && ops.iter().map(size).sum::<usize>() > MAX_TRANSACTION_BYTES
}

fn retraction(op: &Op) -> Option<(&Indicator, i64)> {
    if let Op::Retract { predicate, order } = op { Some((predicate, *order)) } else { None }
}

impl Transaction {
    /// Appends the whole command.
    pub(super) fn write(&self, w: &mut Writer) {
        w.array(6 + self.on_commit.items()).uint(TRANSACT);
        match &self.origin {
            Origin::Session { id, seq, acked } => {
                w.array(3).uint(*id).uint(*seq).uint(*acked);
            }
            Origin::Sessions(numbers) => {
                w.array(1).array(numbers.len());
                for ClientNumber { id, seq, acked } in numbers {
                    w.array(3).uint(*id).uint(*seq).uint(*acked);
                }
            }
            Origin::Agent { name, epoch, seq, from, to, record, letter } => {
                w.array(7 + usize::from(letter.is_some())).text(name).uint(*epoch).uint(*seq);
                write_position(w, *from);
                write_position(w, *to);
                for terms in [&record.triggers, &record.sent] {
                    w.array(terms.len());
                    for term in terms {
                        w.raw(term);
                    }
                }
                if let Some(letter) = letter {
                    write_position(w, *letter);
                }
            }
        }
        write_effects(w, self.version, &self.reads, &self.ops);
        self.on_commit.write(w);
    }

    /// Reads the items between the kind and what is to happen on commit.
    pub(super) fn read(r: &mut Reader<'_>, bytes: &Bytes) -> Result<Self, Error> {
        let origin = match r.array()? {
            1 => Origin::Sessions(read_numbers(r)?),
            3 => Origin::Session { id: r.uint()?, seq: r.uint()?, acked: r.uint()? },
            len @ (7 | 8) => Origin::Agent {
                name: read_name(r)?,
                epoch: r.uint()?,
                seq: r.uint()?,
                from: read_position(r)?,
                to: read_position(r)?,
                record: Record { triggers: read_terms(r, bytes)?, sent: read_terms(r, bytes)? },
                letter: if len == 8 { Some(read_position(r)?) } else { None },
            },
            _ => return Err(r.invalid("an origin of another length")),
        };
        let Draft { version, reads, ops } = read_effects(r, bytes)?;
        Ok(Self::new(origin, version, reads, ops))
    }
}

impl Draft {
    /// Appends the draft as three items: version, keys read, operations with their table.
    pub fn write(&self, w: &mut Writer) {
        write_effects(w, self.version, &self.reads, &self.ops);
    }

    /// Reads all of `bytes`, as [`Draft::write`] has written them.
    pub fn read(bytes: &Bytes) -> Result<Self, Error> {
        let mut r = Reader::new(bytes);
        let draft = read_effects(&mut r, bytes)?;
        r.end()?;
        Ok(draft)
    }
}

fn write_effects(w: &mut Writer, version: u64, reads: &[u64], ops: &[Op]) {
    w.uint(version).array(reads.len());
    for &key in reads {
        w.uint(key);
    }
    // In the order of first use, with their positions.
    let (mut table, mut places) = (Vec::new(), BTreeMap::new());
    for op in ops {
        if let Op::Retract { predicate, .. } = op
            && !places.contains_key(predicate)
        {
            places.insert(predicate, table.len() as u64);
            table.push(predicate);
        }
    }
    w.array(table.len());
    for predicate in table {
        write_indicator(w, predicate);
    }
    let is_packed = is_packed(ops);
    let is_run = |a: &Op, b: &Op| {
        is_packed && retraction(a).zip(retraction(b)).is_some_and(|(a, b)| a.0 == b.0)
    };
    w.array(ops.chunk_by(is_run).count());
    for run in ops.chunk_by(is_run) {
        match &run[0] {
            Op::Assert { end: End::Last, fact } => w.array(2).uint(ASSERTZ).raw(fact),
            Op::Assert { end: End::First, fact } => w.array(2).uint(ASSERTA).raw(fact),
            Op::Retract { predicate, order } => {
                let place = places.get(predicate).copied().unwrap_or_default();
                if run.len() == 1 {
                    w.array(3).uint(RETRACT).uint(place).int(*order)
                } else {
                    let all = orders::pack(run.iter().filter_map(retraction).map(|it| it.1));
                    w.array(3).uint(RETRACT_MANY).uint(place).bytes(&all)
                }
            }
            Op::Emit { event } => w.array(2).uint(EMIT).raw(event),
            Op::Note { note } => w.array(2).uint(NOTE).raw(note),
        };
    }
}

fn read_terms(r: &mut Reader<'_>, bytes: &Bytes) -> Result<Vec<Bytes>, Error> {
    let len = array_up_to(r, MAX_RECORD_TERMS, "terms of a record")?;
    (0..len).map(|_| read_term(r, bytes)).collect()
}

fn read_numbers(r: &mut Reader<'_>) -> Result<Vec<ClientNumber>, Error> {
    let len = array_up_to(r, MAX_TOGETHER, "transactions")?;
    let mut numbers: Vec<ClientNumber> = Vec::with_capacity(len);
    for _ in 0..len {
        if r.array()? != 3 {
            return Err(r.invalid("a number of a session of another length"));
        }
        let number = ClientNumber { id: r.uint()?, seq: r.uint()?, acked: r.uint()? };
        if numbers.last().is_some_and(|last| (last.id, last.seq) >= (number.id, number.seq)) {
            return Err(r.invalid("numbers of sessions that do not ascend"));
        }
        numbers.push(number);
    }
    if len < 2 {
        return Err(r.invalid("one transaction alone"));
    }
    Ok(numbers)
}

fn read_effects(r: &mut Reader<'_>, bytes: &Bytes) -> Result<Draft, Error> {
    let version = r.uint()?;
    let len = r.array()?;
    let mut reads = Vec::with_capacity(len);
    for _ in 0..len {
        let key = r.uint()?;
        if reads.last().is_some_and(|&last| last >= key) {
            return Err(r.invalid("keys read that do not ascend"));
        }
        reads.push(key);
    }
    let len = array_up_to(r, MAX_PREDICATES, "predicates")?;
    let table = (0..len).map(|_| read_indicator(r)).collect::<Result<Vec<_>, _>>()?;
    let (mut used, mut has_runs) = (0, false);
    let len = r.array()?;
    let mut ops = Vec::with_capacity(len);
    for _ in 0..len {
        let items = r.array()?;
        let op = match (r.uint()?, items) {
            (ASSERTZ, 2) => Op::Assert { end: End::Last, fact: read_fact(r, bytes)? },
            (ASSERTA, 2) => Op::Assert { end: End::First, fact: read_fact(r, bytes)? },
            (kind @ (RETRACT | RETRACT_MANY), 3) => {
                let place = usize::try_from(r.uint()?).unwrap_or(usize::MAX);
                let Some(predicate) = table.get(place) else {
                    return Err(r.invalid("a predicate that is not in the table"));
                };
                // Required so that equal commands have equal bytes.
                if place > used {
                    return Err(r.invalid("a table of predicates out of order"));
                }
                used = used.max(place + 1);
                let retract = |order| Op::Retract { predicate: predicate.clone(), order };
                if kind == RETRACT_MANY {
                    ops.extend(orders::read(r)?.into_iter().map(retract));
                    has_runs = true;
                    continue;
                }
                retract(r.int()?)
            }
            (EMIT, 2) => Op::Emit { event: read_term(r, bytes)? },
            (NOTE, 2) => Op::Note { note: read_fact(r, bytes)? },
            _ => return Err(r.invalid("an unknown operation")),
        };
        ops.push(op);
    }
    if has_runs && !is_packed(&ops) {
        return Err(r.invalid("few retractions as one item"));
    }
    if used != table.len() || used > 1 && table.iter().collect::<BTreeSet<_>>().len() != used {
        return Err(r.invalid("a table of predicates with too many"));
    }
    Ok(Draft { version, reads, ops })
}

fn read_fact(r: &mut Reader<'_>, bytes: &Bytes) -> Result<Bytes, Error> {
    let at = r.position();
    let fact = read_term(r, bytes)?;
    if shape::predicate(&fact).is_none() {
        let kind = ErrorKind::Invalid("a fact that is neither an atom nor a compound");
        return Err(Error { at, kind });
    }
    Ok(fact)
}
