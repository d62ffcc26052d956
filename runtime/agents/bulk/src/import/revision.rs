//! Replaces or updates facts in one step.
//!
//! A small [difference](super::difference) is one transaction. For a large one, all facts that the predicates are to have go
//! to the scratch stage, and one exchange puts them in place. That restarts the engines of the space.

use super::difference::{Difference, Key};
use super::magnitudes::Magnitudes;
use super::notes::note;
use super::rows::Rows;
use super::sources::Source;
use super::{present, shapes};
use crate::staging::batches::{self, Batch, MAX_BYTES, MAX_FACTS};
use crate::staging::scratch::{self, Sweep};
use crate::staging::{
    self, Guard, Hold, Old, Plan, Row, Stage, Unexchanged, Watch, blocking, disturbed,
};
use crate::subjects::declare_subjects;
use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};
use std::future::ready;
use std::sync::Arc;
use synod_api::stopping;
use synod_api::{Code, ErrorBody, ImportMode, ImportQuery, ImportedFacts, error};
use synod_core::command::{Exchange, MAX_DECLARATIONS, Op};
use synod_core::invariant;
use synod_core::kb::{End, Indicator, key};
use synod_core::migration::marks;
use synod_core::subject::FORGOTTEN;
use synod_programs::schema;
use synod_remote::Peers;
use synod_space::Space;
use synod_space::newest::catch_up;
use synod_store::past::is_bookkeeping;
use synod_term::{shape, spelling};

/// The most memory that the rows take. They are all here before any writer has to wait.
const MAX_ROW_BYTES: u64 = 4 << 30;
/// The most writes of a difference that is one transaction, and the size of their facts.
const MAX_DIRECT_WRITES: usize = 20_000;
const MAX_DIRECT_BYTES: usize = 1 << 20;
/// How often the difference is computed, if facts are written in spite of the hold.
const MAX_ATTEMPTS: usize = 10;

/// Makes the facts agree with the rows.
pub(super) async fn revise(
    peers: &Peers,
    space: &Space,
    query: &ImportQuery,
    mut rows: Rows,
) -> Result<ImportedFacts, ErrorBody> {
    let began = space.feed().applied();
    rows.predicates.extend(query.predicate.as_deref().map(predicate_in).transpose()?);
    let (all, has_lost_spellings) = receive(space, &mut rows).await?;
    let (predicates, is_check) = (&rows.predicates, query.check);
    let key = key_of(space, query, predicates).await?.map(Arc::new);
    let magnitudes = Magnitudes::of(all.values().flatten());
    // Without an id, so that a file which is revised each day is noted once.
    let source =
        query.file.as_ref().zip(predicates.first()).map(|(it, of)| Source::new(it, of, ""));
    if !is_check {
        note(space, move |kb| Vec::from_iter(magnitudes.assertion(kb))).await?;
    }
    let hold = scratch::hold(space).writing(predicates);
    let mut revision =
        Revision { peers, space, predicates, rows: Arc::new(all), key, began, is_check, hold };
    let mut attempts = 1;
    let done = loop {
        match revision.attempt().await {
            Err(why) if why.code == Code::Busy && attempts < MAX_ATTEMPTS => attempts += 1,
            ended => break ended?,
        }
    };
    drop(revision);
    if let Some(source) = source.filter(|_| !is_check) {
        note(space, move |kb| source.note(kb)).await?;
    }
    let warnings = shapes::warnings(space, predicates, has_lost_spellings).await?;
    let index = space.feed().applied();
    Ok(ImportedFacts { added: done.added, skipped: 0, index, warnings, revised: Some(done.counts) })
}

fn predicate_in(text: &str) -> Result<Indicator, ErrorBody> {
    let of =
        text.rsplit_once('/').and_then(|(name, n)| Some(Indicator::new(name, n.parse().ok()?)));
    let wrong = || {
        error(
            Code::BadRequest,
            format!(
                "invalid predicate {text:?}: give NAME/ARITY of a predicate that is not internal \
                 to Synod"
            ),
        )
    };
    of.filter(|of| !is_bookkeeping(of)).ok_or_else(wrong)
}

