//! Sends the events of `--lines` in groups, and says what is committed when that ends early.

use super::super::space_arg::SpaceArg;
use super::super::swi_terms;
use super::proposals::{Answer, Proposals};
use bytes::Bytes;
use std::fmt;
use std::path::Path;
use std::str::FromStr;
use std::time::Duration;
use synod_api::Proof;
use synod_cli::{Client, Failure};
use synod_term::Term;

/// The maximum number of events in a group.
const GROUP: usize = 256;
/// The size at which a group is complete, in bytes of events.
const GROUP_BYTES: usize = 256 << 10;
/// How often a group is sent again that the node had no room for, and after which time.
const RETRIES: u32 = 100;
const PAUSE: Duration = Duration::from_millis(50);

/// The session that sends a file from one of its groups on.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Mark {
    /// 0 if another one has to be opened.
    pub(super) session: u64,
    /// The number of its first group, which is also its place in the file, from 1.
    pub(super) seq: u64,
    /// Of all events of the file.
    pub(super) checksum: u32,
    /// Tells the session from one that has its number in a restored or another space.
    pub(super) proof: Option<Proof>,
    /// Only for a stream.
    pub(super) place: Option<Place>,
}

/// How many events of a stream are committed, and how many are in the group behind them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Place {
    pub(super) done: usize,
    pub(super) under_way: usize,
}

impl fmt::Display for Mark {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}-{:08x}", self.session, self.seq, self.checksum)?;
        self.proof.map_or(Ok(()), |proof| write!(f, "-{}", String::from(proof)))?;
        self.place.map_or(Ok(()), |place| write!(f, "+{}+{}", place.done, place.under_way))
    }
}

impl FromStr for Mark {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        const WRONG: &str =
            "expected the mark that the interrupted command printed, as in 12-3-0123abcd";
        let wrong = |_| WRONG;
        let (text, place) = match text.split('+').collect::<Vec<_>>()[..] {
            [text] => (text, None),
            [text, done, more] => {
                let (done, under_way) =
                    (done.parse().map_err(wrong)?, more.parse().map_err(wrong)?);
                (text, Some(Place { done, under_way }))
            }
            _ => return Err(WRONG),
        };
        let mut parts = text.split('-');
        let mut next = || parts.next().ok_or(WRONG);
        let (session, seq, checksum) = (next()?, next()?, next()?);
        Ok(Self {
            session: session.parse().map_err(wrong)?,
            seq: seq.parse().map_err(wrong)?,
            checksum: u32::from_str_radix(checksum, 16).map_err(wrong)?,
            proof: next().ok().map(|text| text.to_owned().try_into()).transpose().or(Err(WRONG))?,
            place,
        })
    }
}

/// Events that are committed together.
#[derive(Debug, Default)]
pub(super) struct Group {
    pub(super) events: Vec<Bytes>,
    bytes: usize,
    /// The lines of the first and of the last event.
    pub(super) first: usize,
    pub(super) last: usize,
}

impl Group {
    pub(super) fn push(&mut self, line: usize, event: Bytes) {
        if self.events.is_empty() {
            self.first = line;
        }
        self.last = line;
        self.bytes += event.len();
        self.events.push(event);
    }

    pub(super) fn is_full(&self) -> bool {
        self.events.len() >= GROUP || self.bytes >= GROUP_BYTES
    }
}

/// Sends groups, one after another, so that the events keep their order.
pub(super) struct Sender<'a> {
    pub(super) client: &'a Client,
    pub(super) space: &'a SpaceArg,
    pub(super) open: Option<Proposals>,
    /// Whether an earlier command may have sent the next group.
    pub(super) is_behind: bool,
    /// Whether the session is older than the next connection, so that the space may have lost it.
    needs_proof: bool,
}

/// Why a group was not committed.
pub(super) enum Stop {
    /// It is not in the log, and may be sent again under its number.
    NotSent(Failure),
    /// It never gets into the log under its number.
    Refused(String),
    /// It may be in the log.
    Unknown(Failure),
    /// It may be in the log, and so may later ones: the session that knew is over.
    Forgotten,
}

