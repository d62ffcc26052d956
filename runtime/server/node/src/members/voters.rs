//! Setting the number of a space's voters on a person's request.

use super::Roster;
use futures_util::future::BoxFuture;
use std::time::{Duration, Instant};
use synod_api::{Code, ErrorBody, MemberInfo, Members, VotersRequest, error};
use synod_core::group::{LeaderRequest, TARGET_VOTERS, VoterTarget};
use synod_core::order::MAX_VOTERS;
use tokio::task::spawn_blocking;
use tokio::time::sleep;

/// How long demotions are tried. A leader refuses one until it has applied the one before.
const DEMOTE_TIMEOUT: Duration = Duration::from_secs(10);
const RETRY_DELAY: Duration = Duration::from_millis(50);

/// Sets how many members of a space vote while this node leads. If more do, it takes the lead and demotes them.
pub fn set_voters<'a>(
    roster: &'a Roster<'a>,
    VotersRequest { voters, odd }: VotersRequest,
) -> BoxFuture<'a, Result<Members, ErrorBody>> {
    Box::pin(async move {
        let (space, name) = (roster.space_to_change()?, roster.space.name());
        if !(1..=MAX_VOTERS).contains(&voters) {
            let text = format!("a space has 1 to {MAX_VOTERS} voters, not {voters}");
            return Err(error(Code::BadRequest, text));
        }
        let members = roster.list().await?.members;
        let Some(me) = members.iter().find(|member| member.is_here && member.part == "voter")
        else {
            let text = "this node does not vote: run this on one that is to go on voting, or `synod space promote` \
                    this one first";
            return Err(error(Code::Refused, text));
        };
        // Another leader would promote the demoted again.
        if surplus(&members, voters).is_some() {
            let led = space.ask(LeaderRequest::Transfer(me.id)).await;
            led.map_err(|why| error(Code::Refused, why))?;
        }
        let setting = space.clone();
        let set = spawn_blocking(move || {
            setting.voters().set_target(VoterTarget { count: voters, is_odd: odd })
        })
        .await;
        set.map_err(|e| error(Code::Disk, e.to_string()))?
            .map_err(|e| error(Code::Disk, e.to_string()))?;
        let mut members = demote_surplus(roster, voters).await?;
        if ![1, TARGET_VOTERS].contains(&voters) {
            members.remarks.push(format!(
                "this setting applies only while this node leads: run `synod space voters {name} \
             {voters}` on the other voters, too"
            ));
        }
        Ok(members)
    })
}

async fn demote_surplus(roster: &Roster<'_>, voters: usize) -> Result<Members, ErrorBody> {
    let deadline = Instant::now() + DEMOTE_TIMEOUT;
    loop {
        let members = roster.list().await?;
        let Some(id) = surplus(&members.members, voters) else { return Ok(members) };
        if let Err(why) = roster.space.ask(LeaderRequest::Demote(id)).await {
            if Instant::now() >= deadline {
                return Err(error(Code::Refused, format!("member {id} still votes: {why}")));
            }
            sleep(RETRY_DELAY).await;
        }
    }
}

/// Returns the voter to demote next. Those that are away go first, so that the others remain a majority.
fn surplus(members: &[MemberInfo], target: usize) -> Option<u64> {
    let voters = members.iter().filter(|member| member.part == "voter");
    let is_too_many = voters.clone().count() > target;
    let others = voters.filter(|voter| is_too_many && !voter.is_here);
    others.max_by_key(|voter| (!voter.is_connected, voter.id)).map(|voter| voter.id)
}
