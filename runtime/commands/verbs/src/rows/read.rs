//! Files of events: which format they have, and what is wrong with them.

use super::columns::{Maker, Target};
use super::csv_rows::Layout;
use super::decode::decode;
use super::template::Kind;
use super::{Format, TERM, Template, cell, json_rows};
use std::borrow::BorrowMut;
use synod_store::past::FORGOTTEN;
use synod_term::Term;
use synod_term::plain_text::Encoding;

/// What is wrong in a line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ReadError {
    /// Counted from 1.
    pub(crate) line: usize,
    pub(crate) why: String,
}

type Events<'a> = Box<dyn Iterator<Item = Result<(usize, Term), ReadError>> + 'a>;

/// The number of a row's line, and its event or what is wrong with it.
pub(crate) type Row = (usize, Result<Term, String>);

/// The rows of a file.
#[derive(Debug)]
pub(crate) struct Rows {
    text: String,
    template: Option<Template>,
    form: Form,
}

#[derive(Debug)]
pub(super) enum Form {
    Csv(Layout),
    Json,
    /// A term a line.
    Terms,
}

impl Rows {
    /// Reads a file. Without a format it is found by the content.
    pub(crate) fn read(
        bytes: &[u8],
        encoding: Option<&'static Encoding>,
        template: Option<Template>,
        format: Option<Format>,
    ) -> Result<Self, ReadError> {
        let text = decode(bytes, encoding).map_err(|(line, why)| ReadError { line, why })?;
        let target = template.as_ref().map_or(Target::Whole, Target::Template);
        let form = Form::find(&text, target, format)?;
        Ok(Self { text, template, form })
    }

    /// Returns the number of lines that are passed over as the titles of a table, empty ones aside.
    pub(crate) fn titles(&self) -> usize {
        self.form.titles(&self.text)
    }

    /// Returns all events in order, each with its line.
    pub(crate) fn events(&self) -> Events<'_> {
        let target = self.template.as_ref().map_or(Target::Whole, Target::Template);
        self.form.events(&self.text, 0, Maker::new(target))
    }
}

impl Form {
    /// Finds the form by the beginning of a text.
    pub(super) fn find(
        text: &str,
        target: Target<'_>,
        format: Option<Format>,
    ) -> Result<Self, ReadError> {
        let starts_with = |c: char| text.trim_start().starts_with(c);
        let wrong = |why: String| ReadError { line: 1, why };
        let has_template = matches!(target, Target::Template(_));
        let takes_line = target.kinds().any(|kind| *kind == Kind::Line);
        Ok(match format {
            Some(Format::Csv) if takes_line => {
                return Err(wrong("the type `line` is for JSON lines, not for CSV".to_owned()));
            }
            None if takes_line => Self::Json,
            Some(Format::Jsonl) => Self::Json,
            None if starts_with('{') => Self::Json,
            None if starts_with('[') && has_template => {
                let why = "expected one JSON object per line, found an array: convert it with `jq \
                    -c '.[]'`";
                return Err(wrong(why.to_owned()));
            }
            Some(Format::Csv) => Self::Csv(Layout::find(text, target).map_err(wrong)?),
            None => match Layout::find(text, target) {
                Ok(layout) if !has_template && has_events(layout.head(text)) => Self::Terms,
                Ok(layout) => Self::Csv(layout),
                Err(_) if !has_template => Self::Terms,
                Err(why) => return Err(wrong(why)),
            },
        })
    }

    pub(super) fn titles(&self, text: &str) -> usize {
        let Self::Csv(layout) = self else { return 0 };
        let is_title =
            |line: &&str| line.contains(char::is_alphanumeric) && !line.starts_with("sep=");
        layout.head(text).lines().filter(is_title).count().saturating_sub(1)
    }

    pub(super) fn separator(&self) -> Option<u8> {
        if let Self::Csv(layout) = self { Some(layout.separator) } else { None }
    }

    /// Notes that further texts begin below the header.
    pub(super) fn pass_header(&mut self) {
        if let Self::Csv(layout) = self {
            layout.above = 0;
        }
    }

    /// Returns the rows of a text that has so many lines `before` it.
    pub(super) fn rows<'a, 't: 'a>(
        &'a self,
        text: &'a str,
        before: usize,
        mut maker: impl BorrowMut<Maker<'t>> + 'a,
    ) -> Box<dyn Iterator<Item = Row> + 'a> {
        let target = maker.borrow().target;
        let lines = (before + 1..).zip(text.lines());
        match self {
            Self::Csv(layout) => Box::new(layout.rows(text, target).map(move |(line, cells)| {
                let line = before + line;
                (line, cells.and_then(|cells| maker.borrow_mut().event(line, cells)))
            })),
            Self::Json => {
                Box::new(lines.filter(|(_, text)| !text.trim().is_empty()).map(
                    move |(line, text)| (line, json_rows::event(line, text, maker.borrow_mut())),
                ))
            }
            Self::Terms => Box::new(
                lines.filter(|(_, text)| has_term(text)).map(|(line, text)| (line, term_of(text))),
            ),
        }
    }

    /// Returns those rows as events.
    pub(super) fn events<'a, 't: 'a>(
        &'a self,
        text: &'a str,
        before: usize,
        maker: impl BorrowMut<Maker<'t>> + 'a,
    ) -> Events<'a> {
        let (target, rows) = (maker.borrow().target, self.rows(text, before, maker));
        let is_export = matches!(target, Target::Whole) && !matches!(self, Self::Terms);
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
        event if !event.is_data() => Err(synod_term::text::why_no_data(&[])),
        event => event.encode().map(|_| event).map_err(|e| e.to_string()),
    }
}

/// Whether lines that would be the titles and the header of a table are those of a file of terms, in which the word
/// `term` stands.
pub(super) fn has_events(head: &str) -> bool {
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
