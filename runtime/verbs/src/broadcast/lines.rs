//! `synod broadcast --lines FILE`: an event a line of a file.
//!
//! The whole file is checked before anything is sent. Then its events go out in groups, each of which is one transaction
//! with a number of the same session. Whatever fails, the command names the lines that are committed and prints a mark
//! with the session, its first number and a checksum of the events: the same command with this mark sends the rest, and
//! nothing twice. It offers all groups of the session again, since only the space knows which it still has.

use super::super::last_index::LastIndex;
use super::super::rows::{Format, ReadError, Rows, Template};
use super::super::space_arg::SpaceArg;
use super::super::transact::{FIRST_SEQ, LabelArg, open_session};
use super::doubtful;
use super::proposals::{Answer, Proposals};
use bytes::Bytes;
use clap::Args;
use serde_json::json;
use std::fmt;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::time::Duration;
use synod_api::{Once, Proof};
use synod_cli::{Client, Failure, Global, Progress, Signals, Verdict, say, units};
use synod_term::Term;

/// The maximum number of events in a group.
const GROUP: usize = 256;
/// The size at which a group is complete, in bytes of events.
const GROUP_BYTES: usize = 256 << 10;
/// How often a group is sent again that the node had no room for, and after which time.
const RETRIES: u32 = 100;
const PAUSE: Duration = Duration::from_millis(50);
/// The maximum number of wrong lines that are named.
const MAX_NAMED: usize = 10;

/// Flags that read events from a file.
#[derive(Debug, Args)]
pub(super) struct LineArgs {
    /// Send the events of a file, a line each; `-` is stdin
    #[arg(long, env = "SYNOD_LINES", hide_env = true, value_name = "FILE")]
    pub(super) lines: Option<PathBuf>,
    /// What a line is, by columns: 'deposit(Name, Amount)'
    #[arg(long = "term", env = "SYNOD_TERM", hide_env = true, value_name = "TEMPLATE",
          value_parser = Template::parse, requires = "lines")]
    template: Option<Template>,
    /// The file's format [default: by its content]
    #[arg(
        long,
        env = "SYNOD_FORMAT",
        hide_env = true,
        value_enum,
        hide_possible_values = true,
        value_name = "jsonl|csv",
        requires = "lines"
    )]
    format: Option<Format>,
    /// Print the events, and send none
    #[arg(long, env = "SYNOD_DRY_RUN", hide_env = true, requires = "lines",
          value_parser = units::switch())]
    dry_run: bool,
    /// Go on where the same command ended early
    #[arg(long, env = "SYNOD_RESUME", hide_env = true, value_name = "MARK", requires = "lines")]
    resume: Option<Mark>,
}

/// The session that sends a file from one of its groups on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Mark {
    /// 0 if another one has to be opened.
    session: u64,
    /// The number of its first group, which is also its place in the file, from 1.
    seq: u64,
    /// Of all events of the file.
    checksum: u32,
    /// Tells the session from one that has its number in a restored or another space.
    proof: Option<Proof>,
}

impl fmt::Display for Mark {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}-{:08x}", self.session, self.seq, self.checksum)?;
        self.proof.map_or(Ok(()), |proof| write!(f, "-{}", String::from(proof)))
    }
}

impl FromStr for Mark {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let mut parts = text.split('-');
        const WRONG: &str = "a mark is as the command printed it: 12-3-0123abcd";
        let mut next = || parts.next().ok_or(WRONG);
        let (session, seq, checksum) = (next()?, next()?, next()?);
        let wrong = |_| WRONG;
        Ok(Self {
            session: session.parse().map_err(wrong)?,
            seq: seq.parse().map_err(wrong)?,
            checksum: u32::from_str_radix(checksum, 16).map_err(wrong)?,
            proof: next().ok().map(|text| text.to_owned().try_into()).transpose().or(Err(WRONG))?,
        })
    }
}

/// Events that are committed together.
#[derive(Debug, Default)]
struct Group {
    events: Vec<Bytes>,
    bytes: usize,
    /// The lines of the first and of the last event.
    first: usize,
    last: usize,
}

impl LineArgs {
    /// Refuses these flags beside a term. Clap lets them pass: it does not require `--lines` where that would conflict.
    pub(super) fn refuse_without_file(&self) -> Result<(), Failure> {
        let flags = [
            ("--dry-run", self.dry_run),
            ("--term", self.template.is_some()),
            ("--format", self.format.is_some()),
            ("--resume", self.resume.is_some()),
        ];
        match flags.iter().find(|(_, is_given)| *is_given) {
            Some((flag, _)) => Err(Failure::error(format!(
                "{flag} needs --lines FILE in the place of the term, or --lines - for stdin; nothing was broadcast"
            ))),
            None => Ok(()),
        }
    }

