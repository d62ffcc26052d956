//! `synod run --from` asks before an agent sends again what was sent for past events.

use synod_api::{Code, ErrorBody, RunPlan, RunRequest};
use synod_cli::{CallError, Client, Failure, Signals, consent, say};
use synod_node::Node;
use tokio::sync::oneshot;

const REFUSAL: &str = "the agent was not started";

/// Warns of what the agent would repeat on a running node. If `asks`, fails unless the person at the terminal agrees.
pub(super) async fn check(client: &Client, run: &RunRequest, asks: bool) -> Result<(), Failure> {
    if run.from.is_none() {
        return Ok(());
    }
    match client.post("/v1/run/plan", run).await {
        Err(CallError::ErrorReply(why)) => confirm(Err(why), asks).await,
        plan => confirm(Ok(plan?), asks).await,
    }
}

/// The same for the node in this process.
pub(super) async fn check_here(node: &Node, run: &RunRequest, asks: bool) -> Result<(), Failure> {
    let Ok(space) = node.spaces.get(run.space.as_deref()) else { return Ok(()) };
    confirm(synod_history::resending::plan_run(&node.agents, &space, run.clone()).await, asks).await
}

async fn confirm(plan: Result<RunPlan, ErrorBody>, asks: bool) -> Result<(), Failure> {
    let warnings = match plan {
        Ok(plan) => plan.warnings,
        Err(why) if matches!(why.code, Code::Disk | Code::Engine | Code::Busy) => {
            vec![format!("past requests may be sent again; that was not checked: {}", why.message)]
        }
        // The start reports a wrong program or place.
        Err(_) => Vec::new(),
    };
    warnings.iter().for_each(|warning| say(format_args!("synod: warning: {warning}")));
    if warnings.is_empty() || !asks {
        return Ok(());
    }
    // This process may be the node, which must go on meanwhile, and end at Ctrl-C without an answer.
    let (mut signals, (sender, answer)) = (Signals::new()?, oneshot::channel());
    std::thread::spawn(move || sender.send(consent::require("Start the agent?", REFUSAL)).is_ok());
    tokio::select! {
        answer = answer => answer.unwrap_or_else(|_| Err(Failure::error(REFUSAL))),
        () = signals.next() => Err(Failure::error(REFUSAL)),
    }
}
