//! Adds facts in bulk, without an engine: one transaction after another, each of which moves the import's [record].

mod record;
mod rows;
mod shapes;

use crate::newest::catch_up;
use crate::staging::batches::{self, Batch, MAX_ATTEMPTS, MAX_BYTES};
use crate::staging::{Guard, Hold};
use crate::stopping;
use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream::BoxStream;
use record::Record;
use rows::Rows;
use std::collections::BTreeSet;
use std::mem::take;
use synod_api::{Code, ErrorBody, ImportQuery, ImportedFacts, error};
use synod_core::command::{Draft, Op};
use synod_core::kb::End;
use synod_core::similar::similar;
use synod_core::{invariant, spellings};
use synod_space::Space;
use synod_term::spelling::is_spelled;

/// The size of the facts by which a corrected or grown file is recognised.
const START_BYTES: usize = 1 << 10;
const MAX_ID_BYTES: usize = 64;
/// The most undeclared predicates that are named.
const MAX_NAMED: usize = 10;

/// Adds those facts of a body that no earlier import of them has added.
pub fn import<'a>(
    space: &'a Space,
    query: ImportQuery,
    body: BoxStream<'static, Bytes>,
) -> BoxFuture<'a, Result<ImportedFacts, ErrorBody>> {
    Box::pin(async move {
        let is_id = (1..=MAX_ID_BYTES).contains(&query.id.len())
            && query.id.bytes().all(|byte| byte.is_ascii_alphanumeric());
        if !is_id || i64::try_from(query.count).is_err() {
            let why =
                format!("id has 1 to {MAX_ID_BYTES} letters and digits, and count is below 2^63");
            return Err(error(Code::BadRequest, why));
        }
        catch_up(space).await?;
        let mut rows = Rows::new(body, query.count);
        let first = rows.peek(START_BYTES).await?.len();
        let mut import = Import {
            space,
            start: rows.hash_with(first),
            starts: (1..=first).map(|len| rows.hash_with(len)).collect(),
            query,
            rows,
            guard: Guard::default(),
            seen: 0,
            began: space.feed().applied(),
            batch_bytes: MAX_BYTES,
            is_contended: false,
            has_lost_spellings: false,
            added: 0,
        };
        let look = space.read_state(|state| {
            state.kb().predicates().map(|(of, it)| (of.clone(), it.len())).collect::<Vec<_>>()
        });
        let mut before = look.await.ok_or_else(stopping)?;
        import.run().await?;
        let (added, skipped) = (import.added, import.query.count - import.added);
        let mut warnings = if added > 0 { import.warnings().await? } else { Vec::new() };
        // A file whose beginning has changed passes for a new one.
        before.retain(|(of, len)| skipped == 0 && *len > 0 && import.rows.predicates.contains(of));
        warnings.extend(before.iter().take(MAX_NAMED).map(|(of, len)| {
        format!("{of} also keeps the facts that it had ({len}): an import replaces none, not even equal ones")
    }));
        Ok(ImportedFacts { added, skipped, index: space.feed().applied(), warnings })
    })
}

struct Import<'a> {
    space: &'a Space,
    query: ImportQuery,
    start: String,
    /// The starts that the file had if it was shorter than its start, and then that.
    starts: Vec<String>,
    rows: Rows,
    guard: Guard,
    /// The clause order that its record last had. A newer one has a higher order.
    seen: i64,
    /// The index at which it began, or at which the import that it continues last wrote.
    began: u64,
    batch_bytes: usize,
    /// Whether others write what its invariants read.
    is_contended: bool,
    has_lost_spellings: bool,
    added: u64,
}

