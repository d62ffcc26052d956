//! `synod broadcast --lines -` from a pipe or a terminal: each line is committed when it arrives.
//!
//! What arrives during one commit is the next group. So groups depend on timing, and a mark says how many events are
//! committed and how many were under way. Its checksum is of these.

use super::super::last_index::LastIndex;
use super::super::rows::{Format, ReadError, RowStream, Template};
use super::super::space_arg::SpaceArg;
use super::super::transact::{FIRST_SEQ, LabelArg, open_session};
use super::doubtful;
use super::sender::{Group, Mark, Place, Sender, Stop, committed, encoded};
use bytes::Bytes;
use serde_json::json;
use std::io::Read;
use std::path::Path;
use std::time::Duration;
use synod_api::{Once, json::text_of};
use synod_cli::{Failure, Global, Progress, Signals, Verdict, say};
use synod_term::plain_text::Encoding;
use tokio::sync::mpsc::{Receiver, channel};

/// How many reads of the input may wait to be sent.
const AHEAD: usize = 4;
/// After this time without a line the connection is closed, so that the node may restart meanwhile.
const IDLE: Duration = Duration::from_millis(200);

/// The events of an input, which a thread reads.
pub(super) struct Arrivals {
    pieces: Receiver<Piece>,
    ready: std::vec::IntoIter<(usize, Bytes)>,
    /// How the input has ended behind those that are ready.
    end: Option<Result<(), Failure>>,
}

enum Piece {
    Events(Vec<(usize, Bytes)>),
    Wrong(ReadError),
    End,
}

impl Arrivals {
    pub(super) fn start(
        input: impl Read + Send + 'static,
        encoding: Option<&'static Encoding>,
        template: Option<Template>,
        format: Option<Format>,
    ) -> Self {
        let (sender, pieces) = channel(AHEAD);
        // The runtime would wait at its end for a read on a thread of its own.
        std::thread::spawn(move || {
            let mut rows = RowStream::new(input, encoding, template.as_ref(), format);
            while let Some(piece) = rows.next() {
                if let titles @ 1.. = std::mem::take(&mut rows.titles) {
                    say(format_args!("synod: lines skipped above the header: {titles}"));
                }
                let piece = piece.map_or_else(Piece::Wrong, |events| {
                    Piece::Events(events.iter().map(|(line, it)| (*line, encoded(it))).collect())
                });
                sender.blocking_send(piece).ok()?;
            }
            sender.blocking_send(Piece::End).ok()
        });
        Self { pieces, ready: Vec::new().into_iter(), end: None }
    }

    /// Waits for the next event. Cancelling this loses nothing.
    pub(super) async fn next(&mut self) -> Result<Option<(usize, Bytes)>, Failure> {
        if self.needs_piece() {
            let piece = self.pieces.recv().await;
            self.accept(piece.ok_or_else(|| Failure::error("the input cannot be read"))?);
        }
        match self.ready.next() {
            Some(event) => Ok(Some(event)),
            None => self.end.replace(Ok(())).transpose().map(|_| None),
        }
    }

    /// Waits for an event, and returns it with those that have arrived behind it.
    async fn group(&mut self) -> Result<Option<Group>, Failure> {
        let (mut group, mut next) = (Group::default(), self.next().await?);
        while let Some((line, event)) = next {
            group.push(line, event);
            if self.needs_piece()
                && let Ok(piece) = self.pieces.try_recv()
            {
                self.accept(piece);
            }
            next = if group.is_full() { None } else { self.ready.next() };
        }
        Ok((!group.events.is_empty()).then_some(group))
    }

    fn needs_piece(&self) -> bool {
        self.ready.as_slice().is_empty() && self.end.is_none()
    }

    fn accept(&mut self, piece: Piece) {
        match piece {
            Piece::Events(events) => self.ready = events.into_iter(),
            Piece::Wrong(ReadError { line, why }) => {
                self.end = Some(Err(Failure::error(format!("line {line}: {why}"))));
            }
            Piece::End => self.end = Some(Ok(())),
        }
    }
}

/// The events of the input that are committed.
#[derive(Default)]
struct Done {
    events: usize,
    lines: Option<(usize, usize)>,
    checksum: u32,
}

impl Done {
    fn add(&mut self, group: &Group) {
        self.checksum = self.checksum_with(group);
        self.events += group.events.len();
        self.lines = Some((self.lines.map_or(group.first, |(first, _)| first), group.last));
    }

    fn checksum_with(&self, group: &Group) -> u32 {
        group.events.iter().fold(self.checksum, |sum, event| crc32c::crc32c_append(sum, event))
    }

    /// The mark for going on with this group in a session.
    fn mark(&self, session: Mark, next: &Group) -> Mark {
        let place = Some(Place { done: self.events, under_way: next.events.len() });
        Mark { checksum: self.checksum_with(next), place, ..session }
    }

