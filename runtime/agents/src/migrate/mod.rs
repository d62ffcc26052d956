//! Applies the migrations of a program before it is claimed.
//!
//! All facts that the changed predicates are to have are written to the [stage], and one exchange puts them in place. Nothing
//! that anybody reads changes before that command, so an attempt may end anywhere, and keeps no state on its node.

mod rules;
mod stage;

use crate::context::{AgentHandle, Context};
use crate::dialects::invariants_of;
use crate::invariants::{self, Check};
use crate::load::subjects::declare_subjects;
use crate::program::{Loaded, shapes};
use crate::stopping;
use bytes::Bytes;
use rules::{Item, Rules};
use stage::{Stage, Stop, disturbed};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};
use synod_api::{Code, ErrorBody, error};
use synod_core::apply::{Outcome, Refusal};
use synod_core::command::{Claim, Command, Exchange, Op};
use synod_core::kb::{End, Indicator, key};
use synod_core::migration::{Migration, STAGED, is_same_agent, marks, staged};
use synod_core::subject::FORGOTTEN;
use synod_prolog::frame::Declaration;
use synod_space::{Ended, NotProposed, Reserved, Space, proposal_error, unknown_outcome};
use synod_term::Term;

/// How often a migration begins, if its facts are written meanwhile or the space has no leader.
const MAX_ATTEMPTS: usize = 5;
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);

/// Makes the facts fit the program of a claim. Returns whether migrations were due.
pub(crate) async fn prepare(
    context: &Arc<Context>,
    handle: &AgentHandle,
    claim: &Claim,
    loaded: &Loaded,
) -> Result<bool, ErrorBody> {
    let space = &handle.space;
    let _sweep = Sweep(space.clone());
    if shapes::due(space, loaded).await?.is_empty() {
        return Ok(false);
    }
    invariants::second_level(space, "migrations").await?;
    let reserved = space.reservation().ok_or_else(stopping)?;
    let watched = [Indicator::new(FORGOTTEN, 1)].into();
    let mut run = Run { context, handle, claim, loaded, reserved, watched };
    handle.side_engines.is_migrating.store(true, Ordering::Relaxed);
    let ended = tokio::select! {
        ended = run.attempts() => ended,
        () = context.wait_for_stop() => Err(stopping()),
    };
    handle.side_engines.is_migrating.store(ended.is_ok(), Ordering::Relaxed);
    ended.map(|()| true)
}

/// Runs the rules of due migrations on all facts, and writes nothing. The error is why the migrations would be refused.
pub(crate) async fn rehearse(
    context: &Arc<Context>,
    handle: &AgentHandle,
    loaded: &Loaded,
    due: &[Migration],
) -> Result<(), ErrorBody> {
    let (space, mut rules) = (&handle.space, Rules::new(context, handle, loaded));
    check_others(space, &handle.definition.name, due).await?;
    let sources: BTreeSet<_> = due.iter().map(|it| it.from.clone()).collect();
    space.subjects().check_readable(&sources).map_err(|why| why.body())?;
    for of in &sources {
        let mut facts = stage::read(space, of, None).await?;
        while let Some(&(last, ..)) = facts.last() {
            let applied = rules.apply(due, |_: &Indicator| true, opened(space, of, facts)?).await;
            if let Err(Stop::Again(why) | Stop::Failed(why)) = applied {
                return Err(why);
            }
            facts = stage::read(space, of, Some(last)).await?;
        }
    }
    Ok(())
}

/// Has the stage cleared, also after a migration that is cancelled.
struct Sweep(Space);

impl Drop for Sweep {
    fn drop(&mut self) {
        if let Ok(runtime) = tokio::runtime::Handle::try_current() {
            runtime.spawn(stage::sweep(self.0.clone()));
        }
    }
}

struct Run<'a> {
    context: &'a Arc<Context>,
    handle: &'a AgentHandle,
    claim: &'a Claim,
    loaded: &'a Loaded,
    reserved: Reserved,
    /// The predicates on which the new facts depend.
    watched: BTreeSet<Indicator>,
}

