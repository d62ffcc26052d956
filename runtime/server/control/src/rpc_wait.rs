//! A typed call whose caller waits for a result.
//!
//! The node that has the caller's connection keeps the time, and makes two requests of whichever member has the agent: the
//! call, and then a read that waits. So it always knows whether the call has committed, and can repeat the read elsewhere.

use super::forward::{Head, unless_coming};
use super::limits::Slot;
use super::prefer::{PREFER, Wait};
use super::rpc_response::{Waited, receive, respond};
use axum::http::HeaderValue;
use axum::response::Response;
use futures_util::future::OptionFuture;
use std::time::Duration;
use synod_api::{Code, ErrorBody, error};
use synod_capability::site::Expiry;
use synod_goals::{Answered, Rpc};
use synod_node::Node;
use synod_supervisor::Presence;
use tokio::time::{Instant, sleep, sleep_until};

/// The pause before a read is tried again that no member could wait for, as during a failover.
const RETRY_PAUSE: Duration = Duration::from_millis(250);

pub(super) async fn call_and_wait(
    node: &Node,
    head: Head,
    call: Rpc,
    wait: Wait,
) -> Result<Response, ErrorBody> {
    let agent = call.agent.clone();
    let begun = match ask_member(node, &head, &call, 0).await? {
        Some(begun) => begun,
        None => explained(node, &agent, node.agents.calls.begin_rpc(call).await).await?,
    };
    let (done, read) = match begun {
        (done, Some(read)) if Instant::now() < wait.until => (done, read),
        (done, read) => return Ok(respond(done, read.map(Waited::Pending))),
    };
    let has_written = !done.answers.is_empty();
    let result = match wait.slot.as_ref().map_or(Ok(()), Slot::listen) {
        // An error would tell the caller that nothing was written.
        Err(_) if has_written => None,
        Err(full) => return Err(full.0),
        Ok(()) => tokio::select! {
            biased;
            Some(()) = OptionFuture::from(wait.expiry.as_ref().map(Expiry::wait)) => None,
            () = node.stop.begun() => None,
            result = result_of(node, &head, &read, done.index, wait.until) => result,
            () = sleep_until(wait.until) => None,
        },
    };
    Ok(match result {
        Some(result) if has_written => respond(done, Some(Waited::Result(result))),
        Some(result) => respond(result?, None),
        None => respond(done, Some(Waited::Pending(read))),
    })
}

/// Waits for the answers or the error of a read. Returns `None` if the caller had better ask another member.
async fn result_of(
    node: &Node,
    head: &Head,
    read: &Rpc,
    index: u64,
    until: Instant,
) -> Option<Result<Answered, ErrorBody>> {
    loop {
        let seconds = until.saturating_duration_since(Instant::now()).as_secs() + 1;
        let result = match ask_member(node, head, read, seconds).await.transpose() {
            Some(theirs) => theirs.map(|(answered, _)| answered),
            None => match node.agents.calls.await_rpc(read.clone(), index).await {
                Ok(found) if found.answers.is_empty() => return None,
                own => explained(node, &read.agent, own).await,
            },
        };
        let is_open = match &result {
            Ok(found) => found.answers.is_empty(),
            Err(why) => why.code.status() >= 500 || why.code == Code::Stopped,
        };
        if !is_open {
            return Some(result);
        }
        // The member that has passed the request on can look for the agent.
        if head.is_forwarded {
            return None;
        }
        sleep(RETRY_PAUSE).await;
    }
}

/// Has another member answer a call within some seconds. Returns `None` if this node is to answer.
async fn ask_member(
    node: &Node,
    head: &Head,
    call: &Rpc,
    seconds: u64,
) -> Result<Option<(Answered, Option<Rpc>)>, ErrorBody> {
    let space = head.visitor.as_ref().and_then(|it| Some(&*it.scope.as_ref()?.space));
    if node.agents.presence(Some(&call.agent), space) >= Presence::Alive {
        return Ok(None);
    }
    let (mut head, [agent, name]) =
        (head.clone(), [&call.agent, &call.name].map(|it| synod_cli::encode(it)));
    let uri = format!("/v1/rpc/{agent}/{name}").parse();
    head.uri = uri.map_err(|_| error(Code::BadRequest, "the path is too long"))?;
    head.headers.extend(HeaderValue::try_from(format!("wait={seconds}")).map(|it| (PREFER, it)));
    match head.pass_on(node, &call.agent, &call.body.clone().into()).await? {
        Some(response) => receive(response, call).await.map(Some),
        None => Ok(None),
    }
}

async fn explained<T>(
    node: &Node,
    agent: &str,
    outcome: Result<T, ErrorBody>,
) -> Result<T, ErrorBody> {
    match outcome {
        Err(why) => Err(Box::pin(unless_coming(node, Some(agent), why)).await.0),
        done => done,
    }
}
