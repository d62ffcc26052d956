//! One round of a keeper: hear what the members have, find out what facts name of it, and fetch that.

use super::lacking::Lacking;
use super::members::Members;
use super::wire::{Ask, MAX_LISTED, ask};
use crate::files::Files;
use crate::named::needed;
use crate::store::{Cursor, Held};
use crate::types::{Audience, Hash, Kind, Offer};
use futures_util::future::join_all;
use futures_util::{StreamExt, stream};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};
use synod_api::{Code, ErrorBody, error, stopping};
use synod_bridge::PeerId;
use synod_capability::Host;
use synod_net::{Net, Place};
use synod_space::Space;

/// How often the members list all again. That finds what this node has removed or lost since they listed it.
const ANEW_INTERVAL: Duration = Duration::from_secs(600);
const RETRY_INTERVAL: Duration = Duration::from_secs(10);
/// How long a round waits for the keys of subjects.
const KEYS_TIME: Duration = Duration::from_secs(8);
/// The pause after reading all facts, as a multiple of the time that it took.
const SCAN_PAUSE: u32 = 10;
/// The replies of one member in a round: more than a store can fill.
const MAX_PAGES: usize = 32;
/// The blobs that are fetched at once. Programs and users need the other places.
const MAX_FETCHES: usize = 4;
/// The changes that are taken from the feed at once, in bytes.
const FEED_BYTES: usize = 1 << 20;

/// What a keeper knows between its rounds.
pub(super) struct Rounds {
    lacking: Lacking,
    cursors: BTreeMap<PeerId, Cursor>,
    /// The index up to which `lacking` has followed the changes.
    followed: u64,
    next_anew: Instant,
    next_scan: Instant,
    next_retry: Instant,
    /// Why the last fetch has failed.
    failure: Option<ErrorBody>,
}

/// Whether a node that is about to rely on its copies could do something about it.
fn is_of_this_node(why: &ErrorBody) -> bool {
    why.code != Code::NotFound
}

impl Rounds {
    pub(super) fn new() -> Self {
        let (lacking, cursors, now) = (Lacking::default(), BTreeMap::new(), Instant::now());
        Self {
            lacking,
            cursors,
            followed: 0,
            next_anew: now,
            next_scan: now,
            next_retry: now,
            failure: None,
        }
    }

    /// Says what this node lacks although facts name it, and why.
    pub(super) fn trouble(&self, space: &str) -> Option<ErrorBody> {
        let (why, count) = (self.failure.as_ref()?, self.lacking.count_named());
        let text =
            format!("this node lacks {count} of the blobs that facts of {space} name: {why}");
        // `busy` would say that they are on their way.
        let code = if why.code == Code::Busy { Code::Unreachable } else { why.code.clone() };
        (count > 0).then(|| error(code, text))
    }

    /// A thorough round puts nothing off. Fails if it cannot tell what is lacking.
    pub(super) async fn run(
        &mut self,
        (files, host): (&Arc<Files>, &Arc<dyn Host>),
        space: &Space,
        is_thorough: bool,
    ) -> Result<(), ErrorBody> {
        let (net, now) = (files.joined(), Instant::now());
        let members = net.as_deref().and_then(|net| Members::of(space, net));
        let is_anew = now >= self.next_anew || is_thorough && !self.lacking.failed.is_empty();
        if is_anew {
            self.lacking.begin_anew(members.as_ref().is_none_or(|it| it.is_all));
            (self.cursors, self.next_anew) = (BTreeMap::new(), now + ANEW_INTERVAL);
        }
        if is_anew || is_thorough {
            self.note_own(files, space).await?;
        }
        let heard = match net.zip(members) {
            Some((net, members)) => self.hear(files, &net, space, &members).await,
            None => Ok(()),
        };
        self.follow(space);
        if is_thorough || now >= self.next_scan {
            self.judge(space).await?;
        }
        if is_thorough || now >= self.next_retry {
            self.lacking.wanted.append(&mut self.lacking.failed);
        }
        self.fetch(files, host, space).await;
        heard
    }

    /// Takes in what a restore has left, and notes the blobs that were damaged, deleted by hand, or fetched in part.
    async fn note_own(&mut self, files: &Files, space: &Space) -> Result<(), ErrorBody> {
        let (name, audience) = (space.name().to_owned(), Audience::Space(Hash(space.id())));
        let is_blob = move |it: &Offer| it.kind == Kind::Blob && it.audience == audience;
        let broken = files.in_store(move |store| {
            store.take_restored(&name)?;
            let mut broken = Vec::new();
            for Held { offer: Offer { audience, hash, .. }, is_whole, .. } in
                store.select(None, usize::MAX, is_blob)
            {
                let is_gone = is_whole && store.open(&audience, hash).is_err();
                if !is_whole || is_gone && store.drop_if_damaged(&audience, hash)? {
                    broken.push(hash);
                }
            }
            Ok(broken)
        });
        broken.await?.into_iter().for_each(|hash| self.lacking.hear(hash));
        Ok(())
    }

