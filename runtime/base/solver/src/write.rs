//! `write/1` and `format/2` for the terms and directives of everyday messages, as Scryer or its `library(swi)` writes them.
//! Each function returns `None` for what needs spaces, brackets or escapes that only the machine knows.

use crate::store::{Cell, EMPTY, Store};
use crate::text::MAX_TEXT_BYTES;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Levels of a term that is written.
const MAX_LEVELS: usize = 100;
/// The largest number in a directive.
const MAX_COUNT: usize = 100;
/// The floats that `library(swi)` and Scryer both write without an exponent.
const PLAIN_FLOATS: std::ops::Range<f64> = 1e-4..1e15;

/// What the solver has to know to write terms as the machine does.
#[derive(Clone, Debug, Default)]
pub struct Printing {
    /// The names of the operators. None if the program declares its own, so that no compound can be written.
    pub operators: Option<Arc<BTreeSet<String>>>,
    /// Whether nothing in the machine depends on where the output goes, or on what was printed.
    pub prints: bool,
    /// Whether the program has lists such as `[a,b]`, which `library(swi)` tells from strings.
    pub has_char_lists: bool,
}

pub(crate) struct Writer<'a> {
    store: &'a mut Store,
    printing: &'a Printing,
    is_swi: bool,
    /// Whether a string may be a list for `library(swi)`.
    mixes_text: bool,
    is_quoted: bool,
    pub(crate) text: String,
}

impl<'a> Writer<'a> {
    pub(crate) fn new(
        store: &'a mut Store,
        printing: &'a Printing,
        is_swi: bool,
        mixes_text: bool,
    ) -> Self {
        Self { store, printing, is_swi, mixes_text, is_quoted: false, text: String::new() }
    }

    pub(crate) fn format(&mut self, format: Cell, arguments: Cell) -> Option<()> {
        let format = self.store.chars(format)?;
        let (mut arguments, mut rest) = (self.store.items(arguments).ok()?.into_iter(), &*format);
        while let Some((plain, directive)) = rest.split_once('~') {
            self.text.push_str(plain);
            let letter = directive.trim_start_matches(|c: char| c.is_ascii_digit());
            let count = match &directive[..directive.len() - letter.len()] {
                "" => None,
                digits => Some(digits.parse().ok().filter(|count| *count <= MAX_COUNT)?),
            };
            let mut behind = letter.chars();
            match (behind.next()?, count) {
                ('~', None) => self.text.push('~'),
                ('n', count) => self.text.push_str(&"\n".repeat(count.unwrap_or(1))),
                (letter, count) => {
                    self.directive(letter, count, self.store.value(arguments.next()?))?
                }
            }
            rest = behind.as_str();
        }
        self.text.push_str(rest);
        arguments.next().is_none().then_some(())
    }

    fn directive(&mut self, letter: char, count: Option<usize>, argument: Cell) -> Option<()> {
        match (letter, count, argument) {
            ('w' | 'q', None, _) => self.term(argument, letter == 'q')?,
            ('i', None, _) => {}
            ('a', None, Cell::Atom(name)) if argument != EMPTY => {
                self.text.push_str(self.store.name(name))
            }
            ('s', None, _) => self.text.push_str(&self.store.chars(argument)?),
            ('d' | 'D', _, Cell::Integer(n)) => {
                let places = count.unwrap_or(0);
                let digits = format!("{:0width$}", n.unsigned_abs(), width = places + 1);
                let (whole, fraction) = digits.split_at(digits.len() - places);
                self.decimal(n < 0, whole, fraction, letter == 'D');
            }
            ('f', _, Cell::Integer(n)) => {
                self.decimal(
                    n < 0,
                    &n.unsigned_abs().to_string(),
                    &"0".repeat(count.unwrap_or(6)),
                    false,
                );
            }
            // Both round the exact value, and a tie to the even digit.
            ('f', _, Cell::Float(f)) => {
                self.decimal(f < 0.0, &format!("{:.*}", count.unwrap_or(6), f.abs()), "", false)
            }
            _ => return None,
        }
        Some(())
    }

    fn decimal(&mut self, is_negative: bool, whole: &str, fraction: &str, is_grouped: bool) {
        self.text.extend(is_negative.then_some('-'));
        for (n, digit) in whole.char_indices() {
            self.text.extend(
                (is_grouped && n > 0 && (whole.len() - n).is_multiple_of(3)).then_some(','),
            );
            self.text.push(digit);
        }
        self.text.extend((!fraction.is_empty()).then_some('.'));
        self.text.push_str(fraction);
    }

