//! Fetching a file or a folder: from what a user asks for to whole bytes in the store.

mod job;
mod plan;
mod sources;
mod transfer;

use super::Files;
use super::find::{Found, Search};
use crate::choice::{HERE, check_origin, only_hash};
use crate::describe::describer;
use crate::metrics::Fault;
use crate::pieces::{Content, PIECE_BYTES};
use crate::store::{Held, damage_error};
use crate::types::{Audience, FileInfo, Hash, Kind, Offer, Wanted, unasked_text};
use futures_util::{StreamExt, stream};
pub(crate) use job::{Job, Jobs};
use parking_lot::Mutex;
use sources::Sources;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::atomic::Ordering::Relaxed;
use synod_api::{Code, ErrorBody, error};
use synod_bridge::PeerId;
use synod_capability::Host;
use synod_net::{Net, Place};

/// The files of a folder that are fetched at once, if each has one piece.
const MAX_SMALL_FILES: usize = 8;

/// What is known of a hash before it is fetched.
pub(crate) struct Located {
    pub(crate) hash: Hash,
    search: Search,
    /// The entries of this node.
    held: Vec<Held>,
    found: Found,
}

/// What peers claim of a hash, and who does. Claims that differ are tried one after another.
#[derive(Debug, PartialEq, Eq)]
struct Claim {
    offer: Offer,
    places: Vec<Place>,
}

/// A fetch by one claim.
struct Attempt<'a> {
    files: &'a Files,
    net: &'a Net,
    job: &'a Job,
    audience: Audience,
    sources: Mutex<Sources>,
}

/// Orders the claims: one of which a part is here, then those of the narrowest audience, then those of the most peers.
/// A peer has one claim for each audience, so that it cannot keep a fetch busy.
fn claims(offers: Vec<(Place, Offer)>, held: &[Held]) -> Vec<Claim> {
    let form = |offer: &Offer| (offer.audience.clone(), offer.size, offer.kind == Kind::Folder);
    let (mut claims, mut seen) = (BTreeMap::new(), std::collections::BTreeSet::new());
    for (place, offer) in offers {
        if seen.insert((place.peer, offer.audience.clone())) {
            let claim = claims.entry(form(&offer)).or_insert(Claim { offer, places: Vec::new() });
            claim.places.push(place);
        }
    }
    let begun = |offer: &Offer| held.iter().find(|held| form(&held.offer) == form(offer));
    let mut claims: Vec<Claim> = claims.into_values().collect();
    claims.sort_by_key(|Claim { offer, places }| {
        (begun(offer).is_none(), offer.audience.clone(), Reverse(places.len()), offer.kind)
    });
    claims
}

impl Located {
    /// What a peer has offered unasked. Others are asked only if it fails.
    pub(crate) fn at(place: Place, offer: Offer, search: Search) -> Self {
        let hash = offer.hash;
        let found = Found { offers: vec![(place, offer)], is_partial: true, ..Found::default() };
        Self { hash, search, held: Vec::new(), found }
    }

    /// The names of the peers that offer it.
    pub(crate) fn names(&self) -> BTreeMap<PeerId, String> {
        self.found.offers.iter().map(|(place, _)| (place.peer, place.node.clone())).collect()
    }

    /// Whether any node has it as a private file. Older nodes pass a file on without saying so.
    pub(crate) fn is_private(&self) -> bool {
        let offered = self.found.offers.iter().map(|(_, offer)| offer);
        let mut offers = offered.chain(self.held.iter().map(|held| &held.offer));
        offers.any(|offer| offer.private && offer.hash == self.hash)
    }

    /// The members that are away, and may have another file of the name. A hash means the same to all.
    pub(crate) fn unasked(&self) -> Vec<String> {
        match self.search.wanted {
            Wanted::Hash(_) => Vec::new(),
            _ => self.found.absent_members.clone(),
        }
    }
}

