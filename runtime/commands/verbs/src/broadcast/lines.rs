//! `synod broadcast --lines FILE`: an event a line of a file.
//!
//! The whole file is checked before anything is sent. Then its events go out in groups, each of which is one transaction
//! with a number of the same session. Whatever fails, the command names the lines that are committed and prints a mark
//! with the session, its first number and a checksum of the events: the same command with this mark sends the rest, and
//! nothing twice. It offers all groups of the session again, since only the space knows which it still has.

use super::super::last_index::LastIndex;
use super::super::rows::{Format, ReadError, Rows, Template};
use super::super::space_arg::SpaceArg;
use super::super::swi_terms;
use super::super::transact::{FIRST_SEQ, LabelArg, open_session};
use super::doubtful;
use super::sender::{Group, Mark, Sender, Stop, encoded};
use super::stream::{self, Arrivals};
use clap::Args;
use rustix::fs::{FileType, fstat};
use serde_json::json;
use std::io::{Cursor, Read};
use std::path::{Path, PathBuf};
use synod_api::{Once, json::text_of};
use synod_cli::{Failure, Global, Out, Progress, Signals, Verdict, say};
use synod_term::plain_text::Encoding;

/// The maximum number of wrong lines that are named.
const MAX_NAMED: usize = 10;

/// Flags that read events from a file.
#[derive(Debug, Args)]
pub(super) struct LineArgs {
    /// Send one event per line of this file; `-` reads stdin, and sends piped lines as they arrive
    #[arg(long, value_name = "FILE")]
    #[arg(help_heading = "Events from a file")]
    pub(super) lines: Option<PathBuf>,
    /// Template that turns a line's columns into an event, such as 'deposit(Name, Amount)'
    #[arg(long = "term", value_name = "TEMPLATE",
          value_parser = Template::parse, requires = "lines")]
    #[arg(help_heading = "Events from a file")]
    template: Option<Template>,
    /// Format of the file [default: detected from the content]
    #[arg(
        long,
        value_enum,
        hide_possible_values = true,
        value_name = "jsonl|csv",
        requires = "lines"
    )]
    #[arg(help_heading = "Events from a file")]
    format: Option<Format>,
    /// Encoding of the file, such as windows-1252 [default: UTF-8, or what a byte order mark says]
    #[arg(long, value_name = "NAME", value_parser = crate::rows::encoding, requires = "lines")]
    #[arg(help_heading = "Events from a file")]
    encoding: Option<&'static Encoding>,
    /// Print the events without sending them
    #[arg(long, requires = "lines")]
    #[arg(help_heading = "Events from a file")]
    dry_run: bool,
    /// Resume an interrupted run of the same command, from the mark that it printed
    #[arg(long, value_name = "MARK", requires = "lines")]
    #[arg(help_heading = "Events from a file")]
    resume: Option<Mark>,
}

impl LineArgs {
    /// Refuses these flags beside a term. Clap lets them pass: it does not require `--lines` where that would conflict.
    pub(super) fn refuse_without_file(&self) -> Result<(), Failure> {
        let flags = [
            ("--dry-run", self.dry_run),
            ("--term", self.template.is_some()),
            ("--format", self.format.is_some()),
            ("--encoding", self.encoding.is_some()),
            ("--resume", self.resume.is_some()),
        ];
        match flags.iter().find(|(_, is_given)| *is_given) {
            Some((flag, _)) => Err(Failure::error(format!(
                "{flag} needs --lines FILE in the place of the term, or --lines - for stdin; nothing was broadcast"
            ))),
            None => Ok(()),
        }
    }

    /// Broadcasts events as they arrive.
    async fn stream(
        self,
        file: &Path,
        global: &Global,
        space: &SpaceArg,
        label: &LabelArg,
    ) -> Result<Verdict, Failure> {
        let (name, mut input) = if file == Path::new("-") {
            (
                Path::new("stdin"),
                Arrivals::start(std::io::stdin(), self.encoding, self.template, self.format),
            )
        } else {
            (
                file,
                Arrivals::start(
                    Cursor::new(read(file)?),
                    self.encoding,
                    self.template,
                    self.format,
                ),
            )
        };
        if !self.dry_run {
            return stream::broadcast(input, name, self.resume, global, space, label).await;
        }
        let mut out = global.out();
        while let Some((_, event)) =
            input.next().await.map_err(|e| e.at(&name.to_string_lossy()))?
        {
            print(&mut out, &text_of(&event))?;
        }
        Ok(Verdict::Yes)
    }

