//! The source of a log, and the flags that select a part of it.

use super::super::call_args::CallArgs;
use super::super::space_arg::SpaceArg;
use super::style::Style;
use bytes::{Buf, Bytes};
use clap::Args;
use http_body_util::BodyExt;
use hyper::body::Incoming;
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use synod_api::{Status, implied_default};
use synod_cli::{CallError, Client, Failure, Global, encode, say};
use synod_store::files::SUBJECT_KEYS;
use synod_store::folder::stored_default;
use synod_store::past::{At, Filter, Past, PastError, Span, filter};
use tokio::sync::mpsc;

/// Chunks of a reply that have been received and not read.
const MAX_CHUNKS: usize = 16;

/// The source of a log.
pub enum Source {
    /// A running node.
    Node(Client),
    /// The folder of a space that no node has open.
    Folder(PathBuf),
}

impl Source {
    /// Returns the node of the data folder if it runs, otherwise the folder of the space.
    pub async fn find(global: &Global, space: &SpaceArg) -> Result<Self, Failure> {
        let client = global.client()?;
        if client.is_up().await? {
            return Ok(Self::Node(client));
        }
        let data = global.data()?;
        let spaces = spaces(&data)?;
        let names = || spaces.iter().filter_map(|path| path.file_name()?.to_str());
        let wanted = match &space.space {
            Some(name) => Some(name.clone()),
            None => stored_default(&data).map_err(|e| Failure::error(e.to_string()))?,
        };
        let wanted = wanted.as_deref().unwrap_or_else(|| implied_default(names()));
        match spaces.iter().find(|path| path.file_name().is_some_and(|name| name == wanted)) {
            Some(path) => Ok(Self::Folder(path.clone())),
            None => {
                let known = names().collect::<Vec<_>>().join(", ");
                Err(Failure::error(format!(
                    "{} has no space {wanted}; it has: {known}",
                    data.display()
                )))
            }
        }
    }
}

impl Source {
    /// Returns the name of the space.
    pub async fn name(&self, space: &SpaceArg) -> Result<String, Failure> {
        match self {
            Self::Node(client) => Ok(space.find(client).await?.name),
            Self::Folder(folder) => Ok(folder
                .file_name()
                .map_or_else(String::new, |n| n.to_string_lossy().into_owned())),
        }
    }

    /// Says so if a span from the beginning lacks what retention has removed, or if its times mislead. `what` is what the reader looks for.
    pub(super) async fn warn_of_span(
        &self,
        space: &SpaceArg,
        span: &Span,
        what: &str,
    ) -> Result<(), Failure> {
        if let (Self::Node(client), Some(_)) = (self, span.since.or(span.until)) {
            space.warn_of_time(client).await?;
        }
        if span.from.is_none()
            && span.since.is_none()
            && let Some(first) = self.cut_at(space).await?
        {
            let name = self.name(space).await?;
            say(format_args!(
                "synod: the {what} of {name} before index {first} are left out: retention has removed them (see \
                 `synod space retain`)"
            ));
        }
        Ok(())
    }

    /// Returns what to say if the space's keys are not here, so that nothing sealed can be found.
    pub async fn lack_of_keys(&self, space: &SpaceArg) -> Result<Option<String>, Failure> {
        let lacks_keys = match self {
            Self::Node(client) => space.find(client).await?.lacks_keys,
            Self::Folder(folder) => past(folder)?.lacks_keys(),
        };
        if !lacks_keys {
            return Ok(None);
        }
        Ok(Some(format!(
            "the keys of the space {} are not here, so its encrypted data about subjects cannot \
             be read and matches nothing: ask another member, or put {SUBJECT_KEYS} back",
            self.name(space).await?
        )))
    }

    /// Says so if the space's keys are not here.
    pub async fn warn_of_keys(&self, space: &SpaceArg) -> Result<(), Failure> {
        self.lack_of_keys(space).await?.inspect(|why| say(format_args!("synod: {why}")));
        Ok(())
    }

    /// Returns the first index that is left, if retention has cut the log.
    pub async fn cut_at(&self, space: &SpaceArg) -> Result<Option<u64>, Failure> {
        match self {
            Self::Node(client) => Ok(Some(space.find(client).await?.first).filter(|at| *at > 1)),
            Self::Folder(folder) => match past(folder)?.place_before(At::Index(0)) {
                Ok(_) => Ok(None),
                Err(PastError::Gone { first }) => Ok(Some(first)),
                Err(e) => Err(Failure::error(e.to_string())),
            },
        }
    }
}

/// Opens the log in a space's folder.
pub fn past(folder: &Path) -> Result<Past, Failure> {
    Past::of_folder(folder).map_err(|e| Failure::error(e.to_string()))
}

/// Returns the folders of all spaces in a data folder.
pub(super) fn spaces(data: &Path) -> Result<Vec<PathBuf>, Failure> {
    let root = data.join("spaces");
    let read = std::fs::read_dir(&root).map_err(|e| {
        Failure::error(format!("{}: {e}; say which data folder with --data", root.display()))
    })?;
    let mut folders: Vec<_> = read.flatten().map(|entry| entry.path()).collect();
    folders.sort();
    if folders.is_empty() {
        return Err(Failure::error(format!("{} holds no space", root.display())));
    }
    Ok(folders)
}

