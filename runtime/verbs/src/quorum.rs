//! What `synod space remove` and `synod space leave` ask a person if they would cost the quorum.

use std::io::{BufRead, IsTerminal, Write, stderr, stdin, stdout};
use synod_api::quorum::needed_after;
use synod_api::{MemberInfo, Members};
use synod_cli::{Client, Failure, say};

/// Returns the voters that are away, if the space can write and could not without a member.
///
/// `query` names the space. Where its members cannot be told, the request that follows says why.
pub(crate) async fn needed_without(
    client: &Client,
    query: &str,
    is_meant: impl Fn(&MemberInfo) -> bool,
) -> Option<String> {
    let members: Members = client.get(&format!("/v1/spaces/members{query}")).await.ok()?;
    if members.leader.is_none() || members.gone_on.is_some() {
        return None;
    }
    let removed = members.members.iter().rfind(|member| is_meant(member))?.id;
    needed_after(members.members, removed)
}

/// Fails unless a person agrees to go on although voters are `away`. Without a terminal nobody is asked.
pub(crate) fn confirm(away: &str) -> Result<(), Failure> {
    if !(stdin().is_terminal() && stdout().is_terminal() && stderr().is_terminal()) {
        return Ok(());
    }
    say(format_args!(
        "Too few voters would remain connected, and nothing could be written without {away}."
    ));
    let mut stderr = stderr();
    let _ = write!(stderr, "Go ahead? [y/N] ").and_then(|()| stderr.flush());
    let mut line = String::new();
    stdin().lock().read_line(&mut line).map_err(|e| Failure::error(format!("stdin: {e}")))?;
    if matches!(&*line.trim().to_lowercase(), "y" | "yes") {
        return Ok(());
    }
    Err(Failure::error(format!(
        "the members are as they were: first bring back {away}, or `synod space remove` what is lost for good"
    )))
}