impl Files {
    /// Finds out which hash is wanted, and who has it.
    pub(crate) async fn locate(
        &self,
        host: &dyn Host,
        search: Search,
    ) -> Result<Located, ErrorBody> {
        let (wanted, space) =
            (search.wanted.clone(), search.space.as_ref().map(|it| Hash(it.id())));
        let is_meant = move |it: &Offer| space.is_none_or(|id| it.audience == Audience::Space(id));
        let held = self.in_store(move |store| {
            let (select, mut is_damaged) =
                (|| store.select(Some(&wanted), usize::MAX, is_meant), false);
            for held in select() {
                is_damaged |= store.drop_damaged_of(&held.offer)?;
            }
            Ok((select(), is_damaged))
        });
        let (held, was_damaged) = held.await?;
        let is_here = held.iter().any(|held| held.is_whole);
        let net = match (is_here, &search.wanted) {
            (true, Wanted::Hash(_)) => None,
            (true, _) => self.joined(),
            (false, _) => Some(host.net().await?),
        };
        let mut found = match net {
            Some(net) if is_here => self.find_now(&net, &search).await,
            Some(net) => self.find(&net, &search).await,
            None => Found::default(),
        };
        found.offers.retain(|(_, offer)| is_meant(offer));
        let whole = held.iter().filter(|held| held.is_whole).map(|held| (HERE, &held.offer));
        let offered = found.offers.iter().map(|(place, offer)| (place.node.as_str(), offer));
        let describe = describer(host);
        let info = |(node, offer): (&str, &Offer)| FileInfo {
            nodes: vec![node.to_owned()],
            ..describe(offer.clone(), None)
        };
        let known: Vec<FileInfo> = whole.chain(offered).map(info).collect();
        let hash = only_hash(&search.wanted, &known)?.ok_or_else(|| {
            if was_damaged {
                return damage_error(
                    &search.wanted,
                    "no node that answers offers it: share the original again",
                );
            }
            if let Some(who) = unasked_text(&found.unasked) {
                return error(
                    Code::NotFound,
                    format!("no node that answered offers {}; {who}", search.wanted),
                );
            }
            let how = "give the exact name or the whole hash, which `synod file search WORD` shows";
            error(Code::NotFound, format!("no node offers {}; {how}", search.wanted))
        })?;
        let held: Vec<Held> = held.into_iter().filter(|held| held.offer.hash == hash).collect();
        // What is here under the name, if only in part, was chosen before.
        if held.is_empty() {
            check_origin(&search.wanted, hash, &known, &found.absent_members)?;
        }
        Ok(Located { hash, search, held, found })
    }

    /// Fetches what is missing of a hash. Returns its entry.
    pub(crate) async fn fetch(
        &self,
        host: &dyn Host,
        located: Located,
        job: &Job,
    ) -> Result<Offer, ErrorBody> {
        if let Some(held) = located.held.iter().find(|held| held.is_whole) {
            return Ok(held.offer.clone());
        }
        let turn =
            async { (self.jobs.turns.lock(job.hash).await, self.jobs.running.acquire().await) };
        let (_turn, running) = tokio::select! {
            turn = turn => turn,
            stopped = job.stopped() => return Err(stopped),
        };
        let _running = running.map_err(|_| error(Code::Stopping, "the node is shutting down"))?;
        let (net, is_partial) = (host.net().await?, located.found.is_partial);
        let search = Search { is_hasty: false, ..located.search.clone() };
        match self.try_claims(&net, located, job).await {
            // Those who answered first may have lied.
            Err(e) if e.code == Code::Unreachable && is_partial => {
                self.try_claims(&net, self.locate(host, search).await?, job).await
            }
            ended => ended,
        }
    }

    async fn try_claims(&self, net: &Net, located: Located, job: &Job) -> Result<Offer, ErrorBody> {
        let mut why = "no node offers it any more".to_owned();
        let is_private = located.is_private();
        for Claim { mut offer, places } in claims(located.found.offers, &located.held) {
            if located.search.space.is_some() {
                (offer.kind, offer.name, offer.total) = (Kind::Blob, String::new(), offer.size);
            }
            offer.private = is_private && offer.kind == Kind::File;
            let (audience, sources) = (offer.audience.clone(), Mutex::new(Sources::new(places)));
            match (Attempt { files: self, net, job, audience, sources }).run(offer).await {
                Err(e) if matches!(e.code, Code::Unreachable | Code::Refused) => why = e.message,
                Err(e) if e.code == Code::Full => {
                    return Err(error(
                        Code::Full,
                        format!("{}; the data received so far is kept", e.message),
                    ));
                }
                ended => return ended.inspect(|_| net.announce()),
            }
        }
        let how = "the data received so far is kept, and the next try resumes from there";
        Err(error(
            Code::Unreachable,
            format!("{} was not fetched: {why}; {how}", located.search.wanted),
        ))
    }
}

