//! `synod log export`.

use super::super::space_arg::SpaceArg;
use super::events::EventArgs;
use super::source::{Source, SpanArgs, chunks, past, path};
use super::target::Target;
use bytes::Bytes;
use clap::Args;
use serde::Serialize;
use std::io::Read;
use std::path::{Path, PathBuf};
use synod_cli::{Failure, Global, Progress, Verdict, table::bytes};
use synod_core::export::{End, Item, MEDIA_TYPE, Parser};
use synod_store::past::export::{Exporter, PIECE};
use synod_store::past::{Filter, Span};

/// Export all or part of a space's log to a file
///
/// The file is a CBOR sequence (RFC 8742): a header, one envelope per log entry, and an end marker.
/// docs/reference/formats.md describes the format. Check an export with `synod log verify FILE`. With --events, the
/// file is a table that `synod broadcast --lines` can read.
///
/// An existing file is replaced only once the export is complete. Works whether or not the node is running.
#[derive(Debug, Args)]
pub(crate) struct Export {
    /// File to write; `-` writes to stdout
    file: PathBuf,
    #[command(flatten)]
    space: SpaceArg,
    #[command(flatten)]
    span: SpanArgs,
    #[command(flatten)]
    events: EventArgs,
}

/// The result, as printed.
#[derive(Debug, Serialize)]
struct Exported {
    file: String,
    first: u64,
    last: u64,
    bytes: u64,
    chain: String,
}

impl Export {
    pub(super) async fn run(self, global: &Global) -> Result<Verdict, Failure> {
        let span = self.span.span();
        if self.events.are_wanted() {
            return self.events.export(global, &self.file, self.space, span).await;
        }
        let mut target = Target::open(&self.file)?;
        let mut progress = Progress::new("exporting");
        let (first, end) = match Source::find(global, &self.space).await? {
            Source::Folder(folder) => export_folder(&folder, span, &mut target, &mut progress)?,
            Source::Node(client) => {
                let path = path(&self.space, &span, &Filter::default(), false);
                let mut body = chunks(client.get_body(&path, MEDIA_TYPE).await?);
                let copy = tokio::task::spawn_blocking(move || {
                    let copied = copy(&mut body, &mut target, &mut progress);
                    copied.map(|(first, end)| (first, end, target))
                });
                let copied = copy.await.map_err(|e| Failure::error(e.to_string()))??;
                target = copied.2;
                (copied.0, copied.1)
            }
        };
        let written = target.finish()?;
        if self.file == Path::new("-") {
            return Ok(Verdict::Yes);
        }
        let exported = Exported {
            file: self.file.display().to_string(),
            first,
            last: end.index,
            bytes: written,
            chain: synod_api::hex::hex(&end.chain),
        };
        let Exported { file, first, last, bytes: size, chain } = &exported;
        let size = bytes(*size);
        global.answer(
            &exported,
            format_args!("{file}: index {first} to {last}, {size}, chain {chain}"),
        )
    }
}

fn export_folder(
    folder: &Path,
    span: Span,
    target: &mut Target,
    progress: &mut Progress,
) -> Result<(u64, End), Failure> {
    let mut exporter = Exporter::open(&past(folder)?, span).map_err(Failure::of)?;
    let first = exporter.place().index + 1;
    while let Some(chunk) = exporter.next_piece_into(|| target.spare()).map_err(Failure::of)? {
        target.write(chunk)?;
        progress.at(exporter.place().index);
    }
    let place = *exporter.place();
    target.write(exporter.finish())?;
    Ok((first, End { index: place.index, chain: place.hash }))
}

/// Copies an export that a node sends, and checks that it is complete.
fn copy(
    source: &mut impl Read,
    target: &mut Target,
    progress: &mut Progress,
) -> Result<(u64, End), Failure> {
    let broken = |e: &dyn std::fmt::Display| {
        Failure::error(format!("cannot read the export from the node: {e}"))
    };
    let mut parser = Parser::new();
    let (mut first, mut last) = (0, None);
    loop {
        let mut chunk = target.spare();
        chunk.resize(PIECE, 0);
        let len = source.read(&mut chunk).map_err(|e| broken(&e))?;
        if len == 0 {
            break;
        }
        chunk.truncate(len);
        parser.push(Bytes::copy_from_slice(&chunk));
        target.write(chunk)?;
        while let Some(item) = parser.next_item().map_err(|e| broken(&e))? {
            match item {
                Item::Header(header) => first = header.first,
                Item::Envelope(envelope) => progress.at(envelope.index),
                Item::End { end, .. } => last = Some(end),
            }
        }
    }
    parser.finish().map_err(|e| broken(&e))?;
    last.map(|end| (first, end)).ok_or_else(|| {
        Failure::error("the export from the node is incomplete: run the command again")
    })
}
