//! The exchange of an agent and its rebuild. The space exchanges their facts, and this node which program each has. A file
//! says that both are to happen, so that a node that ends between them finishes the exchange when it starts.

use super::loaded_files::LoadedFiles;
use super::predicates::{pairs, shared_by};
use crate::context::{AgentHandle, Context};
use crate::draft::commit_draft;
use crate::invariants;
use crate::load::subjects::declare_subjects;
use crate::program::definition::Definition;
use crate::program::rebuilt::Rebuilt;
use crate::stopping;
use crate::task::kept;
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use synod_api::hex::hex;
use synod_api::{AgentOptions, Code, ErrorBody, REBUILD_SUFFIX, error};
use synod_core::apply::{Outcome, Refusal};
use synod_core::command::{Command, Exchange};
use synod_core::transaction::Draft;
use synod_prolog::frame::Declaration;
use synod_space::{Ended, NotProposed, Space, proposal_error};
use synod_store::folder::{write_bare_json, write_json};
use tokio::time::sleep;

/// The file in a rebuild's folder with the definition of the agent from before.
pub(super) const PREVIOUS_FILE: &str = "previous.json";
/// The file beside it with the files that its program had loaded.
pub(super) const PREVIOUS_FILES: &str = "previous-files.json";
/// The file in a rebuild's folder with an exchange that has begun.
const BEGUN_FILE: &str = "exchange.json";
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
}

/// Whether a rebuild's folder has the definition of an agent from before.
pub(super) fn has_previous(folder: &Path) -> bool {
    folder.join(PREVIOUS_FILE).exists()
}

/// Removes the definition of an agent from before.
pub(super) fn forget_previous(folder: &Path) {
    // There may be none.
    drop(std::fs::remove_file(folder.join(PREVIOUS_FILE)));
}

/// Exchanges agents and their rebuilds, one at a time.
#[derive(Clone)]
pub(crate) struct Exchanges {
    context: Arc<Context>,
    turn: Arc<tokio::sync::Mutex<()>>,
}

impl Exchanges {
    pub(crate) fn new(context: Arc<Context>) -> Self {
        Self { context, turn: Arc::default() }
    }

