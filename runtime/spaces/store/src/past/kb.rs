//! The knowledge base at any point, from an export that is read as a stream.
//!
//! ```text
//! read, parse ──► verify the chain ──► decode ──► apply
//! ```
//! Each step has its own thread, and only verified commands are applied.

use super::At;
use super::pipeline::{ChainVerifier, Message, QUEUE, Step, StreamError, read};
use bytes::Bytes;
use std::io::{self, Read};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread;
use synod_core::apply::{Chain, State};
use synod_core::command::Command;
use synod_core::export::{End, Envelope, ExportError, Forged, Header, Signed, SignedPart};

/// The result of replaying an export.
#[derive(Debug)]
pub struct Replayed {
    /// The header of the export.
    pub header: Header,
    /// The state at the requested point.
    pub state: State,
    /// The end of the export, if it was reached.
    pub end: Option<End>,
}

/// A complete export.
#[derive(Debug)]
pub struct Followed {
    /// The header.
    pub header: Header,
    /// The end.
    pub end: End,
    /// The last index that voters have signed, or why the signatures are invalid.
    pub signed: Result<Option<SignedPart>, Forged>,
}

/// Why an export cannot be replayed.
#[derive(Debug, thiserror::Error)]
pub enum ReplayError {
    /// The export cannot be read, or is invalid.
    #[error(transparent)]
    Stream(#[from] StreamError),
    /// The export does not begin at index 1.
    #[error(
        "the export begins at index {0}, and the facts before that are not in it: export the \
         whole log, or if retention has cut that, take the facts elsewhere by `synod backup`"
    )]
    Partial(u64),
    /// The requested time comes again later in the export.
    #[error(
        "the time of the log was set back at index {0}: give --until an index, as `synod log show --until` finds it"
    )]
    Corrected(u64),
    /// The export ends before the requested point.
    #[error("index {asked} does not exist yet: the log ends at index {last}")]
    Ahead {
        /// The requested index.
        asked: u64,
        /// The last index.
        last: u64,
    },
}

impl From<ExportError> for ReplayError {
    fn from(error: ExportError) -> Self {
        Self::Stream(error.into())
    }
}

impl From<io::Error> for ReplayError {
    fn from(error: io::Error) -> Self {
        Self::Stream(error.into())
    }
}

/// Verifies a whole export: its chain and the signatures of voters. `is_signed_by` verifies the signature of a message
/// by a peer. `progress` is called with the index from time to time. Blocks.
pub fn verify(
    source: impl Read + Send,
    is_signed_by: impl Fn(&[u8], &[u8], &[u8]) -> bool,
    mut progress: impl FnMut(u64),
) -> Result<Followed, StreamError> {
    thread::scope(|scope| {
        let (parsed, to_verify) = sync_channel(QUEUE);
        let read = move || read(source, &parsed);
        thread::Builder::new().name("read".to_owned()).spawn_scoped(scope, read)?;
        let (mut chain_verifier, mut found) = (ChainVerifier::default(), None);
        let (mut signed, mut forged) = (None, None);
        for step in to_verify {
            let (step, failed) = chain_verifier.step(step);
            if let Some(e) = failed {
                return Err(e);
            }
            match (step, found.take()) {
                (Some(Step::Header(header)), _) => {
                    let index = header.first.saturating_sub(1);
                    let place = Chain { index, time: 0, hash: header.chain };
                    signed = Some(Signed::behind(header.space, &place));
                    found = Some(header);
                }
                (Some(Step::End(end, _)), Some(header)) => {
                    let signed = signed.as_ref().and_then(Signed::end).cloned();
                    let signed = forged.map_or(Ok(signed), Err);
                    return Ok(Followed { header, end, signed });
                }
                (Some(Step::Commands(group)), header) => {
                    for (place, command) in &group {
                        let follow =
                            |signed: &mut Signed| signed.follow(place, command, &is_signed_by);
                        let followed = signed.as_mut().map_or(Ok(()), follow);
                        forged = forged.or(followed.err());
                    }
                    group.last().iter().for_each(|(place, _)| progress(place.index));
                    found = header;
                }
                (_, header) => found = header,
            }
        }
        Err(ExportError::NotAnExport.into())
    })
}

