//! Reads and checks all facts of a file, and keeps them as the node takes them.

use super::input::{Converted, Watched, encoding};
use super::into::Destination;
use crate::rows::{
    self, Decimal, Hints, NOT_UTF8, ReadError, Row, Shape, Source, Table, read_clauses,
};
use crate::spool::Spool;
use crate::swi_terms;
use clap::{Args, ValueEnum};
use encoding_rs::Encoding;
use std::collections::BTreeSet;
use std::fs::File;
use std::io::Read;
use std::os::fd::AsFd;
use std::path::{Path, PathBuf};
use synod_cli::{Failure, say, units};
use synod_core::kb::{Indicator, MAX_PREDICATES};
use synod_store::past::check_importable;
use synod_term::Term;
use synod_term::cbor::Writer;

/// The number of wrong lines after which the check ends.
const MAX_WRONG: usize = 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Format {
    Pl,
    Csv,
    #[value(alias = "json")]
    Jsonl,
}

/// A file, and how it is read.
#[derive(Debug, Args)]
pub(super) struct FileArgs {
    /// File of Prolog facts, CSV, JSON or JSON Lines; `-` reads stdin
    file: PathBuf,
    /// How a row becomes a fact: `item` takes all columns in order, and 'item(Id, Name:string)' takes them by name
    #[arg(long = "term", env = "SYNOD_TERM", hide_env = true, value_name = "NAME|TEMPLATE",
          value_parser = Shape::parse)]
    shape: Option<Shape>,
    /// Format of the file [default: detected from the name or content]
    #[arg(
        long,
        env = "SYNOD_FORMAT",
        hide_env = true,
        value_enum,
        hide_possible_values = true,
        value_name = "pl|csv|jsonl"
    )]
    format: Option<Format>,
    /// Encoding of the file, such as windows-1252 [default: UTF-8 or UTF-16]
    #[arg(long, env = "SYNOD_ENCODING", hide_env = true, value_name = "NAME", value_parser = encoding)]
    encoding: Option<&'static Encoding>,
    /// Read numbers that are written as 1.234,5
    #[arg(long, env = "SYNOD_DECIMAL_COMMA", hide_env = true, value_parser = units::switch())]
    #[arg(help_heading = "CSV input")]
    decimal_comma: bool,
    /// Read numbers that are written as 1,234.5
    #[arg(long, env = "SYNOD_DECIMAL_POINT", hide_env = true, value_parser = units::switch(),
          conflicts_with = "decimal_comma")]
    #[arg(help_heading = "CSV input")]
    decimal_point: bool,
    /// Treat the first row as data, and take the columns in order
    #[arg(long, env = "SYNOD_NO_HEADER", hide_env = true, value_parser = units::switch())]
    #[arg(help_heading = "CSV input")]
    no_header: bool,
}

/// What is known of the facts of a file.
#[derive(Default)]
pub(super) struct Summary {
    pub(super) count: u64,
    /// Of the facts alone, so that a file that was renamed or saved in another way is the same.
    pub(super) hasher: blake3::Hasher,
    pub(super) predicates: BTreeSet<Indicator>,
    /// The names of the arguments, if the file is a table.
    pub(super) names: Vec<String>,
    /// The first line that needs SWI-Prolog.
    pub(super) swi_line: Option<usize>,
}

impl Summary {
    fn add(&mut self, line: usize, fact: &Term) -> Result<Vec<u8>, String> {
        let fact = fact.encode().map_err(|e| e.to_string())?;
        self.predicates.insert(check_importable(&fact)?);
        if self.predicates.len() > MAX_PREDICATES {
            return Err(format!("a space can have at most {MAX_PREDICATES} predicates"));
        }
        self.swi_line = self.swi_line.or_else(|| swi_terms::are_in(&fact).then_some(line));
        self.hasher.update(&fact);
        self.count += 1;
        Ok(fact)
    }
}

impl FileArgs {
    fn is_stdin(&self) -> bool {
        self.file == Path::new("-")
    }

    pub(super) fn name(&self) -> String {
        if self.is_stdin() { "stdin".to_owned() } else { self.file.display().to_string() }
    }