    /// Broadcasts the events of the file.
    pub(super) async fn run(
        self,
        file: &Path,
        global: &Global,
        space: SpaceArg,
        label: &LabelArg,
    ) -> Result<Verdict, Failure> {
        if self.resume.map_or_else(|| is_stream(file), |mark| mark.place.is_some()) {
            return self.stream(file, global, &space, label).await;
        }
        let rows = Rows::read(&read(file)?, self.encoding, self.template, self.format);
        let rows = rows.map_err(|e| wrong_lines(file, vec![e]))?;
        if let titles @ 1.. = rows.titles() {
            let file = file.display();
            say(format_args!("synod: {file}: lines skipped above the header: {titles}"));
        }
        let mut out = global.out();
        if self.dry_run {
            check(file, &rows)?;
            for (_, event) in rows.events().flatten() {
                print(&mut out, &event.to_string())?;
            }
            return Ok(Verdict::Yes);
        }
        let (checksum, swi_line) = check(file, &rows)?;
        let Some(Ok((_, first))) = rows.events().next() else {
            return Err(Failure::error(format!("{}: there is no event in it", file.display())));
        };
        let client = global.client()?;
        let info = space.find(&client).await?;
        if let Some(line) = swi_line
            && let Some(why) = swi_terms::refusal(&client, &space).await?
        {
            return Err(wrong_lines(file, vec![ReadError { line, why }]));
        }
        let mut last_index = LastIndex::load(global, &info);
        let mark = match self.resume {
            Some(mark) if mark.checksum != checksum => {
                return Err(Failure::error(format!(
                    "{}: the events do not match the --resume mark: resume with the same file and \
                     the same flags",
                    file.display()
                )));
            }
            Some(mark) if mark.session > 0 => mark,
            resumed => {
                let Once { session, proof, .. } = open_session(&client, &space, label).await?;
                let seq = resumed.map_or(FIRST_SEQ, |mark| mark.seq);
                Mark { session, seq, checksum, proof, place: None }
            }
        };
        let is_behind = self.resume.is_some_and(|mark| mark.session > 0);
        if !is_behind && groups(&rows).nth(1).is_some() {
            // A command that is killed cannot say where it was, but the space knows.
            say(format_args!("synod: if this command is killed, add this to it: --resume {mark}"));
        }
        let mut sender = Sender::new(&client, &space, is_behind);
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

/// Whether this is standard input, and that is not a regular file.
fn is_stream(file: &Path) -> bool {
    file == Path::new("-")
        && fstat(std::io::stdin())
            .is_ok_and(|stat| !FileType::from_raw_mode(stat.st_mode).is_file())
}

/// Prints an event of a dry run.
fn print(out: &mut Out, event: &str) -> Result<(), Failure> {
    match out.is_json() {
        true => out.json(&json!({"term": event})),
        false => out.line(format_args!("{event}.")),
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

/// Checks all lines. Returns the checksum of the events, and the first line that needs SWI-Prolog.
fn check(file: &Path, rows: &Rows) -> Result<(u32, Option<usize>), Failure> {
    let (mut wrong, mut checksum, mut swi_line) = (Vec::new(), 0, None);
    for row in rows.events() {
        match row {
            Ok((line, event)) => {
                let event = encoded(&event);
                checksum = crc32c::crc32c_append(checksum, &event);
                swi_line = swi_line.or_else(|| swi_terms::are_in(&event).then_some(line));
            }
            Err(e) => wrong.push(e),
        }
    }
    if wrong.is_empty() { Ok((checksum, swi_line)) } else { Err(wrong_lines(file, wrong)) }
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
        events.peek()?;
        let mut group = Group::default();
        while !group.is_full() {
            let Some((line, event)) = events.next() else { break };
            group.push(line, encoded(&event));
        }
        Some(group)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;
    use synod_api::Proof;
    use synod_term::Term;

    #[test]
    fn groups_hold_each_event_once_in_order() {
        let text: String = (0..1000).map(|n| format!("tick({n})\n\n")).collect();
        let rows = Rows::read(text.as_bytes(), None, None, None).unwrap();
        let groups: Vec<Group> = groups(&rows).collect();
        let places: Vec<_> = groups.iter().map(|group| (group.first, group.last)).collect();
        assert_eq!(places, [(1, 511), (513, 1023), (1025, 1535), (1537, 1999)]);
        let events: Vec<&Bytes> = groups.iter().flat_map(|group| &group.events).collect();
        let expected = (0..1000).map(|n| encoded(&Term::structure("tick", [Term::Integer(n)])));
        assert!(events.into_iter().eq(expected.collect::<Vec<_>>().iter()));
    }

    #[test]
    fn marks_are_read_as_they_are_printed() {
        let mark = Mark { session: 12, seq: 3, checksum: 0x12_abcd, proof: None, place: None };
        let proven = Mark { proof: Some(Proof([7; 16])), ..mark };
        assert_eq!(proven.to_string().parse(), Ok(proven));
        assert_eq!(mark.to_string(), "12-3-0012abcd");
        assert_eq!(mark.to_string().parse(), Ok(mark));
        for wrong in ["", "12-3", "12-3-x", "a-3-1", "12-3-1-x", "12-3-1+4", "12-3-1+4+x"] {
            assert!(wrong.parse::<Mark>().is_err(), "{wrong}");
        }
    }
}
