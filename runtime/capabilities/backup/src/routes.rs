//! The control API's routes: a backup as a stream, and a space from a backup.

use super::archive::Archive;
use super::backups::{Backups, MAX_BACKUPS};
use super::blobs;
use super::index::{Base, LEFT_OUT, NO_LEADER, SpaceEntry};
use super::producer::{Label, Producer};
use super::source::{Source, SourceError, node_name};
use super::space::{Founder, RestoreSpace, RestoreSpaceError};
use axum::Json;
use axum::body::Body;
use axum::extract::State;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use futures_util::stream;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use synod_api::clock::unix_micros;
use synod_api::{Code, ErrorBody, Members, error, rfc3339};
use synod_capability::Role::Admin;
use synod_capability::{
    ApiError, Copies, Host, JsonInSpace, Large, Routes, SoleMember, wait_for_copies,
};
use synod_space::{Reading, Space, Unavailable};
use synod_store::folder::{LOCAL, random};
use tokio::sync::mpsc;
use tokio::task::spawn_blocking;

/// The media type of a backup (RFC 8742).
pub(crate) const MEDIA_TYPE: &str = "application/cbor-seq";
/// Items of a backup that are read ahead of the client.
const MAX_QUEUED: usize = 4;
/// How long a backup waits for blobs that this node is still fetching.
const BLOB_PATIENCE: Duration = Duration::from_secs(60);

/// A request for a backup.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct BackupRequest {
    /// The space; without it, the whole node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) space: Option<String>,
    /// What an earlier backup has.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) base: Option<Base>,
}

synod_capability::names_space!(BackupRequest);

/// A request to create a space from a backup.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct RestoreRequest {
    /// The name of the new space.
    pub(crate) name: String,
    /// The absolute path of the backup, a file or a folder.
    pub(crate) from: PathBuf,
    /// The space in the backup, by default the one of that name, or the only one besides `local`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) space: Option<String>,
    /// Whether to leave out what the log has before its newest snapshot.
    #[serde(default)]
    pub(crate) recent: bool,
}

synod_capability::names_space!(RestoreRequest);

type Node = (Arc<Backups>, Arc<dyn Host>);

pub(super) fn router(backups: Arc<Backups>, host: Arc<dyn Host>) -> Routes {
    Routes::new()
        .post("/v1/backup", Admin, backup)
        .gives(MEDIA_TYPE)
        .post("/v1/spaces/restore", Admin, restore)
        .with_state((backups, host))
}

async fn backup(
    State((backups, host)): State<Node>,
    Large(JsonInSpace(request)): Large<JsonInSpace<BackupRequest>>,
) -> Result<Response, ApiError> {
    let slot = Arc::clone(&backups.slots).try_acquire_owned().map_err(|_| {
        let why = format!("{MAX_BACKUPS} backups are under way: try again when one is done");
        ApiError::new(Code::Busy, why)
    })?;
    let spaces = match &request.space {
        Some(name) => vec![host.space(name)?],
        None => host.spaces(),
    };
    let (mut opened, mut source, mut known) = (Vec::new(), Source::default(), Vec::new());
    let mut facts = Vec::new();
    for space in &spaces {
        // So the backup has what other members have acknowledged before it.
        let is_confirmed = space.read_index().await.is_some();
        if !is_confirmed {
            note_missing(&mut source, space);
        }
        // What may take long comes before the index is chosen, so that retention does not pass that.
        let fetched = if is_confirmed { fetch_blobs(&*host, space).await } else { Ok(()) };
        let programs = space.read_state(|state| {
            state.agents().iter().map(|(name, it)| (name.clone(), it.program)).collect::<Vec<_>>()
        });
        known.extend(programs.await.unwrap_or_default());
        // Before the reader, which then contains all commands up to there, and they are committed.
        let index = space.feed().applied();
        let fetched = match fetched {
            Ok(()) if is_confirmed => fetch_blobs(&*host, space).await,
            fetched => fetched,
        };
        if let Err(why) = fetched {
            source.leave_out(format!("a part of the blobs of {} {LEFT_OUT}: {why}", space.name()));
        }
        facts.push(space.read_state(|state| state.kb().clone()).await);
        let reader = space.log_server().reader().await;
        let reader =
            reader.ok_or_else(|| ApiError::new(Code::Stopping, "the node is going down"))?;
        opened.push((SpaceEntry::new(space.name(), space.id(), Some(index)), reader));
    }
    let running: Vec<_> = spaces.iter().flat_map(|space| host.agents_of(space.name())).collect();
    let data = backups.data.clone();
    let begun = spawn_blocking(move || {
        let (mut source, node) = (Source { known, ..source }, node_name(&data)?);
        let is_whole = request.space.is_none();
        if is_whole {
            source.add_gone(&data);
            source.add_closed(&data, opened.iter().map(|(entry, _)| entry.name.as_str()));
        }
        for (entry, reader) in opened {
            source.add_space(&data, entry, &reader)?;
        }
        spaces.iter().for_each(|space| source.add_keys_of(space));
        for (space, kb) in spaces.iter().zip(facts) {
            let facts = || Some((kb?, space.subjects().get()));
            blobs::add(&mut source, &data, (space.name(), space.id()), facts);
        }
        if is_whole {
            source.add_agents(&data, Some(&running))?;
            source.add_settings(&data)?;
        }
        let id = random().map_err(|e| SourceError::Io(data, std::io::Error::other(e)))?;
        let label = Label { id, made: rfc3339::now(), node, only: request.space };
        Ok::<_, SourceError>(Producer::new(source, label, request.base.unwrap_or_default()))
    });
    let mut producer = begun.await.map_err(internal)?.map_err(source_error)?;
    let (sender, mut items) = mpsc::channel(MAX_QUEUED);
    spawn_blocking(move || {
        loop {
            let next = producer.next_item().map(|item| item.map(Bytes::from));
            let is_last = !matches!(next, Ok(Some(_)));
            let Some(next) = next.transpose() else { break };
            if let Err(e) = &next {
                tracing::error!("a backup was aborted: {e}");
            }
            if sender.blocking_send(next).is_err() || is_last {
                break;
            }
        }
        drop(slot);
    });
    // After an error the chunked body has no end, so the client sees that it is incomplete.
    let body = Body::from_stream(stream::poll_fn(move |cx| items.poll_recv(cx)));
    Ok(([(CONTENT_TYPE, MEDIA_TYPE)], body).into_response())
}

