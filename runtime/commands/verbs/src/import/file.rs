//! Reads and checks all facts of a file, and keeps them as the node takes them.

use super::input::Watched;
use super::into::Destination;
use crate::rows::{
    self, Assumption, Decimal, Hints, ReadError, Row, Shape, Source, Survey, Table, read_clauses,
};
use crate::spool::Spool;
use crate::swi_terms;
use clap::{Args, ValueEnum};
use std::collections::BTreeSet;
use std::fs::File;
use std::io::{Read, Seek};
use std::os::fd::AsFd;
use std::path::{Path, PathBuf};
use synod_cli::{Failure, say};
use synod_core::kb::{Indicator, MAX_PREDICATES};
use synod_store::past::check_importable;
use synod_term::Term;
use synod_term::cbor::Writer;
use synod_term::plain_text::Encoding;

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
    #[arg(long = "term", value_name = "NAME|TEMPLATE", value_parser = Shape::parse)]
    shape: Option<Shape>,
    /// Format of the file [default: detected from the name or content]
    #[arg(long, value_enum, hide_possible_values = true, value_name = "pl|csv|jsonl")]
    format: Option<Format>,
    /// Encoding of the file, such as windows-1252 [default: UTF-8, or what a byte order mark says]
    #[arg(long, value_name = "NAME", value_parser = rows::encoding)]
    encoding: Option<&'static Encoding>,
    /// Read numbers that are written as 1.234,5
    #[arg(long)]
    #[arg(help_heading = "CSV input")]
    decimal_comma: bool,
    /// Read numbers that are written as 1,234.5
    #[arg(long, conflicts_with = "decimal_comma")]
    #[arg(help_heading = "CSV input")]
    decimal_point: bool,
    /// Treat the first row as data, and take the columns in order
    #[arg(long)]
    #[arg(help_heading = "CSV input")]
    no_header: bool,
}

/// How a file is read beyond what its options say.
#[derive(Default)]
struct How {
    assumed: Vec<Assumption>,
    /// Whether an earlier attempt has named the columns.
    has_remarked: bool,
}

enum Content<R> {
    Empty,
    Clauses(Source<R>),
    Table(Box<Table>, Source<R>),
}

/// What is known of the facts of a file.
#[derive(Default)]
pub(super) struct Summary {
    pub(super) count: u64,
    /// Of the facts alone, so that a file that was renamed or saved in another way is the same.
    pub(super) hasher: blake3::Hasher,
    pub(super) predicates: BTreeSet<Indicator>,
    /// That of the last fact, which most often is that of the next one.
    last: Option<Indicator>,
    /// The names of the arguments, if the file is a table.
    pub(super) names: Vec<String>,
    /// The first line that needs SWI-Prolog.
    pub(super) swi_line: Option<usize>,
}

impl Summary {
    /// Takes note of a fact, and encodes it in place of the one before.
    fn add(&mut self, line: usize, term: &Term, fact: &mut Vec<u8>) -> Result<(), String> {
        fact.clear();
        term.encode_into(fact).map_err(|e| e.to_string())?;
        let last = self.last.as_ref().map(|it| (&*it.name, it.arity as usize));
        if last.is_none() || last != term.predicate() {
            self.predicates.insert(self.last.insert(check_importable(fact)?).clone());
        }
        if self.predicates.len() > MAX_PREDICATES {
            return Err(format!("a space can have at most {MAX_PREDICATES} predicates"));
        }
        self.swi_line = self.swi_line.or_else(|| swi_terms::are_in(fact).then_some(line));
        self.hasher.update(fact);
        self.count += 1;
        Ok(())
    }
}

impl FileArgs {
    fn is_stdin(&self) -> bool {
        self.file == Path::new("-")
    }

    pub(super) fn name(&self) -> String {
        if self.is_stdin() { "stdin".to_owned() } else { self.file.display().to_string() }
    }

    /// Returns the path by which a space knows the file again, or `-` if it has none of its own.
    pub(super) fn source(&self) -> String {
        let path = self.file.strip_prefix(".").unwrap_or(&self.file);
        let is_passed = ["/dev/stdin", "/dev/fd", "/proc"].iter().any(|it| path.starts_with(it));
        if is_passed { "-".to_owned() } else { path.display().to_string() }
    }

    /// Returns the body of the request, and prints each fact by `text` if no line is wrong. A file that is wrong only for
    /// columns without a type, is read again with what its content leaves no doubt about.
    pub(super) fn check(
        &self,
        destination: Option<Destination>,
        text: Option<fn(&Term) -> String>,
    ) -> Result<(Spool, Summary), Failure> {
        let shape = destination.as_ref().map(|it| Shape::Declared(it.declared.clone()));
        let (shape, file) = (shape.as_ref().or(self.shape.as_ref()), self.open()?);
        let (mut how, mut survey) = (How::default(), None);
        loop {
            let wrong = match self.check_as(&file, &mut how, shape, destination.clone(), text)? {
                Ok(checked) => return Ok(checked),
                Err(wrong) => wrong,
            };
            if survey.is_none() {
                let (input, _progress) = self.input(&file)?;
                survey = match self.content(input, shape) {
                    Ok(Content::Table(table, source)) => table.survey(source),
                    _ => None,
                };
                how.assumed = survey.iter().flat_map(Survey::assumptions).collect();
                if !how.assumed.is_empty() {
                    continue;
                }
            }
            let mut refusal = self.refusal(&wrong);
            if let Failure::Error { details, .. } = &mut refusal {
                details.extend(survey.and_then(|it| it.advice()));
            }
            return Err(refusal);
        }
    }

