//! `synod replay --agent`: another program handles what an agent has handled, and the results are compared.

use super::super::comparison::{say_gaps, show, totals};
use super::Replay;
use crate::log::{Source, chunks, past, path};
use bytes::Bytes;
use clap::ValueEnum;
use serde::Serialize;
use std::fs::File;
use std::io::Read;
use std::path::Path;
use std::sync::Arc;
use std::thread::sleep;
use std::time::Duration;
use synod_cli::{Failure, Global, Out, Progress, Verdict, say};
use synod_core::command::Command;
use synod_core::export::{self, Item, MEDIA_TYPE};
use synod_core::subject::Subjects;
use synod_offline::replay::{Program, Told};
use synod_offline::scratch::Files;
use synod_store::past::export::Exporter;
use synod_store::past::subjects_of;
use synod_store::past::{At, Filter, Past, PastError, Span};
use synod_store::process::this_program;

const CHUNK_BYTES: usize = 256 << 10;
/// Maximum memory of the engine.
const MAX_MEMORY: u64 = 1 << 30;

/// The pace of a replay.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Pace {
    /// Keep the original pauses between events
    Original,
    /// Run as fast as possible
    Instant,
}

#[derive(Default, Serialize)]
struct Summary {
    agent: String,
    #[serde(flatten)]
    told: Told,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    skipped: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    remarks: Vec<String>,
}

impl Replay {
    pub(super) async fn agent(
        mut self,
        program: &Path,
        global: &Global,
    ) -> Result<Verdict, Failure> {
        let stem = program.file_stem().map(|stem| stem.to_string_lossy().into_owned());
        if self.file.is_none() {
            let client = global.client()?;
            let named = self.name.as_deref().or(stem.as_deref());
            self.space = self.space.for_agent(&client, named).await?;
        }
        let file = std::fs::canonicalize(program)
            .map_err(|e| Failure::error(format!("{}: {e}", program.display())))?;
        let mut is_guessed = false;
        let agent = match &self.name {
            // Whether it exists is known after the replay.
            Some(name) => name.clone(),
            None => {
                let agents = self.agents(self.source(global).await?).await?;
                match (stem.filter(|name| agents.contains(name)), agents.as_slice()) {
                    (Some(stem), _) => stem,
                    (None, [only]) => {
                        is_guessed = true;
                        only.clone()
                    }
                    (None, agents) => return Err(no_agent(agents)),
                }
            }
        };
        let source = self.source(global).await?;
        let files = Files::create().map_err(|e| Failure::error(e.to_string()))?;
        let program = Program {
            executable: this_program().to_owned(),
            file,
            engine: self.engine.asked,
            packs: self.packs.allow_pack.clone(),
            readable: Vec::new(),
            modules: files.path().to_owned(),
            space: self.space.space.clone().unwrap_or_else(|| "replay".to_owned()),
            subjects: self.subjects(global).await?,
            max_time_ms: self.max_time.unwrap_or(0),
            max_memory: MAX_MEMORY,
        };
        let (json, name) = (global.out().is_json(), agent.clone());
        let out = global.out().for_verdict();
        let work = move || {
            self.replay(source, program, (&agent, is_guessed), out).map(|summary| (self, summary))
        };
        let replayed = tokio::task::spawn_blocking(work).await;
        let (replay, summary) = replayed.map_err(|e| Failure::error(e.to_string()))??;
        if summary.told.runs == 0 && replay.name.is_some() {
            let agents = replay.agents(replay.source(global).await?).await?;
            if !agents.contains(&name) {
                return Err(no_agent(&agents));
            }
        }
        drop(files);
        let mut out = global.out().for_verdict();
        if json {
            out.json(&summary)?;
        } else {
            let Told { runs, triggers, differ, .. } = summary.told;
            out.line(totals(&name, triggers, differ, runs))?;
        }
        if summary.told.left_out > 0 {
            say(format_args!(
                "synod: {} runs and their triggers were not compared, because each was about a \
                 forgotten subject",
                summary.told.left_out
            ));
        }
        say_gaps(&summary.remarks, &summary.skipped);
        Ok(if summary.told.differ == 0 && summary.skipped.is_empty() {
            Verdict::Yes
        } else {
            Verdict::No
        })
    }

