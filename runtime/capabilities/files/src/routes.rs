//! The control API's routes.

use crate::choice::only_hash;
use crate::describe::describer;
use crate::files::Files;
use crate::files::fetch::Job;
use crate::files::find::Search;
use crate::named::named;
use crate::names::MAX_NAME_BYTES;
use crate::pace::MIN_RATE;
use crate::types::{
    Audience, AudienceName, Fetched, Fetching, FileInfo, FileRequest, Hash, Limits, LimitsChange,
    LimitsInfo, Offer, Removal, Searched, ShareQuery, Wanted,
};
use axum::Json;
use axum::body::Body;
use axum::extract::rejection::{PathRejection, QueryRejection};
use axum::extract::{Path, Query, State};
use axum::http::header::{CONTENT_LENGTH, CONTENT_TYPE};
use axum::response::sse::{Event, Sse};
use axum::response::{IntoResponse, Response};
use futures_util::future::join_all;
use futures_util::stream;
use icu_normalizer::{ComposingNormalizer, DecomposingNormalizer};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, Read as _};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use synod_api::{Code, error};
use synod_capability::Role::{Admin, Read};
use synod_capability::{ApiError, Host, JsonBody, Routes};
use synod_space::Space;
use tokio::task::spawn_blocking;
use tokio::time::timeout;

const PROGRESS_INTERVAL: Duration = Duration::from_millis(100);
const CHUNK_BYTES: u64 = 512 << 10;
/// The most files of this node that a search shows.
const MAX_OWN: usize = 4096;
const BYTES: &str = "application/octet-stream";

type Answer<T> = Result<Json<T>, ApiError>;
type Node = (Arc<Files>, Arc<dyn Host>);

pub(crate) fn router(files: Arc<Files>, host: Arc<dyn Host>) -> Routes {
    Routes::new()
        .get("/v1/files", Read, list)
        .post("/v1/files", Admin, share)
        .takes(BYTES)
        .get("/v1/files/search", Read, search)
        .post("/v1/files/fetch", Admin, fetch)
        .streams::<Fetching>()
        .get("/v1/files/content/{hash}", Admin, content)
        .gives(BYTES)
        .post("/v1/files/remove", Admin, remove)
        .get("/v1/files/limits", Read, limits)
        .post("/v1/files/limits", Admin, set_limits)
        .with_state((files, host))
}

fn sorted(mut files: Vec<FileInfo>) -> Json<Vec<FileInfo>> {
    files.sort_by(|a, b| (a.name.is_empty(), &a.name).cmp(&(b.name.is_empty(), &b.name)));
    Json(files)
}

