//! `synod down`.

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::fd::OwnedFd;
use rustix::io::retry_on_intr;
use rustix::process::{Pid, PidfdFlags, pidfd_open};
use serde_json::Value;
use synod_api::Status;
use synod_cli::{CallError, Client, Failure, Global, Verdict};

/// Seconds that the process of the node may take to exit after the reply.
const EXIT_TIMEOUT_S: i64 = 30;

/// Stops the node. Returns when its process has ended, so that the data folder can be used again.
pub async fn run(global: &Global) -> Result<Verdict, Failure> {
    stop(&global.client()?).await
}

/// The same, for the node of a client.
pub async fn stop(client: &Client) -> Result<Verdict, Failure> {
    let Status { pid, .. } = client.check("/v1/status").await?;
    // Opened before the node stops, since its pid can then be reused.
    let process = i32::try_from(pid).ok().and_then(Pid::from_raw);
    let process = process.and_then(|pid| pidfd_open(pid, PidfdFlags::empty()).ok());
    match client.post::<Value>("/v1/shutdown", &Value::Null).await {
        // The node may have ended before its reply was sent.
        Ok(_) | Err(CallError::NoReply(_)) => {}
        Err(error) => return Err(error.into()),
    }
    match process {
        Some(process) if !has_ended(&process) => Err(Failure::error(format!(
            "process {pid} has been asked to stop and still runs after {EXIT_TIMEOUT_S} s"
        ))),
        Some(_) => Ok(Verdict::Yes),
        // In another PID namespace the pid is unknown here, so only the socket shows whether the node runs.
        None if client.is_up().await? => Err(Failure::error("the node still runs".to_owned())),
        None => Ok(Verdict::Yes),
    }
}

fn has_ended(process: &OwnedFd) -> bool {
    let timeout = Timespec { tv_sec: EXIT_TIMEOUT_S, tv_nsec: 0 };
    let polled = retry_on_intr(|| poll(&mut [PollFd::new(process, PollFlags::IN)], Some(&timeout)));
    matches!(polled, Ok(1..))
}