    /// Returns the subjects of the space, whose keys are not in an export.
    pub(super) async fn subjects(&self, global: &Global) -> Result<Option<Arc<Subjects>>, Failure> {
        if self.file.is_some() {
            return Ok(None);
        }
        let space = Source::find(global, &self.space).await?.name(&self.space).await?;
        Ok(subjects_of(&global.data()?.join("spaces").join(space)))
    }

    /// Returns the log as an export.
    async fn source(&self, global: &Global) -> Result<Box<dyn Read + Send>, Failure> {
        if let Some(path) = &self.file {
            let file = File::open(path);
            let file = file.map_err(|e| Failure::error(format!("{}: {e}", path.display())))?;
            return Ok(Box::new(file));
        }
        let source = Source::find(global, &self.space).await?;
        if let Some(first) = source.cut_at(&self.space).await? {
            return Err(Failure::error(format!(
                "--agent needs the whole log, but retention has removed the commands before index \
                 {first}: replay an earlier export, replay on a member that keeps the whole log, \
                 or try the program with `synod rebuild AGENT FILE --from beginning`"
            )));
        }
        Ok(match source {
            Source::Folder(folder) => Box::new(Exported::open(&past(&folder)?)?),
            Source::Node(client) => {
                let path = path(&self.space, &Span::default(), &Filter::default(), false);
                Box::new(chunks(client.get_body(&path, MEDIA_TYPE).await?))
            }
        })
    }

    /// Returns the names of the agents that have run in a log, in order.
    async fn agents(&self, source: Box<dyn Read + Send>) -> Result<Vec<String>, Failure> {
        let file = self.file.clone();
        let look = move || {
            let mut agents = std::collections::BTreeSet::new();
            for_each_command(source, file.as_deref(), |_, _, _, command| {
                if let Ok(Command::Claim(claim)) = Command::decode(command) {
                    agents.insert(synod_core::command::whole_name(&claim.agent).to_owned());
                }
                Ok(true)
            })?;
            Ok(agents.into_iter().collect())
        };
        tokio::task::spawn_blocking(look).await.map_err(|e| Failure::error(e.to_string()))?
    }

    fn replay(
        &self,
        source: Box<dyn Read + Send>,
        program: Program,
        (agent, mut is_guessed): (&str, bool),
        mut out: Out,
    ) -> Result<Summary, Failure> {
        let mut progress = Progress::new("replaying");
        let mut replay: Option<synod_offline::replay::Replay> = None;
        let (mut last_time, mut is_over) = (None, false);
        for_each_command(source, self.file.as_deref(), |space, index, time, command| {
            if self.until.is_some_and(|until| is_after(until, index, time)) {
                is_over = true;
                return Ok(matches!(self.until, Some(At::Time(_))));
            }
            if is_over {
                return Err(Failure::error(
                    synod_store::past::kb::ReplayError::Corrected(index).to_string(),
                ));
            }
            let new = || synod_offline::replay::Replay::new(program.clone(), agent, space);
            let replay = replay.get_or_insert_with(new);
            let compared =
                replay.command(time, command).map_err(|e| Failure::error(e.to_string()))?;
            progress.at(index);
            // Only the first runs are asked about, since a later version may have renamed all facts.
            if is_guessed && let Some(is_unrelated) = replay.is_unrelated() {
                is_guessed = false;
                if is_unrelated {
                    return Err(Failure::error(format!(
                        "no agent of this log has the program's name, and the only one, {agent}, has none of its \
                         facts: choose the agent's space with --space, or compare anyway with --name {agent}"
                    )));
                }
            }
            if self.from.is_some_and(|from| index < from) {
                replay.reset_counts();
                return Ok(true);
            }
            let Some(compared) = compared else { return Ok(true) };
            if self.pace == Pace::Original
                && let Some(last) = last_time.replace(time)
            {
                sleep(Duration::from_micros(time.saturating_sub(last)));
            }
            if self.all || compared.differs() {
                progress.clear();
                show(&compared, &mut out)?;
            }
            Ok(true)
        })?;
        progress.clear();
        if let Some(replay) = &replay {
            self.warn_of_sealed(replay.kb(), program.subjects.as_deref());
        }
        let (told, skipped, remarks) =
            replay.map(|it| (it.told(), it.skipped(), it.remarks())).unwrap_or_default();
        Ok(Summary { agent: agent.to_owned(), told, skipped, remarks })
    }
}

