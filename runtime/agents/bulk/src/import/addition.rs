//! Adds facts: one transaction after another, each of which moves the import's [progress].

use super::magnitudes::Magnitudes;
use super::present::Present;
use super::progress::{self, Progress};
use super::rows::Rows;
use super::shapes::{self, MAX_NAMED};
use super::sources::Source;
use crate::staging::batches::{self, Batch, MAX_ATTEMPTS, MAX_BYTES};
use crate::staging::{Guard, Hold};
use std::collections::BTreeSet;
use std::mem::take;
use synod_api::stopping;
use synod_api::{Code, ErrorBody, ImportMode, ImportQuery, ImportedFacts, error};
use synod_core::command::{Draft, Op};
use synod_core::kb::{End, Indicator, Kb};
use synod_core::{invariant, spellings};
use synod_json::Type;
use synod_prolog::invariant::relation::{in_space, predicate};
use synod_space::Space;
use synod_space::newest::catch_up;
use synod_term::spelling::is_spelled;

/// The size of the facts by which a corrected or grown file is recognised.
const START_BYTES: usize = 1 << 10;

/// Adds those rows that no earlier import has added.
pub(super) async fn add(
    space: &Space,
    query: ImportQuery,
    mut rows: Rows,
) -> Result<ImportedFacts, ErrorBody> {
    let first = rows.peek(START_BYTES).await?;
    let file = query.file.as_ref().zip(first.first());
    let source = file.map(|(path, row)| Source::new(path, &row.predicate, &query.id));
    let first = first.len();
    let mut import = Import {
        space,
        source,
        is_noted: false,
        keyed: None,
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
        has_resumed: false,
        added: 0,
        gone: 0,
    };
    let look = space.read_state(|state| {
        state.kb().predicates().map(|(of, it)| (of.clone(), it.len())).collect::<Vec<_>>()
    });
    let mut others = look.await.ok_or_else(stopping)?;
    import.run().await?;
    let Import { added, rows, query, has_lost_spellings, has_resumed, gone, .. } = import;
    let mut warnings = Vec::new();
    if added > 0 {
        warnings = shapes::warnings(space, &rows.predicates, has_lost_spellings).await?;
    }
    if gone > 0 {
        warnings.push(format!(
            "{gone} of its facts were retracted or changed since: --replace or --update restores them"
        ));
    }
    if let Some(present) = &rows.present {
        others.iter_mut().for_each(|(of, len)| *len = present.others(of));
    }
    others
        .retain(|(of, len)| added > 0 && !has_resumed && *len > 0 && rows.predicates.contains(of));
    warnings.extend(others.iter().take(MAX_NAMED).map(|(of, len)| {
        format!(
            "{of} also keeps the facts that it had ({len}): --replace or --update would change them"
        )
    }));
    let (skipped, index) = (query.count - added, space.feed().applied());
    Ok(ImportedFacts { added, skipped, index, warnings, revised: None })
}

struct Import<'a> {
    space: &'a Space,
    query: ImportQuery,
    source: Option<Source>,
    /// Whether a transaction has noted its source.
    is_noted: bool,
    /// If it refuses what is ambiguous: the predicates with a unique key, whose rows never are.
    keyed: Option<BTreeSet<Indicator>>,
    start: String,
    /// The starts that the file had if it was shorter than its start, and then that.
    starts: Vec<String>,
    rows: Rows,
    guard: Guard,
    /// The clause order that its progress last had. Newer progress has a higher order.
    seen: i64,
    /// The index at which it began, or at which the import that it continues last wrote.
    began: u64,
    batch_bytes: usize,
    /// Whether others write what its invariants read.
    is_contended: bool,
    has_lost_spellings: bool,
    /// Whether it has passed over rows that another request has added.
    has_resumed: bool,
    added: u64,
    /// How many facts of an earlier import of the file the space no longer has.
    gone: u64,
}

