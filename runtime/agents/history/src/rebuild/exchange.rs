//! The exchange of an agent and its rebuild. The space exchanges their facts, and this node which program each has. A file
//! says that both are to happen, so that a node that ends between them finishes the exchange when it starts.

use super::agenda;
use super::deployed::{self, VersionSwap};
use super::loaded_files::LoadedFiles;
use super::predicates::{pairs, replaced, shared_by};
use super::previous::save_previous;
use super::standstill::{self, Standstill};
use futures_util::future::BoxFuture;
use serde::{Deserialize, Serialize};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use synod_api::hex::hex;
use synod_api::stopping;
use synod_api::{AgentOptions, Code, ErrorBody, error};
use synod_bulk::staging;
use synod_bulk::staging::{Hold, Plan, Stage, Unexchanged, Watch};
use synod_bulk::subjects::declare_subjects;
use synod_context::{AgentHandle, Context};
use synod_core::command::Exchange;
use synod_core::transaction::Draft;
use synod_programs::definition::Definition;
use synod_programs::dialects::invariants_of;
use synod_programs::rebuilt::Rebuilt;
use synod_space::{Space, commit_draft};
use synod_store::folder::write_json;
use synod_supervisor::Agents;
use synod_supervisor::swaps::{Swaps, begun_file};
use synod_supervisor::task::kept;
use tokio::time::sleep;

const RETRY_INTERVAL: Duration = Duration::from_millis(200);

/// An exchange that has begun: both have ended at the same index, each in its epoch.
#[derive(Serialize, Deserialize)]
struct Begun {
    agent: (Definition, u64),
    rebuild: (Definition, u64),
    #[serde(default)]
    files: LoadedFiles,
    /// Those of the rebuild's program.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    invariants: Vec<Vec<u8>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    deployed: Option<VersionSwap>,
    /// The rebuild lacks what was written after this index. Synod 0.3 and earlier did not note it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    reached: Option<u64>,
}

/// Why an exchange is not finished.
pub(super) enum Unfinished {
    /// The facts stay as they are.
    Refused(ErrorBody),
    /// The same, because the rebuild lacks a write.
    Overtaken(ErrorBody),
    /// The space may still exchange them.
    Undecided(ErrorBody),
    /// The space has exchanged them, and this node could not note that in its folder.
    NotNoted(ErrorBody),
}

impl From<ErrorBody> for Unfinished {
    fn from(why: ErrorBody) -> Self {
        Self::Refused(why)
    }
}

/// Exchanges agents and their rebuilds, one at a time.
pub(super) struct Exchanges<'a> {
    context: &'a Arc<Context>,
    swaps: &'a Swaps,
}

/// Finishes the exchange of an agent, if one has begun. It waits for a quorum.
pub fn finish<'a>(
    agents: &'a Agents,
    space: &'a Space,
    name: &'a str,
) -> BoxFuture<'a, Result<(), ErrorBody>> {
    use Unfinished::{NotNoted, Overtaken, Refused, Undecided};
    Box::pin(async move {
        let concluded = Exchanges::of(agents).conclude(space, name, Hold::new(space)).await;
        concluded.map_err(|(Refused(why) | Overtaken(why) | Undecided(why) | NotNoted(why))| why)
    })
}

impl<'a> Exchanges<'a> {
    pub(super) fn of(agents: &'a Agents) -> Self {
        Self { context: &agents.context, swaps: &agents.swaps }
    }

    /// Exchanges an agent and its rebuild, which have ended.
    pub(super) async fn exchange(
        &self,
        agent: &AgentHandle,
        rebuild: &AgentHandle,
        deployed: Option<VersionSwap>,
        Standstill { hold, reached }: Standstill,
    ) -> Result<(), Unfinished> {
        self.begin(agent, rebuild, deployed, reached).await.map_err(Unfinished::Refused)?;
        self.conclude(&agent.space, &agent.definition.name, hold).await
    }

