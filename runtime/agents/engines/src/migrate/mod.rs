//! Applies the migrations of a program before it is claimed.
//!
//! All facts that the changed predicates are to have are written to the [scratch] stage, and one exchange puts them in place. Nothing
//! that anybody reads changes before that command, so an attempt may end anywhere, and keeps no state on its node.

pub mod notes;
pub mod past_writes;
mod rules;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use rules::{Item, Rules, Stop};
use std::collections::BTreeSet;
use std::future::ready;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};
use synod_api::stopping;
use synod_api::{Code, ErrorBody, error};
use synod_bulk::staging;
use synod_bulk::staging::scratch;
use synod_bulk::staging::scratch::Sweep;
use synod_bulk::staging::{Hold, Plan, Stage, Unexchanged, Watch, batches};
use synod_bulk::subjects::declare_subjects;
use synod_context::{AgentHandle, Context};
use synod_core::command::{Claim, Exchange, Op};
use synod_core::kb::{End, Indicator, key};
use synod_core::migration::{Migration, is_same_agent, marks};
use synod_core::subject::FORGOTTEN;
use synod_programs::dialects::invariants_of;
use synod_programs::{Loaded, shapes};
use synod_space::Space;
use synod_space::newest::catch_up;
use synod_term::Term;

/// How often a migration begins, if its facts are written meanwhile or the space has no leader.
const MAX_ATTEMPTS: usize = 5;
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);

/// Makes the facts fit the program of a claim. Returns whether migrations were due.
pub fn prepare<'a>(
    context: &'a Arc<Context>,
    handle: &'a AgentHandle,
    claim: &'a Claim,
    loaded: &'a Loaded,
) -> BoxFuture<'a, Result<bool, ErrorBody>> {
    Box::pin(async move {
        let space = &handle.space;
        let _sweep = Sweep(space.clone());
        if shapes::due(space, loaded).await?.is_empty() {
            return Ok(false);
        }
        catch_up(space).await?;
        let watched = [Indicator::new(FORGOTTEN, 1)].into();
        let mut run = Run { context, handle, claim, loaded, hold: scratch::hold(space), watched };
        handle.side_engines.is_migrating.store(true, Ordering::Relaxed);
        let ended = tokio::select! {
            ended = run.attempts() => ended,
            () = context.wait_for_stop() => Err(stopping()),
        };
        handle.side_engines.is_migrating.store(ended.is_ok(), Ordering::Relaxed);
        ended.map(|()| true)
    })
}

/// Runs the rules of due migrations on all facts, and writes nothing. The error is why the migrations would be refused.
pub fn rehearse<'a>(
    context: &'a Arc<Context>,
    handle: &'a AgentHandle,
    loaded: &'a Loaded,
    due: &'a [Migration],
) -> BoxFuture<'a, Result<(), ErrorBody>> {
    Box::pin(async move {
        let (space, mut rules) = (&handle.space, Rules::new(context, handle, loaded));
        check_others(space, &handle.definition.name, due).await?;
        let sources: BTreeSet<_> = due.iter().map(|it| it.from.clone()).collect();
        space.subjects().check_readable(&sources).map_err(|why| why.body())?;
        for of in &sources {
            let mut facts = batches::read(space, of, None).await?;
            while let Some(&(last, ..)) = facts.last() {
                let applied =
                    rules.apply(due, |_: &Indicator| true, opened(space, of, facts)?).await;
                if let Err(Stop::Again(why) | Stop::Failed(why)) = applied {
                    return Err(why);
                }
                facts = batches::read(space, of, Some(last)).await?;
            }
        }
        Ok(())
    })
}

