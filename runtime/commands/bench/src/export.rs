//! `synod bench export`: exporting a log, verifying the export and importing it.

use super::generated_log::{self, Kind, hash, read};
use super::node::Folder;
use super::report::Report;
use clap::Args;
use std::fs::File;
use std::path::Path;
use std::time::Instant;
use synod_cli::{Failure, units};
use synod_net::verify::verify_export;
use synod_store::past::export::Exporter;
use synod_store::past::import::import;
use synod_store::past::spool::Spool;
use synod_store::past::{Past, Span};

const MB: f64 = 1e6;

/// Measure exporting, verifying and importing a log
///
/// The baseline only reads the file and computes its hash chain.
#[derive(Debug, Args)]
pub(crate) struct Export {
    /// Number of log entries
    #[arg(long, value_name = "N", default_value = "2M", value_parser = units::count)]
    count: u64,
    /// Size in bytes of the event in each entry
    #[arg(long, value_name = "SIZE", default_value = "200", value_parser = units::bytes)]
    event: u64,
}

impl Export {
    pub(crate) fn run(self, folder: &Folder, report: &mut Report) -> Result<(), Failure> {
        let (made, copy) = (folder.path().join("made.cbor"), folder.path().join("copy.cbor"));
        let data = folder.path().join("n");
        let kind = Kind::Event(usize::try_from(self.event).unwrap_or(usize::MAX));
        let written = generated_log::write(&made, kind, self.count, |index| {
            report.progress("commands made", index, self.count);
        })?;
        let rate = |start: Instant| written.bytes as f64 / MB / start.elapsed().as_secs_f64();
        report.figure("bytes of a command, at most", written.longest as f64, "bytes")?;
        report.figure("bytes of the export", written.bytes as f64 / MB, "MB")?;

        let start = Instant::now();
        let source = File::open(&made).map_err(Failure::of)?;
        let progress = |index| report.progress("imported", index, self.count);
        import(&data, synod_store::folder::LOCAL, source, &made, progress).map_err(Failure::of)?;
        report.figure("import into an empty space", rate(start), "MB/s")?;

        let seconds = read(&made)?.as_secs_f64();
        report.figure("floor: read the file", written.bytes as f64 / MB / seconds, "MB/s")?;
        let seconds = hash(&made)?.as_secs_f64();
        report.figure(
            "floor: its chain, hashed alone",
            written.bytes as f64 / MB / seconds,
            "MB/s",
        )?;

        let past = Past::of_folder(&data.join("spaces").join(synod_store::folder::LOCAL));
        let past = past.map_err(Failure::of)?;
        for to in [Path::new("/dev/null"), &copy] {
            let start = Instant::now();
            let file = File::create(to).map_err(Failure::of)?;
            let mut spool = Spool::start(file).map_err(Failure::of)?;
            let mut exporter = Exporter::open(&past, Span::default()).map_err(Failure::of)?;
            let piece = |exporter: &mut Exporter, spool: &Spool<File>| {
                exporter.next_piece_into(|| spool.spare()).map_err(Failure::of)
            };
            while let Some(piece) = piece(&mut exporter, &spool)? {
                spool.write(piece).map_err(Failure::of)?;
                report.progress("exported", exporter.place().index, self.count);
            }
            spool.write(exporter.finish()).map_err(Failure::of)?;
            spool.finish().map_err(Failure::of)?;
            let name = format!("export to {}", if to == copy { "a file" } else { "/dev/null" });
            report.figure(&name, rate(start), "MB/s")?;
        }
        let start = Instant::now();
        let source = File::open(&copy).map_err(Failure::of)?;
        let progress = |index| report.progress("verified", index, self.count);
        verify_export(source, progress).map_err(Failure::of)?;
        report.figure("verify", rate(start), "MB/s")
    }
}