    /// Returns the file, or a copy of one that cannot be read twice.
    fn open(&self) -> Result<File, Failure> {
        let failed = |e| Failure::in_file(&self.file, e);
        let file = match self.is_stdin() {
            true => std::io::stdin().as_fd().try_clone_to_owned().map(File::from),
            false => File::open(&self.file),
        };
        let mut file = file.map_err(failed)?;
        let is_regular = file.metadata().is_ok_and(|it| it.is_file());
        if is_regular && file.stream_position().is_ok_and(|at| at == 0) {
            return Ok(file);
        }
        let (mut file, _progress) = Watched::new(file, "reading");
        let (mut copy, mut chunk) = (Spool::new()?, vec![0; 64 << 10]);
        loop {
            match file.read(&mut chunk).map_err(failed)? {
                0 => return copy.reread(),
                len => copy.write(&chunk[..len])?,
            }
        }
    }

    /// Returns the file from its beginning, and what keeps its progress on the screen.
    fn input(&self, mut file: &File) -> Result<(Watched, impl Sized + use<>), Failure> {
        let rewound = file.rewind().and_then(|()| file.try_clone());
        Ok(Watched::new(rewound.map_err(|e| Failure::in_file(&self.file, e))?, "checking"))
    }

    fn check_as(
        &self,
        file: &File,
        how: &mut How,
        shape: Option<&Shape>,
        mut destination: Option<Destination>,
        text: Option<fn(&Term) -> String>,
    ) -> Result<Result<(Spool, Summary), Vec<ReadError>>, Failure> {
        let (input, progress) = self.input(file)?;
        let (mut spool, mut summary) = (Spool::new()?, Summary::default());
        let mut texts = text.map(|text| Spool::new().map(|spool| (text, spool))).transpose()?;
        let (mut wrong, mut written, mut bytes) = (Vec::new(), Ok(()), Vec::new());
        let read = self.read(input, shape, how, |(line, fact)| {
            let fact = fact.and_then(|mut fact| {
                destination.as_mut().map_or(Ok(()), |it| it.admit(line, &mut fact)).map(|()| fact)
            });
            match fact.and_then(|fact| summary.add(line, &fact, &mut bytes).map(|()| fact)) {
                Ok(fact) => {
                    let mut row = Writer::onto(Vec::with_capacity(bytes.len() + 16));
                    row.array(2).uint(line as u64).bytes(&bytes);
                    let printed =
                        texts.as_mut().map(|(text, all)| all.write(text(&fact).as_bytes()));
                    written = printed.unwrap_or(Ok(())).and_then(|()| spool.write(row.as_slice()));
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
        if !wrong.is_empty() {
            return Ok(Err(wrong));
        }
        drop(progress);
        for remark in how.assumed.iter().map(|it| &it.remark) {
            say(format_args!("synod: {}: {remark}", self.name()));
        }
        if let Some((_, mut texts)) = texts {
            std::io::copy(&mut texts.reread()?, &mut std::io::stdout())?;
        }
        Ok(Ok((spool, summary)))
    }

    /// Returns the [head](Table::head) of a table.
    fn read(
        &self,
        input: impl Read,
        shape: Option<&Shape>,
        how: &mut How,
        take: impl FnMut(Row) -> bool,
    ) -> Result<Option<(String, Vec<String>)>, ReadError> {
        let (mut table, source) = match self.content(input, shape)? {
            Content::Empty => return Ok(None),
            Content::Clauses(source) => return read_clauses(source, take).map(|()| None),
            Content::Table(table, source) => (table, source),
        };
        if let Some(remark) = table.remark.as_ref().filter(|_| !how.has_remarked) {
            say(format_args!("synod: {}: {remark}", self.name()));
        }
        how.has_remarked = true;
        table.assume(&how.assumed);
        let head = table.head();
        table.read(source, take).map(|()| head)
    }

    fn content<R: Read>(&self, input: R, shape: Option<&Shape>) -> Result<Content<R>, ReadError> {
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
        let source = Source::open(input, self.encoding)?;
        let start = source.text.trim_start();
        let in_array = start.strip_prefix('[').map(str::trim_start);
        let is_json =
            start.starts_with('{') || in_array.is_some_and(|it| it.starts_with(['{', ']']));
        let format = match (named, shape) {
            _ if start.is_empty() && source.text.len() < synod_term::MAX_TEXT_BYTES => {
                return Ok(Content::Empty);
            }
            (Some(Format::Jsonl), _) => rows::Format::Jsonl,
            (None, _) if is_json => rows::Format::Jsonl,
            (Some(Format::Csv), _) | (None, Some(_)) => rows::Format::Csv,
            (Some(Format::Pl), _) if self.shape.is_some() => {
                return wrong("--term is for CSV and JSON lines");
            }
            (Some(Format::Pl) | None, _) => return Ok(Content::Clauses(source)),
        };
        let decimal = self.decimal_comma.then_some(Decimal::Comma);
        let decimal = decimal.or(self.decimal_point.then_some(Decimal::Point));
        let hints = Hints { format, shape, decimal, has_header: !self.no_header };
        Ok(Content::Table(Table::find(&source.text, hints)?.into(), source))
    }

    pub(super) fn refusal(&self, wrong: &[ReadError]) -> Failure {
        let said = |ReadError { line, why }: &ReadError| format!("line {line}: {why:.1000}");
        let (name, count) = (self.name(), wrong.len());
        if let [only] = wrong {
            return Failure::error(format!("{name}, {}; nothing was imported", said(only)));
        }
        let more = if count >= MAX_WRONG { " or more" } else { "" };
        let line = format!("{name}: {count}{more} lines are wrong, and nothing was imported");
        Failure::detailed(line, wrong.iter().map(|it| format!("  {}", said(it))).collect())
    }
}