    /// Broadcasts the events of the file.
    pub(super) async fn run(
        self,
        file: &Path,
        global: &Global,
        space: SpaceArg,
        label: &LabelArg,
    ) -> Result<Verdict, Failure> {
        let rows = Rows::read(read(file)?, self.template, self.format);
        let rows = rows.map_err(|e| wrong_lines(file, vec![e]))?;
        if let titles @ 1.. = rows.titles() {
            let file = file.display();
            say(format_args!("synod: {file}: lines above the header are no events: {titles}"));
        }
        let mut out = global.out();
        if self.dry_run {
            check(file, &rows)?;
            for (_, event) in rows.events().flatten() {
                match out.is_json() {
                    true => out.json(&json!({"term": event.to_string()}))?,
                    false => out.line(format_args!("{event}."))?,
                }
            }
            return Ok(Verdict::Yes);
        }
        let checksum = check(file, &rows)?;
        let Some(Ok((_, first))) = rows.events().next() else {
            return Err(Failure::error(format!("{}: there is no event in it", file.display())));
        };
        let client = global.client()?;
        let info = space.find(&client).await?;
        let mut last_index = LastIndex::load(global, &info);
        let mark = match self.resume {
            Some(mark) if mark.checksum != checksum => {
                return Err(Failure::error(format!(
                    "{}: these are not the events that the mark is of: resume with the same file and the same flags",
                    file.display()
                )));
            }
            Some(mark) if mark.session > 0 => mark,
            resumed => {
                let Once { session, proof, .. } = open_session(&client, &space, label).await?;
                Mark { session, seq: resumed.map_or(FIRST_SEQ, |mark| mark.seq), checksum, proof }
            }
        };
        let is_behind = self.resume.is_some_and(|mark| mark.session > 0);
        if !is_behind && groups(&rows).nth(1).is_some() {
            // A command that is killed cannot say where it was, but the space knows.
            say(format_args!("synod: if this command is killed, add this to it: --resume {mark}"));
        }
        let mut sender = Sender { client: &client, space: &space, open: None, is_behind };
        let mut signals = Signals::new()?;
        let mut progress = Progress::new("broadcasting");
        let (mut events, mut index, mut done) = (0, 0, None);
        for (seq, group) in (FIRST_SEQ..).zip(groups(&rows)) {
            if seq >= mark.seq {
                let sent = tokio::select! {
                    sent = sender.send(mark, seq, &group) => sent,
                    () = signals.next() => Err(Stop::Unknown(Failure::error("stopped"))),
                };
                if let Some(at) = sent.map_err(|stop| stop.told(file, done, (seq, &group), mark))? {
                    index = at;
                    last_index.update(index);
                    progress.at(index);
                    events += group.events.len();
                }
            }
            done = Some((done.map_or(group.first, |(first, _)| first), group.last));
        }
        progress.clear();
        match out.is_json() {
            true => out.json(&json!({"events": events, "index": index}))?,
            // The space does not tell whether the first of them were committed by this command or by the earlier one.
            false if is_behind => out.line(format_args!("all lines are committed, each once"))?,
            false => out.line(format_args!("{events} events committed, up to index {index}"))?,
        }
        if let Some(warning) = doubtful(&client, &info.name, &first.to_string()).await {
            say(format_args!("synod: {warning}"));
        }
        Ok(Verdict::Yes)
    }
}

/// Sends groups, one after another, so that the events keep their order.
struct Sender<'a> {
    client: &'a Client,
    space: &'a SpaceArg,
    open: Option<Proposals>,
    /// Whether an earlier command may have sent the next group.
    is_behind: bool,
}

/// Why a group was not committed.
enum Stop {
    /// It is not in the log, and may be sent again under its number.
    NotSent(Failure),
    /// It never gets into the log under its number.
    Refused(String),
    /// It may be in the log.
    Unknown(Failure),
    /// It may be in the log, and so may later ones: the session that knew is over.
    Forgotten,
}

