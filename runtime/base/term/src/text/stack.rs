//! The reader's stack of values. It tracks the depth of each, so that no term exceeds the limit of the codec.
//!
//! A list that is written as cells, `'.'(a,'.'(b,[]))` or `[a|[b|[]]]`, is completed from its end to its front. Its
//! items are kept in reverse order until the whole list is used; otherwise reading would take quadratic time.

use super::super::{MAX_DEPTH, Term, chars};
use super::lex::Fault;

#[derive(Default)]
pub(super) struct Stack {
    values: Vec<Value>,
    /// Whether lists of characters remain lists, instead of becoming strings.
    pub(super) as_written: bool,
    /// Levels beyond [`MAX_DEPTH`], for a term that only carries others.
    pub(super) outer_levels: usize,
}

enum Value {
    /// A term and its depth.
    Whole(Term, usize),
    /// A list that may still grow at its front.
    Backwards {
        /// In reverse order.
        items: Vec<Term>,
        /// The depth of the deepest item.
        depth: usize,
        /// The tail and its depth; `None` for a proper list.
        tail: Option<(Term, usize)>,
    },
}

impl Stack {
    pub(super) fn len(&self) -> usize {
        self.values.len()
    }

    /// Pushes an atomic term or a variable.
    pub(super) fn push(&mut self, term: Term) {
        self.values.push(Value::Whole(term, 0));
    }

    pub(super) fn pop(&mut self) -> Result<Term, Fault> {
        match self.values.pop() {
            Some(value) => Ok(value.finish(self.as_written, self.outer_levels)?.0),
            None => Err(Fault::EndOfText),
        }
    }

    /// Replaces the values from `start` on by a compound with these arguments.
    pub(super) fn compound(&mut self, name: &str, start: usize) -> Result<(), Fault> {
        if name == "." && self.len() == start + 2 {
            return self.cells(start);
        }
        let (args, depth) = self.take(start)?;
        let term = Term::compound(name, args)
            .map_err(|_| Fault::Refused("more arguments than a compound can have"))?;
        let depth = if matches!(term, Term::Compound(..)) { depth + 1 } else { 0 };
        self.values.push(Value::Whole(term, depth));
        Ok(())
    }

    /// The same, where `rdiv(1,3)` remains a compound.
    pub(super) fn spelled_compound(&mut self, name: &str, start: usize) -> Result<(), Fault> {
        if !self.as_written || name != "rdiv" || self.len() != start + 2 {
            return self.compound(name, start);
        }
        let (args, depth) = self.take(start)?;
        self.values.push(Value::Whole(Term::Compound(name.into(), args), depth + 1));
        Ok(())
    }

    /// Replaces the keys and values from `start` on, and the tag before them, by a dict.
    pub(super) fn dict(&mut self, start: usize) -> Result<(), Fault> {
        let (parts, depth) = self.take(start)?;
        let mut parts = parts.into_iter();
        let pairs =
            std::iter::from_fn(|| Some(Term::structure("-", [parts.next()?, parts.next()?])));
        let dict = crate::reserved::dict(self.pop()?, pairs.collect());
        self.values.push(Value::Whole(
            dict.ok_or(Fault::Refused("a key of a dict comes twice"))?,
            depth + 3,
        ));
        Ok(())
    }

    /// Replaces the values from `start` on by a list of them.
    pub(super) fn list(&mut self, start: usize) -> Result<(), Fault> {
        let (items, depth) = self.take(start)?;
        let term = self.list_of(items);
        let depth = if matches!(term, Term::String(_)) { 0 } else { depth + 1 };
        self.values.push(Value::Whole(term, depth));
        Ok(())
    }

    /// Replaces the values from `start` on by a list whose tail is the last value.
    pub(super) fn cells(&mut self, start: usize) -> Result<(), Fault> {
        let Some(tail) = self.values.pop() else { return Err(Fault::EndOfText) };
        let (front, front_depth) = self.take(start)?;
        let (mut items, mut depth, tail) = tail.backwards();
        items.extend(front.into_iter().rev());
        depth = depth.max(front_depth);
        self.values.push(Value::Backwards { items, depth, tail });
        Ok(())
    }

    fn list_of(&self, items: Vec<Term>) -> Term {
        if self.as_written { Term::List(items) } else { Term::list(items) }
    }

    /// Removes the values from `start` on, and returns them with the depth of the deepest.
    fn take(&mut self, start: usize) -> Result<(Vec<Term>, usize), Fault> {
        let mut deepest = 0;
        let mut terms = Vec::with_capacity(self.values.len() - start);
        let as_written = self.as_written;
        for value in self.values.drain(start..) {
            let (term, depth) = value.finish(as_written, self.outer_levels)?;
            deepest = deepest.max(depth);
            terms.push(term);
        }
        Ok((terms, deepest))
    }
}

impl Value {
    /// Returns the term, whose depth is at most [`MAX_DEPTH`] below its outer levels.
    fn finish(self, as_written: bool, outer_levels: usize) -> Result<(Term, usize), Fault> {
        let (term, depth) = match self {
            Self::Whole(term, depth) => (term, depth),
            Self::Backwards { mut items, depth, tail } => {
                items.reverse();
                match tail {
                    // The encoding nests the items of a partial list two levels below it.
                    Some((tail, below)) => {
                        let depth = (depth + 2).max(below + 1);
                        (Term::Partial(items, Box::new(tail)), depth)
                    }
                    None if as_written => (Term::List(items), depth + 1),
                    None => match Term::list(items) {
                        string @ Term::String(_) => (string, 0),
                        list => (list, depth + 1),
                    },
                }
            }
        };
        if depth > MAX_DEPTH + outer_levels { Err(Fault::TooDeep) } else { Ok((term, depth)) }
    }

    /// Splits a tail into its items in reverse order, their depth, and its own tail.
    fn backwards(self) -> (Vec<Term>, usize, Option<(Term, usize)>) {
        match self {
            Self::Backwards { items, depth, tail } => (items, depth, tail),
            Self::Whole(Term::List(mut items), depth) => {
                items.reverse();
                (items, depth.saturating_sub(1), None)
            }
            Self::Whole(Term::String(text), _) => {
                let mut items: Vec<_> = chars(&text).collect();
                items.reverse();
                (items, 0, None)
            }
            Self::Whole(Term::Partial(mut items, tail), depth) => {
                items.reverse();
                (items, depth.saturating_sub(2), Some((*tail, depth.saturating_sub(1))))
            }
            Self::Whole(tail, depth) => (Vec::new(), 0, Some((tail, depth))),
        }
    }
}
