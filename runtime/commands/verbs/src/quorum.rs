//! What `synod space remove` and `synod space leave` ask if they would cost the quorum.

use synod_api::quorum::needed_after;
use synod_api::{MemberInfo, Members};
use synod_cli::{Client, Failure, consent, say};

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

/// Fails unless a person agrees to go on although voters are `away`.
pub(crate) fn confirm(away: &str) -> Result<(), Failure> {
    say(format_args!(
        "Too few voters would remain connected, and nothing could be written without {away}."
    ));
    let refusal = format!(
        "the members were not changed: first bring back {away}, or `synod space remove` the \
         members that are lost for good"
    );
    consent::require("Go ahead?", &refusal)
}
