//! `synod down`.

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::fd::OwnedFd;
use rustix::io::retry_on_intr;
use rustix::process::{Pid, PidfdFlags, pidfd_open};
use serde_json::Value;
use std::time::Duration;
use synod_api::Status;
use synod_cli::client::block_on;
use synod_cli::{CallError, Client, Failure, Global, Verb, Verdict, say};

/// How long the process of the node may take to exit, beyond the time for which it waits for calls to other systems.
const EXIT_TIMEOUT: Duration = Duration::from_secs(30);
/// How often the socket is tried if the process cannot be watched.
const RETRY: Duration = Duration::from_millis(20);

/// The verb `down`.
pub static DOWN: Verb = Verb {
    path: &["down"],
    command: || clap::Command::new("down").about("Stop the node"),
    run: |_, global| block_on(run(global)),
    examples: &[("down", &["synod down"])],
};

/// Stops the node. Returns when its process has ended, so that the data folder can be used again. A node on the network
/// has stopped when it says so.
pub async fn run(global: &Global) -> Result<Verdict, Failure> {
    stop(&global.client()?).await
}

/// The same, for the node of a client.
pub async fn stop(client: &Client) -> Result<Verdict, Failure> {
    let Status { pid, drain_ms, .. } = client.check("/v1/status").await?;
    let limit = EXIT_TIMEOUT + Duration::from_millis(drain_ms);
    if client.url().is_some() {
        shut_down(client).await?;
        return Ok(Verdict::Yes);
    }
    // The pid that the node reports is that of its own namespace.
    let process = client.pid().await.and_then(|pid| Pid::from_raw(pid.try_into().ok()?));
    // Opened before the node stops, since its pid can then be reused.
    let process = process.and_then(|pid| pidfd_open(pid, PidfdFlags::empty()).ok());
    match shut_down(client).await {
        // The node may have ended before its reply was sent.
        Ok(()) | Err(CallError::NoReply(_)) => {}
        Err(error) => return Err(error.into()),
    }
    let has_stopped = match process {
        Some(process) => has_ended(&process, limit),
        // In another PID namespace, or without pidfd_open(2), only the socket shows whether the node runs.
        None => has_closed(client, limit).await,
    };
    if !has_stopped {
        return Err(Failure::error(format!(
            "process {pid} has been asked to stop and still runs after {} s",
            limit.as_secs()
        )));
    }
    Ok(Verdict::Yes)
}

async fn shut_down(client: &Client) -> Result<(), CallError> {
    let done = client.post::<Value>("/v1/shutdown", &Value::Null).await?;
    let lost = done["lost"].as_array().into_iter().flatten().filter_map(Value::as_str);
    lost.for_each(|text| say(format_args!("synod: {text}")));
    Ok(())
}

async fn has_closed(client: &Client, limit: Duration) -> bool {
    let closing = async {
        // A node that stops accepts no more, so these attempts come to fill its backlog.
        while client.is_up().await.unwrap_or(true) {
            tokio::time::sleep(RETRY).await;
        }
    };
    tokio::time::timeout(limit, closing).await.is_ok()
}

fn has_ended(process: &OwnedFd, limit: Duration) -> bool {
    let timeout = Timespec { tv_sec: limit.as_secs().cast_signed(), tv_nsec: 0 };
    let polled = retry_on_intr(|| poll(&mut [PollFd::new(process, PollFlags::IN)], Some(&timeout)));
    matches!(polled, Ok(1..))
}