impl Import<'_> {
    async fn run(&mut self) -> Result<(), ErrorBody> {
        let mut inherited = None;
        if let (Some((order, record)), _) = self.record().await? {
            let (is_own, is_done) = (record.id == self.query.id, record.is_done());
            if is_own && record.count != self.query.count {
                return Err(other_facts(&record));
            }
            let begins_anew = self.query.again && (is_done || !is_own);
            // The same facts were checked before the first of them was written.
            if !begins_anew && is_own && (is_done || self.query.check) {
                return Ok(());
            }
            if !begins_anew {
                self.skip(&record).await?;
                self.began = record.index;
            }
            inherited = Some(order);
        }
        while self.rows.position < self.query.count {
            match self.query.check {
                true if self.guard.is_full() => break,
                true => self.rehearse().await?,
                false => self.write(inherited).await?,
            }
        }
        Ok(())
    }

    /// Returns its record, and the one that a new one would displace.
    async fn record(&mut self) -> Result<(Option<(i64, Record)>, Option<i64>), ErrorBody> {
        let (id, starts, from) = (self.query.id.clone(), self.starts.clone(), self.seen);
        let look = self.space.read_state(move |state| {
            (Record::find(state.kb(), &id, &starts, from), record::surplus(state.kb()))
        });
        let (found, surplus) = look.await.ok_or_else(stopping)?;
        self.seen = found.as_ref().map_or(from, |(order, _)| *order);
        Ok((found, surplus))
    }

    /// Passes over the facts that are done, which must be those of the record.
    async fn skip(&mut self, record: &Record) -> Result<(), ErrorBody> {
        while let left @ 1.. = record.done.min(self.query.count).saturating_sub(self.rows.position)
        {
            let len = self.rows.peek(MAX_BYTES).await?.len();
            self.rows.pass(left.min(len as u64) as usize);
        }
        if self.rows.hash_with(0) == record.hash { Ok(()) } else { Err(other_facts(record)) }
    }

    /// Returns how many of the next rows make a transaction that keeps the invariants.
    async fn admit(&mut self) -> Result<usize, ErrorBody> {
        self.refuse_migrated().await?;
        let left = self.query.count - self.rows.position;
        let rows = self.rows.peek(self.batch_bytes).await?;
        let admitted =
            take(&mut self.guard).admit(rows, rows.len() as u64 == left, self.query.check);
        let (guard, len) = admitted.await?;
        self.guard = guard;
        Ok(len)
    }

    async fn refuse_migrated(&mut self) -> Result<(), ErrorBody> {
        let rows =
            self.rows.peek(self.batch_bytes).await?.chunk_by(|a, b| a.predicate == b.predicate);
        let next: Vec<_> = rows.map(|it| (it[0].line, it[0].predicate.clone())).collect();
        let (all, began) = (self.rows.predicates.clone(), self.began);
        let look = self.space.read_state(move |state| {
            shapes::overtaken(state, &all, began, next.first()?.0)
                .or_else(|| next.iter().find_map(|(line, of)| shapes::replaced(state, of, *line)))
        });
        look.await.ok_or_else(stopping)?.map_or(Ok(()), |why| Err(error(Code::BadRequest, why)))
    }

    fn advance(&mut self, len: usize) {
        self.rows.pass(len);
        self.added += len as u64;
    }

    /// Checks the next transaction as if those before it were committed.
    async fn rehearse(&mut self) -> Result<(), ErrorBody> {
        self.rows.peek(self.batch_bytes).await?;
        self.guard = take(&mut self.guard).cover(self.space, &self.rows.predicates).await?;
        self.admit().await.map(|len| self.advance(len))
    }

    /// Commits the next transaction, or finds that another request has. `inherited` is the record that it began with.
    async fn write(&mut self, inherited: Option<i64>) -> Result<(), ErrorBody> {
        let space = self.space;
        self.rows.peek(self.batch_bytes).await?;
        for _ in 0..MAX_ATTEMPTS {
            // The batch queues behind a swap or a migration of what it writes.
            let mut hold = Hold::for_writer(space, &self.rows.predicates);
            if self.is_contended {
                hold.try_extend(self.guard.reads.clone()).await;
            }
            // In this order, the replica has none of the facts that the record lacks.
            self.guard = take(&mut self.guard).renew(space, &self.rows.predicates).await?;
            let (found, surplus) = self.record().await?;
            let (position, id) = (self.rows.position, &self.query.id);
            let (replaced, reads) = match found {
                // The file from before remains known.
                Some((order, it)) if Some(order) == inherited && it.is_done() && it.id != *id => {
                    (surplus, record::successor_keys())
                }
                Some((order, _)) if Some(order) == inherited => (Some(order), record::keys(id)),
                Some((order, it)) if it.id == *id && it.done == position => {
                    (Some(order), Vec::new())
                }
                Some((_, it)) if it.id == *id && it.done > position => {
                    drop(hold);
                    return self.skip(&it).await;
                }
                _ if position == 0 => (surplus, record::keys(id)),
                _ => {
                    return Err(error(
                        Code::Exists,
                        "another import of these facts has taken over",
                    ));
                }
            };
            let len = self.admit().await?;
            let draft = self.draft(len, replaced, reads).await?;
            if !self.is_contended && space.may_have_to_wait(None, &draft) {
                space.give_way(draft.clone()).await;
            }
            match batches::commit(space, draft).await? {
                Batch::Written(_) => {
                    self.advance(len);
                    return Ok(());
                }
                Batch::Conflict => self.is_contended = !self.guard.reads.is_empty(),
                Batch::TooLarge if len > 1 => self.batch_bytes = self.batch_bytes.div_ceil(2),
                Batch::TooLarge => {
                    let line = self.rows.peek(1).await?[0].line;
                    let why = format!("line {line}: the fact is too large to be sealed");
                    return Err(error(Code::TooLarge, why));
                }
                Batch::Postponed => {}
                // The record lets only one of the attempts commit.
                Batch::Unknown => catch_up(space).await?,
            }
        }
        Err(error(Code::Busy, "other writers leave the import no turn"))
    }

    async fn draft(
        &mut self,
        len: usize,
        replaced: Option<i64>,
        reads: Vec<u64>,
    ) -> Result<Draft, ErrorBody> {
        let rows = &self.rows.peek(self.batch_bytes).await?[..len];
        let mut ops: Vec<_> =
            rows.iter().map(|row| Op::Assert { end: End::Last, fact: row.fact.clone() }).collect();
        if !self.space.keeps_spellings() && rows.iter().any(|row| is_spelled(&row.fact)) {
            spellings::normalize(&mut ops);
            self.has_lost_spellings = true;
        }
        let record = Record {
            id: self.query.id.clone(),
            start: self.start.clone(),
            hash: self.rows.hash_with(len),
            done: self.rows.position + len as u64,
            count: self.query.count,
            index: 0,
        };
        let version = self.guard.version;
        ops.extend(replaced.map(record::retraction));
        ops.push(record.assertion());
        ops.extend(self.guard.is_needed().then(|| invariant::checked(version)));
        let reads = self.guard.reads.union(&reads.into_iter().collect()).copied().collect();
        Ok(Draft { version, reads, ops })
    }

    /// Names the predicates that no program would see.
    async fn warnings(&mut self) -> Result<Vec<String>, ErrorBody> {
        let look = self.space.read_state(|state| {
            let all = state.agents().values().flat_map(|agent| &agent.declared);
            all.map(|it| it.predicate.clone()).collect::<BTreeSet<_>>()
        });
        let declared = look.await.ok_or_else(stopping)?;
        let known: Vec<_> = declared.iter().map(|of| (of.name.to_string(), of.arity)).collect();
        let mut warnings = Vec::new();
        for of in self.rows.predicates.difference(&declared).take(MAX_NAMED) {
            let meant = match similar(&of.name, of.arity, &known).as_slice() {
                [] => String::new(),
                found => format!("; did you mean {}?", found.join(" or ")),
            };
            warnings
                .push(format!("no program of the space declares {of} as replicated yet{meant}"));
        }
        if self.has_lost_spellings && (self.space.wants_spellings() || !warnings.is_empty()) {
            let text = "terms such as [a,b] and \"\" are stored in normal form, as \"ab\" and []: only a space with an \
                        agent on SWI-Prolog and feature level 2 keeps them apart";
            warnings.push(text.to_owned());
        }
        Ok(warnings)
    }
}

fn other_facts(record @ Record { done, count, .. }: &Record) -> ErrorBody {
    let why = match record.is_done() {
        true => format!(
            "a file that began like this one was imported, and its {count} facts are not the first of these, so some would \
             be there twice: retract them and say --again, or import only the new facts"
        ),
        false => format!(
            "an import that began like this one has added {done} of its {count} facts, and those differ from these: \
             finish it with its own file, or retract them and say --again"
        ),
    };
    error(Code::Exists, why)
}