    async fn begin(
        &self,
        agent: &AgentHandle,
        rebuild: &AgentHandle,
        deployed: Option<VersionSwap>,
        reached: u64,
    ) -> Result<(), ErrorBody> {
        self.seal_alike(agent, rebuild).await?;
        let (space, node) = (&agent.space, self.context.node.clone());
        let names = [agent, rebuild].map(|handle| handle.definition.name.clone());
        let (shared, mut migrations) =
            (shared_by(&rebuild.definition), rebuild.status.doubts().migrations.clone());
        migrations.retain(|it| !shared.contains(&it.from.to_string()));
        let pairs = pairs(space, &names[0], shared.clone()).await?;
        let look = space.read_state(move |state| {
            let [old, new] = names.each_ref().map(|name| state.agents().get(name));
            let (old, new) = (old?, new?);
            let rebuilt = Rebuilt { program: hex(&new.program), node, epoch: new.epoch };
            let mut ops = rebuilt.write(state, &names[0], &shared)?;
            ops.extend(super::marks::write(state.kb(), &names[0], &pairs, &migrations));
            Some((old.epoch, new.epoch, Draft { version: state.index(), reads: Vec::new(), ops }))
        });
        let (old, new, draft) = look.await.flatten().ok_or_else(stopping)?;
        if !super::written(commit_draft(space, &[], draft).await)? {
            return Err(error(
                Code::Busy,
                "other clients or agents are writing the facts of the rebuild: try again",
            ));
        }
        let with = |handle: &AgentHandle, epoch| (Definition::clone(&handle.definition), epoch);
        let begun = Begun {
            agent: with(agent, old),
            rebuild: with(rebuild, new),
            files: if deployed.is_some() { LoadedFiles::default() } else { LoadedFiles::of(agent) },
            invariants: rebuild.status.doubts().invariants.clone(),
            deployed,
            reached: Some(reached),
        };
        save(&begun_file(self.context, &agent.definition.name), &begun)
    }

    /// Has the agent's facts stay sealed when they are the rebuild's, also those that its program does not declare.
    /// Otherwise they would not be found when their subject is forgotten.
    async fn seal_alike(
        &self,
        agent: &AgentHandle,
        rebuild: &AgentHandle,
    ) -> Result<(), ErrorBody> {
        let space = &agent.space;
        let name = &agent.definition.name;
        let replaced = replaced(space, name, &rebuild.definition).await?;
        let sealed = Stage::of_rebuild(name).subjects(space, &replaced);
        declare_subjects(&self.context.peers, space, &sealed).await.map(drop).map_err(|e| e.body())
    }

    async fn conclude(&self, space: &Space, name: &str, hold: Hold) -> Result<(), Unfinished> {
        let file = begun_file(self.context, name);
        if !file.exists() {
            return Ok(());
        }
        // The agent and its rebuild both come here when the node starts.
        let _alone = self.swaps.turn.lock().await;
        let Ok(begun) = std::fs::read(&file) else { return Ok(()) };
        let damaged = |e| error(Code::Damaged, format!("{}: {e}; remove it", file.display()));
        let begun: Begun =
            serde_json::from_slice(&begun).map_err(|e| Unfinished::Undecided(damaged(e)))?;
        let decided = self.decide(space, &begun, hold).await.map_err(Unfinished::Undecided)?;
        if decided.is_ok() {
            self.exchange_programs(space, &begun).await.map_err(Unfinished::NotNoted)?;
        }
        let removed = std::fs::remove_file(&file);
        decided?;
        removed.map_err(|e| {
            Unfinished::NotNoted(error(Code::Disk, format!("{}: {e}", file.display())))
        })
    }

    /// Has the space exchange the facts, unless it has. The outer error leaves open whether it does.
    async fn decide(
        &self,
        space: &Space,
        begun: &Begun,
        mut hold: Hold,
    ) -> Result<Result<(), Unfinished>, ErrorBody> {
        let (name, epoch) = (&begun.agent.0.name, begun.rebuild.1);
        while !self.context.is_stopping() {
            // After a start, the predicates may not be here yet.
            if space.read_index().await.is_none() {
                sleep(RETRY_INTERVAL).await;
                continue;
            }
            if is_done(space, name, epoch).await? {
                return Ok(Ok(()));
            }
            let why = match exchange_facts(space, begun, &mut hold).await {
                Ok(_) => return Ok(Ok(())),
                Err(Unexchanged::Overtaken(why)) => Unfinished::Overtaken(why),
                Err(Unexchanged::Invalid(why)) => Unfinished::Refused(why),
                Err(Unexchanged::Refused(why)) => {
                    Unfinished::Refused(error(Code::Refused, why.to_string()))
                }
                Err(Unexchanged::Failed(why)) if space.is_closed() => return Err(why),
                Err(Unexchanged::Failed(why))
                    if matches!(why.code, Code::Refused | Code::Busy | Code::TooLarge) =>
                {
                    Unfinished::Refused(why)
                }
                Err(Unexchanged::Failed(_)) => {
                    // Writers must not wait meanwhile.
                    hold = Hold::new(space);
                    sleep(RETRY_INTERVAL).await;
                    continue;
                }
            };
            // An earlier copy may have been applied, and another node may have claimed the agent since.
            return Ok(if is_done(space, name, epoch).await? { Ok(()) } else { Err(why) });
        }
        Err(stopping())
    }

