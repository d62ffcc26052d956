//! Finds the tabled predicates whose answers depend only on their arguments and on replicated facts.
//!
//! Such a predicate is *pure*: all that it can call is a fact, a static rule of the program, or listed in `pure.txt`.
//! Whatever else a rule names, and any goal that is a variable, makes the rule and all its callers impure.

use crate::terms::arguments::{arguments, items};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;
use synod_core::kb::Indicator;
use synod_term::Term;

/// The functions of arithmetic whose values change by themselves.
const VOLATILE: [(&str, usize); 4] =
    [("random", 1), ("random_float", 0), ("cputime", 0), ("realtime", 0)];

/// The predicates of `pure.txt`, each with the places of the arguments that it calls, and how many arguments it adds.
static KNOWN: LazyLock<BTreeMap<Indicator, Vec<(usize, usize)>>> = LazyLock::new(|| {
    let entry = |word: &str| {
        let Some((name, modes)) = word.strip_suffix(')').and_then(|it| it.split_once('(')) else {
            let (name, arity) = word.rsplit_once('/')?;
            return Some((Indicator::new(name, arity.parse().ok()?), Vec::new()));
        };
        let called = modes.split(',').enumerate().filter_map(|(n, it)| Some((n, it.parse().ok()?)));
        Some((Indicator::new(name, modes.split(',').count() as u32), called.collect()))
    };
    let lines = include_str!("pure.txt").lines().filter(|line| !line.starts_with('#'));
    lines.flat_map(str::split_whitespace).filter_map(entry).collect()
});

/// A program, without its modules: predicates of one name count as one.
#[derive(Debug, Default)]
pub(crate) struct Rules<'a> {
    pub(crate) clauses: Vec<&'a Term>,
    pub(crate) tabled: BTreeSet<Indicator>,
    /// The predicates that may have other clauses than these, such as dynamic ones.
    pub(crate) opaque: BTreeSet<Indicator>,
    /// The replicated predicates.
    pub(crate) facts: BTreeSet<Indicator>,
}

/// A pure tabled predicate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct PureTable {
    /// The same number for predicates that call each other.
    pub(crate) component: usize,
    /// Whether it may recur through a negation, a condition, an aggregate or a cut. If a call then meets a table that
    /// still grows, the answers depend on which table was called first.
    pub(crate) depends_on_order: bool,
}

/// The pure tabled predicates of a program.
#[derive(Debug, Default)]
pub(crate) struct Purity {
    pub(crate) tables: BTreeMap<Indicator, PureTable>,
    /// The replicated predicates that they may read.
    pub(super) facts: BTreeSet<Indicator>,
    /// The program's predicates that they may call.
    pub(super) rules: BTreeSet<Indicator>,
}

/// How a caller uses the answers of a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Use {
    /// A further answer of the call can only add answers.
    Monotone,
    Other,
    /// By `tnot/1`. In a recursion its answers can be undefined, which a list of answers cannot say.
    WellFounded,
}

/// What the clauses of a predicate call.
#[derive(Debug, Default)]
struct Calls {
    rules: BTreeSet<(Indicator, Use)>,
    facts: BTreeSet<Indicator>,
    is_impure: bool,
}

type Graph = BTreeMap<Indicator, Calls>;

impl Purity {
    /// Analyses a program.
    pub(crate) fn of(rules: &Rules<'_>) -> Self {
        let mut graph = graph_of(rules);
        let mut callers: BTreeMap<Indicator, Vec<Indicator>> = BTreeMap::new();
        for (caller, calls) in &graph {
            for (of, _) in &calls.rules {
                callers.entry(of.clone()).or_default().push(caller.clone());
            }
        }
        let mut found = Vec::new();
        for table in &rules.tabled {
            let below = closure(table, |of| {
                graph.get(of).iter().flat_map(|it| &it.rules).map(|it| it.0.clone()).collect()
            });
            let above = closure(table, |of| callers.get(of).cloned().unwrap_or_default());
            let cycle: BTreeSet<_> = below.intersection(&above).collect();
            let calls = cycle.iter().filter_map(|of| graph.get(*of)).flat_map(|it| &it.rules);
            let worst = calls.filter(|it| cycle.contains(&it.0)).map(|it| it.1).max();
            let component = rules.tabled.iter().position(|of| cycle.contains(of)).unwrap_or(0);
            graph.entry(table.clone()).or_default().is_impure |= worst == Some(Use::WellFounded);
            let depends_on_order = worst > Some(Use::Monotone);
            found.push((table, PureTable { component, depends_on_order }, below));
        }
        let mut purity = Self::default();
        for (table, pure, below) in found {
            let calls = below.iter().filter_map(|of| graph.get(of));
            if calls.clone().all(|it| !it.is_impure) {
                purity.facts.extend(calls.flat_map(|it| it.facts.iter().cloned()));
                purity.rules.extend(below);
                purity.tables.insert(table.clone(), pure);
            }
        }
        purity
    }
}

