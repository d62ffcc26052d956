//! Recovery of a space by a user after most of its voters are lost.

use super::Roster;
use super::tickets;
use crate::spaces::Spaces;
use crate::spaces::member_file::save_members_at_once;
use crate::spaces::opening::{JOIN_TIMEOUT, POLL_INTERVAL, wait_for_leader};
use futures_util::future::BoxFuture;
use futures_util::future::join_all;
use std::io;
use std::time::{Duration, Instant};
use synod_api::{Code, ErrorBody, Members, error, recovery_words};
use synod_bridge::PeerId;
use synod_core::apply::{Member, MemberRole};
use synod_core::log::OpenError;
use synod_net::{Net, Standing};
use synod_space::{Space, Unavailable};
use synod_store::past::{Past, PastError};
use tokio::task::spawn_blocking;

/// How long most voters may take to elect a leader.
const MAX_ELECTION: Duration = Duration::from_secs(15);
/// How long a member is asked again for the end of its log, and the pause between two attempts. A new connection may be
/// replaced by one that the member has dialed, and a member that has just started may still be opening the space.
const MAX_ASKING: Duration = Duration::from_secs(3);
const ASKING_PAUSE: Duration = Duration::from_millis(100);
/// How long a member may seem gone while one connection replaces another.
const MAX_CONNECTION_GAP: Duration = Duration::from_millis(250);

/// Whether a leader confirms a read, now or within some time.
async fn has_leader(space: &Space, patience: Duration) -> bool {
    let until = Instant::now() + patience;
    while space.leader().leader.is_none() || space.quorum_index().await.is_none() {
        if Instant::now() >= until {
            return false;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    true
}

/// Makes this node the only member of a space, after most of its voters are lost for good.
pub fn recover<'a>(
    roster: &'a Roster<'a>,
    understood: &'a str,
) -> BoxFuture<'a, Result<Members, ErrorBody>> {
    Box::pin(async move {
        let Roster { spaces, space, net } = roster;
        let name = roster.space_to_change()?.name();
        let words = recovery_words(name);
        if understood != words {
            let text = format!(
                "recovery discards the writes that only the other members have: to confirm, give \
             `{words}` as `understood` (--understood)"
            );
            return Err(error(Code::Understood, text));
        }
        if let Some(generation) = space.superseded_by() {
            return Err(Unavailable::Superseded(generation).body());
        }
        let confirmation = spaces.confirmation_of(name);
        if let Some(confirmation) = confirmation {
            confirmation.check_recovery()?;
            // A restored space leads itself, and lacks only the word of a person.
            if space.voters().check_confirmed().is_err() && has_leader(space, Duration::ZERO).await
            {
                confirmation.recover(space).await?;
                return roster.list().await;
            }
        }
        // Reading takes time, so it comes before the look at who can be reached.
        let damage = find_damage(spaces, name).await;
        check_recovery(roster).await?;
        if let Some(damage) = damage {
            let text = format!(
                "the log of {name} is damaged here, so the space would not open again, and lose what is written \
             until then: {damage}. Recover it on another member. If none is left, save the facts while this node \
             runs (`synod facts PATTERN --local --space {name}`), and create the space anew, or `--from` a backup"
            );
            return Err(error(Code::Refused, text));
        }
        check_nobody_has_more(space, net).await?;
        space.recover(words).await.map_err(|why| error(Code::Refused, why))?;
        spaces.folder.last_indexes().forget(&space.id());
        net.renew_tokens();
        let mut applied = space.feed().follow();
        let generation = space.generation();
        let is_applied = || space.membership().generation() >= generation;
        let begun = applied.wait_for(|_| is_applied());
        if tokio::time::timeout(JOIN_TIMEOUT, begun).await.is_err() {
            return Err(error(
                Code::Unknown,
                format!(
                    "the space {name} was recovered, but has not applied the recovery in time: see \
                 `synod status`"
                ),
            ));
        }
        // Otherwise a node that loses its log would ask the former members to let it in.
        save_members_at_once(spaces, space);
        if let Some(confirmation) = confirmation {
            confirmation.recover(space).await?;
        }
        // This node elects itself in a moment.
        wait_for_leader(space, JOIN_TIMEOUT).await;
        let recovery = space.membership().recovery().map_or(0, |it| it.index);
        let has_revoked = tickets::revoke_up_to(space, recovery).await.unwrap_or(false);
        let mut members = roster.list().await?;
        members.remarks.extend(tickets::remark(space, recovery, has_revoked));
        let dropped = members.recovered.as_ref().map(|it| &it.dropped[..]).unwrap_or_default();
        if dropped.len() > 1 {
            members.remarks.push(format!(
            "the former members go on trusting each other, also with files and private networks, until each has heard \
             of this or has left. If one was stolen, run `synod space leave {name}` on the others at once"
        ));
        }
        Ok(members)
    })
}

