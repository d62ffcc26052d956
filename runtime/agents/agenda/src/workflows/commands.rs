//! The commands of operators. The library ignores one that does not apply, so each is checked before and after its transaction.

use super::listing::{check_key, find, keeper_of_signals};
use super::stored::{Run, runs_of};
use super::watch::Watch;
use super::words::short;
use crate::declared::leading_claims;
use crate::pending::catch_up;
use futures_util::future::BoxFuture;
use std::time::Duration;
use synod_api::stopping;
use synod_api::workflows::WorkflowCommand::{
    self, Abort, Cancel, Drop, Resume, Signal, Skip, Start,
};
use synod_api::workflows::WorkflowStatus::{Cancelling, Parked};
use synod_api::workflows::{WorkflowCommanded, WorkflowInfo};
use synod_api::{Code, ErrorBody, error};
use synod_space::Space;
use synod_term::Term;
use synod_term::text::{WriteOptions, write};
use tokio::time::Instant;

/// How long a running agent is given to read a command.
const READ_TIMEOUT: Duration = Duration::from_secs(20);

/// A command that applies to its workflow.
pub struct Prepared {
    /// The agent that is to solve the goal.
    pub agent: String,
    /// The transaction. It fails if the workflow has started or ended meanwhile.
    pub goal: String,
    key: Term,
    command: WorkflowCommand,
    /// The mail that the transaction leaves, as it is shown.
    mail: String,
    /// Whether it drops the signals for a workflow that was never started.
    is_for_signals: bool,
}

impl Prepared {
    /// Finds the agent of a command, or says why the command does not apply.
    pub fn new<'a>(
        space: &'a Space,
        agent: Option<&'a str>,
        key: Term,
        command: WorkflowCommand,
        term: Option<Term>,
    ) -> BoxFuture<'a, Result<Self, ErrorBody>> {
        Box::pin(async move {
            check_key(&key)?;
            let quoted = |term: &Term| {
                let mut text = String::new();
                let options = WriteOptions {
                    short_rationals: space.levels().wants_spellings(),
                    ..WriteOptions::CANONICAL
                };
                write(term, &mut text, options);
                format!("({text})")
            };
            let plain = |name: &str| ("command_workflow", Term::atom(name), name.to_owned());
            let bad = |why: &str| Err(error(Code::BadRequest, why));
            let (predicate, argument, mail) = match (command, term) {
                (Start | Signal, None | Some(Term::Var(_))) => {
                    return bad(
                        "the goal or signal is missing, or is a variable: quote a name that begins \
                     with a capital letter",
                    );
                }
                (Signal, Some(it)) if !it.is_data() => {
                    return bad(
                        "the signal has a variable, which matches anything: quote a name that \
                         begins with a capital letter",
                    );
                }
                (Start, Some(goal)) => ("start_workflow", goal, "start".to_owned()),
                (Signal, Some(it)) => {
                    ("signal_workflow", it.clone(), short(&Term::structure("signal", [it])))
                }
                (_, Some(_)) => return bad("only start and signal take a term"),
                (Cancel, None) => plain("cancel"),
                (Abort, None) => plain("abort"),
                (Resume, None) => plain("resume"),
                (Skip, None) => plain("skip"),
                (Drop, None) => plain("drop"),
            };
            catch_up(space).await?;
            let is_unused = command == Drop
                && find(space, agent, &key).await.is_err_and(|why| why.code == Code::NotFound);
            let keeper = if is_unused { keeper_of_signals(space, agent, &key).await } else { None };
            let is_for_signals = keeper.is_some();
            let (agent, test) = if let Some(keeper) = keeper {
                (keeper, "\\+")
            } else if command == Start {
                (starter(space, agent).await?, "\\+")
            } else {
                let found = find(space, agent, &key).await?;
                if let Some(why) = objection(command, &found) {
                    return Err(error(
                        Code::Refused,
                        format!("the workflow {} {why}", short(&key)),
                    ));
                }
                (found.agent, "\\+ \\+")
            };
            let [of, argument] = [&key, &argument].map(quoted);
            let goal = format!(
                "{test} (synod:workflow_status({of}, _Status), atom(_Status)), synod:{predicate}({of}, {argument})"
            );
            Ok(Self { agent, goal, key, command, mail, is_for_signals })
        })
    }

    /// Says why the goal has failed.
    pub fn failure(&self) -> ErrorBody {
        let key = short(&self.key);
        match self.command {
            Start => error(
                Code::Exists,
                format!("the workflow {key} is already running, so nothing was started"),
            ),
            _ if self.is_for_signals => {
                error(Code::Refused, format!("the workflow {key} has started meanwhile"))
            }
            _ => error(Code::Refused, format!("the workflow {key} has ended meanwhile")),
        }
    }

    /// Waits for the agent to read the command, which was committed at an index.
    pub async fn outcome(&self, space: &Space, index: u64) -> Result<WorkflowCommanded, ErrorBody> {
        let unseen = || {
            error(
                Code::Unknown,
                format!(
                    "the command is committed at index {index}, but this node does not see the workflow"
                ),
            )
        };
        if !space.wait_for_index(index).await {
            return Err(unseen());
        }
        if self.is_for_signals {
            let run = Run::never_started(self.key.clone(), space.time());
            let workflow = super::view::outline(&self.agent, &run, index);
            return Ok(WorkflowCommanded { index, is_read: true, setback: None, workflow });
        }
        let name = self.agent.clone();
        let is_held = space.read_state(move |state| {
            state.agents().get(&name).is_some_and(|it| it.holder.is_some())
        });
        let patience = if is_held.await == Some(true) { READ_TIMEOUT } else { Duration::ZERO };
        // A list of mail that is cut may lack this piece.
        let is_read =
            |it: &WorkflowInfo| !it.mail.contains(&self.mail) && it.mail.len() < super::view::FULL;
        // A large workflow takes several transactions to end, and signals wait behind a dead letter.
        let is_settled = |it: &WorkflowInfo| match self.command {
            Drop => is_read(it) && it.branches.first().is_some_and(|root| root.phase == "ending"),
            Signal => is_read(it) || !it.dead_letters.is_empty(),
            _ => is_read(it),
        };
        let watch = Watch { space, agent: &self.agent, key: &self.key, after: index };
        let workflow =
            watch.until(Instant::now() + patience, is_settled).await?.ok_or_else(unseen)?;
        let is_read = is_read(&workflow);
        let untaken = workflow.result.iter().flat_map(|it| &it.untaken_signals);
        let setback = match untaken.map(|it| format!("signal({it})")).any(|it| it == self.mail) {
            true => Some("has ended without taking the signal".to_owned()),
            false => setback(self.command, &workflow).filter(|_| is_read),
        };
        let setback = setback.map(|it| format!("the workflow {} {it}", short(&self.key)));
        Ok(WorkflowCommanded { index, is_read, setback, workflow })
    }
}