async fn key_of(
    space: &Space,
    query: &ImportQuery,
    predicates: &BTreeSet<Indicator>,
) -> Result<Option<Key>, ErrorBody> {
    let of = match (query.mode, predicates.first(), predicates.len()) {
        (ImportMode::Update, Some(of), 1) => of.clone(),
        (ImportMode::Replace, _, 1..=MAX_DECLARATIONS) => return Ok(None),
        _ => {
            let why = format!(
                "an update takes facts of one predicate, and a replacement takes facts of 1 to \
                 {MAX_DECLARATIONS} predicates"
            );
            return Err(error(Code::BadRequest, why));
        }
    };
    let argument = |it: &str| it.parse().ok().filter(|n| (1..=of.arity as usize).contains(n));
    let arguments = query.key.as_ref().and_then(|it| it.split(',').map(argument).collect());
    let wrong = || {
        error(Code::BadRequest, format!("key must list argument positions of {of}, such as 1,2"))
    };
    let arguments = arguments.ok_or_else(wrong)?;
    let look = space.read_state(move |state| schema::columns_of(state.kb(), &of));
    let record_type = look.await.ok_or_else(stopping)?;
    Ok(Some(Key { arguments, record_type, keeps_spellings: space.levels().wants_spellings() }))
}

type ByPredicate = BTreeMap<Indicator, Vec<Row>>;

/// Returns all rows as the space would store them, and whether one has lost its spelling by that.
async fn receive(space: &Space, rows: &mut Rows) -> Result<(ByPredicate, bool), ErrorBody> {
    let (mut all, mut bytes, mut has_lost) = (ByPredicate::new(), 0, false);
    let keeps_spellings = space.levels().wants_spellings();
    while let next @ [_, ..] = rows.peek(MAX_BYTES).await? {
        for mut row in next.iter().cloned() {
            if !keeps_spellings && spelling::is_spelled(&row.fact) {
                spelling::normalize(&mut row.fact);
                has_lost = true;
            }
            bytes += (size_of::<Row>() + row.fact.len()) as u64;
            all.entry(row.predicate.clone()).or_default().push(row);
        }
        if bytes > MAX_ROW_BYTES {
            let why = format!(
                "a replacement or update takes at most {} GiB of facts: import them in parts",
                MAX_ROW_BYTES >> 30
            );
            return Err(error(Code::TooLarge, why));
        }
        let len = next.len();
        rows.pass(len);
    }
    Ok((all, has_lost))
}

struct Revision<'a> {
    peers: &'a Peers,
    space: &'a Space,
    predicates: &'a BTreeSet<Indicator>,
    rows: Arc<ByPredicate>,
    /// `None` for a replacement.
    key: Option<Arc<Key>>,
    /// The index of the space when the request came.
    began: u64,
    is_check: bool,
    hold: Hold,
}