/// Reads the log of a space as the next start will, and returns the damage that would keep it from opening.
async fn find_damage(spaces: &Spaces, name: &str) -> Option<String> {
    let (folder, _) = spaces.folder.existing_space(name).ok()?;
    let find = move || match Past::of_folder(&folder) {
        Err(PastError::Log(e @ (OpenError::Damaged(_) | OpenError::Missing(_)))) => {
            Some(e.to_string())
        }
        Ok(past) if past.lacks_snapshot() => {
            Some("no intact snapshot reaches its beginning".to_owned())
        }
        _ => None,
    };
    spawn_blocking(find).await.ok()?
}

/// Fails if a quorum can be reached, or if this node lacks the data of the space.
async fn check_recovery(roster: &Roster<'_>) -> Result<(), ErrorBody> {
    let Roster { space, net, .. } = roster;
    let (name, membership) = (space.name(), space.membership());
    let me = roster.own_id().and_then(|id| Some((id, membership.members().get(&id)?)));
    match me {
        Some((_, member)) if member.part != MemberRole::Admitted => {}
        _ => {
            let text = format!(
                "this node has no data of {name}, or is no longer a member: recover it on a node \
                 that was a voter or a learner"
            );
            return Err(error(Code::Refused, text));
        }
    }
    let voters = membership.members().iter().filter(|(_, m)| m.part == MemberRole::Voter);
    let is_there =
        |id: u64, peer: &[u8]| me.is_some_and(|(me, _)| me == id) || net.reaches(peer, &space.id());
    let (there, gone): (Vec<_>, Vec<_>) =
        voters.partition(|(id, member)| is_there(**id, &member.peer));
    let names = |of: &[(&u64, &Member)]| {
        of.iter().map(|(_, member)| member.node.as_str()).collect::<Vec<_>>().join(", ")
    };
    // A leader may have been lost a moment ago, so it has to answer. And while the voters change, most of them are not
    // enough.
    let patience = if there.len() > gone.len() { MAX_ELECTION } else { Duration::ZERO };
    if has_leader(space, patience).await {
        let text = format!(
            "a quorum of {name} can be reached ({} of {}: {}), and nothing is lost: it goes on by \
             itself; `synod space remove` drops members that will not come back",
            there.len(),
            there.len() + gone.len(),
            names(&there)
        );
        return Err(error(Code::Quorum, text));
    }
    Ok(())
}

/// Fails if a connected member would lose less by a recovery, or does not say what it has.
async fn check_nobody_has_more(space: &Space, net: &Net) -> Result<(), ErrorBody> {
    let (name, membership) = (space.name(), space.membership());
    let members = membership.members().values();
    let asked = members.map(|it| async move { (log_end_of(space, net, it).await, &it.node) });
    let answers = join_all(asked).await;
    let own = space.log_end().await.map(|own| (own.term, own.index));
    let most = answers.iter().filter_map(|(end, node)| Some(((*end.as_ref().ok()?)?, node))).max();
    let silent = answers.iter().find_map(|(end, node)| Some((end.as_ref().err()?, node)));
    let text = match (most, silent) {
        (Some((end, node)), _) if own.is_some_and(|own| end > own) => format!(
            "{node} has more of {name} than this node: recover it there. To give up what only {node} has, stop that \
             node first"
        ),
        (_, Some((why, node))) => format!(
            "{node} is connected, but does not say how much of {name} it has ({why}): try again. To give up what only \
             {node} has, stop that node first"
        ),
        _ => return Ok(()),
    };
    Err(error(Code::Refused, text))
}

/// Asks a member where its log ends. Returns `None` if the member is gone, or if the space could not be recovered there.
async fn log_end_of(space: &Space, net: &Net, member: &Member) -> io::Result<Option<(u64, u64)>> {
    let peer = PeerId::from_bytes(&member.peer).map_err(io::Error::other)?;
    // Not `Net::reaches`: the record of a node that has just joined does not name the space yet.
    if !net.is_connected(&member.peer) {
        tokio::time::sleep(MAX_CONNECTION_GAP).await;
        if !net.is_connected(&member.peer) {
            return Ok(None);
        }
    }
    let until = Instant::now() + MAX_ASKING;
    loop {
        match net.standing_of(space, peer).await {
            Ok(Some(theirs)) if theirs.generation != space.generation() => return Ok(None),
            Ok(Some(Standing { log_end: Some(end), .. })) => return Ok(Some(end)),
            _ if Instant::now() < until => tokio::time::sleep(ASKING_PAUSE).await,
            Err(why) if net.is_connected(&member.peer) => return Err(why),
            Ok(None) if net.reaches(&member.peer, &space.id()) => {
                return Err(io::Error::other("the space is not open there"));
            }
            _ => return Ok(None),
        }
    }
}