impl Sender<'_> {
    /// Returns the index of the group, or `None` if an earlier command has committed it and gone on.
    async fn send(&mut self, mark: Mark, seq: u64, group: &Group) -> Result<Option<u64>, Stop> {
        let not_sent = if self.is_behind { Stop::Unknown } else { Stop::NotSent };
        let mut why = String::new();
        for _ in 0..RETRIES {
            let proposals = match &mut self.open {
                Some(proposals) => proposals,
                None => {
                    let proof = mark.proof.filter(|_| self.is_behind);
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
    fn told(
        self,
        file: &Path,
        done: Option<(usize, usize)>,
        (seq, next): (u64, &Group),
        mark: Mark,
    ) -> Failure {
        let fresh = Mark { session: 0, seq, proof: None, ..mark };
        let committed = match done {
            Some((first, last)) => format!("lines {first} to {last} are committed"),
            None => "no line is committed".to_owned(),
        };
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

/// Reads the whole file.
fn read(file: &Path) -> Result<Vec<u8>, Failure> {
    let mut bytes = Vec::new();
    let read = if file == Path::new("-") {
        std::io::stdin().read_to_end(&mut bytes).map(|_| bytes)
    } else {
        std::fs::read(file)
    };
    read.map_err(|e| Failure::error(format!("{}: {e}", file.display())))
}

/// Checks all lines. Returns the checksum of the events.
fn check(file: &Path, rows: &Rows) -> Result<u32, Failure> {
    let (mut wrong, mut checksum) = (Vec::new(), 0);
    for row in rows.events() {
        match row {
            Ok((_, event)) => checksum = crc32c::crc32c_append(checksum, &encoded(&event)),
            Err(e) => wrong.push(e),
        }
    }
    if wrong.is_empty() { Ok(checksum) } else { Err(wrong_lines(file, wrong)) }
}

/// The error for a file with wrong lines, of which the first ones are named.
fn wrong_lines(file: &Path, mut wrong: Vec<ReadError>) -> Failure {
    let (file, count) = (file.display(), wrong.len());
    wrong.truncate(MAX_NAMED);
    match wrong.as_slice() {
        [ReadError { line, why }] if count == 1 => {
            Failure::error(format!("{file}, line {line}: {why}; nothing was broadcast"))
        }
        named => Failure::Error {
            line: format!("{file}: {count} lines are wrong, and nothing was broadcast"),
            details: named.iter().map(|e| format!("  line {}: {}", e.line, e.why)).collect(),
            is_unknown: false,
        },
    }
}

/// The events in groups, which depend on nothing but the events.
fn groups(rows: &Rows) -> impl Iterator<Item = Group> {
    let mut events = rows.events().flatten().peekable();
    std::iter::from_fn(move || {
        let mut group = Group { first: events.peek()?.0, ..Group::default() };
        while group.events.len() < GROUP && group.bytes < GROUP_BYTES {
            let Some((line, event)) = events.next() else { break };
            let event = encoded(&event);
            group.bytes += event.len();
            group.events.push(event);
            group.last = line;
        }
        Some(group)
    })
}

/// The bytes of an event, which the reader has checked.
fn encoded(event: &Term) -> Bytes {
    event.encode().unwrap_or_default().into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn groups_hold_each_event_once_in_order() {
        let text: String = (0..1000).map(|n| format!("tick({n})\n\n")).collect();
        let rows = Rows::read(text.into_bytes(), None, None).unwrap();
        let groups: Vec<Group> = groups(&rows).collect();
        let places: Vec<_> = groups.iter().map(|group| (group.first, group.last)).collect();
        assert_eq!(places, [(1, 511), (513, 1023), (1025, 1535), (1537, 1999)]);
        let events: Vec<&Bytes> = groups.iter().flat_map(|group| &group.events).collect();
        let expected = (0..1000).map(|n| encoded(&Term::structure("tick", [Term::Integer(n)])));
        assert!(events.into_iter().eq(expected.collect::<Vec<_>>().iter()));
    }

    #[test]
    fn marks_are_read_as_they_are_printed() {
        let mark = Mark { session: 12, seq: 3, checksum: 0x12_abcd, proof: None };
        let proven = Mark { proof: Some(Proof([7; 16])), ..mark };
        assert_eq!(proven.to_string().parse(), Ok(proven));
        assert_eq!(mark.to_string(), "12-3-0012abcd");
        assert_eq!(mark.to_string().parse(), Ok(mark));
        for wrong in ["", "12-3", "12-3-x", "a-3-1", "12-3-1-x"] {
            assert!(wrong.parse::<Mark>().is_err(), "{wrong}");
        }
    }
}