impl Run<'_> {
    async fn attempts(&mut self) -> Result<(), ErrorBody> {
        let mut attempts = 1;
        loop {
            let due = self.due().await?;
            if due.is_empty() {
                return Ok(());
            }
            self.watched.extend(
                due.iter().flat_map(|it| it.predicates().cloned().chain([marks(&it.from)])),
            );
            match self.attempt(&due).await {
                Ok(()) => {}
                Err(Stop::Reads(read)) => self.watched.extend(read),
                Err(Stop::Again(why)) if attempts < MAX_ATTEMPTS => {
                    self.log(&format!("restarting the migration: {}", why.message));
                    attempts += 1;
                }
                // What was refused may be a second copy of the exchange.
                Err(_) if self.due().await?.is_empty() => return Ok(()),
                Err(Stop::Again(why) | Stop::Failed(why)) => return Err(why),
            }
        }
    }

    async fn due(&self) -> Result<Vec<Migration>, ErrorBody> {
        shapes::due(&self.handle.space, self.loaded).await
    }

    /// Applies migrations, unless another instance was first.
    async fn attempt(&self, due: &[Migration]) -> Result<(), Stop> {
        check_others(&self.handle.space, &self.claim.agent, due).await?;
        self.reserve(&[]).await?;
        if self.due().await? != due {
            return Ok(());
        }
        let stage = Stage::take(&self.handle.space, self.watched.clone()).await?;
        // Only from here on would a new mark be noticed.
        if self.due().await? != due {
            return Ok(());
        }
        let (steps, changed) = with_facts(due, &stage);
        self.seal_alike(&steps, &changed).await?;
        let (old, new) = self.fill(&stage, &steps, &changed).await?;
        check_others(&self.handle.space, &self.claim.agent, due).await?;
        let index = self.exchange(&stage, due, &changed).await?;
        let names = due.iter().map(|it| &*it.name).collect::<Vec<_>>().join(", ");
        self.log(&format!("migrated by {names} at index {index}: {old} facts have become {new}"));
        Ok(())
    }

    /// Has those wait who would write what is watched, or further keys.
    async fn reserve(&self, further: &[u64]) -> Result<(), ErrorBody> {
        let keys = self.watched.iter().map(|of| key::whole(of).0).chain(further.iter().copied());
        let wanted = stage::wanted(keys);
        if self.reserved.wait_for_turn(&wanted).await {
            return Ok(());
        }
        self.handle.space.check_writes().map_err(|why| why.body())?;
        Err(proposal_error(&NotProposed::NoQuorum))
    }

    /// Has facts sealed on the stage as they are in their place.
    async fn seal_alike(
        &self,
        steps: &[Migration],
        changed: &[Indicator],
    ) -> Result<(), ErrorBody> {
        let space = &self.handle.space;
        space.subjects().check_readable(&self.watched).map_err(|why| why.body())?;
        let declared = space.subjects().declared();
        // What lies between two migrations of a chain is never stored.
        let mut private: BTreeSet<_> =
            changed.iter().filter(|of| declared.arguments(of).is_some()).collect();
        for step in steps {
            if private.remove(&step.from) {
                private.extend(&step.to);
            }
        }
        if let Some(of) = private.iter().find(|of| declared.arguments(of).is_none()) {
            let text = format!(
                "nothing is migrated, because encrypted facts would be written to the log \
                 permanently in clear text: declare which argument names a subject with `:- \
                 replicated({of}+subject(N)).`"
            );
            return Err(error(Code::Refused, text));
        }
        let sealed = changed.iter().filter_map(|of| {
            let keys = declared.arguments(of)?.to_vec();
            Some(Declaration { name: staged(of).name.to_string(), arity: of.arity, keys })
        });
        let sealed: Vec<_> = sealed.collect();
        declare_subjects(self.context, space, &sealed).await.map(drop).map_err(|e| e.body())
    }

    /// Writes the next facts of the changed predicates to the stage. Returns how many they have, and will have.
    async fn fill(
        &self,
        stage: &Stage<'_>,
        steps: &[Migration],
        changed: &[Indicator],
    ) -> Result<(usize, usize), Stop> {
        let (space, is_watched) = (&self.handle.space, |of: &Indicator| stage.count(of).is_some());
        let mut rules = Rules::new(self.context, self.handle, self.loaded);
        let total: usize = changed.iter().filter_map(|of| stage.count(of)).sum();
        let (mut old, mut new, mut ops, mut next_line) = (0, 0, Vec::new(), Instant::now());
        for of in changed {
            let mut facts = stage::read(space, of, None).await?;
            while let Some(&(last, ..)) = facts.last() {
                if Instant::now() >= next_line {
                    self.log(&format!("migrating: {old} of {total} facts"));
                    next_line = Instant::now() + PROGRESS_INTERVAL;
                }
                old += facts.len();
                let items = opened(space, of, facts)?;
                let (written, made) =
                    tokio::join!(stage.write(&ops), rules.apply(steps, is_watched, items));
                written?;
                ops = made?.into_iter().map(assertion).collect::<Result<_, _>>()?;
                new += ops.len();
                facts = stage::read(space, of, Some(last)).await?;
            }
        }
        stage.write(&ops).await?;
        Ok((old, new))
    }

    /// Puts the staged facts in place, with the program's invariants. Returns the index.
    async fn exchange(
        &self,
        stage: &Stage<'_>,
        due: &[Migration],
        changed: &[Indicator],
    ) -> Result<u64, ErrorBody> {
        let (space, agent) = (&self.handle.space, (self.claim.agent.clone(), self.claim.after));
        let predicates: Vec<_> = changed.iter().map(|of| (of.clone(), staged(of))).collect();
        let unchecked = Exchange { agent: agent.clone(), with: agent, predicates, checked: None };
        let own = invariants_of(space, &self.claim.agent, &self.loaded.invariants).await?;
        let marks: Vec<_> =
            due.iter().map(|it| Op::Assert { end: End::Last, fact: it.mark("") }).collect();
        for _ in 0..invariants::MAX_ATTEMPTS {
            let mut draft = stage.draft(marks.clone()).await?;
            draft.reads.push(key::whole(&synod_core::invariant::predicate()).0);
            let checked = Check::within_reservation(space).of_exchange(&unchecked, &own).await;
            let checked = checked.map_err(|why| ErrorBody {
                message: format!("nothing is migrated: afterwards {}", why.message),
                ..why
            });
            if let Some(checked) = checked? {
                draft.reads.extend(checked.reads);
                draft.ops.extend(checked.ops);
            }
            draft.reads.sort_unstable();
            draft.reads.dedup();
            let reads = draft.reads.clone();
            let command = Command::Exchange(Exchange { checked: Some(draft), ..unchecked.clone() });
            match space.commit(&command).await.ok_or_else(unknown_outcome)? {
                Ended::Applied(Outcome::Committed(index)) => return Ok(index),
                Ended::Applied(Outcome::Refused(_, Refusal::Conflict(_) | Refusal::TooOld)) => {
                    self.reserve(&reads).await?
                }
                Ended::Applied(Outcome::Refused(_, why)) => {
                    return Err(error(
                        Code::NotClaimed,
                        format!("the migration is refused: {why}"),
                    ));
                }
                Ended::NotProposed(why) => return Err(proposal_error(&why)),
            }
        }
        Err(disturbed("what invariants read"))
    }

    fn log(&self, text: &str) {
        self.handle.log.line("info", text);
    }
}

