//! Reads facts from the state of a space, without an engine.

use crate::outcome::stopping_error;
use futures_util::future::BoxFuture;
use std::sync::Arc;
use std::time::Duration;
use synod_api::{Code, ErrorBody, FactInfo, Facts, FactsRequest, error, json};
use synod_core::apply;
use synod_core::apply::{Goal, ReadError, State};
use synod_core::kb::catch_damage;
use synod_programs::schema;
use synod_programs::schema::RecordType;
use synod_space::{LocalRead, Reading, Space};
use synod_term::Term;
use tokio::sync::mpsc::{Receiver, Sender};
use tokio::sync::{Semaphore, mpsc};
use tokio::task::spawn_blocking;
use tokio::time::timeout;

/// Maximum number of facts in a reply.
const MAX_FACTS: usize = 10_000;
/// Maximum encoded size of the facts in a reply. The first fact may be larger.
const MAX_BYTES: usize = 4 << 20;
/// Maximum number of concurrent reads, since each takes time of the thread that applies commands.
const MAX_READERS: usize = 8;
/// Maximum number of concurrent reads of all facts, each of which keeps a reference to every one.
const MAX_STREAMS: usize = 8;
/// How long such a read waits for a client that takes nothing, if no other can begin. Its last part then says that there is more.
const STALL_TIMEOUT: Duration = Duration::from_secs(60);
/// More facts are formatted in a blocking task.
const MAX_INLINE: usize = 64;

/// Bounds the reads of facts.
pub struct FactReaders {
    readers: Semaphore,
    streams: Arc<Semaphore>,
}

impl FactReaders {
    pub(crate) fn new() -> Self {
        Self {
            readers: Semaphore::new(MAX_READERS),
            streams: Arc::new(Semaphore::new(MAX_STREAMS)),
        }
    }

    /// Returns the facts that match a pattern, as far as they fit into one reply. Only a request with a `limit` gets a part of them.
    pub async fn first(
        &self,
        space: &Space,
        request: FactsRequest,
        pattern: Term,
    ) -> Result<Facts, ErrorBody> {
        let max = max_facts(&request);
        let quickly = |state: &State, goal| state.read_quickly(&goal, max, MAX_BYTES).map(Ok);
        let read = move |state: &mut State, goal| state.read(&goal, max, MAX_BYTES);
        let (found, context) = self.read_facts(space, &request, pattern, quickly, read).await?;
        let found = found.map_err(|e| match e {
            ReadError::Scan(_) => error(Code::TooLarge, e.to_string()),
            e => error(Code::BadRequest, e.to_string()),
        })?;
        if found.more && request.limit.is_none() {
            let text = format!(
                "more than {MAX_FACTS} facts or {} MiB match: set `all` for a stream of them, or \
                 `limit` for the first ones",
                MAX_BYTES >> 20
            );
            return Err(error(Code::TooLarge, text));
        }
        match found.facts.len() {
            0..=MAX_INLINE => Ok(reply(found, &context)),
            _ => spawn_blocking(move || reply(found, &context)).await.map_err(|_| stopping_error()),
        }
    }

