//! The parser: an operator-precedence reader with two states (operand or operator expected) and stacks for open
//! brackets, for operators that wait for their right argument, and for values (`stack.rs`). It does not recurse.
//!
//! It extends ISO in one point: an operator may be an operand without parentheses, as in `X = +`.

mod swi_terms;

use super::super::{MAX_TERM_BYTES, MAX_TERMS_BYTES, MAX_TEXT_BYTES, Term, TermError};
use super::Dialect;
use super::lex::{Fault, Lexer, SyntaxError, Token};
use super::operators::{self, Operator};
use super::stack::Stack;
use crate::reserved;
use num_bigint::BigInt;
use std::borrow::Cow;
use std::collections::BTreeMap;

/// How deep the terms may lie in one that contains several.
const OUTER_LEVELS: usize = 8;

/// A term with the names of its variables.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Read {
    /// The term; its variables are numbered by first occurrence.
    pub term: Term,
    /// The names and numbers of the named variables, ordered by number.
    pub variables: Vec<(String, u32)>,
}

/// Reads one term. The final full stop is optional.
pub fn read(text: &str, dialect: Dialect) -> Result<Term, SyntaxError> {
    Reader::new(text, dialect)?.read()
}

/// Reads one term that contains several others, each of which is checked against the limits when it is encoded. Only
/// the length of the text limits this one.
pub fn read_with_terms(text: &str, dialect: Dialect) -> Result<Term, SyntaxError> {
    let mut reader = Reader::bounded(text, dialect, MAX_TERMS_BYTES, MAX_TERMS_BYTES)?;
    reader.values.outer_levels = OUTER_LEVELS;
    reader.read()
}

/// Reads one term and preserves how it is written: `[a,b]` is a list and not a string, and `""` and `'[]'` differ from
/// `[]`. It also reads what only SWI-Prolog has. In Scryer's dialect, a text that [`read`] accepts has the same normal form,
/// and `1 rdiv 3` is the rational, as which it is printed.
pub fn read_as_written(text: &str, dialect: Dialect) -> Result<Term, SyntaxError> {
    Reader::new(text, dialect)?.with_spellings().read()
}

/// Reads one term with the names of its variables.
pub fn read_named(text: &str, dialect: Dialect) -> Result<Read, SyntaxError> {
    Reader::new(text, dialect)?.named()
}

/// The same, by the rules of [`read_as_written`].
pub fn read_named_as_written(text: &str, dialect: Dialect) -> Result<Read, SyntaxError> {
    Reader::new(text, dialect)?.with_spellings().named()
}

struct Reader<'a> {
    lexer: Lexer<'a>,
    dialect: Dialect,
    ahead: Option<Ahead<'a>>,
    frames: Vec<Frame<'a>>,
    waiting: Vec<Waiting<'a>>,
    values: Stack,
    variables: BTreeMap<&'a str, u32>,
    next_variable: u32,
    /// The number of operands and operators with the length of their names: a lower bound for the length of the
    /// encoding.
    size: usize,
    max_size: usize,
}

/// A token that was read ahead, with the lexer after it.
struct Ahead<'a> {
    at: usize,
    token: Token<'a>,
    lexer: Lexer<'a>,
}

/// An open bracket, or the whole text.
struct Frame<'a> {
    bracket: Bracket,
    /// The name of a compound; otherwise empty.
    name: Cow<'a, str>,
    at: usize,
    /// The sizes of the stacks of values and of waiting operators when the bracket was opened.
    values: usize,
    waiting: usize,
}

#[derive(Clone, Copy, PartialEq)]
enum Bracket {
    Text,
    Round,
    Curly,
    Dict,
    Arguments,
    List,
    /// A list after its bar.
    Tail,
}

/// An operator whose right argument is being read.
struct Waiting<'a> {
    name: Cow<'a, str>,
    operator: Operator,
    /// The number of its arguments.
    arity: usize,
    at: usize,
}

/// What the reader expects next.
enum State {
    OperandWanted,
    OperatorWanted,
    AtEnd,
}

impl<'a> Reader<'a> {
    fn new(text: &'a str, dialect: Dialect) -> Result<Self, SyntaxError> {
        Self::bounded(text, dialect, MAX_TEXT_BYTES, MAX_TERM_BYTES)
    }

    fn bounded(
        text: &'a str,
        dialect: Dialect,
        max_text: usize,
        max_size: usize,
    ) -> Result<Self, SyntaxError> {
        let lexer = Lexer::new(text, dialect);
        if text.len() > max_text {
            return Err(lexer.error(0, Fault::TooLong));
        }
        Ok(Self {
            lexer,
            dialect,
            ahead: None,
            frames: Vec::with_capacity(4),
            waiting: Vec::new(),
            values: Stack::default(),
            variables: BTreeMap::new(),
            next_variable: 0,
            size: 0,
            max_size,
        })
    }

