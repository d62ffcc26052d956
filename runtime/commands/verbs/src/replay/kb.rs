//! `synod replay` without `--agent`: the facts as of an index or time, or a goal's answers on them.

use super::Replay;
use crate::answers::print_event;
use crate::log::{Source, chunks, past, path};
use serde_json::json;
use std::fs::File;
use std::io::Read;
use synod_cli::{Failure, Global, Out, Progress, Verdict};
use synod_core::apply::State;
use synod_core::export::MEDIA_TYPE;
use synod_core::subject::{Opened, Subjects};
use synod_offline::scratch::{Limits, PastEngine, PastGoalError};
use synod_store::past::kb::replay;
use synod_store::past::{At, Filter, Span, is_bookkeeping};
use synod_store::process::this_program;
use synod_term::Term;
use synod_term::text::{WriteOptions, write};

impl Replay {
    pub(super) async fn kb(self, global: &Global) -> Result<Verdict, Failure> {
        let state = self.state(global).await?;
        let (subjects, mut out) = (self.subjects(global).await?, global.out());
        self.warn_of_sealed(state.kb(), subjects.as_deref());
        let Some(goal) = &self.query else {
            return print_facts(&state, subjects.as_deref(), self.limit, &mut out);
        };
        let limits = Limits { time_ms: self.max_time.unwrap_or(0), answers: self.limit };
        let failed = |e: PastGoalError| match e {
            PastGoalError::Told(error) => Failure::in_text(error, goal),
            e => Failure::error(e.to_string()),
        };
        // Scryer would take terms for equal that the space's agents tell apart.
        let usual =
            synod_core::spellings::are_wanted(state.kb()).then_some(synod_api::EngineKind::Swi);
        let engine = self.engine.asked.or(usual).unwrap_or_default();
        let mut scratch =
            PastEngine::start(this_program(), engine, state, subjects, limits).map_err(failed)?;
        scratch.ask(goal).map_err(failed)?;
        loop {
            let event = scratch.next_event().map_err(failed)?;
            if let Some(ended) = print_event(&mut out, goal, event)? {
                return Ok(ended.verdict);
            }
        }
    }

    async fn state(&self, global: &Global) -> Result<State, Failure> {
        let until = self.until;
        let mut progress = Progress::new("replaying");
        if let Some(path) = &self.file {
            let failed =
                |e: &dyn std::fmt::Display| Failure::error(format!("{}: {e}", path.display()));
            let file = File::open(path).map_err(|e| failed(&e))?;
            return replayed(file, until, &mut progress).map_err(|e| failed(&e));
        }
        match Source::find(global, &self.space).await? {
            Source::Folder(folder) => {
                let at = until.unwrap_or(At::Time(u64::MAX));
                past(&folder)?.state_at(at).map_err(|e| Failure::error(e.to_string()))
            }
            Source::Node(client) => {
                let space = self.space.find(&client).await?;
                if space.first > 1 {
                    // An export has no snapshot to begin with. The folder has, but only the node knows what is committed.
                    let at = until.unwrap_or(At::Index(space.index));
                    let at = At::Index(self.space.index_at(&client, at).await?);
                    let past = past(&global.data()?.join("spaces").join(space.name))?;
                    return past.state_at(at).map_err(|e| Failure::error(e.to_string()));
                }
                let span = match until {
                    // The end of the log shows whether the index exists.
                    Some(At::Index(index)) => Span { to: Some(index), ..Span::default() },
                    Some(At::Time(time)) => Span { until: Some(time), ..Span::default() },
                    None => Span::default(),
                };
                // The node knows better where a time ends.
                let until = until.filter(|until| matches!(until, At::Index(_)));
                let path = path(&self.space, &span, &Filter::default(), false);
                let body = chunks(client.get_body(&path, MEDIA_TYPE).await?);
                let work =
                    tokio::task::spawn_blocking(move || replayed(body, until, &mut progress));
                let state = work.await.map_err(|e| Failure::error(e.to_string()))?;
                state.map_err(|e| Failure::error(format!("cannot replay the node's log: {e}")))
            }
        }
    }
}

fn replayed(
    source: impl Read + Send,
    until: Option<At>,
    progress: &mut Progress,
) -> Result<State, synod_store::past::kb::ReplayError> {
    Ok(replay(source, until, |index| progress.at(index))?.state)
}

/// Prints all facts of programs, in the order of their predicates and clauses, except for those about forgotten subjects.
fn print_facts(
    state: &State,
    subjects: Option<&Subjects>,
    limit: Option<u64>,
    out: &mut Out,
) -> Result<Verdict, Failure> {
    let mut left = limit.unwrap_or(u64::MAX);
    for (indicator, predicate) in state.kb().predicates().filter(|(of, _)| !is_bookkeeping(of)) {
        for (_, fact) in predicate.facts_after(None) {
            if left == 0 {
                return Ok(Verdict::Yes);
            }
            let opened = subjects.map_or(Opened::Same, |of| of.open(&fact.bytes));
            let Some(opened) = opened.of(&fact.bytes) else { continue };
            left -= 1;
            let failed = |e: synod_term::cbor::Error| Failure::error(format!("{indicator}: {e}"));
            let term = Term::decode_spelled(&opened).map_err(failed)?;
            let mut text = String::new();
            let short_rationals = synod_core::spellings::are_wanted(state.kb());
            write(&term, &mut text, WriteOptions { short_rationals, ..WriteOptions::PRETTY });
            if out.is_json() {
                out.json(&json!({
                    "fact": text,
                    "predicate": indicator.to_string(),
                    "position": fact.id.to_string(),
                }))?;
            } else {
                // Directly after a symbol character, the full stop would be part of the atom.
                let is_symbol = |c: char| "+-*/\\^<>=~:.?@#&$".contains(c);
                let gap = if text.ends_with(is_symbol) { " " } else { "" };
                out.line(format_args!("{text}{gap}."))?;
            }
        }
    }
    Ok(Verdict::Yes)
}