/// Returns a predicate and all that it leads to.
fn closure(first: &Indicator, next: impl Fn(&Indicator) -> Vec<Indicator>) -> BTreeSet<Indicator> {
    let (mut all, mut open) = (BTreeSet::from([first.clone()]), vec![first.clone()]);
    while let Some(of) = open.pop() {
        open.extend(next(&of).into_iter().filter(|it| all.insert(it.clone())));
    }
    all
}

/// Returns the calls of the tabled predicates, and of all that these lead to.
fn graph_of(rules: &Rules<'_>) -> Graph {
    let mut defined: BTreeMap<Indicator, Vec<&Term>> = BTreeMap::new();
    rules.tabled.iter().for_each(|of| _ = defined.insert(of.clone(), Vec::new()));
    for clause in &rules.clauses {
        if let Some(of) = defined_by(clause) {
            defined.entry(of).or_default().push(clause);
        }
    }
    let (mut graph, mut open) = (Graph::new(), Vec::from_iter(rules.tabled.iter().cloned()));
    while let Some(of) = open.pop() {
        if graph.contains_key(&of) {
            continue;
        }
        let mut walk = Walk { rules, defined: &defined, calls: Calls::default() };
        walk.calls.is_impure = rules.opaque.contains(&of);
        defined.get(&of).into_iter().flatten().for_each(|clause| walk.clause(clause));
        open.extend(walk.calls.rules.iter().map(|it| it.0.clone()));
        graph.insert(of, walk.calls);
    }
    graph
}

/// Returns the name and the arguments of a goal.
fn callable(term: &Term) -> Option<(&str, &[Term])> {
    Some((term.predicate()?.0, arguments(term)))
}

/// Returns the predicate to which a clause or a grammar rule belongs.
pub(crate) fn defined_by(clause: &Term) -> Option<Indicator> {
    let (mut head, mut added) = (clause, 0);
    loop {
        (head, added) = match callable(head)? {
            (":-", [head, _]) | (":", [_, head]) => (head, added),
            ("-->", [head, _]) => (head, 2),
            (",", [head, _]) if added > 0 => (head, added),
            (name, given) => return Some(Indicator::new(name, given.len() as u32 + added)),
        };
    }
}

/// Whether a term holds a function whose value changes by itself. Any term may end up in an arithmetic expression.
pub(super) fn is_volatile(term: &Term) -> bool {
    let mut open = vec![term];
    while let Some(term) = open.pop() {
        if term.predicate().is_some_and(|it| VOLATILE.contains(&it)) {
            return true;
        }
        open.extend(term.parts());
    }
    false
}

/// The same for an encoded term, which is decoded only if it has a part of such a name.
pub(super) fn is_volatile_encoded(bytes: &[u8]) -> bool {
    bytes.windows(4).any(|part| matches!(part, b"rand" | b"utim" | b"ltim"))
        && Term::decode(bytes).is_ok_and(|term| is_volatile(&term))
}

/// Whether a body has a cut that removes the alternatives of the goals before it.
fn cuts(body: &Term) -> bool {
    match callable(body) {
        Some(("!", [])) => true,
        Some(("," | ";" | "|" | "->" | "*->" | ":" | "{}", parts)) => parts.iter().any(cuts),
        _ => false,
    }
}

/// Collects the calls of one predicate.
struct Walk<'a> {
    rules: &'a Rules<'a>,
    defined: &'a BTreeMap<Indicator, Vec<&'a Term>>,
    calls: Calls,
}