/// Returns the error if the agent is not known, or has not run.
fn no_agent(agents: &[String]) -> Failure {
    if agents.is_empty() {
        return Failure::error(
            "no agent has run in this log, so there is nothing to compare the program with",
        );
    }
    let agents = agents.join(", ");
    Failure::error(format!("use --name to select the agent to compare with; the log has: {agents}"))
}

fn is_after(until: At, index: u64, time: u64) -> bool {
    match until {
        At::Index(until) => index > until,
        At::Time(until) => time > until,
    }
}

/// Calls `command` with each command of an export: the space's id, its index, time and bytes. Ends when that returns
/// `false`.
fn for_each_command(
    mut source: Box<dyn Read + Send>,
    file: Option<&Path>,
    mut command: impl FnMut([u8; 32], u64, u64, &Bytes) -> Result<bool, Failure>,
) -> Result<(), Failure> {
    let what = file.map_or_else(|| "the log".to_owned(), |path| path.display().to_string());
    let failed = |e: &dyn std::fmt::Display| Failure::error(format!("{what}: {e}"));
    let mut reader = export::Reader::new();
    let mut space = [0; 32];
    loop {
        let mut chunk = vec![0; CHUNK_BYTES];
        let len = source.read(&mut chunk).map_err(|e| failed(&e))?;
        if len == 0 {
            return reader.finish().map(drop).map_err(|e| failed(&e));
        }
        chunk.truncate(len);
        reader.push(Bytes::from(chunk));
        while let Some(item) = reader.next_item().map_err(|e| failed(&e))? {
            match item {
                Item::Header(header) if !header.is_whole() => {
                    let why = "the export does not begin at index 1: export the whole log to replay an \
                         agent";
                    return Err(failed(&why));
                }
                Item::Header(header) => space = header.space,
                Item::Envelope(it) => {
                    if !command(space, it.index, it.time, &it.command)? {
                        return Ok(());
                    }
                }
                Item::End { .. } => {}
            }
        }
    }
}

/// A reader that converts the log of a folder to an export.
struct Exported {
    exporter: Option<Exporter>,
    chunk: Bytes,
}

impl Exported {
    fn open(past: &Past) -> Result<Self, Failure> {
        let exporter = Exporter::open(past, Span::default());
        let exporter = exporter.map_err(|e| Failure::error(e.to_string()))?;
        Ok(Self { exporter: Some(exporter), chunk: Bytes::new() })
    }
}

impl Read for Exported {
    fn read(&mut self, buffer: &mut [u8]) -> std::io::Result<usize> {
        let failed = |e: PastError| std::io::Error::other(e.to_string());
        while self.chunk.is_empty() {
            let Some(exporter) = &mut self.exporter else { return Ok(0) };
            self.chunk = match exporter.next_piece().map_err(failed)? {
                Some(chunk) => chunk.into(),
                None => self.exporter.take().map(Exporter::finish).unwrap_or_default().into(),
            };
        }
        let len = self.chunk.len().min(buffer.len());
        buffer[..len].copy_from_slice(&self.chunk.split_to(len));
        Ok(len)
    }
}