impl<'a> Sender<'a> {
    pub(super) fn new(client: &'a Client, space: &'a SpaceArg, is_behind: bool) -> Self {
        Self { client, space, open: None, is_behind, needs_proof: is_behind }
    }

    /// Returns the index of the group, or `None` if an earlier command has committed it and gone on.
    pub(super) async fn send(
        &mut self,
        mark: Mark,
        seq: u64,
        group: &Group,
    ) -> Result<Option<u64>, Stop> {
        let not_sent = if self.is_behind { Stop::Unknown } else { Stop::NotSent };
        if group.events.iter().any(|event| swi_terms::are_in(event))
            && let Some(why) =
                swi_terms::refusal(self.client, self.space).await.map_err(not_sent)?
        {
            return Err(not_sent(Failure::error(why)));
        }
        let mut why = String::new();
        for _ in 0..RETRIES {
            let proposals = match &mut self.open {
                Some(proposals) => proposals,
                None => {
                    let proof = mark.proof.filter(|_| self.needs_proof);
                    self.needs_proof = true;
                    let opened =
                        Proposals::open(self.client, self.space, mark.session, proof).await;
                    self.open.insert(opened.map_err(not_sent)?.ok_or(Stop::Forgotten)?)
                }
            };
            match proposals.propose(seq, &group.events).await.map_err(Stop::Unknown)? {
                Answer::Committed(index) => {
                    self.is_behind = false;
                    return Ok(Some(index));
                }
                // A group is sent only when those before it are committed.
                Answer::Passed => return Ok(None),
                Answer::NoSession(_) if self.is_behind => return Err(Stop::Forgotten),
                Answer::NoSession(why) | Answer::Refused(why) => return Err(Stop::Refused(why)),
                Answer::NotProposed(text) => why = text,
            }
            tokio::time::sleep(PAUSE).await;
        }
        Err(not_sent(Failure::error(why)))
    }
}

impl Stop {
    /// Says which lines are committed, and how to go on.
    pub(super) fn told(
        self,
        file: &Path,
        done: Option<(usize, usize)>,
        (seq, next): (u64, &Group),
        mark: Mark,
    ) -> Failure {
        let fresh = Mark { session: 0, seq, proof: None, ..mark };
        let committed = committed(done);
        let (first, last) = (next.first, next.last);
        let (failure, rest, mark) = match self {
            Self::NotSent(failure) => (failure, "the rest is not".to_owned(), mark),
            Self::Refused(why) => {
                // The number is used up. Another session has its own.
                (Failure::error(format!("refused: {why}")), "the rest is not".to_owned(), fresh)
            }
            Self::Unknown(failure) => {
                (failure, format!("lines {first} to {last} may be, and the rest is not"), mark)
            }
            Self::Forgotten => {
                let file = file.display();
                let line = format!(
                    "{file}: the space does not have the session of the mark, as after a restore or a long time; lines from \
                     {first} on may be committed"
                );
                let advice = format!(
                    "if `synod log show` has none of them, add this to the same command: --resume {fresh}"
                );
                return Failure::detailed(line, vec![advice]);
            }
        };
        match failure {
            Failure::Error { line, mut details, .. } => {
                let file = file.display();
                details.push(format!(
                    "to send the rest, and no line twice, add this to the same command: --resume {mark}"
                ));
                Failure::detailed(format!("{file}: {line}; {committed}, {rest}"), details)
            }
            failure => failure,
        }
    }
}

/// Names the committed lines by the first and the last.
pub(super) fn committed(done: Option<(usize, usize)>) -> String {
    match done {
        Some((first, last)) => format!("lines {first} to {last} are committed"),
        None => "no line is committed".to_owned(),
    }
}

/// The bytes of an event, which the reader has checked.
pub(super) fn encoded(event: &Term) -> Bytes {
    event.encode().unwrap_or_default().into()
}