/// Applies an export up to `until`, or all of it. `progress` is called with the index from time to time. Blocks.
pub fn replay(
    source: impl Read + Send,
    until: Option<At>,
    mut progress: impl FnMut(u64),
) -> Result<Replayed, ReplayError> {
    thread::scope(|scope| {
        let (parsed, to_follow) = sync_channel(QUEUE);
        let (followed, to_decode) = sync_channel(QUEUE);
        let (decoded, to_apply) = sync_channel(QUEUE);
        let named = |name: &str| thread::Builder::new().name(name.to_owned());
        named("read").spawn_scoped(scope, move || read(source, &parsed))?;
        named("follow").spawn_scoped(scope, move || follow(to_follow, &followed))?;
        named("decode").spawn_scoped(scope, move || decode(to_decode, &decoded))?;
        // Returning drops the queue, which ends the other threads.
        apply(to_apply, until, &mut progress)
    })
}

fn follow(from: Receiver<Message<Envelope>>, to: &SyncSender<Message<(Chain, Bytes)>>) {
    let mut chain_verifier = ChainVerifier::default();
    for step in from {
        let (step, failed) = chain_verifier.step(step);
        if step.is_some_and(|step| to.send(Ok(step)).is_err()) {
            return;
        }
        if let Some(e) = failed {
            return drop(to.send(Err(e)));
        }
    }
}

fn decode(
    from: Receiver<Message<(Chain, Bytes)>>,
    to: &SyncSender<Message<(Chain, Option<Command>)>>,
) {
    for step in from {
        let step = step.map(|step| match step {
            Step::Commands(group) => {
                let decode = |(place, bytes): (Chain, Bytes)| (place, Command::decode(&bytes).ok());
                Step::Commands(group.into_iter().map(decode).collect())
            }
            Step::Header(header) => Step::Header(header),
            Step::End(end, offset) => Step::End(end, offset),
        });
        if to.send(step).is_err() {
            return;
        }
    }
}

fn apply(
    from: Receiver<Message<(Chain, Option<Command>)>>,
    until: Option<At>,
    progress: &mut impl FnMut(u64),
) -> Result<Replayed, ReplayError> {
    let mut found: Option<(Header, State)> = None;
    for step in &from {
        match (step?, &mut found) {
            (Step::Header(header), found) => {
                if !header.is_whole() {
                    return Err(ReplayError::Partial(header.first));
                }
                let mut state = State::new(header.space);
                state.skip_changes(true);
                *found = Some((header, state));
            }
            (Step::Commands(group), Some((_, state))) => {
                let mut group = group.into_iter();
                while let Some((place, command)) = group.next() {
                    if let Some(until) = until.filter(|until| !until.includes(&place)) {
                        let later = from.iter().map_while(|step| match step {
                            Ok(Step::Commands(group)) => Some(group),
                            _ => None,
                        });
                        let mut rest = group.chain(later.flatten()).map(|(place, _)| place);
                        if let At::Time(_) = until
                            && let Some(place) = rest.find(|place| until.includes(place))
                        {
                            return Err(ReplayError::Corrected(place.index));
                        }
                        return finish(found, None);
                    }
                    state.apply_decoded(&place, command);
                }
                progress(state.index());
                if until == Some(At::Index(state.index())) {
                    return finish(found, None);
                }
            }
            (Step::End(end, _), Some(_)) => {
                return match until {
                    Some(At::Index(asked)) if asked > end.index => {
                        Err(ReplayError::Ahead { asked, last: end.index })
                    }
                    _ => finish(found, Some(end)),
                };
            }
            (Step::Commands(_) | Step::End(..), None) => {}
        }
    }
    Err(ExportError::NotAnExport.into())
}

fn finish(found: Option<(Header, State)>, end: Option<End>) -> Result<Replayed, ReplayError> {
    let (header, state) = found.ok_or(ExportError::NotAnExport)?;
    Ok(Replayed { header, state, end })
}