    fn with_spellings(mut self) -> Self {
        (self.values.as_written, self.lexer.is_extended) = (true, true);
        self
    }

    fn named(mut self) -> Result<Read, SyntaxError> {
        let term = self.read()?;
        let mut variables: Vec<_> =
            self.variables.into_iter().map(|(name, n)| (name.to_owned(), n)).collect();
        variables.sort_by_key(|(_, n)| *n);
        Ok(Read { term, variables })
    }

    fn read(&mut self) -> Result<Term, SyntaxError> {
        self.open(0, Bracket::Text, "".into())?;
        let mut state = State::OperandWanted;
        loop {
            state = match state {
                State::OperandWanted => self.operand()?,
                State::OperatorWanted => self.operator()?,
                State::AtEnd => break,
            };
        }
        self.lexer.end()?;
        self.values.pop().map_err(|fault| self.lexer.error(0, fault))
    }

    /// Reads a token where an operand is expected.
    fn operand(&mut self) -> Result<State, SyntaxError> {
        let (at, token) = self.next()?;
        let term = match token {
            Token::Name(name)
                if self.values.as_written && name == "[]" && !self.lexer.touches(b'(') =>
            {
                return self.atom_or_tag(at, Term::Atom("[]".into()));
            }
            Token::Name(name) => return self.name(at, name),
            Token::Variable(name) => {
                let variable = self.variable(name);
                return self.atom_or_tag(at, variable);
            }
            Token::Small(n) => Term::Integer(n),
            Token::Big(n) => Term::Big(n),
            Token::Rational(n, d) => self.rational(at, n, d)?,
            Token::Float(f) => self.float(at, f)?,
            Token::String(text) if self.values.as_written => Term::String(Box::from(text)),
            Token::String(text) => Term::string(Box::from(text)),
            Token::Punctuation(b'(') => return self.open(at, Bracket::Round, "".into()),
            Token::Punctuation(b'[') if self.closes(b']')? => return self.name(at, "[]".into()),
            Token::Punctuation(b'[') => return self.open(at, Bracket::List, "".into()),
            Token::Punctuation(b'{') if self.closes(b'}')? => return self.name(at, "{}".into()),
            Token::Punctuation(b'{') => return self.open(at, Bracket::Curly, "".into()),
            Token::Punctuation(b')') if self.is_empty_compound() => {
                return self.empty_compound(at);
            }
            other => return Err(self.unexpected(at, &other, "a term")),
        };
        self.push(at, term)
    }

    /// A name where an operand is expected: that of a compound, a sign, a prefix operator, or an atom.
    fn name(&mut self, at: usize, name: Cow<'a, str>) -> Result<State, SyntaxError> {
        if self.lexer.touches(b'(') {
            self.lexer.skip();
            return self.open(at, Bracket::Arguments, name);
        }
        if name == "-"
            && let Some(term) = self.negative_number()?
        {
            return self.push(at, term);
        }
        // For SWI-Prolog a name before a brace is a tag, whatever else it is.
        let is_tag =
            self.dialect == Dialect::Swi && self.values.as_written && self.lexer.touches(b'{');
        if let Some(operator) = operators::prefix(&name).filter(|_| !is_tag)
            && self.is_operand_next()?
        {
            return self.wait(Waiting { name, operator, arity: 1, at });
        }
        self.atom_or_tag(at, Term::atom(Box::from(name)))
    }

    /// Returns the negative number whose sign has just been read, if it is one. Scryer allows layout between the sign
    /// and the number, SWI-Prolog does not.
    fn negative_number(&mut self) -> Result<Option<Term>, SyntaxError> {
        let after_sign = self.lexer.at;
        let must_touch = self.dialect == Dialect::Swi;
        let (at, token) = self.peek()?;
        let is_number = matches!(
            token,
            Token::Small(_) | Token::Big(_) | Token::Float(_) | Token::Rational(..)
        );
        if !is_number || (must_touch && at != after_sign) {
            return Ok(None);
        }
        Ok(match self.next()?.1 {
            Token::Small(n) => Some(Term::Integer(-n)),
            Token::Big(n) => Some(Term::integer(-n)),
            Token::Float(f) => Some(self.float(at, -f)?),
            Token::Rational(n, d) => Some(self.rational(at, -n, d)?),
            _ => None,
        })
    }

    fn rational(&self, at: usize, n: BigInt, d: BigInt) -> Result<Term, SyntaxError> {
        Term::rational(n, d).map_err(|e| self.lexer.error(at, fault_of(e)))
    }

