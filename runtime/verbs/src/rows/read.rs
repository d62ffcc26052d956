//! Files of events: which format they have, and what is wrong with them.

use super::columns::Target;
use super::csv_rows::Layout;
use super::decode::decode;
use super::row::Row;
use super::{Format, TERM, Template, cell, json_rows};
use synod_store::past::FORGOTTEN;
use synod_term::Term;

/// What is wrong in a line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ReadError {
    /// Counted from 1.
    pub(crate) line: usize,
    pub(crate) why: String,
}

/// The rows of a file.
#[derive(Debug)]
pub(crate) struct Rows {
    text: String,
    template: Option<Template>,
    form: Form,
}

#[derive(Debug)]
enum Form {
    Csv(Layout),
    Json,
    /// A term a line.
    Terms,
}

impl Rows {
    /// Reads a file. Without a format it is found by the content.
    pub(crate) fn read(
        bytes: Vec<u8>,
        template: Option<Template>,
        format: Option<Format>,
    ) -> Result<Self, ReadError> {
        let text = decode(bytes).map_err(|(line, why)| ReadError { line, why })?;
        let target = template.as_ref().map_or(Target::Whole, Target::Template);
        let starts_with = |c: char| text.trim_start().starts_with(c);
        let wrong = |why: String| ReadError { line: 1, why };
        let form = match format {
            Some(Format::Jsonl) => Form::Json,
            None if starts_with('{') => Form::Json,
            None if starts_with('[') && template.is_some() => {
                let why =
                    "an array of JSON: one object a line is wanted, as `jq -c '.[]'` makes them";
                return Err(wrong(why.to_owned()));
            }
            Some(Format::Csv) => Form::Csv(Layout::find(&text, target).map_err(wrong)?),
            None => match Layout::find(&text, target) {
                Ok(layout) if template.is_none() && has_events(layout.head(&text)) => Form::Terms,
                Ok(layout) => Form::Csv(layout),
                Err(_) if template.is_none() => Form::Terms,
                Err(why) => return Err(wrong(why)),
            },
        };
        Ok(Self { text, template, form })
    }

    /// Returns the number of lines that are passed over as the titles of a table, empty ones aside.
    pub(crate) fn titles(&self) -> usize {
        let Form::Csv(layout) = &self.form else { return 0 };
        let is_title =
            |line: &&str| line.contains(char::is_alphanumeric) && !line.starts_with("sep=");
        layout.head(&self.text).lines().filter(is_title).count().saturating_sub(1)
    }

    /// Returns all events in order, each with its line.
    pub(crate) fn events(&self) -> Box<dyn Iterator<Item = Result<(usize, Term), ReadError>> + '_> {
        let target = self.template.as_ref().map_or(Target::Whole, Target::Template);
        let rows: Box<dyn Iterator<Item = Row> + '_> = match &self.form {
            Form::Csv(layout) => Box::new(layout.rows(&self.text, target)),
            Form::Json => Box::new(json_rows::rows(&self.text, target)),
            Form::Terms => Box::new(terms(&self.text)),
        };
        let is_export = self.template.is_none() && !matches!(self.form, Form::Terms);
        Box::new(rows.map(move |(line, event)| match event.and_then(|it| checked(it, is_export)) {
            Ok(event) => Ok((line, event)),
            Err(why) => Err(ReadError { line, why }),
        }))
    }
}

/// Refuses a term that is no event.
fn checked(event: Term, is_export: bool) -> Result<Term, String> {
    match event {
        event if is_export && event.predicate() == Some((FORGOTTEN, 0)) => Err(format!(
            "`{FORGOTTEN}` stands for an event about a forgotten subject: leave out such rows"
        )),
        Term::Var(_) => Err("an event is a term, not a variable".to_owned()),
        event => event.encode().map(|_| event).map_err(|e| e.to_string()),
    }
}

/// Whether lines that would be the titles and the header of a table are those of a file of terms, in which the word
/// `term` stands.
fn has_events(head: &str) -> bool {
    head.lines().map(str::trim).filter(|line| !line.eq_ignore_ascii_case(TERM)).any(|line| {
        let is_name = |name: &str| {
            name.starts_with(char::is_lowercase)
                && name.chars().all(|c| c.is_alphanumeric() || c == '_')
        };
        // The first also holds for an event with an error of syntax.
        line.split_once('(').is_some_and(|(name, _)| is_name(name))
            || line.starts_with('%')
            || term_of(line).is_ok_and(|term| term.predicate().is_some() || line.starts_with('['))
                && !line.starts_with("sep=")
                && !line.starts_with('"')
    })
}

/// Whether a line is neither empty nor a comment, which begins with `%`.
pub(crate) fn has_term(line: &str) -> bool {
    line.split('\r').any(|part| !part.trim().is_empty() && !part.trim_start().starts_with('%'))
}

/// The terms of a file that has one a line.
fn terms(text: &str) -> impl Iterator<Item = Row> {
    let lines = (1..).zip(text.lines()).filter(|(_, line)| has_term(line));
    lines.map(|(line, text)| (line, term_of(text)))
}

/// Reads a line as a term. A row of a table would often be one, since its separators are operators.
fn term_of(line: &str) -> Result<Term, String> {
    let term = cell::parse_term(line)?;
    if matches!(term.predicate(), Some(("," | ";" | "|", 2))) && !line.trim_start().starts_with('(')
    {
        let why = "this looks like a row of a table: say with --term what its columns make, as in \
                   --term 'deposit(Name, Amount)'; if it is one term, put it in parentheses";
        return Err(why.to_owned());
    }
    Ok(term)
}
