//! `synod bench import`: facts from files, and back into one.

use super::node::{BenchNode, Folder};
use super::report::Report;
use super::rivals::{is_installed, without};
use clap::Args;
use std::fs::File;
use std::io::{BufWriter, Write};
use std::path::Path;
use std::process::Command;
use std::time::Instant;
use synod_cli::{EngineArg, Failure, units};

const PROGRAM: &str = ":- use_module(library(synod)).\n:- replicated(item/3).\n";
const TEMPLATE: &str = "--term=item(Id, Name:string, Class)";
/// Facts are found by their first argument, and are on disk when the command ends.
const TABLE: &str = "PRAGMA journal_mode=WAL; PRAGMA synchronous=FULL; \
                     CREATE TABLE item(id INTEGER, name TEXT, class INTEGER); CREATE INDEX by_id ON item(id);";

/// Measure importing facts, and printing them as CSV
///
/// Imports Prolog, CSV and JSON Lines while an agent runs. Compares with sqlite3 if it is installed.
#[derive(Debug, Args)]
pub(crate) struct Import {
    /// Number of facts
    #[arg(long, value_name = "N", default_value = "1M", value_parser = units::count)]
    count: u64,
    #[command(flatten)]
    engine: EngineArg,
}

impl Import {
    pub(crate) async fn run(self, folder: &Folder, report: &mut Report) -> Result<(), Failure> {
        let count = self.count;
        report.setting("facts", &format!("{count}, such as item(17, \"customer-17\", 3)"))?;
        for (n, format) in ["pl", "jsonl", "csv"].into_iter().enumerate() {
            let file = folder.path().join(format!("items.{format}"));
            write(&file, format, count).map_err(|e| Failure::in_file(&file, e))?;
            let mut node = BenchNode::start_with(folder, n, &[])?;
            node.engine = self.engine.asked.unwrap_or(node.engine);
            node.run(PROGRAM).await?;
            let (program, data) =
                (std::env::current_exe().map_err(Failure::of)?, node.data.clone());
            let synod = |verb| {
                let mut command = Command::new(&program);
                command.env_clear().env("TMPDIR", folder.path()).args([verb, "--data"]).arg(&data);
                command
            };
            let (seconds, _) = timed(synod("import").arg(&file).args((n > 0).then_some(TEMPLATE)))?;
            report.figure(&format!("import of .{format}"), seconds, "s")?;
            node.query(&format!("item({count}, \"customer-{count}\", _)")).await?;
            let seconds = self.printed(synod("facts").args(["--csv", "item/3"]))?;
            if format == "csv" {
                report.figure("facts --csv", seconds, "s")?;
            }
            node.stop().await?;
            std::fs::remove_dir_all(&data).map_err(Failure::of)?;
        }
        if !is_installed("sqlite3") {
            without("SQLite", "install sqlite3");
            return Ok(());
        }
        let sqlite = || {
            let mut command = Command::new("sqlite3");
            command.current_dir(folder.path()).args(["-bail", "-csv", "-header", "items.db"]);
            command
        };
        let (seconds, _) = timed(sqlite().args([TABLE, ".import --skip 1 items.csv item"]))?;
        report.figure("SQLite: .import of .csv, with an index", seconds, "s")?;
        report.figure(
            "SQLite: all rows as CSV",
            self.printed(sqlite().arg("SELECT * FROM item"))?,
            "s",
        )
    }

    /// Returns the seconds that a command takes to print a header and all rows.
    fn printed(&self, command: &mut Command) -> Result<f64, Failure> {
        match timed(command)? {
            (seconds, lines) if lines == self.count + 1 => Ok(seconds),
            (_, lines) => Err(Failure::error(format!("{lines} lines for {} facts", self.count))),
        }
    }
}

fn write(path: &Path, format: &str, count: u64) -> std::io::Result<()> {
    let mut file = BufWriter::new(File::create(path)?);
    if format == "csv" {
        writeln!(file, "id,name,class")?;
    }
    for (id, class) in (1..=count).map(|id| (id, id % 7)) {
        match format {
            "pl" => writeln!(file, "item({id}, \"customer-{id}\", {class})."),
            "csv" => writeln!(file, "{id},customer-{id},{class}"),
            _ => writeln!(file, r#"{{"id":{id},"name":"customer-{id}","class":{class}}}"#),
        }?;
    }
    file.into_inner()?.sync_all()
}

/// Returns the seconds that a command takes, and the number of lines that it prints.
fn timed(command: &mut Command) -> Result<(f64, u64), Failure> {
    let start = Instant::now();
    let output = command.output().map_err(Failure::of)?;
    let seconds = start.elapsed().as_secs_f64();
    if !output.status.success() {
        return Err(Failure::error(String::from_utf8_lossy(&output.stderr).trim()));
    }
    Ok((seconds, output.stdout.iter().filter(|byte| **byte == b'\n').count() as u64))
}
