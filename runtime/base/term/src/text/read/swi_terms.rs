//! Reads what only SWI-Prolog has, as reserved compounds.

use super::{Bracket, Reader, State, fault_of};
use crate::text::Dialect;
use crate::text::lex::{Fault, SyntaxError, Token};
use crate::text::number::NOT_FINITE;
use crate::{Term, TermError, reserved};

impl Reader<'_> {
    /// Pushes an atom or a variable, and opens a dict if that is its tag.
    pub(super) fn atom_or_tag(&mut self, at: usize, term: Term) -> Result<State, SyntaxError> {
        let is_tag = self.lexer.touches(b'{') && term != Term::EMPTY;
        let state = self.push(at, term)?;
        match (is_tag, self.values.as_written, self.dialect) {
            (true, true, _) => drop(self.next()?),
            (true, false, Dialect::Swi) => {
                return Err(self.lexer.error(at, Fault::Refused("a dict is no ISO Prolog term")));
            }
            _ => return Ok(state),
        }
        self.open(at, Bracket::Dict, "".into())?;
        if self.closes(b'}')? { self.close().map(|()| state) } else { self.key() }
    }

    /// Reads a key of a dict, and its colon.
    pub(super) fn key(&mut self) -> Result<State, SyntaxError> {
        let (at, token) = self.next()?;
        let is_digit_next = self.lexer.peek().is_some_and(|it| it.is_ascii_digit());
        let key = match &token {
            Token::Name(name) if name == "-" && is_digit_next => self.negative_number()?,
            Token::Name(name) => Some(Term::Atom((**name).into())),
            Token::Small(n) => Some(Term::Integer(*n)),
            _ => None,
        };
        match key {
            Some(key @ (Term::Atom(_) | Term::Integer(_))) if self.closes(b':')? => {
                self.push(at, key).map(|_| State::OperandWanted)
            }
            _ => Err(self.unexpected(at, &token, "an atom or an integer with a colon")),
        }
    }

    pub(super) fn float(&self, at: usize, f: f64) -> Result<Term, SyntaxError> {
        let name = match f {
            _ if !self.values.as_written => {
                return Term::float(f)
                    .map_err(|_| self.lexer.error(at, Fault::Refused(NOT_FINITE)));
            }
            _ if f.is_finite() => return Ok(Term::Float(f)),
            f64::INFINITY => "inf",
            f64::NEG_INFINITY => "-inf",
            _ => "nan",
        };
        Ok(Term::structure(reserved::FLOAT, [Term::atom(name)]))
    }

    /// Closes `name()`.
    pub(super) fn empty_compound(&mut self, at: usize) -> Result<State, SyntaxError> {
        let Some(frame) = self.frames.pop().filter(|_| self.values.as_written) else {
            return Err(self.lexer.error(at, fault_of(TermError::NoArguments)));
        };
        self.push(at, Term::structure(reserved::COMPOUND, [Term::Atom(frame.name.into())]))
    }
}