impl Attempt<'_> {
    async fn run(&self, offer: Offer) -> Result<Offer, ErrorBody> {
        let added = offer.clone();
        let is_new = self.files.in_store(move |store| store.add(&added)).await?;
        let ended = self.fetch(offer.clone()).await;
        let is_invalid = ended.as_ref().is_err_and(|e| e.code == Code::Refused);
        if is_invalid {
            self.files.counters.count(Fault::Invalid);
        }
        let is_vain = is_new && self.job.peers.lock().is_empty();
        if is_invalid || is_vain && ended.is_err() {
            self.files.in_store(move |store| store.remove(&offer)).await?;
        }
        ended
    }

    async fn fetch(&self, mut offer: Offer) -> Result<Offer, ErrorBody> {
        let own = Content { hash: offer.hash, size: offer.size };
        self.measure(&offer, vec![own]).await?;
        self.transfer(own).await?;
        if offer.kind == Kind::Folder {
            let members;
            (offer, members) = self.files.in_store(move |store| store.add_members(&offer)).await?;
            let missing = self.measure(&offer, members).await?;
            let (small, large): (Vec<_>, _) =
                missing.into_iter().partition(|it| it.size <= PIECE_BYTES);
            let transfers = stream::iter(small).map(|content| self.transfer(content));
            let mut transfers = transfers.buffer_unordered(MAX_SMALL_FILES);
            while let Some(ended) = transfers.next().await {
                ended?;
            }
            for content in large {
                self.transfer(content).await?;
            }
        }
        let audience = self.audience.clone();
        self.files.in_store(move |store| store.sync(&audience)).await?;
        Ok(offer)
    }

    /// Notes in the job how much is here. Returns those of the contents that are not whole.
    async fn measure(
        &self,
        offer: &Offer,
        mut all: Vec<Content>,
    ) -> Result<Vec<Content>, ErrorBody> {
        let audience = self.audience.clone();
        let measured = self.files.in_store(move |store| {
            let mut stored = 0;
            // Another entry may have brought them.
            all.iter().try_for_each(|it| store.drop_if_damaged(&audience, it.hash).map(drop))?;
            all.retain(|content| {
                let (bytes, is_whole) = store.stored(&audience, content.hash);
                stored += bytes;
                !is_whole || bytes != content.size
            });
            Ok((stored, all))
        });
        let (stored, missing) = measured.await?;
        self.job.stored.store(stored, Relaxed);
        self.job.total.store(offer.total, Relaxed);
        Ok(missing)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn peers_that_claim_different_things_are_not_mixed() {
        let offer = |audience, size| {
            let (hash, name) = (Hash::of(b""), "a".to_owned());
            Offer { hash, audience, kind: Kind::File, name, size, total: size, private: false }
        };
        let [a, b, c] = [(); 3].map(|()| Place { peer: PeerId::random(), node: String::new() });
        let (open, lie) = (offer(Audience::Open, 9), offer(Audience::Open, 1));
        let secret = offer(Audience::Space(Hash([1; 32])), 9);
        let offers = [(&a, &lie), (&a, &open), (&b, &open), (&c, &open), (&c, &secret)];
        let offers: Vec<_> = offers.map(|(place, offer)| (place.clone(), offer.clone())).into();
        let order = |held: &[Held]| -> Vec<_> {
            claims(offers.clone(), held).into_iter().map(|it| (it.offer, it.places.len())).collect()
        };
        assert_eq!(order(&[]), [(secret, 1), (open.clone(), 2), (lie, 1)]);
        assert_eq!(order(&[Held { offer: open.clone(), stored: 1, is_whole: false }])[0].0, open);
    }
}