    /// Whether the next token can begin the argument of a prefix operator. Before an infix operator, a name is an atom.
    fn is_operand_next(&mut self) -> Result<bool, SyntaxError> {
        self.peek()?;
        let Some(ahead) = &self.ahead else { return Ok(false) };
        Ok(match &ahead.token {
            Token::Punctuation(byte) => matches!(byte, b'(' | b'[' | b'{'),
            Token::End => false,
            Token::Name(name) => {
                operators::infix(name).is_none()
                    || operators::prefix(name).is_some()
                    || ahead.lexer.touches(b'(')
            }
            _ => true,
        })
    }

    fn variable(&mut self, name: &'a str) -> Term {
        let next = self.next_variable;
        let n = if name == "_" { next } else { *self.variables.entry(name).or_insert(next) };
        self.next_variable += u32::from(n == next);
        Term::Var(n)
    }

    /// Reads a token after a complete operand.
    fn operator(&mut self) -> Result<State, SyntaxError> {
        let (at, token) = self.next()?;
        match (token, self.bracket()) {
            (Token::End, Bracket::Text) => {
                self.close()?;
                Ok(State::AtEnd)
            }
            (Token::Punctuation(b','), Bracket::Arguments | Bracket::List) => {
                self.reduce(operators::TERM)?;
                Ok(State::OperandWanted)
            }
            (Token::Punctuation(b','), Bracket::Dict) => {
                self.reduce(operators::TERM)?;
                self.key()
            }
            (Token::Punctuation(b'|'), Bracket::List) => {
                self.reduce(operators::TERM)?;
                if let Some(frame) = self.frames.last_mut() {
                    frame.bracket = Bracket::Tail;
                }
                Ok(State::OperandWanted)
            }
            (Token::Punctuation(b')'), Bracket::Round | Bracket::Arguments)
            | (Token::Punctuation(b']'), Bracket::List | Bracket::Tail)
            | (Token::Punctuation(b'}'), Bracket::Curly | Bracket::Dict) => {
                self.close()?;
                Ok(State::OperatorWanted)
            }
            (Token::Punctuation(b','), _) => self.infix(at, ",".into()),
            (Token::Name(name), _) => self.infix(at, name),
            (other, _) => Err(self.unexpected(at, &other, "an operator or a closing bracket")),
        }
    }

    fn infix(&mut self, at: usize, name: Cow<'a, str>) -> Result<State, SyntaxError> {
        let Some(operator) = operators::infix(&name) else {
            return Err(self.unexpected(at, &Token::Name(name), "an operator"));
        };
        self.reduce(operator.left)?;
        self.wait(Waiting { name, operator, arity: 2, at })
    }

    /// Pushes an operator that waits for its right argument, if its priority is allowed in this place.
    fn wait(&mut self, waiting: Waiting<'a>) -> Result<State, SyntaxError> {
        let limit = match (self.waiting_here().last(), self.bracket()) {
            (Some(outer), _) => outer.operator.right,
            (None, Bracket::Text | Bracket::Round | Bracket::Curly) => operators::TERM,
            (None, Bracket::Arguments | Bracket::Dict | Bracket::List | Bracket::Tail) => {
                operators::ARGUMENT
            }
        };
        if waiting.operator.priority > limit {
            let fault = Fault::Priority(waiting.name.into());
            return Err(self.lexer.error(waiting.at, fault));
        }
        self.add_size(waiting.at, waiting.name.len())?;
        self.waiting.push(waiting);
        Ok(State::OperandWanted)
    }

    /// Builds the compounds of waiting operators whose priority is at most `priority`.
    fn reduce(&mut self, priority: u16) -> Result<(), SyntaxError> {
        while self.waiting_here().last().is_some_and(|w| w.operator.priority <= priority) {
            let Some(waiting) = self.waiting.pop() else { break };
            let start = self.values.len().saturating_sub(waiting.arity);
            self.values
                .compound(&waiting.name, start)
                .map_err(|fault| self.lexer.error(waiting.at, fault))?;
        }
        Ok(())
    }

    fn waiting_here(&self) -> &[Waiting<'a>] {
        let start = self.frames.last().map_or(0, |frame| frame.waiting);
        self.waiting.get(start..).unwrap_or(&[])
    }

    fn bracket(&self) -> Bracket {
        self.frames.last().map_or(Bracket::Text, |frame| frame.bracket)
    }

    fn open(
        &mut self,
        at: usize,
        bracket: Bracket,
        name: Cow<'a, str>,
    ) -> Result<State, SyntaxError> {
        // Otherwise a text of nothing but brackets would fill the stack.
        if self.frames.len() == self.max_size {
            return Err(self.lexer.error(at, Fault::TooLong));
        }
        let (values, waiting) = (self.values.len(), self.waiting.len());
        self.frames.push(Frame { bracket, name, at, values, waiting });
        Ok(State::OperandWanted)
    }