impl Walk<'_> {
    fn clause(&mut self, clause: &Term) {
        self.calls.is_impure |= is_volatile(clause);
        match callable(clause) {
            Some((":", [_, clause])) => self.clause(clause),
            Some((":-", [_, body])) => self.goal(body, 0, Use::Monotone),
            Some(("-->", [_, body])) => self.grammar(body, Use::Monotone),
            _ => {}
        }
    }

    /// Visits the parts of a control construct. Returns false for any other term.
    fn control(&mut self, body: &Term, how: Use, visit: fn(&mut Self, &Term, Use)) -> bool {
        let (first, first_use, second) = match callable(body) {
            Some((",", [first, second])) if !cuts(second) => (first, how, second),
            Some((";" | "|", [first, second])) => (first, how, second),
            Some(("," | "->" | "*->", [first, second])) => (first, how.max(Use::Other), second),
            _ => return false,
        };
        visit(self, first, first_use);
        visit(self, second, how);
        true
    }

    fn grammar(&mut self, body: &Term, how: Use) {
        if matches!(body, Term::List(_) | Term::String(_)) || self.control(body, how, Self::grammar)
        {
            return;
        }
        match callable(body) {
            Some(("!", [])) => {}
            Some(("{}", [goal])) => self.goal(goal, 0, how),
            Some(("\\+", [body])) => self.grammar(body, how.max(Use::Other)),
            _ => self.goal(body, 2, how),
        }
    }

    /// Visits a goal that is called with `added` further arguments.
    fn goal(&mut self, goal: &Term, added: usize, how: Use) {
        if added == 0 && self.control(goal, how, |walk, goal, how| walk.goal(goal, 0, how)) {
            return;
        }
        let Some((name, given)) = callable(goal) else {
            self.calls.is_impure = true;
            return;
        };
        let of = Indicator::new(name, (given.len() + added) as u32);
        let (is_rule, is_fact) = (self.defined.contains_key(&of), self.rules.facts.contains(&of));
        self.calls.rules.extend(is_rule.then(|| (of.clone(), how)));
        self.calls.facts.extend(is_fact.then(|| of.clone()));
        let is_known = self.built_in(&of, given, added, how);
        self.calls.is_impure |=
            self.rules.opaque.contains(&of) || !(is_rule || is_fact || is_known);
    }

    /// Visits what a pure built-in or library predicate calls. Returns false for any other predicate.
    fn built_in(&mut self, of: &Indicator, given: &[Term], added: usize, how: Use) -> bool {
        match (&*of.name, given, added) {
            ("call", [closure, more @ ..], _) => self.goal(closure, more.len() + added, how),
            ("^", [_, goal], 0) => self.goal(goal, 0, how),
            ("phrase", [body, ..], _) if of.arity <= 3 => self.grammar(body, how),
            ("tnot", [goal], 0) => self.goal(goal, 0, Use::WellFounded),
            // The module may be a library, whose predicate has the name of one of the program's.
            (":", [Term::Atom(_), goal], _) => {
                self.goal(goal, added, how);
                let of = |(name, arity)| Indicator::new(name, (arity + added) as u32);
                return goal.predicate().is_some_and(|it| KNOWN.contains_key(&of(it)));
            }
            (">>", [Term::List(parameters), body], _) if parameters.len() <= added => {
                self.goal(body, added - parameters.len(), how);
            }
            // Any other catcher could take the exception by which a limit ends the goal.
            ("catch", [goal, catcher, recovery], 0)
                if catcher.predicate() == Some(("error", 2)) =>
            {
                self.goal(goal, 0, how.max(Use::Other));
                self.goal(recovery, 0, how);
            }
            // A field of a dict. Other second arguments may be functions.
            (".", [_, Term::Atom(_), _], 0) => {}
            _ => {
                let Some(called) = KNOWN.get(of) else { return false };
                for (place, added) in called {
                    let Some(closure) = given.get(*place) else { return false };
                    self.goal(closure, *added, how.max(Use::Other));
                }
            }
        }
        true
    }
}

/// Returns the predicates of a list of `Name/Arity`.
pub(crate) fn predicates(list: &Term) -> BTreeSet<Indicator> {
    let predicate = |it: &Term| match arguments(it) {
        [name, arity] => crate::terms::arguments::predicate(name, arity).ok(),
        _ => None,
    };
    items(list).iter().filter_map(predicate).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_term::text::{Dialect, read};

    /// Returns what is found of the tabled `t/1`, beside the tabled `u/1`, the fact `f/1` and the dynamic `last/2`.
    fn analysed(program: &str) -> Option<PureTable> {
        let clauses: Vec<_> =
            program.split(". ").map(|it| read(it, Dialect::Scryer).unwrap()).collect();
        let rules = Rules {
            clauses: clauses.iter().collect(),
            tabled: ["t", "u"].map(|name| Indicator::new(name, 1)).into(),
            opaque: [Indicator::new("last", 2)].into(),
            facts: [Indicator::new("f", 1)].into(),
        };
        Purity::of(&rules).tables.get(&Indicator::new("t", 1)).copied()
    }

    #[test]
    fn only_what_is_known_to_be_pure_is() {
        for pure in [
            "t(X) :- f(X), \\+ h(X). h(1)",
            "t(X) :- setof(Y, Z^(f(Y), u(Z)), L), maplist(h(1), L, X). h(A, B, C) :- C is A+B",
            "t(X) :- phrase(g, X). g --> [a], { f(_) }, g ; []",
            "t(X) :- catch(lists:member(X, [1]), error(_, _), fail), tnot(u(X))",
        ] {
            assert!(analysed(pure).is_some(), "{pure}");
        }
        for impure in [
            "t(X) :- u(X). u(X) :- h(X). h(X) :- caller(X)",
            "t(X) :- f(G), call(G, X)",
            "t(X) :- f(G), findall(X, G, _)",
            "t(X) :- last([1], X)",
            "t(X) :- h(E), X is E. h(random(9))",
            "t(X) :- catch(f(X), _, fail)",
            "t(X) :- random:maybe, f(X). maybe",
            "t(X) :- phrase(g, X). g --> { get_time(_) }",
            "t(X) :- u(X). u(X) :- f(X), tnot(u(X))",
        ] {
            assert_eq!(analysed(impure), None, "{impure}");
        }
    }

    #[test]
    fn only_a_recursion_that_is_not_monotone_depends_on_the_order() {
        for (program, depends) in [
            ("t(X) :- f(X), !, u(X). u(X) :- t(X)", false),
            ("t(X) :- \\+ u(X). u(X) :- u(X)", false),
            ("t(X) :- u(X), !. u(X) :- t(X)", true),
            ("t(X) :- h(X). h(X) :- findall(Y, t(Y), X)", true),
        ] {
            assert_eq!(analysed(program).unwrap().depends_on_order, depends, "{program}");
        }
    }
}