impl Import<'_> {
    async fn run(&mut self) -> Result<(), ErrorBody> {
        let (mut inherited, (found, _)) = (None, self.progress().await?);
        let continues_again = found.as_ref().is_some_and(|(_, it)| it.is_again);
        let looks_at_facts = self.query.mode != ImportMode::New;
        let compares = looks_at_facts && !self.query.again && !continues_again;
        // After the progress, so that these facts include those that the progress counts.
        self.rows.present = compares.then(|| Present::new(self.space));
        if compares && self.query.mode == ImportMode::Unambiguous {
            let keyed = self.space.read_state(|state| keyed(state.kb()));
            self.keyed = Some(keyed.await.ok_or_else(stopping)?);
        }
        if let Some((order, progress)) = found {
            let (is_own, is_done) = (progress.id == self.query.id, progress.is_done());
            if is_own && progress.count != self.query.count {
                return Err(other_facts(&progress));
            }
            let is_undone = looks_at_facts && self.has_no_facts().await?;
            // While an import is unfinished, an agent may have consumed its facts, and must not get them twice.
            let begins_anew = match self.query.again {
                true => is_done || !is_own || is_undone,
                false => is_done && is_undone,
            };
            self.query.again |= continues_again;
            let earlier = progress.id.clone();
            let is_other_file =
                is_done && self.is_source(move |it, kb| !it.was_of(kb, &earlier)).await?;
            // The same facts were checked before the first of them was written.
            if !begins_anew
                && !is_other_file
                && is_own
                && (is_done && !compares || self.query.check)
            {
                return Ok(());
            }
            if !begins_anew {
                let lacking = self.skip(&progress).await?;
                if is_other_file && self.lacks_key() {
                    return Err(other_file(&progress));
                }
                self.began = progress.index;
                // A program may have changed some imported facts. The import then goes on, and does not undo that.
                self.gone = if compares { lacking } else { 0 };
                if lacking > 0 && is_undone {
                    self.refuse_migrated().await?;
                    return Err(retracted(lacking, &progress));
                }
            }
            inherited = Some(order);
        }
        if !self.has_resumed
            && self.lacks_key()
            && self.is_source(Source::has_changed).await?
            && !self.has_no_facts().await?
        {
            return Err(edited());
        }
        while self.rows.position < self.query.count {
            match self.query.check {
                true if self.guard.is_full() && self.keyed.is_none() => break,
                true if self.guard.is_full() => {
                    let len = self.refuse_equal().await?;
                    self.advance(len);
                }
                true => self.rehearse().await?,
                false => self.write(inherited).await?,
            }
        }
        Ok(())
    }

    /// Whether it refuses what is ambiguous, and its file passes a test.
    async fn is_source(
        &mut self,
        test: impl FnOnce(&Source, &Kb) -> bool + Clone + Send + 'static,
    ) -> Result<bool, ErrorBody> {
        let Some(source) = self.keyed.as_ref().and(self.source.clone()) else { return Ok(false) };
        self.space.read_state(move |state| test(&source, state.kb())).await.ok_or_else(stopping)
    }

    /// Whether it refuses what is ambiguous, and has met a predicate without a unique key.
    fn lacks_key(&self) -> bool {
        self.keyed.as_ref().is_some_and(|keyed| !self.rows.predicates.is_subset(keyed))
    }

    /// Refuses a next row that may be a fact of the space, or another one like it. Returns how many rows it has looked at.
    async fn refuse_equal(&mut self) -> Result<usize, ErrorBody> {
        let rows = self.rows.peek(self.batch_bytes).await?;
        let equal = self.keyed.as_ref().and_then(|keyed| {
            rows.iter().find(|row| row.is_present && !keyed.contains(&row.predicate))
        });
        let (len, equal) = (rows.len(), equal.map(|row| (row.line, row.predicate.clone())));
        let Some((line, of)) = equal else { return Ok(len) };
        // Another request may have begun to add this very file.
        if self.query.check && self.progress().await?.0.is_some_and(|it| it.1.id == self.query.id) {
            self.keyed = None;
            return Ok(len);
        }
        let why = format!(
            "line {line}: the space already has this fact of {of}, which has no unique key: use \
             --only-new if equal rows all count, --missing to skip them, or --update or --replace \
             if the file corrects the facts"
        );
        Err(error(Code::Exists, why))
    }

    /// Whether the predicates of the first rows are empty, as after a `retractall/1`.
    async fn has_no_facts(&mut self) -> Result<bool, ErrorBody> {
        let rows = self.rows.peek(MAX_BYTES).await?;
        let all: BTreeSet<_> = rows.iter().map(|row| row.predicate.clone()).collect();
        let look = self.space.read_state(move |state| {
            all.iter().all(|of| state.kb().predicate(of).is_none_or(|it| it.is_empty()))
        });
        look.await.ok_or_else(stopping)
    }

    /// Returns its progress, and that of the import which a new one would displace.
    async fn progress(&mut self) -> Result<(Option<(i64, Progress)>, Option<i64>), ErrorBody> {
        let (id, starts, from) = (self.query.id.clone(), self.starts.clone(), self.seen);
        let look = self.space.read_state(move |state| {
            (Progress::find(state.kb(), &id, &starts, from), progress::surplus(state.kb()))
        });
        let (found, surplus) = look.await.ok_or_else(stopping)?;
        self.seen = found.as_ref().map_or(from, |(order, _)| *order);
        Ok((found, surplus))
    }

    /// Passes over the facts that are done, which must be those that the progress counts, or else all in the space. Returns
    /// how many are not known to be there.
    async fn skip(&mut self, progress: &Progress) -> Result<u64, ErrorBody> {
        let mut lacking = 0;
        self.has_resumed = true;
        while let left @ 1.. =
            progress.done.min(self.query.count).saturating_sub(self.rows.position)
        {
            let len = self.rows.peek(MAX_BYTES).await?.len();
            lacking += self.rows.pass(left.min(len as u64) as usize);
        }
        let are_present = lacking == 0 && self.rows.present.is_some();
        if are_present || self.rows.hash_with(0) == progress.hash {
            Ok(lacking)
        } else {
            Err(other_facts(progress))
        }
    }

    /// Returns how many of the next rows make a transaction that keeps the invariants.
    async fn admit(&mut self) -> Result<usize, ErrorBody> {
        self.refuse_migrated().await?;
        self.refuse_equal().await?;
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
        self.added += self.rows.pass(len);
    }

    /// Checks the next transaction as if those before it were committed.
    async fn rehearse(&mut self) -> Result<(), ErrorBody> {
        self.rows.peek(self.batch_bytes).await?;
        self.guard = take(&mut self.guard).cover(self.space, &self.rows.predicates).await?;
        self.admit().await.map(|len| self.advance(len))
    }

    /// Commits the next transaction, or finds that another request has. `inherited` is the progress that it began with.
    async fn write(&mut self, inherited: Option<i64>) -> Result<(), ErrorBody> {
        let space = self.space;
        self.rows.peek(self.batch_bytes).await?;
        for _ in 0..MAX_ATTEMPTS {
            // The batch queues behind a swap or a migration of what it writes.
            let mut hold = Hold::new(space).writing(&self.rows.predicates);
            if self.is_contended {
                hold.try_extend(self.guard.reads.clone()).await;
            }
            // In this order, the replica has none of the facts that the progress lacks.
            self.guard = take(&mut self.guard).renew(space, &self.rows.predicates).await?;
            let (found, surplus) = self.progress().await?;
            let (position, id) = (self.rows.position, &self.query.id);
            let (replaced, reads) = match found {
                // The file from before remains known.
                Some((order, it)) if Some(order) == inherited && it.is_done() && it.id != *id => {
                    (surplus, progress::successor_keys())
                }
                Some((order, _)) if Some(order) == inherited => (Some(order), progress::keys(id)),
                Some((order, it)) if it.id == *id && it.done == position => {
                    (Some(order), Vec::new())
                }
                Some((_, it)) if it.id == *id && it.done > position => {
                    drop(hold);
                    return self.skip(&it).await.map(drop);
                }
                _ if position == 0 => (surplus, progress::keys(id)),
                _ => {
                    return Err(error(
                        Code::Exists,
                        "another import of these facts has taken over",
                    ));
                }
            };
            let len = self.admit().await?;
            let draft = self.draft(len, replaced, reads).await?;
            if !self.is_contended && space.reservations().may_have_to_wait(None, &draft) {
                space.give_way(draft.clone()).await;
            }
            match batches::commit(space, draft).await? {
                Batch::Written(_) => {
                    self.is_noted = true;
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
                // The progress lets only one of the attempts commit.
                Batch::Unknown => catch_up(space).await?,
            }
        }
        Err(error(Code::Busy, "the import keeps conflicting with other writers: try again"))
    }

    async fn draft(
        &mut self,
        len: usize,
        replaced: Option<i64>,
        reads: Vec<u64>,
    ) -> Result<Draft, ErrorBody> {
        let rows = &self.rows.peek(self.batch_bytes).await?[..len];
        let mut ops: Vec<_> = rows
            .iter()
            .filter(|row| !row.is_present)
            .map(|row| Op::Assert { end: End::Last, fact: row.fact.clone() })
            .collect();
        if !self.space.levels().wants_spellings() && rows.iter().any(|row| is_spelled(&row.fact)) {
            spellings::normalize(&mut ops);
            self.has_lost_spellings = true;
        }
        let magnitudes = Magnitudes::of(rows);
        let source = self.source.clone().filter(|_| !self.is_noted);
        let notes = self.space.read_state(move |state| {
            let source = source.into_iter().flat_map(|it| it.note(state.kb()));
            source.chain(magnitudes.assertion(state.kb())).collect::<Vec<_>>()
        });
        ops.extend(notes.await.ok_or_else(stopping)?);
        let progress = Progress {
            id: self.query.id.clone(),
            start: self.start.clone(),
            hash: self.rows.hash_with(len),
            done: self.rows.position + len as u64,
            count: self.query.count,
            is_again: self.query.again,
            index: 0,
        };
        let version = self.guard.version;
        ops.extend(replaced.map(progress::retraction));
        ops.push(progress.assertion());
        ops.extend(self.guard.is_needed().then(|| invariant::checked(version)));
        let reads = self.guard.reads.union(&reads.into_iter().collect()).copied().collect();
        Ok(Draft { version, reads, ops })
    }
}