    /// Returns all facts of one moment that match a pattern, in parts.
    pub fn all<'a>(
        &'a self,
        space: &'a Space,
        request: FactsRequest,
        pattern: Term,
    ) -> BoxFuture<'a, Result<Receiver<Part>, ErrorBody>> {
        Box::pin(async move {
            let permit = Arc::clone(&self.streams).try_acquire_owned().map_err(|_| {
                error(
                    Code::Busy,
                    format!("{MAX_STREAMS} clients are reading all facts: try again later"),
                )
            })?;
            let (mut selection, context) =
                self.read_facts(space, &request, pattern, |_, _| None, State::select).await?;
            let max = max_facts(&request).max(1);
            let (subjects, (sender, parts)) = (Arc::clone(space.subjects()), mpsc::channel(1));
            let (runtime, streams) = (tokio::runtime::Handle::current(), Arc::clone(&self.streams));
            spawn_blocking(move || {
                let _permit = permit;
                loop {
                    let part = catch_damage(|| selection.take(subjects.get(), max, MAX_BYTES))
                        .map(|found| reply(found, &context))
                        .map_err(|e| error(Code::Rebuilding, e.to_string()));
                    let is_last = !part.as_ref().is_ok_and(|it| it.more);
                    if !runtime.block_on(deliver(&sender, part, &streams)) || is_last {
                        return;
                    }
                }
            });
            Ok(parts)
        })
    }

    /// Passes the state to `quickly`, or else to `read`, once it is recent enough for a request. Every read of facts for a client goes through
    /// here: `Space::read_state` alone gives what this node has, however old, still sealed, and too little if keys are
    /// missing. A read without a bound also needs a permit of `streams`.
    async fn read_facts<T: Send + 'static>(
        &self,
        space: &Space,
        request: &FactsRequest,
        pattern: Term,
        quickly: impl FnOnce(&State, Goal) -> Option<T>,
        read: impl FnOnce(&mut State, Goal) -> T + Clone + Send + 'static,
    ) -> Result<(T, Context), ErrorBody> {
        let goal = Goal::new(pattern).map_err(|e| error(Code::BadRequest, e.to_string()))?;
        let reading = if request.local { Reading::Own } else { Reading::Newest };
        space.check_reads(reading).map_err(|why| why.body())?;
        let local = reach(space, request.min_index, request.local).await?;
        space.subjects().check_readable([goal.predicate()]).map_err(|why| why.body())?;
        let subjects = Arc::clone(space.subjects());
        // Keys and declarations change with the state, so they are taken together with it.
        let opened = move |goal: Goal| match subjects.is_used() {
            true => goal.opened_by(&subjects.get()),
            false => goal,
        };
        let columns = |state: &State, goal: &Goal| schema::columns_of(state.kb(), goal.predicate());
        let peek = |state: &State| {
            quickly(state, opened(goal.clone())).map(|it| (columns(state, &goal), it))
        };
        let (columns, found) = match space.peek_state(peek) {
            Some(found) => found,
            None => {
                let _permit = self.readers.acquire().await.map_err(|_| stopping_error())?;
                let read = space.read_state_mut(move |state| {
                    (columns(state, &goal), read(state, opened(goal)))
                });
                read.await.ok_or_else(stopping_error)?
            }
        };
        let stale_ms = local.and_then(|read| read.stale_ms());
        Ok((found, Context { stale_ms, is_spelled: space.levels().wants_spellings(), columns }))
    }
}

/// What a reply needs beside its facts.
struct Context {
    stale_ms: Option<u64>,
    is_spelled: bool,
    columns: Option<RecordType>,
}

/// Some of the facts that a client reads, or why it gets no more.
type Part = Result<Facts, ErrorBody>;

/// Passes a part on. Returns false if the client is gone, or keeps others out.
async fn deliver(sender: &Sender<Part>, part: Part, streams: &Semaphore) -> bool {
    loop {
        match timeout(STALL_TIMEOUT, sender.reserve()).await {
            Ok(room) => return room.map(|room| room.send(part)).is_ok(),
            Err(_) if streams.available_permits() == 0 => return false,
            Err(_) => {}
        }
    }
}

fn max_facts(request: &FactsRequest) -> usize {
    let wanted = request.limit.and_then(|limit| usize::try_from(limit).ok());
    wanted.unwrap_or(MAX_FACTS).min(MAX_FACTS)
}

fn reply(found: apply::Facts, context: &Context) -> Facts {
    let apply::Facts { facts, more, is_known, similar, index } = found;
    let facts = facts.iter().map(|fact| info(fact, context)).collect();
    Facts { facts, more, is_known, similar, index, stale_ms: context.stale_ms }
}

/// Waits until the state is recent enough for a read.
async fn reach(
    space: &Space,
    min_index: u64,
    is_local: bool,
) -> Result<Option<LocalRead>, ErrorBody> {
    let local = if is_local { Some(space.begin_local_read().await) } else { None };
    if !is_local && space.read_index().await.is_none() {
        let text = "no leader has answered in time, so this node's facts may be stale: `synod \
            space members` shows who is connected; use local (--local) to read them anyway";
        return Err(error(Code::NoQuorum, text));
    }
    if !space.wait_for_index(min_index).await {
        let index = space.feed().applied();
        let mut text = format!("index {min_index} was asked for, and this node is at {index}");
        if !is_local {
            text.push_str(
                ", as the leader is. If that index was acknowledged, the space has lost writes; the command line asks \
                 for it until its file is removed: cli/ID.index in the data folder, with the space's id",
            );
        }
        return Err(error(Code::Behind, text));
    }
    Ok(local)
}

fn info(fact: &[u8], context: &Context) -> FactInfo {
    let term = Term::decode_spelled(fact).ok();
    let args = match &term {
        Some(Term::Compound(_, args)) => args.iter().map(json::of).collect(),
        _ => Vec::new(),
    };
    let columns = context.columns.as_ref().and_then(|it| schema::object_of(it, term.as_ref()?));
    FactInfo { text: json::text_in(fact, context.is_spelled), args, columns }
}
