//! Conversions between atoms, numbers, characters and codes as Scryer has them. The libraries check modes and throw errors.

use crate::stop::{Beyond, Stop};
use crate::store::{Cell, EMPTY, Store};
use synod_term::Term;

/// The most bytes of a text that is made here, and of a goal's output.
pub(crate) const MAX_TEXT_BYTES: usize = 1 << 20;

/// A predicate about text that only libraries call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TextPrimitive {
    /// `'$skip_max_list'(-Length, _, +List, -Tail)`.
    SkipList,
    /// `'$string'(@Chars, -String)`: fails unless it is a list of characters.
    String,
    /// `'$chars_codes'(+Chars, -Codes)`.
    CharsCodes,
    /// `'$codes_chars'(@Codes, -Chars)`: fails unless it is a list of codes.
    CodesChars,
    /// `'$number_chars'(+Number, -Chars)`.
    NumberChars,
    /// `'$chars_number'(+Chars, -Number)`.
    CharsNumber,
    /// `'$atom_concat'(+Atom, +Atom, -Atom)`.
    AtomConcat,
    /// `'$sub_chars'(+Atom, +Before, +Length, -Chars)`.
    SubChars,
    /// `'$char_type'(+Char, +Type)`, for ASCII.
    CharType,
}

impl TextPrimitive {
    pub(crate) fn named(name: &str, arity: usize) -> Option<Self> {
        Some(match (name, arity) {
            ("$skip_max_list", 4) => Self::SkipList,
            ("$string", 2) => Self::String,
            ("$chars_codes", 2) => Self::CharsCodes,
            ("$codes_chars", 2) => Self::CodesChars,
            ("$number_chars", 2) => Self::NumberChars,
            ("$chars_number", 2) => Self::CharsNumber,
            ("$atom_concat", 3) => Self::AtomConcat,
            ("$sub_chars", 4) => Self::SubChars,
            ("$char_type", 2) => Self::CharType,
            _ => return None,
        })
    }
}

impl Store {
    /// Whether a primitive holds for the arguments at an address.
    pub(crate) fn convert(
        &mut self,
        primitive: TextPrimitive,
        arguments: u32,
    ) -> Result<bool, Stop> {
        let argument = |store: &Self, n: u32| store.value(store.at(arguments + n));
        let (first, second) = (argument(self, 0), argument(self, 1));
        Ok(match (primitive, first, second) {
            (TextPrimitive::SkipList, _, Cell::Variable(_)) => {
                let (length, tail) = self.skip_list(argument(self, 2))?;
                self.unify(first, Cell::Integer(length as i64))?
                    && self.unify(argument(self, 3), tail)?
            }
            (TextPrimitive::String, Cell::Text(..), _) => self.unify(first, second)?,
            (TextPrimitive::String, ..) => match self.chars(first) {
                Some(text) => self.unify_text(second, &text)?,
                None => false,
            },
            (TextPrimitive::CharsCodes, ..) => {
                let text = self.chars(first).ok_or(Beyond)?;
                let codes: Vec<_> =
                    text.chars().map(|c| Cell::Integer(u32::from(c).into())).collect();
                let codes = self.list_of(&codes, EMPTY)?;
                self.unify(second, codes)?
            }
            (TextPrimitive::CodesChars, ..) => {
                let char_of = |code: &Cell| match self.value(*code) {
                    Cell::Integer(code) => char::from_u32(u32::try_from(code).ok()?),
                    _ => None,
                };
                let codes = self.cells_of(first);
                match codes.and_then(|codes| codes.iter().map(char_of).collect::<Option<String>>())
                {
                    Some(text) => self.unify_text(second, &text)?,
                    None => false,
                }
            }
            (TextPrimitive::NumberChars, ..) => {
                let text = self.number_text(first).ok_or(Beyond)?;
                self.unify_text(second, &text)?
            }
            (TextPrimitive::CharsNumber, ..) => {
                let number = number(&self.chars(first).ok_or(Beyond)?)?;
                let number = self.import(&number, &mut Vec::new())?;
                self.unify(second, number)?
            }
            (TextPrimitive::AtomConcat, Cell::Atom(a), Cell::Atom(b)) => {
                let name = [self.name(a), self.name(b)].concat();
                self.unify_atom(argument(self, 2), &name)?
            }
            (TextPrimitive::SubChars, Cell::Atom(name), Cell::Integer(before)) => {
                let Cell::Integer(length) = argument(self, 2) else { return Err(Stop::Beyond) };
                let part = self.name(name).chars().skip(before as usize).take(length as usize);
                self.unify_text(argument(self, 3), &part.collect::<String>())?
            }
            (TextPrimitive::CharType, ..) => {
                self.has_type(self.char_of(first).ok_or(Beyond)?, second)?
            }
            _ => return Err(Stop::Beyond),
        })
    }