struct Run<'a> {
    context: &'a Arc<Context>,
    handle: &'a AgentHandle,
    claim: &'a Claim,
    loaded: &'a Loaded,
    hold: Hold,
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
    async fn attempt(&mut self, due: &[Migration]) -> Result<(), Stop> {
        check_others(&self.handle.space, &self.claim.agent, due).await?;
        let keys: Vec<_> = self.watched.iter().map(|of| key::whole(of).0).collect();
        self.hold.extend(keys).await?;
        if self.due().await? != due {
            return Ok(());
        }
        let watch = scratch::take(&self.handle.space, self.watched.clone()).await?;
        // Only from here on would a new mark be noticed.
        if self.due().await? != due {
            return Ok(());
        }
        let (steps, changed) = with_facts(due, &watch);
        self.seal_alike(&steps, &changed).await?;
        let (old, new) = self.fill(&watch, &steps, &changed).await?;
        check_others(&self.handle.space, &self.claim.agent, due).await?;
        let index = self.exchange(&watch, due, &changed).await?;
        let names = due.iter().map(|it| &*it.name).collect::<Vec<_>>().join(", ");
        self.log(&format!("migrated by {names} at index {index}: {old} facts have become {new}"));
        Ok(())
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
        let sealed = Stage::scratch().subjects(space, changed);
        declare_subjects(&self.context.peers, space, &sealed).await.map(drop).map_err(|e| e.body())
    }

    /// Writes the next facts of the changed predicates to the stage. Returns how many they have, and will have.
    async fn fill(
        &self,
        watch: &Watch,
        steps: &[Migration],
        changed: &[Indicator],
    ) -> Result<(usize, usize), Stop> {
        let (space, is_watched) = (&self.handle.space, |of: &Indicator| watch.count(of).is_some());
        let mut rules = Rules::new(self.context, self.handle, self.loaded);
        let stage = Stage::scratch();
        let total: usize = changed.iter().filter_map(|of| watch.count(of)).sum();
        let (mut old, mut new, mut ops, mut next_line) = (0, 0, Vec::new(), Instant::now());
        for of in changed {
            let mut facts = batches::read(space, of, None).await?;
            while let Some(&(last, ..)) = facts.last() {
                if Instant::now() >= next_line {
                    self.log(&format!("migrating: {old} of {total} facts"));
                    next_line = Instant::now() + PROGRESS_INTERVAL;
                }
                old += facts.len();
                let items = opened(space, of, facts)?;
                let (written, made) = tokio::join!(
                    batches::write(space, watch, &ops),
                    rules.apply(steps, is_watched, items)
                );
                written?;
                ops =
                    made?.into_iter().map(|it| assertion(&stage, it)).collect::<Result<_, _>>()?;
                new += ops.len();
                facts = batches::read(space, of, Some(last)).await?;
            }
        }
        batches::write(space, watch, &ops).await?;
        Ok((old, new))
    }

    /// Puts the staged facts in place, with the program's invariants. Returns the index.
    async fn exchange(
        &mut self,
        watch: &Watch,
        due: &[Migration],
        changed: &[Indicator],
    ) -> Result<u64, ErrorBody> {
        let (space, agent) = (&self.handle.space, (self.claim.agent.clone(), self.claim.after));
        let predicates = changed.iter().map(|of| Stage::scratch().pair(of)).collect();
        let plan = Plan {
            unchecked: Exchange { agent: agent.clone(), with: agent, predicates, checked: None },
            invariants: invariants_of(&self.claim.agent, &self.loaded.invariants),
            ops: due.iter().map(|it| Op::Assert { end: End::Last, fact: it.mark("") }).collect(),
        };
        let exchanged = staging::exchange(space, &mut self.hold, watch, || ready(Ok(plan.clone())));
        exchanged.await.map_err(|why| match why {
            Unexchanged::Overtaken(why) | Unexchanged::Failed(why) => why,
            Unexchanged::Invalid(why) => ErrorBody {
                message: format!("nothing is migrated: afterwards {}", why.message),
                ..why
            },
            Unexchanged::Refused(why) => {
                error(Code::NotClaimed, format!("the migration is refused: {why}"))
            }
        })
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
fn with_facts(due: &[Migration], watch: &Watch) -> (Vec<Migration>, Vec<Indicator>) {
    let (mut steps, mut changed) = (Vec::new(), Vec::new());
    for it in due {
        if watch.count(&it.from) > Some(0) || changed.contains(&it.from) {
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

fn assertion(stage: &Stage, Item { mut fact, index, .. }: Item) -> Result<Op, ErrorBody> {
    if let Term::Atom(name) | Term::Compound(name, _) = &mut fact {
        *name = stage.name(name).into();
    }
    Ok(Op::Assert { end: End::Last, fact: fact.encode().map_err(|e| unfit(index, e))?.into() })
}

fn unfit(index: u64, why: impl std::fmt::Display) -> ErrorBody {
    error(
        Code::Refused,
        format!("nothing is migrated, because of a fact from index {index}: {why}"),
    )
}