    /// Returns the body of the request. `each` sees every fact.
    pub(super) fn check(
        &self,
        mut destination: Option<Destination>,
        mut each: impl FnMut(&Term) -> Result<(), Failure>,
    ) -> Result<(Spool, Summary), Failure> {
        let file = match self.is_stdin() {
            true => std::io::stdin().as_fd().try_clone_to_owned().map(File::from),
            false => File::open(&self.file),
        };
        let (file, _progress) =
            Watched::new(file.map_err(|e| Failure::in_file(&self.file, e))?, "checking");
        let input: Box<dyn Read> = match self.encoding {
            Some(encoding) => Box::new(Converted::new(file, encoding)),
            None => Box::new(file),
        };
        let (mut spool, mut summary) = (Spool::new()?, Summary::default());
        let (mut wrong, mut written) = (Vec::new(), Ok(()));
        let shape = destination.as_ref().map(|it| Shape::Declared(it.declared.clone()));
        let read = self.read(input, shape.as_ref().or(self.shape.as_ref()), |(line, fact)| {
            let fact = fact.and_then(|mut fact| {
                destination.as_mut().map_or(Ok(()), |it| it.admit(line, &mut fact)).map(|()| fact)
            });
            match fact.and_then(|fact| Ok((summary.add(line, &fact)?, fact))) {
                Ok((bytes, fact)) => {
                    let mut row = Writer::onto(Vec::with_capacity(bytes.len() + 16));
                    row.array(2).uint(line as u64).bytes(&bytes);
                    written = each(&fact).and_then(|()| spool.write(row.as_slice()));
                }
                Err(why) => wrong.push(ReadError { line, why }),
            }
            written.is_ok() && wrong.len() < MAX_WRONG
        });
        written?;
        match read {
            Ok(Some((name, names))) => {
                summary.predicates.insert(Indicator::new(&name, names.len() as u32));
                summary.names = names;
            }
            read => wrong.extend(read.err()),
        }
        if wrong.is_empty() { Ok((spool, summary)) } else { Err(self.refusal(&wrong)) }
    }

    /// Returns the [head](Table::head) of a table.
    fn read(
        &self,
        input: impl Read,
        shape: Option<&Shape>,
        take: impl FnMut(Row) -> bool,
    ) -> Result<Option<(String, Vec<String>)>, ReadError> {
        let wrong = |why: &str| Err(ReadError { line: 1, why: why.to_owned() });
        let extension = self.file.extension().unwrap_or_default().to_string_lossy().to_lowercase();
        let named = match &*extension {
            _ if self.format.is_some() => self.format,
            "pl" | "pro" | "prolog" => Some(Format::Pl),
            "csv" | "tsv" => Some(Format::Csv),
            "jsonl" | "ndjson" | "json" => Some(Format::Jsonl),
            "cbor" | "cborseq" => return wrong("an exported log is for `synod log import`"),
            "xlsx" | "xls" | "ods" => return wrong("save the sheet as CSV"),
            _ => None,
        };
        let source = Source::open(input)?;
        let start = source.text.trim_start();
        let in_array = start.strip_prefix('[').map(str::trim_start);
        let is_json =
            start.starts_with('{') || in_array.is_some_and(|it| it.starts_with(['{', ']']));
        let format = match (named, shape) {
            _ if start.is_empty() && source.text.len() < synod_term::MAX_TEXT_BYTES => {
                return Ok(None);
            }
            (Some(Format::Jsonl), _) => rows::Format::Jsonl,
            (None, _) if is_json => rows::Format::Jsonl,
            (Some(Format::Csv), _) | (None, Some(_)) => rows::Format::Csv,
            (Some(Format::Pl), _) if self.shape.is_some() => {
                return wrong("--term is for CSV and JSON lines");
            }
            (Some(Format::Pl) | None, _) => return read_clauses(source, take).map(|()| None),
        };
        let decimal = self.decimal_comma.then_some(Decimal::Comma);
        let decimal = decimal.or(self.decimal_point.then_some(Decimal::Point));
        let hints = Hints { format, shape, decimal, has_header: !self.no_header };
        let table = Table::find(&source.text, hints)?;
        if let Some(remark) = &table.remark {
            say(format_args!("synod: {}: {remark}", self.name()));
        }
        let head = table.head();
        table.read(source, take).map(|()| head)
    }

    pub(super) fn refusal(&self, wrong: &[ReadError]) -> Failure {
        let said = |ReadError { line, why }: &ReadError| {
            let or = if why == NOT_UTF8 {
                ", or give its encoding, as in --encoding windows-1252"
            } else {
                ""
            };
            format!("line {line}: {why:.1000}{or}")
        };
        let (name, count) = (self.name(), wrong.len());
        if let [only] = wrong {
            return Failure::error(format!("{name}, {}; nothing was imported", said(only)));
        }
        let more = if count >= MAX_WRONG { " or more" } else { "" };
        let line = format!("{name}: {count}{more} lines are wrong, and nothing was imported");
        Failure::detailed(line, wrong.iter().map(|it| format!("  {}", said(it))).collect())
    }
}