impl Revision<'_> {
    /// Fails with [`Code::Busy`] if something has changed on which the difference depends.
    async fn attempt(&mut self) -> Result<Arc<Difference>, ErrorBody> {
        let (space, mut watched) = (self.space, self.predicates.clone());
        // A stage must not bring back the facts of a forgotten subject, nor those from before a migration.
        watched.extend(self.predicates.iter().map(marks).chain([Indicator::new(FORGOTTEN, 1)]));
        if !self.is_check {
            let keys: Vec<_> = watched.iter().map(|of| key::whole(of).0).collect();
            self.hold.extend(keys).await?;
        }
        catch_up(space).await?;
        let watch = Watch::since(space, watched.clone(), space.feed().applied())
            .await?
            .map_err(disturbed)?;
        self.refuse_migrated().await?;
        let mut guard = Guard::default().cover(space, self.predicates).await?;
        let difference = Arc::new(self.difference().await?);
        let it = Arc::clone(&difference);
        let checked =
            blocking(move || guard.admit_whole(&it.retracted, &it.asserted).map(|()| guard))
                .await?;
        // A violation may be that of facts from two moments.
        if checked.is_err() {
            watch.confirm(space).await?;
        }
        let (guard, is_same) =
            (checked?, difference.retracted.is_empty() && difference.asserted.is_empty());
        if self.is_check || is_same || self.transact(&watch, guard, &difference).await? {
            return Ok(difference);
        }
        let _sweep = Sweep(space.clone());
        let with_stage = scratch::take(space, watched).await?;
        watch.confirm(space).await?;
        self.exchange(&with_stage, &difference).await.map(|()| difference)
    }

    async fn refuse_migrated(&self) -> Result<(), ErrorBody> {
        let (rows, began) = (Arc::clone(&self.rows), self.began);
        let look = self.space.read_state(move |state| {
            rows.iter().find_map(|(of, rows)| {
                shapes::replaced(state, of, rows[0].line)
                    .or_else(|| shapes::migrated_since(state, of, began))
            })
        });
        look.await.ok_or_else(stopping)?.map_or(Ok(()), |why| Err(error(Code::BadRequest, why)))
    }

    async fn difference(&self) -> Result<Difference, ErrorBody> {
        let mut difference = Difference::default();
        for of in self.predicates {
            let add = |all: &mut Vec<_>, order, fact| all.push((order, fact));
            let old = present::fold(self.space, of, add).await?;
            let (of, rows, key) = (of.clone(), Arc::clone(&self.rows), self.key.clone());
            let compare = move || {
                let old =
                    old.into_iter().map(|(order, fact)| Old { predicate: of.clone(), order, fact });
                let rows = rows.get(&of).map_or(&[][..], Vec::as_slice);
                match key {
                    Some(key) => difference.update(old.collect(), rows, &key)?,
                    None => difference.replace(old.collect(), rows),
                }
                Ok(difference)
            };
            difference =
                blocking(compare).await?.map_err(|why: String| error(Code::Refused, why))?;
        }
        Ok(difference)
    }

    /// Commits a difference as one transaction. Returns false if it is too large for that.
    async fn transact(
        &mut self,
        watch: &Watch,
        guard: Guard,
        difference: &Difference,
    ) -> Result<bool, ErrorBody> {
        let Difference { retracted, asserted, .. } = difference;
        let sizes =
            retracted.iter().map(|it| it.fact.len()).chain(asserted.iter().map(|it| it.fact.len()));
        if retracted.len() + asserted.len() > MAX_DIRECT_WRITES
            || sizes.sum::<usize>() > MAX_DIRECT_BYTES
        {
            return Ok(false);
        }
        let mut ops = Vec::new();
        ops.extend(
            retracted
                .iter()
                .map(|it| Op::Retract { predicate: it.predicate.clone(), order: it.order }),
        );
        ops.extend(asserted.iter().map(|it| Op::Assert { end: End::Last, fact: it.fact.clone() }));
        ops.extend(guard.is_needed().then(|| invariant::checked(guard.version)));
        // By its reads, a rebuild also tells this transaction from one that only seals facts.
        let mut draft = watch.draft(self.space, ops).await?.map_err(disturbed)?;
        draft.version = guard.version;
        draft.reads = guard.reads.union(&draft.reads.into_iter().collect()).copied().collect();
        match batches::commit(self.space, draft).await? {
            Batch::TooLarge => Ok(false),
            Batch::Conflict | Batch::Postponed => {
                self.hold.try_extend(guard.reads).await;
                Err(disturbed("facts"))
            }
            ended => ended.index().map(|_| true),
        }
    }

    async fn exchange(&mut self, watch: &Watch, difference: &Difference) -> Result<(), ErrorBody> {
        let (space, stage) = (self.space, Stage::scratch());
        let known: Vec<_> = self.predicates.iter().cloned().collect();
        let sealed = stage.subjects(space, &known);
        declare_subjects(self.peers, space, &sealed).await.map_err(|e| e.body())?;
        let staged = |of: &Indicator, fact: &Bytes| {
            let fact = shape::renamed(fact, &stage.name(&of.name)).unwrap_or_default();
            Op::Assert { end: End::Last, fact: fact.into() }
        };
        for part in difference.kept.chunks(MAX_FACTS) {
            let ops: Vec<_> = part.iter().map(|it| staged(&it.predicate, &it.fact)).collect();
            batches::write(space, watch, &ops).await?;
        }
        for part in difference.asserted.chunks(MAX_FACTS) {
            let ops: Vec<_> = part.iter().map(|it| staged(&it.predicate, &it.fact)).collect();
            batches::write(space, watch, &ops).await?;
        }
        if stage.subjects(space, &known) != sealed {
            return Err(disturbed("declarations of subjects"));
        }
        let unchecked = Exchange::of_import(known.iter().map(|of| stage.pair(of)).collect());
        let plan = Plan { unchecked, invariants: Vec::new(), ops: Vec::new() };
        match staging::exchange(space, &mut self.hold, watch, || ready(Ok(plan.clone()))).await {
            Ok(index) => {
                space.wait_for_index(index).await;
                Ok(())
            }
            Err(
                Unexchanged::Overtaken(why) | Unexchanged::Invalid(why) | Unexchanged::Failed(why),
            ) => Err(why),
            Err(Unexchanged::Refused(why)) => Err(error(Code::Refused, why.to_string())),
        }
    }
}