    fn has_type(&mut self, c: char, kind: Cell) -> Result<bool, Beyond> {
        match (kind, self.functor_of(kind)) {
            _ if !c.is_ascii() => Err(Beyond),
            (Cell::Atom(kind), _) => Ok(match self.name(kind) {
                "alphabetic" => c.is_alphabetic(),
                "alphanumeric" => c.is_alphanumeric(),
                "ascii" => true,
                "control" => c.is_control(),
                "decimal_digit" => c.is_ascii_digit(),
                "lower" => c.is_lowercase(),
                "upper" => c.is_uppercase(),
                "whitespace" => c.is_whitespace(),
                _ => return Err(Beyond),
            }),
            (_, Some((name, args))) if self.name(name) == "upper" && args.len() == 1 => {
                self.unify_text(args[0], &c.to_uppercase().to_string())
            }
            (_, Some((name, args))) if self.name(name) == "lower" && args.len() == 1 => {
                self.unify_text(args[0], &c.to_lowercase().to_string())
            }
            _ => Err(Beyond),
        }
    }

    /// Scryer ends a string at the character 0.
    fn checked(text: &str) -> Result<&str, Beyond> {
        (text.len() <= MAX_TEXT_BYTES && !text.contains('\0')).then_some(text).ok_or(Beyond)
    }

    pub(crate) fn unify_text(&mut self, cell: Cell, text: &str) -> Result<bool, Beyond> {
        let text = self.text(Self::checked(text)?);
        self.unify(cell, text)
    }

    pub(crate) fn unify_atom(&mut self, cell: Cell, name: &str) -> Result<bool, Beyond> {
        let atom = Cell::Atom(self.symbol(Self::checked(name)?));
        self.unify(cell, atom)
    }

    pub(crate) fn char_of(&self, cell: Cell) -> Option<char> {
        let Cell::Atom(name) = self.value(cell) else { return None };
        let mut chars = self.name(name).chars();
        chars.next().filter(|_| chars.next().is_none())
    }

    pub(crate) fn begins_with_char(&self, list: Cell) -> bool {
        matches!(list, Cell::List(at) if self.char_of(self.at(at)).is_some())
    }

    /// Returns the items of a proper list that has no string as its tail.
    fn cells_of(&self, list: Cell) -> Option<Vec<Cell>> {
        let (mut items, mut rest) = (Vec::new(), self.value(list));
        while let Cell::List(at) = rest
            && items.len() < MAX_TEXT_BYTES
        {
            items.push(self.at(at));
            rest = self.value(self.at(at + 1));
        }
        (rest == EMPTY).then_some(items)
    }

    /// Returns the text of a proper list of characters.
    pub(crate) fn chars(&self, list: Cell) -> Option<String> {
        let (mut text, mut rest) = (String::new(), self.value(list));
        // A longer one may be cyclic.
        while text.len() <= 4 * MAX_TEXT_BYTES {
            match rest {
                Cell::List(at) => {
                    text.push(self.char_of(self.at(at))?);
                    rest = self.value(self.at(at + 1));
                }
                Cell::Text(string, from) => return Some(text + self.rest(string, from)),
                _ => return (rest == EMPTY).then_some(text),
            }
        }
        None
    }

    /// Returns an integer or a float as Scryer writes it.
    pub(crate) fn number_text(&self, number: Cell) -> Option<String> {
        match number {
            Cell::Integer(n) => Some(n.to_string()),
            Cell::Float(f) => Some(float_text(f)),
            Cell::Number(_) => match self.export(number) {
                Ok(Term::Big(n)) => Some(n.to_string()),
                _ => None,
            },
            _ => None,
        }
    }
}

/// Returns a finite float as Scryer writes it.
pub fn float_text(f: f64) -> String {
    let text = ryu::Buffer::new().format(if f == 0.0 { 0.0 } else { f }).to_owned();
    if text.contains('.') { text } else { text.replace('e', ".0e") }
}

/// Reads a decimal number. Scryer also skips layout, and knows other notations.
fn number(text: &str) -> Result<Term, Stop> {
    fn behind_digits(text: &str) -> Option<&str> {
        Some(text.trim_start_matches(|c: char| c.is_ascii_digit()))
            .filter(|it| it.len() < text.len())
    }
    // Which syntax error it is depends on the length of the text.
    let syntax_error = || {
        let formal = Term::structure("syntax_error", [Term::Var(0)]);
        Stop::Throw(Box::new(Term::structure("error", [formal, Term::Var(1)])))
    };
    if text.chars().next().is_none_or(|c| c.is_ascii_alphabetic()) {
        return Err(syntax_error());
    }
    let unsigned = text.strip_prefix('-').unwrap_or(text);
    let whole = behind_digits(unsigned).ok_or(Beyond)?;
    if whole.is_empty() {
        return Ok(Term::Integer(text.parse().map_err(|_| Beyond)?));
    }
    let fraction = whole.strip_prefix('.').and_then(behind_digits);
    let exponent = fraction.and_then(|rest| rest.strip_prefix(['e', 'E']));
    let exponent =
        exponent.and_then(|rest| behind_digits(rest.strip_prefix(['+', '-']).unwrap_or(rest)));
    match exponent.or(fraction).unwrap_or(whole).chars().next() {
        None => match text.parse::<f64>() {
            Ok(f)
                if f.is_normal()
                    || unsigned == text && unsigned.bytes().all(|b| b"0.".contains(&b)) =>
            {
                Ok(Term::Float(f))
            }
            _ => Err(Stop::Beyond),
        },
        Some(',' | 'a'..='d' | 'f'..='z') if !unsigned.starts_with('0') => Err(syntax_error()),
        Some(_) => Err(Stop::Beyond),
    }
}