    /// Exchanges an agent and its rebuild, which have ended.
    pub(super) async fn exchange(
        &self,
        agent: &AgentHandle,
        rebuild: &AgentHandle,
    ) -> Result<(), ErrorBody> {
        self.seal_alike(agent, rebuild).await?;
        let (space, node) = (&agent.space, self.context.node.clone());
        let names = [agent, rebuild].map(|handle| handle.definition.name.clone());
        let (shared, mut migrations) =
            (shared_by(&rebuild.definition), rebuild.status.doubts().migrations.clone());
        migrations.retain(|it| !shared.contains(&it.from.to_string()));
        let pairs = pairs(space, &names[0], shared).await?;
        let look = space.read_state(move |state| {
            let [old, new] = names.each_ref().map(|name| state.agents().get(name));
            let (old, new) = (old?, new?);
            let rebuilt = Rebuilt { program: hex(&new.program), node, epoch: new.epoch };
            let mut ops = rebuilt.write(state, &names[0])?;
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
            files: LoadedFiles::of(agent),
            invariants: rebuild.status.doubts().invariants.clone(),
        };
        save(&self.begun_file(&agent.definition.name), &begun)?;
        self.finish(space, &agent.definition.name).await
    }

    /// Has the agent's facts stay sealed when they are the rebuild's, also those that its program does not declare.
    /// Otherwise they would not be found when their subject is forgotten.
    async fn seal_alike(
        &self,
        agent: &AgentHandle,
        rebuild: &AgentHandle,
    ) -> Result<(), ErrorBody> {
        let space = &agent.space;
        let pairs = pairs(space, &agent.definition.name, shared_by(&rebuild.definition)).await?;
        let declared = space.subjects().declared();
        let sealed = pairs.iter().filter_map(|(known, stored)| {
            let keys = declared.arguments(known)?.to_vec();
            Some(Declaration { name: stored.name.to_string(), arity: stored.arity, keys })
        });
        let sealed: Vec<Declaration> = sealed.collect();
        declare_subjects(&self.context, space, &sealed).await.map(drop).map_err(|e| e.body())
    }

    /// Finishes the exchange of an agent, if one has begun. It waits for a quorum.
    pub(crate) async fn finish(&self, space: &Space, name: &str) -> Result<(), ErrorBody> {
        let file = self.begun_file(name);
        if !file.exists() {
            return Ok(());
        }
        // The agent and its rebuild both come here when the node starts.
        let _alone = self.turn.lock().await;
        let Ok(begun) = std::fs::read(&file) else { return Ok(()) };
        let damaged = |e| error(Code::Damaged, format!("{}: {e}; remove it", file.display()));
        let begun: Begun = serde_json::from_slice(&begun).map_err(damaged)?;
        let decided = self.decide(space, &begun).await?;
        if decided.is_ok() {
            write_bare_json(&file.with_file_name(PREVIOUS_FILES), &begun.files)
                .map_err(|e| error(Code::Disk, e.to_string()))?;
            self.exchange_programs(&begun.agent.0, &begun.rebuild.0)?;
        }
        std::fs::remove_file(&file)
            .map_err(|e| error(Code::Disk, format!("{}: {e}", file.display())))?;
        decided
    }

    /// Has the space exchange the facts, unless it has. The outer error leaves open whether it does.
    async fn decide(
        &self,
        space: &Space,
        begun: &Begun,
    ) -> Result<Result<(), ErrorBody>, ErrorBody> {
        let named = |(definition, epoch): &(Definition, u64)| (definition.name.clone(), *epoch);
        let (agent, with) = (named(&begun.agent), named(&begun.rebuild));
        let own = invariants::owned_by(&agent.0, &begun.invariants);
        let (mut check, mut conflicts) = (invariants::Check::new(space), 0);
        while !self.context.is_stopping() {
            // After a start, the predicates may not be here yet.
            if space.read_index().await.is_none() {
                sleep(RETRY_INTERVAL).await;
                continue;
            }
            let (name, epoch) = (agent.0.clone(), with.1);
            let predicates = pairs(space, &name, shared_by(&begun.rebuild.0)).await?;
            let mut exchange =
                Exchange { agent: agent.clone(), with: with.clone(), predicates, checked: None };
            exchange.checked = match check.of_exchange(&exchange, &own).await {
                Ok(checked) => checked,
                Err(why) if matches!(why.code, Code::Refused | Code::Busy) => {
                    return refused(space, name, epoch, why).await;
                }
                Err(_) => {
                    // Writers must not wait meanwhile.
                    check = invariants::Check::new(space);
                    sleep(RETRY_INTERVAL).await;
                    continue;
                }
            };
            match space.commit(&Command::Exchange(exchange)).await {
                Some(Ended::Applied(Outcome::Committed(_))) => return Ok(Ok(())),
                Some(Ended::Applied(Outcome::Refused(_, why))) => {
                    conflicts += 1;
                    let why = match why {
                        Refusal::Conflict(_) | Refusal::TooOld | Refusal::Unchecked(_) => {
                            if conflicts < invariants::MAX_ATTEMPTS {
                                continue;
                            }
                            invariants::busy()
                        }
                        why => error(Code::Refused, why.to_string()),
                    };
                    return refused(space, name, epoch, why).await;
                }
                Some(Ended::NotProposed(why @ NotProposed::Stopping)) => {
                    return Err(proposal_error(&why));
                }
                Some(Ended::NotProposed(_)) | None => sleep(RETRY_INTERVAL).await,
            }
        }
        Err(stopping())
    }

    /// Gives the agent the program of its rebuild, and keeps the one from before, which does not start with the node.
    fn exchange_programs(&self, agent: &Definition, rebuild: &Definition) -> Result<(), ErrorBody> {
        let options = AgentOptions {
            rebuild: rebuild.options.rebuild.clone(),
            multicast: Vec::new(),
            ..agent.options.clone()
        };
        let previous = Definition { program: agent.program.clone(), options, ..rebuild.clone() };
        let folders = &self.context.folders;
        save(&folders.of(&rebuild.name).join(PREVIOUS_FILE), &previous)?;
        for name in [&agent.name, &rebuild.name] {
            kept::forget_files(&folders.of(name));
        }
        if folders.has_autostart(&agent.name) {
            let definition = Definition { program: rebuild.program.clone(), ..agent.clone() };
            folders.enable_autostart(&definition).map_err(|why| error(Code::Disk, why))?;
        }
        folders.disable_autostart(&rebuild.name).map_err(|why| error(Code::Disk, why))?;
        self.context.unregister(&rebuild.name);
        Ok(())
    }

    /// Whether an exchange of the agent has begun, and is not finished.
    pub(crate) fn has_begun(&self, agent: &str) -> bool {
        self.begun_file(agent).exists()
    }

    fn begun_file(&self, agent: &str) -> PathBuf {
        self.context.folders.of(&format!("{agent}{REBUILD_SUFFIX}")).join(BEGUN_FILE)
    }
}

/// Returns a refusal, unless the exchange has happened before: another node may have claimed the agent since.
async fn refused(
    space: &Space,
    name: String,
    epoch: u64,
    why: ErrorBody,
) -> Result<Result<(), ErrorBody>, ErrorBody> {
    let rebuilt = space.read_state(move |state| Rebuilt::of(state, &name)).await;
    let is_done = rebuilt.ok_or_else(stopping)?.is_some_and(|it| it.epoch == epoch);
    Ok(if is_done { Ok(()) } else { Err(why) })
}

fn save(file: &Path, content: &impl Serialize) -> Result<(), ErrorBody> {
    write_json(file, content).map(drop).map_err(|e| error(Code::Disk, e.to_string()))
}