/// Waits until this node has the blobs that the facts of a space name.
async fn fetch_blobs(host: &dyn Host, space: &Space) -> Result<(), ErrorBody> {
    wait_for_copies(space.name(), BLOB_PATIENCE, host.complete(space.clone(), Copies::Here)).await
}

/// Remarks on a space whose leader has not confirmed that this node has all of it.
fn note_missing(source: &mut Source, space: &Space) {
    let name = space.name();
    match space.check_reads(Reading::Newest) {
        // The node will never catch up, so regular backups must not go on as if they were whole.
        Err(
            why @ (Unavailable::Removed(_) | Unavailable::Superseded(_) | Unavailable::Restored(_)),
        ) => source.leave_out(format!(
            "what the members of {name} write {LEFT_OUT}, so back up one of them: {why}"
        )),
        _ => {
            source.gaps.no_leader = true;
            source.remarks.push(format!(
                "{name} {NO_LEADER}: what other nodes have of it and this one has not is missing"
            ));
        }
    }
}

async fn restore(
    State((_, host)): State<Node>,
    JsonInSpace(request): JsonInSpace<RestoreRequest>,
) -> Result<Json<Members>, ApiError> {
    let RestoreRequest { name, from, space, recent } = request;
    if !from.is_absolute() {
        let why = format!("from: {} is not an absolute path", from.display());
        return Err(ApiError::new(Code::BadRequest, why));
    }
    let new = name.clone();
    let prepare = Box::new(move |to: &Path, me: SoleMember| {
        let archive = Archive::open(&from).map_err(|e| e.body())?;
        let space = choose(&archive, space.as_deref(), &new)?;
        let founder = Some(Founder { peer: me.peer.into(), node: me.node });
        let restore = RestoreSpace {
            archive: &archive,
            space,
            name: &new,
            founder,
            recent,
            now: unix_micros(),
            progress: &mut |_| true,
        };
        restore.run(to).map(drop).map_err(|e| restore_error(&e))
    });
    let mut members = host.add_space(name.clone(), prepare).await?;
    // A replica of a cluster confirms nothing yet.
    let taken = fetch_blobs(&*host, &host.space(&name)?).await.err();
    members.remarks.extend(taken.filter(|why| why.code != Code::NoQuorum).map(|why| why.message));
    Ok(Json(members))
}

/// Finds the space in a backup from which the space `new` is made.
fn choose<'a>(
    archive: &'a Archive,
    wanted: Option<&str>,
    new: &str,
) -> Result<&'a SpaceEntry, ErrorBody> {
    let spaces = &archive.index().spaces;
    let named = |name: &str| spaces.iter().find(|space| space.name == name);
    let mut others = spaces.iter().filter(|space| space.name != LOCAL);
    let found = match wanted {
        Some(wanted) => named(wanted),
        None => named(new).or(match (others.next(), others.next()) {
            (only, None) => only,
            _ => None,
        }),
    };
    found.ok_or_else(|| {
        let names: Vec<_> = spaces.iter().map(|space| space.name.as_str()).collect();
        let (path, names) = (archive.path().display(), names.join(", "));
        error(Code::NotFound, format!("{path} has these spaces: {names}; say which with --space"))
    })
}

fn internal(e: tokio::task::JoinError) -> ApiError {
    ApiError::new(Code::Internal, e.to_string())
}

fn source_error(e: SourceError) -> ApiError {
    ApiError::new(Code::Disk, e.to_string())
}

fn restore_error(e: &RestoreSpaceError) -> ErrorBody {
    match e {
        RestoreSpaceError::Archive(e) => e.body(),
        e if e.is_damage() => error(Code::Damaged, e.to_string()),
        e => error(Code::Disk, e.to_string()),
    }
}