    /// Gives the agent the program of its rebuild, and keeps the one from before, which does not start with the node.
    async fn exchange_programs(&self, space: &Space, begun: &Begun) -> Result<(), ErrorBody> {
        let (agent, rebuild, folders) = (&begun.agent.0, &begun.rebuild.0, &self.context.folders);
        for name in [&agent.name, &rebuild.name] {
            kept::forget_files(&folders.of(name));
        }
        let (program, engine) = match &begun.deployed {
            Some(swap) => {
                // They are there, unless the node was down for so long that they were removed. The version may be gone, too.
                drop(swap.provide(self.context, space, &agent.name).await);
                (swap.previous.file.clone(), Some(swap.previous.engine))
            }
            None => (agent.program.clone(), agent.options.engine),
        };
        let options = AgentOptions { engine, ..rebuild.options.clone() };
        let previous = Definition { program, options, ..rebuild.clone() };
        save_previous(&folders.of(&rebuild.name), &previous, &begun.files)?;
        if begun.deployed.is_none() && folders.has_autostart(&agent.name) {
            let definition = Definition { program: rebuild.program.clone(), ..agent.clone() };
            folders.enable_autostart(&definition).map_err(|why| error(Code::Disk, why))?;
        }
        folders.disable_autostart(&rebuild.name).map_err(|why| error(Code::Disk, why))?;
        self.context.unregister(&rebuild.name);
        Ok(())
    }
}

#[expect(clippy::result_large_err, reason = "an exchange is rare")]
async fn exchange_facts(space: &Space, begun: &Begun, hold: &mut Hold) -> Result<u64, Unexchanged> {
    let watch = match begun.reached {
        Some(index) => {
            standstill::watch(space, &begun.agent.0.name, &begun.rebuild.0, index).await?
        }
        None => Ok(Watch::default()),
    };
    staging::exchange(space, hold, &watch.map_err(Unexchanged::Overtaken)?, || plan(space, begun))
        .await
}

/// Returns the plan of an exchange, with the schedules and the version that change with the facts.
#[expect(clippy::result_large_err, reason = "an exchange is rare")]
async fn plan(space: &Space, begun: &Begun) -> Result<Plan, Unexchanged> {
    let named = |(definition, epoch): &(Definition, u64)| (definition.name.clone(), *epoch);
    let (agent, with) = (named(&begun.agent), named(&begun.rebuild));
    let (name, swap) = (agent.0.clone(), begun.deployed.clone());
    let look = space.read_state(move |state| deployed::note(state, &name, swap.as_ref()));
    let mut ops = Vec::from_iter(look.await.ok_or_else(stopping)??);
    ops.extend(agenda::difference(space, &begun.rebuild.0, None).await?.notes()?);
    if let Some(reached) = begun.reached {
        // The notes would undo what a later goal has scheduled.
        standstill::check_no_goal(space, &agent.0, reached).map_err(Unexchanged::Overtaken)?;
    }
    let invariants = invariants_of(&agent.0, &begun.invariants);
    let predicates = pairs(space, &agent.0, shared_by(&begun.rebuild.0)).await?;
    Ok(Plan { unchecked: Exchange { agent, with, predicates, checked: None }, invariants, ops })
}

/// Whether an agent has the facts of the rebuild with this epoch.
async fn is_done(space: &Space, agent: &str, epoch: u64) -> Result<bool, ErrorBody> {
    let agent = agent.to_owned();
    let rebuilt = space.read_state(move |state| Rebuilt::of(state, &agent)).await;
    Ok(rebuilt.ok_or_else(stopping)?.is_some_and(|it| it.epoch == epoch))
}

fn save(file: &Path, content: &impl Serialize) -> Result<(), ErrorBody> {
    write_json(file, content).map(drop).map_err(|e| error(Code::Disk, e.to_string()))
}