/// Checks that a text can be part of a name, since it is sent to peers.
fn bounded(text: &str) -> Result<&str, ApiError> {
    match text.len() {
        0..=MAX_NAME_BYTES => Ok(text),
        _ => Err(ApiError::new(Code::BadRequest, "a file name can have at most 255 bytes")),
    }
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct ListQuery {
    name: Option<String>,
}

async fn list(
    State((files, host)): State<Node>,
    query: Result<Query<ListQuery>, QueryRejection>,
) -> Answer<Vec<FileInfo>> {
    let wanted = query?.0.name.map(Wanted::Name);
    let held = files.in_store(move |store| Ok(store.select(wanted.as_ref(), usize::MAX, |_| true)));
    let held = held.await?;
    let describe = describer(&*host);
    Ok(sorted(held.into_iter().map(|held| describe(held.offer, Some(held.stored))).collect()))
}

async fn share(
    State((files, host)): State<Node>,
    query: Result<Query<ShareQuery>, QueryRejection>,
    body: Body,
) -> Answer<FileInfo> {
    let offer = files.share(&*host, query?.0, body).await?;
    let stored = Some(offer.total);
    Ok(Json(describer(&*host)(offer, stored)))
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct SearchQuery {
    #[serde(default)]
    word: String,
    /// Whether the answer is [`Searched`], or only its files.
    #[serde(default)]
    unasked: bool,
}

#[derive(Serialize, JsonSchema)]
#[serde(untagged)]
enum Found {
    Files(Vec<FileInfo>),
    All(Searched),
}

/// Returns a word as it is, and in Unicode's composed and decomposed form: keyboards write the one, and Macs name files in
/// the other. Each is asked for on its own, since nodes discard an answer with a name that does not have the word as sent.
fn spellings(word: &str) -> BTreeSet<String> {
    let composed = ComposingNormalizer::new_nfc().normalize(word);
    let decomposed = DecomposingNormalizer::new_nfd().normalize(word);
    let all = [word, &composed, &decomposed].into_iter();
    all.filter(|it| bounded(it).is_ok()).map(str::to_owned).collect()
}

async fn search(
    State((files, host)): State<Node>,
    query: Result<Query<SearchQuery>, QueryRejection>,
) -> Answer<Found> {
    let Query(query) = query?;
    let words: Vec<Wanted> =
        spellings(bounded(&query.word)?).into_iter().map(Wanted::Word).collect();
    let searches: Vec<Search> = words
        .iter()
        .map(|it| Search { wanted: it.clone(), space: None, is_hasty: false })
        .collect();
    let net = host.net().await?;
    let is_meant = move |offer: &Offer| words.iter().any(|word| word.matches(offer));
    let own = files.in_store(move |store| Ok(store.select(None, MAX_OWN, is_meant))).await?;
    let mut holders = BTreeMap::<Offer, BTreeMap<_, String>>::new();
    // Nodes that differ only in the mode have the same file.
    let listed = |offer| Offer { private: false, ..offer };
    for held in own.into_iter().filter(|it| it.is_whole) {
        holders.entry(listed(held.offer)).or_default().insert(net.me(), net.node().to_owned());
    }
    let mut unasked = Vec::new();
    for found in join_all(searches.iter().map(|search| files.find(&net, search))).await {
        for (at, offer) in found.offers {
            holders.entry(listed(offer)).or_default().insert(at.peer, at.node);
        }
        let others: Vec<String> =
            found.unasked.into_iter().filter(|it| !unasked.contains(it)).collect();
        unasked.extend(others);
    }
    unasked.sort();
    let describe = describer(&*host);
    let info = |(offer, nodes): (Offer, BTreeMap<_, String>)| {
        let mut nodes: Vec<String> = nodes.into_values().collect();
        nodes.sort();
        FileInfo { nodes, ..describe(offer, None) }
    };
    let files = sorted(holders.into_iter().map(info).collect());
    Ok(match query.unasked {
        true => Json(Found::All(Searched { files: files.0, unasked })),
        false => Json(Found::Files(files.0)),
    })
}

/// Stops a fetch when its client has gone.
struct Watched(Arc<Job>);

impl Drop for Watched {
    fn drop(&mut self) {
        self.0.stop();
    }
}

async fn fetch(
    State((files, host)): State<Node>,
    JsonBody(request): JsonBody<FileRequest>,
) -> Result<Response, ApiError> {
    let wanted = Wanted::parse(bounded(&request.file)?);
    // Only the answers of all show whether a name is ambiguous.
    let is_hasty = matches!(wanted, Wanted::Hash(_));
    let located = files.locate(&*host, Search { wanted, space: None, is_hasty }).await?;
    let job = files.jobs.begin(located.hash)?;
    let watched = Watched(Arc::clone(&job));
    // A task of its own records its pieces when it is stopped.
    let task = tokio::spawn(async move {
        let (names, unasked) = (located.names(), located.unasked());
        let was_private = located.is_private();
        let offer = files.fetch(&*host, located, &job).await?;
        let (store, stored) = (files.store.folder(&offer.audience), Some(offer.total));
        let name = |peer| names.get(peer).cloned().unwrap_or_else(|| ToString::to_string(peer));
        let mut nodes: Vec<String> = job.peers.lock().iter().map(name).collect();
        nodes.sort();
        let (fetched, peers) = (job.fetched.load(Relaxed), nodes.len());
        let file = FileInfo { nodes, ..describer(&*host)(offer.clone(), stored) };
        let private = was_private || offer.private;
        let left_out = files.in_store(move |store| store.left_out(&offer)).await?;
        Ok(Fetched { file, fetched, peers, store, private, left_out, unasked })
    });
    let events = stream::unfold(Some((task, watched)), |state| async {
        let (mut task, watched) = state?;
        let (event, next) = match timeout(PROGRESS_INTERVAL, &mut task).await {
            Ok(Ok(ended)) => (ended.map_or_else(Fetching::Failed, Fetching::Done), None),
            Ok(Err(e)) => (Fetching::Failed(error(Code::Internal, e.to_string())), None),
            Err(_) => {
                let job = &watched.0;
                let [stored, bytes, fetched] =
                    [&job.stored, &job.total, &job.fetched].map(|count| count.load(Relaxed));
                (Fetching::Progress { stored, bytes, fetched }, Some((task, watched)))
            }
        };
        Some((Event::default().json_data(event), next))
    });
    Ok(Sse::new(events).into_response())
}

async fn content(
    State((files, _)): State<Node>,
    hash: Result<Path<Hash>, PathRejection>,
) -> Result<Response, ApiError> {
    let Path(hash) = hash?;
    let absent = || {
        error(
            Code::NotFound,
            format!("{hash} is missing or incomplete on this node: fetch it first"),
        )
    };
    let opened = files.in_store(move |store| store.open_any(hash)).await?.ok_or_else(absent)?;
    let read = |file: File| {
        let mut chunk = Vec::with_capacity(CHUNK_BYTES as usize);
        let len = (&file).take(CHUNK_BYTES).read_to_end(&mut chunk)?;
        io::Result::Ok((len > 0).then_some((chunk, file)))
    };
    let chunks = stream::try_unfold(opened.data, move |file| async move {
        spawn_blocking(move || read(file)).await?
    });
    let (kind, size) = (BYTES.to_owned(), opened.content.size.to_string());
    Ok(([(CONTENT_TYPE, kind), (CONTENT_LENGTH, size)], Body::from_stream(chunks)).into_response())
}

async fn remove(
    State((files, host)): State<Node>,
    JsonBody(Removal { file, audience, force }): JsonBody<Removal>,
) -> Answer<Vec<FileInfo>> {
    let (wanted, describe) = (Wanted::parse(bounded(&file)?), describer(&*host));
    let selected = wanted.clone();
    let held = files.in_store(move |store| Ok(store.select(Some(&selected), usize::MAX, |_| true)));
    let mut held = held.await?;
    if let Some(audience) = &audience {
        let audience = AudienceName::from(audience.clone());
        held.retain(|held| describe(held.offer.clone(), None).audience == audience);
    }
    let known: Vec<FileInfo> = held.iter().map(|held| describe(held.offer.clone(), None)).collect();
    let hash = only_hash(&wanted, &known)?.ok_or_else(|| {
        let of = audience.map(|it| format!(" for {it:?}")).unwrap_or_default();
        let how = "`synod file list` shows what it has";
        error(Code::NotFound, format!("this node has no {wanted}{of}: {how}"))
    })?;
    let offers: Vec<Offer> = held.into_iter().map(|held| held.offer).collect();
    let mut bereft = Vec::new();
    for space in host.spaces() {
        let (audience, name) = (Audience::Space(Hash(space.id())), space.name().to_owned());
        let Some(named) = first_named(&files, space, offers.clone()).await? else { continue };
        if !force {
            let why = format!(
                "a fact of the space {name} has the hash {named}, and this may be the only copy: retract the fact \
                 first, or remove it all the same with --force"
            );
            return Err(ApiError::new(Code::Refused, why));
        }
        bereft.push(audience);
    }
    let _turn = files.jobs.stop(hash).await;
    let removed =
        files.in_store(|store| offers.iter().try_for_each(|it| store.remove(it)).map(|()| offers));
    let info = |offer: Offer| FileInfo {
        named: bereft.contains(&offer.audience),
        ..describe(offer, None)
    };
    Ok(sorted(removed.await?.into_iter().map(info).collect()))
}

/// Returns a hash that a fact of a space has, and whose bytes would go with these entries.
async fn first_named(
    files: &Files,
    space: Space,
    offers: Vec<Offer>,
) -> Result<Option<Hash>, ApiError> {
    let audience = Audience::Space(Hash(space.id()));
    let freed = files.in_store(move |store| Ok(store.freed_by(&audience, &offers))).await?;
    if freed.is_empty() {
        return Ok(None);
    }
    Ok(named(space, freed).await.and_then(|(_, mut named)| named.pop_first()))
}

async fn limits(State((files, _)): State<Node>) -> Json<LimitsInfo> {
    let Limits { rate, disk } = files.store.room.limits();
    Json(LimitsInfo { rate, disk, stored: files.store.room.used() })
}

async fn set_limits(
    State(node): State<Node>,
    JsonBody(LimitsChange { rate, disk }): JsonBody<LimitsChange>,
) -> Answer<LimitsInfo> {
    if rate.is_some_and(|rate| (1..MIN_RATE).contains(&rate)) {
        return Err(ApiError::new(
            Code::BadRequest,
            "the rate must be at least 1Mbit, or 0 for no limit",
        ));
    }
    let change = move |limits: &mut Limits| {
        *limits = Limits { rate: rate.unwrap_or(limits.rate), disk: disk.unwrap_or(limits.disk) };
    };
    node.0.in_store(move |store| store.room.change(change)).await?;
    Ok(limits(State(node)).await)
}