    async fn hear(
        &mut self,
        files: &Files,
        net: &Net,
        space: &Space,
        members: &Members,
    ) -> Result<(), ErrorBody> {
        let sources = members.sources(net);
        let after = |place: &Place| self.cursors.get(&place.peer).copied().unwrap_or_default();
        let lists = join_all(sources.iter().map(|it| list(net, space, it, after(it)))).await;
        let (mut silent, mut why) = (BTreeSet::new(), None);
        for (place, listed) in sources.iter().zip(lists) {
            match listed {
                Ok((mut hashes, next)) => {
                    if !hashes.is_empty() {
                        let audience = Audience::Space(Hash(space.id()));
                        let lacking = files.in_store(move |store| {
                            hashes.retain(|hash| !store.stored(&audience, *hash).1);
                            Ok(hashes)
                        });
                        lacking.await?.into_iter().for_each(|hash| self.lacking.hear(hash));
                    }
                    self.cursors.insert(place.peer, next);
                }
                Err(e) => {
                    silent.insert(place.peer);
                    why = Some(e);
                }
            }
        }
        // Most voters have each blob, so any majority knows of all.
        let is_heard = |peer: &PeerId| {
            *peer == net.me()
                || !silent.contains(peer) && members.reached.iter().any(|it| it.peer == *peer)
        };
        why.filter(|_| !members.most(is_heard)).map_or(Ok(()), |why| {
            let what =
                format!("too few voters of {} have said which blobs they have", space.name());
            Err(error(Code::Unreachable, format!("{what}; {why}")))
        })
    }

    fn follow(&mut self, space: &Space) {
        let applied = space.feed().applied();
        while self.followed < applied && !self.lacking.is_empty() {
            let Some(changes) = space.feed().changes_after(self.followed, FEED_BYTES) else {
                self.lacking.skip();
                break;
            };
            let effects = changes.changes.iter().flat_map(|change| &change.effects);
            effects.for_each(|(_, effect)| self.lacking.follow(effect));
            self.followed = changes.to;
        }
        self.followed = self.followed.max(applied);
    }

    async fn judge(&mut self, space: &Space) -> Result<(), ErrorBody> {
        if !self.lacking.unjudged.is_empty() {
            wait_for_keys(space).await?;
            let begun = Instant::now();
            let found = needed(space.clone(), self.lacking.unjudged.clone()).await;
            self.lacking.judge(found.ok_or_else(stopping)?);
            self.next_scan = Instant::now() + begun.elapsed() * SCAN_PAUSE;
        }
        Ok(())
    }

    async fn fetch(&mut self, files: &Arc<Files>, host: &Arc<dyn Host>, space: &Space) {
        if self.lacking.failed.is_empty() {
            self.failure = None;
        }
        let mut wanted = std::mem::take(&mut self.lacking.wanted);
        let fetch = |hash| async move { (hash, files.blob_path(host, space, hash, None).await) };
        let mut fetches = stream::iter(wanted.clone()).map(fetch).buffer_unordered(MAX_FETCHES);
        while let Some((hash, fetched)) = fetches.next().await {
            match fetched {
                Ok(_) => drop(wanted.remove(&hash)),
                Err(why) => {
                    let is_vain =
                        matches!(why.code, Code::Full | Code::Stopping) || space.is_closed();
                    self.failure = self.failure.take().filter(is_of_this_node).or(Some(why));
                    if is_vain {
                        break;
                    }
                }
            }
        }
        if !wanted.is_empty() {
            self.next_retry = Instant::now() + RETRY_INTERVAL;
            self.lacking.failed.append(&mut wanted);
        }
    }
}

/// Without the keys, the hashes in sealed facts are not seen. A new member gets them a moment after the log.
async fn wait_for_keys(space: &Space) -> Result<(), ErrorBody> {
    let begun = Instant::now();
    while space.subjects().lacks_keys() {
        if begun.elapsed() >= KEYS_TIME || space.is_closed() {
            let text = format!(
                "the keys of {} are needed to know which blobs its facts name",
                space.name()
            );
            return Err(error(Code::Busy, text));
        }
        tokio::time::sleep(KEYS_TIME / 100).await;
    }
    Ok(())
}

/// Returns what has arrived at a member after a place, and the place after that.
async fn list(
    net: &Net,
    space: &Space,
    place: &Place,
    mut after: Cursor,
) -> Result<(Vec<Hash>, Cursor), ErrorBody> {
    let mut hashes = Vec::new();
    for _ in 0..MAX_PAGES {
        let reply = ask(net, space, place, Ask::List(after)).await?;
        after = reply.next;
        hashes.extend(reply.hashes.iter().take(MAX_LISTED));
        if reply.hashes.len() < MAX_LISTED {
            break;
        }
    }
    Ok((hashes, after))
}
