//! The rows of an input that may never end. It is cut behind complete rows, and each piece is read as a file is.

use super::columns::{Maker, Target};
use super::csv_rows::MAX_ABOVE;
use super::decode::line_feeds;
use super::read::{Form, ReadError, Row, has_events};
use super::source::Source;
use super::{Format, Template};
use std::io::Read;
use synod_term::Term;
use synod_term::plain_text::Encoding;

/// The maximum length of a row, in bytes.
const MAX_ROW: usize = synod_term::MAX_TEXT_BYTES;

/// Yields the events that have arrived, each with its line. An error is the last item.
pub(crate) struct RowStream<'a, R> {
    source: Source<R>,
    format: Option<Format>,
    maker: Maker<'a>,
    form: Option<Form>,
    cutter: Cutter,
    /// Whether carriage returns end the lines.
    has_returns: bool,
    error: Option<ReadError>,
    /// The number of lines that were passed over as the titles of a table.
    pub(crate) titles: usize,
}

impl<'a, R: Read> RowStream<'a, R> {
    pub(crate) fn new(
        input: R,
        encoding: Option<&'static Encoding>,
        template: Option<&'a Template>,
        format: Option<Format>,
    ) -> Self {
        Self::of(Source::new(input, encoding), template, format)
    }

    fn of(source: Source<R>, template: Option<&'a Template>, format: Option<Format>) -> Self {
        Self {
            source,
            format,
            maker: Maker::new(template.map_or(Target::Whole, Target::Template)),
            form: None,
            cutter: Cutter::default(),
            has_returns: false,
            error: None,
            titles: 0,
        }
    }

    /// Passes each row of a file whose form is known to `take`, wrong ones too, as long as that returns true.
    pub(super) fn read_all(
        mut source: Source<R>,
        template: &'a Template,
        form: Form,
        mut take: impl FnMut(Row) -> bool,
    ) -> Result<(), ReadError> {
        // A short file has ended already, and its rows are still to be read.
        source.has_ended = false;
        let mut stream = Self { form: Some(form), ..Self::of(source, Some(template), None) };
        let mut goes_on = true;
        while goes_on && !stream.source.has_ended {
            stream.advance(|form, text, before, maker| {
                goes_on = form.rows(text, before, maker).all(&mut take);
                Ok(())
            })?;
        }
        Ok(())
    }

    /// Waits for more text.
    fn fill(&mut self) -> Result<(), String> {
        if !self.source.fill_once()? {
            return Ok(());
        }
        // As in a file, they end lines only if there is no line feed.
        self.has_returns |= self.cannot_wait() && !self.source.text.contains('\n');
        if self.has_returns {
            self.source.text = self.source.text.replace('\r', "\n");
            self.cutter = Cutter::default();
        }
        Ok(())
    }

    fn cannot_wait(&self) -> bool {
        !self.source.can_grow()
    }

    /// Returns where the complete rows of the text end.
    fn complete(&mut self, is_whole: bool) -> usize {
        let separator = self.form.as_ref().and_then(Form::separator);
        if is_whole {
            self.source.text.len()
        } else {
            self.cutter.cut(&self.source.text, separator)
        }
    }

    /// Settles the form, unless a header may still come.
    fn find_form(&mut self, is_whole: bool) -> Result<(), ReadError> {
        let end = self.complete(is_whole);
        let head = &self.source.text[..end];
        let is_final = self.cannot_wait() && (is_whole || end > 0)
            || head.lines().filter(|line| !line.is_empty()).nth(MAX_ABOVE).is_some();
        match Form::find(head, self.maker.target, self.format) {
            Err(_) if !is_final => {}
            Ok(Form::Terms) if !is_final && !has_events(head) => {}
            form => {
                self.titles = self.form.insert(form?).titles(head);
                self.cutter = Cutter::default();
            }
        }
        Ok(())
    }

    /// Reads once, and passes on the complete rows with the number of lines before them.
    fn advance(
        &mut self,
        read: impl FnOnce(&Form, &str, usize, &mut Maker<'a>) -> Result<(), ReadError>,
    ) -> Result<(), ReadError> {
        let filled = self.fill();
        let is_whole = self.source.has_ended && filled.is_ok();
        if self.form.is_none() {
            self.find_form(is_whole)?;
        }
        let end = self.complete(is_whole);
        if let Some(form) = self.form.as_mut().filter(|_| end > 0) {
            read(form, &self.source.text[..end], self.source.before, &mut self.maker)?;
            if is_whole {
                return Ok(());
            }
            form.pass_header();
            // The last line feed stays: at the beginning of a text, the reader of CSV would drop U+FEFF.
            self.source.before += line_feeds(self.source.text.drain(..end - 1).as_str());
            self.cutter.seen -= end - 1;
            self.cutter.end = 0;
        }
        filled.map_err(|why| self.source.error_at_end(why))?;
        if self.source.text.len() > MAX_ROW {
            let line = self.source.before + 1 + usize::from(self.source.text.starts_with('\n'));
            let why =
                format!("the row is longer than {} MiB, or a quote is never closed", MAX_ROW >> 20);
            return Err(ReadError { line, why });
        }
        Ok(())
    }
}

impl<R: Read> Iterator for RowStream<'_, R> {
    type Item = Result<Vec<(usize, Term)>, ReadError>;

    fn next(&mut self) -> Option<Self::Item> {
        let mut events = Vec::new();
        while events.is_empty() && !self.source.has_ended {
            let advanced = self.advance(|form, text, before, maker| {
                form.events(text, before, maker)
                    .try_for_each(|event| event.map(|it| events.push(it)))
            });
            self.error = advanced.err();
            self.source.has_ended |= self.error.is_some();
        }
        if events.is_empty() { self.error.take().map(Err) } else { Some(Ok(events)) }
    }
}

/// Finds the last line feed of a growing text that is not within the quotes of a cell.
#[derive(Default)]
struct Cutter {
    seen: usize,
    end: usize,
    is_quoted: bool,
    /// In a cell that has begun without a quote, where quotes are ordinary characters.
    is_plain: bool,
}

impl Cutter {
    /// Only CSV has a separator.
    fn cut(&mut self, text: &str, separator: Option<u8>) -> usize {
        for &byte in &text.as_bytes()[self.seen..] {
            self.seen += 1;
            match byte {
                b'"' if separator.is_some() && !self.is_plain => self.is_quoted ^= true,
                _ if self.is_quoted => {}
                b'\n' => (self.end, self.is_plain) = (self.seen, false),
                _ => self.is_plain = byte != b'\r' && Some(byte) != separator,
            }
        }
        self.end
    }
}