    /// Passes the events that a mark covers. Returns the group that was under way.
    async fn catch_up(&mut self, mark: Mark, input: &mut Arrivals) -> Result<Group, Failure> {
        let Place { done, under_way } = mark.place.unwrap_or_default();
        let mut group = Group::default();
        while (self.events < done || group.events.len() < under_way)
            && let Some((line, event)) = input.next().await?
        {
            group.push(line, event);
            if self.events < done {
                self.add(&std::mem::take(&mut group));
            }
        }
        let why = "the events do not match the --resume mark: resume with the same input from its \
            first line, and the same flags; or send only the lines after those that were \
            committed, without --resume";
        if self.mark(mark, &group) == mark { Ok(group) } else { Err(Failure::error(why)) }
    }
}

/// Broadcasts the events until the input ends.
pub(super) async fn broadcast(
    mut input: Arrivals,
    name: &Path,
    resume: Option<Mark>,
    global: &Global,
    space: &SpaceArg,
    label: &LabelArg,
) -> Result<Verdict, Failure> {
    let client = global.client()?;
    let info = space.find(&client).await?;
    // The default space may change while the input is silent.
    let space = &SpaceArg { space: Some(info.name.clone()) };
    let mut last_index = LastIndex::load(global, &info);
    let (mut done, mut group) = (Done::default(), Group::default());
    if let Some(mark) = resume {
        let passed = done.catch_up(mark, &mut input).await;
        group = passed.map_err(|e| e.at(&format!("{}: nothing was broadcast", name.display())))?;
    }
    let unopened = Mark { seq: FIRST_SEQ, ..Mark::default() };
    let mut mark = resume.unwrap_or(unopened);
    let mut sender = Sender::new(&client, space, mark.session > 0);
    let (mut signals, mut progress) = (Signals::new()?, Progress::new("broadcasting"));
    let (mut events, mut index) = (0, 0);
    loop {
        if group.events.is_empty() {
            let next = tokio::select! {
                // Ctrl-C also ends the writer of the pipe, perhaps within a line.
                biased;
                () = signals.next() => Err(Failure::error("stopped")),
                next = input.group() => next,
                () = tokio::time::sleep(IDLE), if sender.open.is_some() => {
                    sender.open = None;
                    continue;
                }
            };
            let told = |failure| match failure {
                Failure::Error { line, .. } if done.events == 0 => {
                    Failure::error(format!("{}: {line}; nothing was broadcast", name.display()))
                }
                failure => {
                    let mark = done.mark(unopened, &group);
                    Stop::NotSent(failure).told(name, done.lines, (mark.seq, &group), mark)
                }
            };
            let Some(next) = next.map_err(told)? else { break };
            group = next;
        }
        mark = done.mark(mark, &group);
        let sent = tokio::select! {
            sent = send(&mut sender, &mut mark, &group, label) => sent,
            () = signals.next() => Err(Stop::Unknown(Failure::error("stopped"))),
        };
        let sent = sent.map_err(|stop| stop.told(name, done.lines, (mark.seq, &group), mark))?;
        done.add(&group);
        index = sent.ok_or_else(|| {
            Failure::error(format!(
                "{}: the mark has been used: {}, and so are later ones; if that command ended early, use its mark",
                name.display(),
                committed(done.lines)
            ))
        })?;
        last_index.update(index);
        if events == 0
            && let Some(warning) = doubtful(&client, &info.name, &text_of(&group.events[0])).await
        {
            say(format_args!("synod: {warning}"));
        }
        progress.at(index);
        events += std::mem::take(&mut group).events.len();
        mark.seq += 1;
    }
    progress.clear();
    if done.events == 0 {
        return Err(Failure::error(format!("{}: there is no event in it", name.display())));
    }
    let line = match resume {
        Some(_) => "all lines are committed, each once".to_owned(),
        None => format!("{events} events committed, up to index {index}"),
    };
    global.answer(&json!({"events": events, "index": index}), line)
}

/// Sends a group in the session of the mark, or in a new one: a session may end while the input is silent.
async fn send(
    sender: &mut Sender<'_>,
    mark: &mut Mark,
    group: &Group,
    label: &LabelArg,
) -> Result<Option<u64>, Stop> {
    if mark.session > 0 {
        match sender.send(*mark, mark.seq, group).await {
            Err(Stop::Forgotten) if !sender.is_behind => (mark.session, mark.proof) = (0, None),
            sent => return sent,
        }
    }
    let opened = open_session(sender.client, sender.space, label).await;
    let Once { session, seq, proof, .. } = opened.map_err(Stop::NotSent)?;
    *mark = Mark { session, seq, proof, ..*mark };
    *sender = Sender::new(sender.client, sender.space, false);
    sender.send(*mark, seq, group).await
}