/// Returns the predicates of which no two facts can be equal. A unique key ignores facts that have `null` in it.
fn keyed(kb: &Kb) -> BTreeSet<Indicator> {
    let relations = in_space(kb).into_iter().map(|(_, relation)| relation).filter(|it| {
        let is_required = |n: &usize| !matches!(it.record.columns[*n].kind, Type::Optional(_));
        it.unique.iter().any(|key| key.iter().all(is_required))
    });
    relations.map(|it| predicate(&it)).collect()
}

fn edited() -> ErrorBody {
    let why = "a file of this name was imported with other rows: use --update or --replace if this \
         one corrects it, --only-new to add all its rows, or --missing to add those that the space \
         lacks";
    error(Code::Exists, why)
}

fn other_file(Progress { count, .. }: &Progress) -> ErrorBody {
    let why = format!(
        "another file with {count} facts was imported, and this one begins with the same rows: \
         use --only-new if it is that file, or --again if its rows all count"
    );
    error(Code::Exists, why)
}

fn other_facts(progress @ Progress { done, count, .. }: &Progress) -> ErrorBody {
    let why = match progress.is_done() {
        true => format!(
            "a file that began like this one was imported, but this file does not start with all \
             its {count} facts, so some would be duplicated: use --replace or --update to change \
             the facts, or --again to add all"
        ),
        false => format!(
            "an import that began like this one has added {done} of its {count} facts, which \
             differ from this file's: finish that import with its own file, or use --replace, or \
             retract its facts and use --again"
        ),
    };
    error(Code::Exists, why)
}

fn retracted(lacking: u64, Progress { done, .. }: &Progress) -> ErrorBody {
    let why = format!(
        "of the {done} facts that were imported before, the space no longer has {lacking}: use \
         --replace or --update to bring them back, --only-new to go on without them, or --again \
         to add all"
    );
    error(Code::Exists, why)
}
