//! `--csv` of `synod facts` and `synod query`. The header names types that depend on all rows, so these wait in a file.

use super::rows::{SheetColumn, Style};
use super::space_arg::SpaceArg;
use super::spool::{Spool, failed};
use super::swi_terms;
use clap::Args;
use std::io::{BufReader, Read};
use synod_api::Answer;
use synod_cli::{Client, Failure, Global, Out};
use synod_json::Record;
use synod_term::Term;
use synod_term::text::{self, Dialect, PieceKind, Pieces};

/// How much is printed at once.
const CHUNK: usize = 64 << 10;

/// The flags for CSV.
#[derive(Clone, Copy, Debug, Args)]
pub(crate) struct CsvArgs {
    /// Print the results as CSV, which `synod import` can read
    #[arg(long)]
    #[arg(help_heading = "CSV output")]
    csv: bool,
    /// Write 1,5 for 1.5, and separate cells with semicolons
    #[arg(long)]
    #[arg(help_heading = "CSV output")]
    decimal_comma: bool,
    /// Start with a byte-order mark, so that Excel recognises UTF-8
    #[arg(long)]
    #[arg(help_heading = "CSV output")]
    bom: bool,
}

impl CsvArgs {
    /// Begins a table, if one is wanted.
    pub(crate) async fn sheet(
        self,
        global: &Global,
        client: &Client,
        space: &SpaceArg,
        names: impl FnOnce() -> Vec<String>,
    ) -> Result<Option<Sheet>, Failure> {
        if !self.csv {
            return Ok(None);
        }
        if global.out().is_json() {
            return Err(Failure::error("say either --csv or --json"));
        }
        let columns: Vec<_> = names().into_iter().map(SheetColumn::new).collect();
        if columns.is_empty() {
            return Err(Failure::error("--csv needs columns, such as those of item(Id, Name)"));
        }
        // A token may not be allowed to ask. Telling more terms apart is never wrong.
        let has_spellings = !matches!(swi_terms::refusal(client, space).await, Ok(Some(_)));
        let style = Style { has_comma: self.decimal_comma, has_spellings };
        Ok(Some(Sheet {
            style,
            has_bom: self.bom,
            columns,
            record: None,
            spool: Spool::new()?,
            rows: 0,
        }))
    }
}

/// The columns of facts: each argument of a pattern, by its variable or else by its place.
pub(crate) fn arguments(pattern: &str) -> Vec<String> {
    let Ok(read) = text::read_named_as_written(pattern, Dialect::Scryer) else { return Vec::new() };
    let Term::Compound(name, args) = &read.term else { return Vec::new() };
    let by_place = |n: usize| format!("Arg{}", n + 1);
    if let ("/", [Term::Atom(_), Term::Integer(arity @ 0..=255)]) = (&**name, &args[..]) {
        return (0..*arity as usize).map(by_place).collect();
    }
    let name = |(n, arg): (usize, &Term)| {
        let named = read.variables.iter().find(|(_, it)| matches!(arg, Term::Var(v) if v == it));
        named.filter(|_| !args[..n].contains(arg)).map_or_else(|| by_place(n), |it| it.0.clone())
    };
    args.iter().enumerate().map(name).collect()
}

/// The columns of answers: the variables of a goal, which may have operators that only its program knows.
pub(crate) fn variables(goal: &str) -> Vec<String> {
    let mut names: Vec<String> = Vec::new();
    for (kind, word) in Pieces::new(goal) {
        let is_variable = kind == PieceKind::Word && word.starts_with(char::is_uppercase);
        if is_variable && !names.iter().any(|it| it == word) {
            names.push(word.to_owned());
        }
    }
    names
}

/// A table that is being collected.
pub(crate) struct Sheet {
    style: Style,
    has_bom: bool,
    columns: Vec<SheetColumn>,
    /// The declaration of its facts.
    record: Option<Record>,
    /// Each cell is its length and its encoded value.
    spool: Spool,
    rows: u64,
}

impl Sheet {
    /// Gives the columns the names and types of a declaration.
    pub(crate) fn declare(&mut self, record: &Record) {
        self.columns = record.columns.iter().map(SheetColumn::declared).collect();
        self.record = Some(record.clone());
    }

    pub(crate) fn add_fact(&mut self, text: &str) -> Result<(), Failure> {
        let mut fact = read(text)?;
        self.record.iter().for_each(|it| it.spell(&mut fact));
        match Some(fact).filter(Term::is_data) {
            Some(Term::Compound(_, args)) => {
                self.add(&args.into_iter().map(Some).collect::<Vec<_>>())
            }
            _ => Err(no_row(text, "variables")),
        }
    }

    pub(crate) fn add_answer(&mut self, answer: &Answer) -> Result<(), Failure> {
        if !answer.residuals.is_empty() {
            return Err(no_row(&answer.text, "constraints"));
        }
        let value = |column: &SheetColumn| match answer.terms.get(&column.name) {
            Some(text) => Ok(Some(read(text)?).filter(|it| !matches!(it, Term::Var(_)))),
            None if answer.bindings.contains_key(&column.name) => {
                Err(no_row(&answer.text, "a value beyond the limits of terms"))
            }
            None => Ok(None),
        };
        self.add(&self.columns.iter().map(value).collect::<Result<Vec<_>, _>>()?)
    }

    fn add(&mut self, row: &[Option<Term>]) -> Result<(), Failure> {
        self.style.fit(&mut self.columns, row);
        self.rows += 1;
        for value in row {
            let bytes = value.as_ref().map_or(Ok(Vec::new()), Term::encode).map_err(Failure::of)?;
            self.spool.write(&(bytes.len() as u32).to_le_bytes())?;
            self.spool.write(&bytes)?;
        }
        Ok(())
    }

    pub(crate) fn print(mut self, out: &mut Out) -> Result<(), Failure> {
        // Variables that no answer binds, as those within `findall/3`, are no columns.
        let has_values = self.columns.iter().any(SheetColumn::is_used);
        let is_shown = |column: &SheetColumn| column.is_used() || !has_values;
        let mut text = String::from(if self.has_bom { "\u{feff}" } else { "" });
        self.style.write_header(self.columns.iter().filter(|it| is_shown(it)), &mut text);
        let mut file = BufReader::with_capacity(CHUNK, self.spool.reread()?);
        for _ in 0..self.rows {
            let row: Result<Vec<_>, _> =
                self.columns.iter().map(|_| next_cell(&mut file)).collect();
            let cells = self.columns.iter().zip(row?).filter(|(it, _)| is_shown(it));
            self.style.write_row(cells, &mut text);
            if text.len() >= CHUNK {
                out.text(&std::mem::take(&mut text))?;
            }
        }
        out.text(&text)
    }
}

fn next_cell(file: &mut impl Read) -> Result<Option<Term>, Failure> {
    let mut len = [0; 4];
    file.read_exact(&mut len).map_err(failed)?;
    let mut bytes = vec![0; u32::from_le_bytes(len) as usize];
    file.read_exact(&mut bytes).map_err(failed)?;
    (!bytes.is_empty()).then(|| Term::decode_spelled(&bytes)).transpose().map_err(Failure::of)
}

fn read(text: &str) -> Result<Term, Failure> {
    text::read_as_written(text, Dialect::Scryer)
        .map_err(|e| Failure::error(format!("{text:.200}: {e}")))
}

fn no_row(text: &str, what: &str) -> Failure {
    Failure::error(format!("`{text:.200}` has {what}, which a table cannot hold: leave out --csv"))
}