    /// Builds one value from the content of the innermost bracket.
    fn close(&mut self) -> Result<(), SyntaxError> {
        self.reduce(operators::TERM)?;
        let Some(frame) = self.frames.pop() else { return Ok(()) };
        let closed = match frame.bracket {
            Bracket::Text | Bracket::Round => Ok(()),
            Bracket::Curly => self.values.compound("{}", frame.values),
            Bracket::Arguments => self.compound(&frame),
            Bracket::Dict => self.values.dict(frame.values),
            Bracket::List => self.values.list(frame.values),
            Bracket::Tail => self.values.cells(frame.values),
        };
        closed.map_err(|fault| self.lexer.error(frame.at, fault))?;
        self.add_size(frame.at, frame.name.len())
    }

    fn compound(&mut self, frame: &Frame<'_>) -> Result<(), Fault> {
        let is_swi_pair = self.dialect == Dialect::Swi && self.values.len() == frame.values + 2;
        match &*frame.name {
            "." if is_swi_pair => {
                Err(Fault::Refused("'.'/2 is a list cell in ISO Prolog and none in SWI-Prolog"))
            }
            "[|]" if is_swi_pair => self.values.cells(frame.values),
            name if self.dialect == Dialect::Swi
                && reserved::is_reserved(name, self.values.len() - frame.values) =>
            {
                self.values.compound(name, frame.values)?;
                self.values.compound(reserved::QUOTE, frame.values)
            }
            name => self.values.spelled_compound(name, frame.values),
        }
    }

    /// Reads a closing bracket if it directly follows the opening one.
    fn closes(&mut self, close: u8) -> Result<bool, SyntaxError> {
        self.lexer.skip_layout()?;
        let closes = self.lexer.touches(close);
        if closes {
            self.lexer.skip();
        }
        Ok(closes)
    }

    fn is_empty_compound(&self) -> bool {
        let here = (self.values.len(), self.waiting.len());
        self.frames
            .last()
            .is_some_and(|f| f.bracket == Bracket::Arguments && (f.values, f.waiting) == here)
    }

    fn push(&mut self, at: usize, term: Term) -> Result<State, SyntaxError> {
        let len = match &term {
            Term::Atom(text) | Term::String(text) => text.len(),
            Term::Big(n) => n.bits() as usize / 8,
            _ => 1,
        };
        self.add_size(at, len)?;
        self.values.push(term);
        Ok(State::OperatorWanted)
    }

    fn add_size(&mut self, at: usize, len: usize) -> Result<(), SyntaxError> {
        self.size += len;
        if self.size > self.max_size {
            return Err(self.lexer.error(at, Fault::TooLong));
        }
        Ok(())
    }

    fn next(&mut self) -> Result<(usize, Token<'a>), SyntaxError> {
        if let Some(ahead) = self.ahead.take() {
            self.lexer = ahead.lexer;
            return Ok((ahead.at, ahead.token));
        }
        let at = self.lexer.skip_layout()?;
        Ok((at, self.lexer.next()?))
    }

    fn peek(&mut self) -> Result<(usize, &Token<'a>), SyntaxError> {
        let ahead = match self.ahead.take() {
            Some(ahead) => ahead,
            None => {
                let mut lexer = self.lexer.clone();
                let at = lexer.skip_layout()?;
                Ahead { at, token: lexer.next()?, lexer }
            }
        };
        let ahead = self.ahead.insert(ahead);
        Ok((ahead.at, &ahead.token))
    }

    #[cold]
    fn unexpected(&self, at: usize, token: &Token<'_>, expected: &'static str) -> SyntaxError {
        let found = match token {
            Token::End => return self.lexer.error(at, Fault::EndOfText),
            Token::Punctuation(byte) => char::from(*byte).to_string(),
            Token::Name(name) => name.to_string(),
            Token::Variable(_) => "variable".to_owned(),
            Token::String(_) => "string".to_owned(),
            Token::Small(_) | Token::Big(_) | Token::Rational(..) | Token::Float(_) => {
                "number".to_owned()
            }
        };
        self.lexer.error(at, Fault::Unexpected { found, expected })
    }
}

fn fault_of(error: TermError) -> Fault {
    match error {
        TermError::NoArguments => {
            Fault::Refused("a compound without arguments: foo() is not a Prolog term; write foo")
        }
        TermError::TooManyArguments => Fault::Refused("too many arguments"),
        TermError::ZeroDenominator => Fault::Refused("a rational with denominator zero"),
        _ => Fault::Refused("no Prolog term"),
    }
}