/// Returns the agent whose program declares workflows. Stopped ones count only if none runs.
async fn starter(space: &Space, only: Option<&str>) -> Result<String, ErrorBody> {
    let look = space.read_state(|state| {
        let all = leading_claims(state).into_iter().filter_map(|(name, (_, claim))| {
            let of = runs_of(name);
            claim
                .declared
                .iter()
                .any(|it| it.predicate == of)
                .then(|| (name.to_owned(), claim.holder.is_some()))
        });
        all.collect::<Vec<_>>()
    });
    let mut all = look.await.ok_or_else(stopping)?;
    let any_runs = all.iter().any(|it| it.1);
    all.retain(|(name, runs)| only.map_or(*runs == any_runs, |only| name == only));
    match &all.into_iter().map(|it| it.0).collect::<Vec<_>>()[..] {
        [name] => Ok(name.clone()),
        [] => {
            let (name, space) = (only.map(|it| format!(" {it}")).unwrap_or_default(), space.name());
            Err(error(
                Code::NotFound,
                format!(
                    "no agent{name} in the space {space} declares a workflow, as in `:- workflow(trip/2).`"
                ),
            ))
        }
        names => Err(error(
            Code::Ambiguous,
            format!(
                "several agents have workflows: choose one with --agent ({})",
                names.join(", ")
            ),
        )),
    }
}

/// Says why a command would do nothing.
fn objection(command: WorkflowCommand, it: &WorkflowInfo) -> Option<String> {
    let is_ending = it.branches.first().is_some_and(|root| root.phase == "ending");
    let is_compensating = it.compensates_for.is_some();
    // The loser of a race compensates while the workflow goes on.
    let is_undoing = it.branches.iter().any(|it| it.phase == "compensating" && it.parked.is_some());
    Some(match (command, &it.result) {
        (_, Some(result)) => format!("has already ended with {}", result.text),
        (Cancel | Abort | Signal, _) if is_ending => "is done, and only the handler of its end is parked: resume it".to_owned(),
        (Cancel | Abort, _) if is_compensating => "is already compensating".to_owned(),
        // The event of a piece of mail may have been lost, and a resume sends it again.
        (Resume, _) if !it.mail.is_empty() || !it.dead_letters.is_empty() => return None,
        (Resume | Skip, _) if it.status != Parked => format!("is not parked: it is {}", it.status.name()),
        (Skip, _) if !is_ending && !is_compensating && !is_undoing => {
            "is not parked in a compensation or in the handler of its end, so nothing can be skipped: resume or cancel it".to_owned()
        }
        _ => return None,
    })
}

/// Says why a command that the agent has read has not had its purpose.
fn setback(command: WorkflowCommand, it: &WorkflowInfo) -> Option<String> {
    match (command, it.why_parked(), &it.result) {
        (Signal, ..) => None,
        (Resume | Skip, Some(why), _) => Some(match &it.unchanged {
            Some(old) => format!(
                "is parked again after {why}. A fix may not have reached it: {old}. Repair the facts and resume it again, \
                 or cancel it"
            ),
            None => format!("is parked again after {why}"),
        }),
        (Cancel, None, None) if it.status == Cancelling && !it.dead_letters.is_empty() && it.branches.iter().any(|it| it.is_over) => {
            Some("waits for a dead letter with the result of an activity: retry the letter, or cancel the workflow with --now, \
                  which does not undo that activity".to_owned())
        }
        (Cancel, Some(why), _)
            if it.branches.first().is_some_and(|root| root.phase == "stopping") =>
        {
            Some(format!(
                "is parked after {why}, and may have yet to reach a compensate/1: fix the cause and resume the workflow, \
                 or cancel it with --now, which does not undo its last activity"
            ))
        }
        (_, Some(why), _) => Some(format!("is parked after {why}")),
        (Cancel | Abort, _, Some(result)) if result.ok => {
            Some(format!("has ended first, with {}", result.text))
        }
        _ => None,
    }
}
