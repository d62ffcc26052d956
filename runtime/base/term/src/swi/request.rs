//! Replies to SWI-Prolog in the form in which the request was written.
//!
//! SWI-Prolog distinguishes terms that are the same in Scryer, and unifies the reply with its request.

use super::{DatagramError, Dialect, Swi, Term, text, text_of, write};
use crate::chars;
use std::collections::BTreeSet;

/// A request that awaits a reply.
#[derive(Clone, Debug)]
pub struct Asked {
    id: Term,
    term: Term,
    /// The strings in the request.
    strings: BTreeSet<Box<str>>,
    /// The lists of characters in the request, each reversed, so that a suffix of a list is a prefix here.
    lists: BTreeSet<String>,
}

impl Asked {
    /// Reads the request in a datagram.
    pub fn read(datagram: &[u8]) -> Result<Self, DatagramError> {
        let whole = text::read_as_written(&text_of(datagram)?, Dialect::Swi)?;
        let Term::Compound(name, args) = whole else { return Err(DatagramError::NotAMessage) };
        let Ok([id, term]) = <[Term; 2]>::try_from(args) else {
            return Err(DatagramError::NotAMessage);
        };
        if &*name != "request" {
            return Err(DatagramError::NotAMessage);
        }
        let (mut strings, mut lists) = (BTreeSet::new(), BTreeSet::new());
        let mut pending = vec![&term];
        while let Some(part) = pending.pop() {
            match part {
                Term::String(text) => drop(strings.insert(text.clone())),
                Term::List(items) => {
                    if let Term::String(text) = Term::list(items.clone()) {
                        lists.insert(text.chars().rev().collect());
                    }
                }
                _ => {}
            }
            pending.extend(part.parts());
        }
        Ok(Self { id, term, strings, lists })
    }

    /// Returns the datagram that replies with `term`. Parts that occur in the request, preferably in the same place,
    /// are written as they were there.
    pub fn reply(&self, mut term: Term) -> Result<Vec<u8>, DatagramError> {
        let mut pending = vec![(&mut term, Some(&self.term))];
        while let Some((part, asked)) = pending.pop() {
            match (&*part, asked) {
                (_, Some(asked))
                    if asked.is_spelled_top() && asked.clone().normalized() == *part =>
                {
                    *part = asked.clone()
                }
                (Term::String(text), asked) if self.is_list(text, asked) => {
                    *part = Term::List(chars(text).collect());
                }
                _ => {}
            }
            let is_alike = asked.is_some_and(|asked| match (&*part, asked) {
                (Term::Compound(name, args), Term::Compound(of, others)) => {
                    name == of && args.len() == others.len()
                }
                (Term::List(_) | Term::Partial(..), Term::List(_) | Term::Partial(..)) => true,
                _ => false,
            });
            let mut others = asked.filter(|_| is_alike).into_iter().flat_map(Term::parts);
            match part {
                Term::List(items) | Term::Compound(_, items) => {
                    pending.extend(items.iter_mut().map(|item| (item, others.next())));
                }
                Term::Partial(items, tail) => {
                    pending.extend(items.iter_mut().map(|item| (item, others.next())));
                    pending.push((tail, None));
                }
                _ => {}
            }
        }

        self.reply_as_written(term)
    }

    /// The same for a term that has its spellings.
    pub fn reply_as_written(&self, term: Term) -> Result<Vec<u8>, DatagramError> {
        write(&Swi::Reply { id: self.id.clone(), term })
    }

    fn is_list(&self, text: &str, asked: Option<&Term>) -> bool {
        match asked {
            Some(Term::List(_) | Term::Partial(..)) => true,
            Some(Term::String(_)) => false,
            _ if self.strings.contains(text) => false,
            _ => {
                let end: String = text.chars().rev().collect();
                self.lists.range(end.clone()..).next().is_some_and(|list| list.starts_with(&end))
            }
        }
    }
}