/// Flags that select a range of the log.
#[derive(Clone, Debug, Args)]
pub(super) struct SpanArgs {
    /// Start at this log index
    #[arg(long, value_name = "INDEX")]
    #[arg(help_heading = "Range")]
    from: Option<u64>,
    /// End at this log index, inclusive
    #[arg(long, value_name = "INDEX")]
    #[arg(help_heading = "Range")]
    to: Option<u64>,
    /// Start at this time (UTC), such as 2025-01-31T09:30:00Z, 2025-01-31, 09:30, 2h ago or yesterday
    #[arg(long, value_name = "TIME", value_parser = filter::time)]
    #[arg(help_heading = "Range")]
    since: Option<u64>,
    /// End at this time, inclusive; a date means 00:00 on that day
    #[arg(long, value_name = "TIME", value_parser = filter::time)]
    #[arg(help_heading = "Range")]
    until: Option<u64>,
}

impl SpanArgs {
    /// Returns the span, and warns if its times leave no room for commands.
    pub(super) fn span(&self) -> Span {
        let Self { from, to, since, until } = *self;
        if since.zip(until).is_some_and(|(since, until)| since >= until) {
            say(format_args!(
                "synod: --until is not after --since. A date means 00:00 of that day: for a whole day, give --until \
                 the next one"
            ));
        }
        Span { from, to, since, until, ..Span::default() }
    }
}

/// Flags that select commands.
#[derive(Clone, Debug, Args)]
pub(super) struct FilterArgs {
    /// Show only entries written by this agent
    #[arg(long, env = "SYNOD_AGENT", value_name = "NAME", hide_env = true)]
    agent: Option<String>,
    /// Show only entries with facts, events or terms in datagrams of this name and arity
    #[arg(long, value_name = "NAME/ARITY", value_parser = filter::functor)]
    functor: Option<String>,
    #[command(flatten)]
    calls: CallArgs,
    /// Also show the recorded inputs of calls
    #[arg(long)]
    inputs: bool,
    /// Show every entry whole, with Synod's own facts and notes, and those that are only bookkeeping
    #[arg(long)]
    all: bool,
}

impl FilterArgs {
    pub(super) fn style(&self, filter: &Filter) -> Style {
        let is_of_synod = filter.functor.iter().chain(&filter.fact).any(|it| it.starts_with('\''));
        match filter.functor.is_some() || filter.fact.is_some() {
            _ if self.all || is_of_synod => Style::Whole,
            true => Style::Asked,
            false => Style::Words,
        }
    }

    pub(super) fn filter(&self) -> Filter {
        Filter {
            agent: self.agent.clone(),
            functor: self.functor.clone(),
            calls: self.calls.filter(),
            inputs: self.inputs,
            ..Filter::default()
        }
    }
}

/// Returns the path of a request for a part of a log.
pub fn path(space: &SpaceArg, span: &Span, filter: &Filter, follow: bool) -> String {
    let time = |time: u64| encode(&synod_api::rfc3339::format(time));
    let parts = [
        space.space.as_deref().map(|name| format!("space={}", encode(name))),
        span.from.map(|index| format!("from={index}")),
        span.to.map(|index| format!("to={index}")),
        span.since.map(|at| format!("since={}", time(at))),
        span.until.map(|at| format!("until={}", time(at))),
        filter.agent.as_deref().map(|name| format!("agent={}", encode(name))),
        filter.functor.as_deref().map(|functor| format!("functor={}", encode(functor))),
        filter.fact.as_deref().map(|fact| format!("fact={}", encode(fact))),
        filter.calls.call.as_deref().map(|call| format!("call={}", encode(call))),
        filter.calls.caller.as_deref().map(|caller| format!("caller={}", encode(caller))),
        filter.inputs.then(|| "inputs=true".to_owned()),
        follow.then(|| "follow=true".to_owned()),
    ];
    format!("/v1/log?{}", parts.into_iter().flatten().collect::<Vec<_>>().join("&"))
}

/// Converts the error of a request for a log. A stream that breaks off cannot say why, but a node that has met damage
/// warns of it.
pub(super) async fn with_warnings(client: &Client, error: CallError) -> Failure {
    if matches!(error, CallError::NoReply(_))
        && let Ok(Status { warnings, .. }) = client.check::<Status>("/v1/status").await
        && !warnings.is_empty()
    {
        let line = "the node stopped sending the log, and has these warnings:".to_owned();
        return Failure::detailed(line, warnings);
    }
    error.into()
}

/// The body of a reply, as a blocking reader.
#[derive(Debug)]
pub struct Chunks {
    queue: mpsc::Receiver<io::Result<Bytes>>,
    rest: Bytes,
}

/// Receives the body of a reply in a task that ends with the reader.
pub fn chunks(mut body: Incoming) -> Chunks {
    let (sender, queue) = mpsc::channel(MAX_CHUNKS);
    tokio::spawn(async move {
        while let Some(frame) = body.frame().await {
            let chunk = match frame.map(|frame| frame.into_data()) {
                Ok(Ok(data)) => Ok(data),
                // Trailers are ignored.
                Ok(Err(_)) => continue,
                Err(e) => Err(io::Error::other(format!(
                    "the connection to the node was lost ({e}): `synod status` shows whether it \
                     still runs, or has found damage"
                ))),
            };
            if sender.send(chunk).await.is_err() {
                return;
            }
        }
    });
    Chunks { queue, rest: Bytes::new() }
}

impl Read for Chunks {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.rest.is_empty() {
            match self.queue.blocking_recv() {
                Some(chunk) => self.rest = chunk?,
                None => return Ok(0),
            }
        }
        let len = self.rest.len().min(buffer.len());
        self.rest.copy_to_slice(&mut buffer[..len]);
        Ok(len)
    }
}