    pub(crate) fn term(&mut self, term: Cell, is_quoted: bool) -> Option<()> {
        self.is_quoted = is_quoted;
        match self.store.value(term) {
            Cell::Atom(name) if !is_quoted => self.text.push_str(self.store.name(name)),
            term => self.part(term, 0)?,
        }
        Some(())
    }

    /// Writes a term that is whole, an argument or an item.
    fn part(&mut self, term: Cell, level: usize) -> Option<()> {
        if level > MAX_LEVELS || self.text.len() > MAX_TEXT_BYTES {
            return None;
        }
        match self.store.value(term) {
            EMPTY => self.text.push_str("[]"),
            Cell::Atom(name) => self.atom(name)?,
            Cell::Float(f) if self.is_swi && f != 0.0 && !PLAIN_FLOATS.contains(&f.abs()) => {
                return None;
            }
            Cell::Text(text, from) if self.is_swi => {
                let text = self.store.rest(text, from);
                let is_escaped = self.is_quoted && text.contains(['"', '\\', '\n', '\t']);
                // Within a term, an unquoted string may need a space beside it.
                if self.mixes_text || is_escaped || level > 0 && !self.is_quoted && !is_solid(text)
                {
                    return None;
                }
                let quote = if self.is_quoted { "\"" } else { "" };
                self.text.extend([quote, text, quote]);
            }
            list @ (Cell::List(_) | Cell::Text(..)) => {
                if self.is_swi && self.store.chars(list).is_some() {
                    return None;
                }
                let items = self.store.items(list).ok()?;
                self.parts('[', &items, ']', level)?;
            }
            compound @ Cell::Compound(_) => {
                let (name, args) = self.store.functor_of(compound)?;
                if self.infix(compound).is_some() {
                    return self.operation(compound, level);
                }
                is_word(self.store.name(name)).then_some(())?;
                self.atom(name)?;
                self.parts('(', &args, ')', level)?;
            }
            number => self.text.push_str(&self.store.number_text(number)?),
        }
        Some(())
    }

    fn parts(&mut self, open: char, parts: &[Cell], close: char, level: usize) -> Option<()> {
        for (n, part) in parts.iter().enumerate() {
            self.text.push(if n == 0 { open } else { ',' });
            self.part(*part, level + 1)?;
        }
        self.text.push(close);
        Some(())
    }

    fn atom(&mut self, name: u32) -> Option<()> {
        let name = self.store.name(name);
        let is_plain = |c: char| c.is_ascii_alphanumeric() || " _-.:@/!?".contains(c);
        if self.printing.operators.as_ref()?.contains(name) || !is_solid(name) {
            return None;
        }
        let quote = if self.is_quoted && !is_word(name) { "'" } else { "" };
        (!self.is_quoted || name.chars().all(is_plain))
            .then(|| self.text.extend([quote, name, quote]))
    }

    /// Returns the name and the operands of a pair such as `Key-Value`.
    fn infix(&self, term: Cell) -> Option<(char, Cell, Cell)> {
        let (name, args) = self.store.functor_of(term)?;
        let operator = ['-', '=', ':', '/', '+', '*']
            .into_iter()
            .find(|c| self.store.name(name).chars().eq([*c]))?;
        let [left, right] = <[Cell; 2]>::try_from(args).ok()?.map(|it| self.store.value(it));
        self.printing.operators.is_some().then_some((operator, left, right))
    }

    fn operation(&mut self, term: Cell, level: usize) -> Option<()> {
        let (operator, left, right) = self.infix(term).filter(|_| level <= MAX_LEVELS)?;
        match self.infix(left) {
            Some((inner, ..)) if inner == operator && !matches!(operator, '=' | ':') => {
                self.operation(left, level + 1)?
            }
            _ => self.operand(left, level)?,
        }
        self.text.push(operator);
        self.operand(right, level)
    }

    fn operand(&mut self, term: Cell, level: usize) -> Option<()> {
        let start = self.text.len();
        self.infix(term).is_none().then_some(())?;
        self.part(term, level + 1)?;
        (!self.text[start..].starts_with('-')).then_some(())
    }
}

fn is_word(name: &str) -> bool {
    name.starts_with(|c: char| c.is_ascii_lowercase())
        && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
}

/// Whether a text runs into no punctuation or operator beside it.
fn is_solid(text: &str) -> bool {
    let is_end = |c: char| c.is_ascii_alphanumeric();
    text.starts_with(is_end) && text.ends_with(is_end)
}
