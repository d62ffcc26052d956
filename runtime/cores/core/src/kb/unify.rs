//! Unification of a goal with a fact, without its result. As in Scryer, there is no occurs check.

use std::collections::BTreeMap;
use synod_term::{BigInt, Rational, Term};

/// The number of comparisons after which compounds are linked as variables are. That ends the unification of cyclic terms, and
/// takes time that small terms need not spend.
const PLAIN_STEPS: usize = 1024;

static EMPTY: Term = Term::EMPTY;

/// Whose variables those of a term are.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Side {
    Goal,
    Fact,
}

/// A term as Prolog sees it. Unlike a [`Term`], it can be the rest of a list or a part of a string.
#[derive(Clone, Copy)]
enum Node<'a> {
    Var(u32, Side),
    Atom(&'a str),
    Compound(&'a str, &'a [Term], Side),
    /// At least one item, and what follows them.
    Items(&'a [Term], &'a Term, Side),
    /// At least one character.
    Chars(&'a str),
    /// It is `rdiv/2` of its parts.
    Rational(&'a Rational),
    /// The numerator or the denominator of a rational.
    Part(&'a BigInt),
    /// Another number, or `[]`.
    Constant(&'a Term),
}

/// What can be linked to another node.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Id {
    Var(u32, Side),
    /// The address of the first argument, item or character.
    Compound(usize),
}

impl<'a> Node<'a> {
    fn of(term: &'a Term, side: Side) -> Self {
        match term {
            Term::Var(n) => Self::Var(*n, side),
            Term::Atom(name) => Self::Atom(name),
            Term::Compound(name, args) => Self::Compound(name, args, side),
            Term::List(items) if !items.is_empty() => Self::Items(items, &EMPTY, side),
            Term::Partial(items, tail) => Self::Items(items, tail, side),
            Term::String(text) => Self::Chars(text),
            Term::Rational(rational) => Self::Rational(rational),
            Term::List(_) | Term::Integer(_) | Term::Big(_) | Term::Float(_) => {
                Self::Constant(term)
            }
        }
    }

    fn id(self) -> Option<Id> {
        match self {
            Self::Var(n, side) => Some(Id::Var(n, side)),
            Self::Compound(_, terms, _) | Self::Items(terms, ..) => {
                Some(Id::Compound(terms.as_ptr().addr()))
            }
            Self::Chars(text) => Some(Id::Compound(text.as_ptr().addr())),
            Self::Atom(_) | Self::Rational(_) | Self::Part(_) | Self::Constant(_) => None,
        }
    }

    /// Returns the head and the tail of a list that is not empty.
    fn split(self) -> Option<(Self, Self)> {
        match self {
            Self::Items([last], tail, side) => Some((Self::of(last, side), Self::of(tail, side))),
            Self::Items([first, rest @ ..], tail, side) => {
                Some((Self::of(first, side), Self::Items(rest, tail, side)))
            }
            Self::Chars(text) => {
                let (first, rest) = text.split_at(text.chars().next()?.len_utf8());
                let rest = if rest.is_empty() { Self::Constant(&EMPTY) } else { Self::Chars(rest) };
                Some((Self::Atom(first), rest))
            }
            _ => None,
        }
    }
}

/// Whether a goal and a fact unify. Their variables are distinct.
pub(super) fn unifies(goal: &Term, fact: &Term) -> bool {
    let pending = vec![(Node::of(goal, Side::Goal), Node::of(fact, Side::Fact))];
    let mut unifier = Unifier { links: BTreeMap::new(), pending };
    let mut steps = 0;
    while let Some((a, b)) = unifier.pending.pop() {
        steps += 1;
        if !unifier.unify(a, b, steps > PLAIN_STEPS) {
            return false;
        }
    }
    true
}

struct Unifier<'a> {
    links: BTreeMap<Id, Node<'a>>,
    pending: Vec<(Node<'a>, Node<'a>)>,
}

impl<'a> Unifier<'a> {
    /// Compares the principal functors of two nodes, and leaves their arguments pending.
    fn unify(&mut self, a: Node<'a>, b: Node<'a>, links_compounds: bool) -> bool {
        let (a, b) = match (self.resolve(a), self.resolve(b)) {
            (a, b @ (Node::Var(..) | Node::Rational(_))) if !matches!(a, Node::Var(..)) => (b, a),
            pair => pair,
        };
        if let Some(id) = a.id() {
            if Some(id) == b.id() {
                return true;
            }
            if links_compounds || matches!(id, Id::Var(..)) {
                self.links.insert(id, b);
            }
        }
        match (a, b) {
            (Node::Var(..), _) => true,
            (Node::Atom(x), Node::Atom(y)) | (Node::Chars(x), Node::Chars(y)) => x == y,
            (Node::Constant(x), Node::Constant(y)) => x == y,
            (Node::Rational(x), Node::Rational(y)) => x == y,
            (Node::Part(x), Node::Part(y)) => x == y,
            (Node::Part(x), Node::Constant(y)) | (Node::Constant(y), Node::Part(x)) => {
                Term::integer(x.clone()) == *y
            }
            (Node::Rational(x), Node::Compound("rdiv", [numerator, denominator], side)) => {
                self.pending.push((Node::Part(x.numerator()), Node::of(numerator, side)));
                self.pending.push((Node::Part(x.denominator()), Node::of(denominator, side)));
                true
            }
            (Node::Compound(f, xs, p), Node::Compound(g, ys, q)) => {
                let pairs = xs.iter().zip(ys).map(|(x, y)| (Node::of(x, p), Node::of(y, q)));
                self.pending.extend(pairs);
                f == g && xs.len() == ys.len()
            }
            _ => {
                let Some(((x, xs), (y, ys))) = a.split().zip(b.split()) else { return false };
                self.pending.extend([(xs, ys), (x, y)]);
                true
            }
        }
    }

    /// Follows the links from a node, and shortens them.
    fn resolve(&mut self, start: Node<'a>) -> Node<'a> {
        let mut end = start;
        while let Some(next) = end.id().and_then(|id| self.links.get(&id)) {
            end = *next;
        }
        let mut node = start;
        while let Some(link) = node.id().and_then(|id| self.links.get_mut(&id)) {
            node = std::mem::replace(link, end);
        }
        end
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_term::text::{self, Dialect};

    fn read(text: &str) -> Term {
        text::read(text, Dialect::Scryer).unwrap()
    }

    #[test]
    fn variables_are_bound_to_characters_and_to_the_rests_of_lists() {
        let rows = [
            ("p([X,X,X])", "p([a,b,a])", false),
            ("p([X,Y,X])", "p([ä,b,ä])", true),
            ("p([X|_],X)", "p([a,b],b)", false),
            ("p([X|_],X)", "p([a,b],a)", true),
            ("p([_|T],T)", "p([oslo,bergen],[paris])", false),
            ("p([_|T],T)", "p([oslo,bergen],[bergen])", true),
            ("p([_|T],T)", "p([1,a,b],[a,b])", true),
            ("p([a|b])", "p([a])", false),
            ("p(X,X)", "p(Y,[a|Y])", true),
        ];
        for (goal, fact, expected) in rows {
            assert_eq!(unifies(&read(goal), &read(fact)), expected, "{goal} = {fact}");
            assert_eq!(unifies(&read(fact), &read(goal)), expected, "{fact} = {goal}");
        }
    }

    #[test]
    fn long_and_cyclic_lists_are_compared_to_their_ends() {
        let ones = |count: usize, last: i64, tail: Term| {
            let items = std::iter::repeat_n(1, count).chain([last]).map(Term::Integer);
            Term::partial(items.collect(), tail)
        };
        assert!(unifies(&ones(200_000, 2, Term::Var(0)), &ones(200_000, 2, Term::EMPTY)));
        assert!(!unifies(&ones(200_000, 2, Term::Var(0)), &ones(200_000, 3, Term::EMPTY)));
        // Their pairs of items would repeat after 400 million.
        let circles = |last| {
            let [x, y] = [0, 1].map(Term::Var);
            let (one, other) = (ones(20_000, 1, x.clone()), ones(20_001, last, y.clone()));
            Term::structure("p", [x.clone(), y.clone(), x, one, y, other])
        };
        let pairs = Term::structure("p", [0, 0, 1, 1, 2, 2].map(Term::Var));
        assert!(unifies(&pairs, &circles(1)));
        assert!(!unifies(&pairs, &circles(2)));
    }
}