/// Refuses to take the facts from under another agent, which could not go on.
async fn check_others(space: &Space, agent: &str, due: &[Migration]) -> Result<(), ErrorBody> {
    let (own, due) = (agent.to_owned(), due.to_vec());
    let look = space.read_state(move |state| {
        let mut others = state.agents().iter().filter(|(name, _)| !is_same_agent(name, &own));
        others.find_map(|(name, other)| {
            let it =
                due.iter().find(|it| other.declared.iter().any(|of| of.predicate == it.from))?;
            Some(format!(
                "nothing is migrated, because the agent {name} on node {} also uses {}: stop \
                 that agent, and restart it after the migration with a program for the new \
                 facts; its events stay queued",
                other.holder.as_ref()?,
                it.from
            ))
        })
    });
    look.await.ok_or_else(stopping)?.map_or(Ok(()), |text| Err(error(Code::Refused, text)))
}

/// Returns stored facts of a predicate as the rules get them. No program sees a fact of a forgotten subject.
fn opened(
    space: &Space,
    of: &Indicator,
    facts: Vec<(i64, u64, Bytes)>,
) -> Result<Vec<Item>, ErrorBody> {
    let subjects = space.subjects();
    let is_sealed = subjects.declared().arguments(of).is_some();
    let open = |(_, index, stored): (i64, u64, Bytes)| {
        let fact = Term::decode_spelled(&subjects.open_term(&stored).of(&stored)?);
        Some(fact.map(|fact| Item { fact, index, is_sealed }).map_err(|e| unfit(index, e)))
    };
    facts.into_iter().filter_map(open).collect()
}

/// Returns the migrations that facts reach, and the predicates that they change. Those that only gain facts are first, so that
/// the facts which they have stay in front.
fn with_facts(due: &[Migration], stage: &Stage<'_>) -> (Vec<Migration>, Vec<Indicator>) {
    let (mut steps, mut changed) = (Vec::new(), Vec::new());
    for it in due {
        if stage.count(&it.from) > Some(0) || changed.contains(&it.from) {
            steps.push(it.clone());
            for of in it.predicates() {
                if !changed.contains(of) {
                    changed.push(of.clone());
                }
            }
        }
    }
    changed.sort_by_key(|of| steps.iter().any(|it| it.from == *of));
    (steps, changed)
}

fn assertion(Item { mut fact, index, .. }: Item) -> Result<Op, ErrorBody> {
    if let Term::Atom(name) | Term::Compound(name, _) = &mut fact {
        *name = format!("{STAGED}{name}").into();
    }
    Ok(Op::Assert { end: End::Last, fact: fact.encode().map_err(|e| unfit(index, e))?.into() })
}

fn unfit(index: u64, why: impl std::fmt::Display) -> ErrorBody {
    error(
        Code::Refused,
        format!("nothing is migrated, because of a fact from index {index}: {why}"),
    )
}
