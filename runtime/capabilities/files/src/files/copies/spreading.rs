//! Having other members fetch what this node has.

use super::members::Members;
use super::wire::{Ask, ask};
use crate::files::Files;
use crate::store::Cursor;
use crate::types::{Hash, Offer};
use futures_util::future::join_all;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};
use synod_api::{Code, ErrorBody, error, stopping};
use synod_net::Place;
use synod_space::Space;
use tokio::sync::mpsc;
use tokio::time::{sleep, timeout};

/// The pause before a member is asked again.
const PAUSE: Duration = Duration::from_millis(200);
/// How long nobody may be copying before the space is asked whether it has a quorum.
const STALL_TIME: Duration = Duration::from_secs(5);
/// After so long, a new blob is noted as stored once more, or an erasure of the same bytes might not wait for its fact.
const RENEWAL_TIME: Duration = Duration::from_secs(1);

/// Whether asking again is of no use.
fn is_final(why: &ErrorBody) -> bool {
    matches!(why.code, Code::Full | Code::Disk)
}

/// Offers a new blob to all members, and waits until most voters have it on their disks. Without a quorum it goes on
/// waiting, as the commit of its fact would: a handler must not fail for that.
pub(crate) async fn spread(files: &Files, space: &Space, offer: &Offer) -> Result<(), ErrorBody> {
    let Some(net) = files.joined() else { return Ok(()) };
    let (hash, begun) = (offer.hash, Instant::now());
    let _kept_from_removal = files.jobs.begin(hash)?;
    let keep = Ask::Keep { hash, size: offer.size, index: space.feed().applied() };
    let (sender, mut answers) = mpsc::unbounded_channel();
    let (mut kept, mut asked) = (BTreeSet::from([net.me()]), BTreeSet::new());
    let (mut troubles, mut moved, mut had_quorum) = (BTreeMap::new(), begun, false);
    while let Some(members) = Members::of(space, &net) {
        for place in members.reached.iter().filter(|it| asked.insert(it.peer)).cloned() {
            let (net, space, sender) = (Arc::clone(&net), space.clone(), sender.clone());
            // It is asked at least once, and its fetch goes on when nobody waits for that any more.
            tokio::spawn(async move {
                loop {
                    let answer = ask(&net, &space, &place, keep).await.map(drop);
                    let is_last = answer.as_ref().err().is_none_or(is_final);
                    if sender.send((place.peer, answer)).is_err() || is_last {
                        return;
                    }
                    sleep(PAUSE).await;
                }
            });
        }
        if members.most(|peer| kept.contains(peer)) || members.voters.is_empty() {
            break;
        }
        if space.is_closed() {
            return Err(stopping());
        }
        space.check_requests().map_err(|why| why.body())?;
        let mut is_hopeless = !members.most(|peer| !troubles.get(peer).is_some_and(is_final));
        if !is_hopeless && moved.elapsed() >= STALL_TIME {
            // Twice, since voters that have just returned had no time to fetch it.
            let has_quorum = space.quorum_index().await.is_some();
            (is_hopeless, had_quorum, moved) =
                (had_quorum && has_quorum, has_quorum, Instant::now());
        }
        if is_hopeless {
            let whys =
                Vec::from_iter(troubles.into_values().map(|why| format!("; {why}"))).concat();
            let what = format!(
                "the blob was not stored, since most voters of {} must keep it",
                space.name()
            );
            return Err(error(Code::Refused, what + &whys));
        }
        match timeout(PAUSE, answers.recv()).await {
            Ok(Some((peer, Ok(())))) => {
                kept.insert(peer);
                troubles.remove(&peer);
            }
            Ok(Some((peer, Err(why)))) if members.voters.contains(&peer) => match why.code {
                Code::Busy => (moved, had_quorum) = (Instant::now(), false),
                _ => drop(troubles.insert(peer, why)),
            },
            _ => {}
        }
    }
    if begun.elapsed() >= RENEWAL_TIME {
        files.renew_blob(space, hash, space.feed().applied()).await?;
    }
    Ok(())
}

/// Has the other voters, or without any the learners, fetch what they lack. Fails while one is at it, or if none succeeds.
pub(super) async fn hand_over(files: &Files, space: &Space) -> Result<(), ErrorBody> {
    let (id, Some(net)) = (Hash(space.id()), files.joined()) else { return Ok(()) };
    let (own, _) =
        files.in_store(move |store| Ok(store.arrivals(id, Cursor::default(), 1))).await?;
    let Some(members) = Members::of(space, &net).filter(|_| !own.is_empty()) else { return Ok(()) };
    let (voters, learners): (Vec<Place>, _) =
        members.reached.into_iter().partition(|it| members.voters.contains(&it.peer));
    let heirs = if voters.is_empty() { learners } else { voters };
    let answers = join_all(heirs.iter().map(|it| ask(&net, space, it, Ask::CatchUp))).await;
    let is_any = answers.iter().any(Result::is_ok);
    let failures = answers.into_iter().filter_map(Result::err);
    let worst = failures.max_by_key(|why| (why.code == Code::Busy, is_final(why)));
    worst.filter(|why| why.code == Code::Busy || !is_any).map_or(Ok(()), Err)
}
