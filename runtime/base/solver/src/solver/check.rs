//! The solver for invariants and key rules. No machine can take over here, so it says why it has no result.

use super::Solver;
use crate::compile;
use crate::dialect::Dialect;
use crate::link::{LISTS, Library, Module, Setting};
use crate::run::Run;
use crate::source::read_clauses;
use crate::stop::Beyond;
use crate::store::{Cell, Reason};
use crate::world::World;
use std::collections::BTreeSet;
use std::sync::LazyLock;
use synod_term::Term;

/// After so many instructions, the memory of a goal is given back.
const MANY_STEPS: u64 = 10_000;

static COMMON: LazyLock<Vec<Term>> =
    LazyLock::new(|| read_clauses(include_str!("check/library.pl")).0);
static OF_SWI: LazyLock<Vec<Term>> = LazyLock::new(|| read_clauses(include_str!("check/swi.pl")).0);

/// What checks may call, beside control constructs: what they take from the solver as it is, and what `check/library.pl` has.
const SHARED: &str = "true/0 fail/0 false/0 =/2 \\=/2 ==/2 \\==/2 @</2 @>/2 @=</2 @>=/2 is/2 =:=/2 =\\=/2 </2 >/2 =</2 >=/2 \
    var/1 nonvar/1 atom/1 atomic/1 compound/1 callable/1 number/1 integer/1 float/1 ground/1 once/1 forall/2 \
    append/3 member/2 reverse/2 maplist/2 maplist/3 foldl/4";
const OWN: &str = "dif/2 compare/3 is_list/1 =../2 functor/3 arg/3 atom_chars/2 atom_length/2 length/2 memberchk/2 select/3 last/2 \
    nth0/3 nth1/3 sort/2 msort/2 between/3 sum_list/2 sumlist/2 list_max/2 list_min/2 max_list/2 min_list/2 aggregate_all/3";
/// Those of them that Synod 0.3 lacks, and those that only SWI-Prolog has.
const RANGES: &str = "count_facts/2 ascending/2 ascending/3 descending/2 descending/3";
const STRINGS: &str = "string/1 string_length/2";

/// The name of `'$is_new'(Values)`, which has the world answer `is_new(Values)`, and holds if that is `true`.
pub const IS_NEW: &str = "$is_new";

fn own(dialect: Dialect) -> impl Iterator<Item = (&'static str, u32)> {
    indicators(match dialect {
        Dialect::Legacy => &[OWN],
        Dialect::Scryer | Dialect::ScryerSwi => &[OWN, RANGES],
        Dialect::Swi => &[OWN, RANGES, STRINGS],
    })
}

fn indicators(lists: &'static [&'static str]) -> impl Iterator<Item = (&'static str, u32)> {
    let all = lists.iter().flat_map(|list| list.split(' '));
    all.filter_map(|it| it.rsplit_once('/')).filter_map(|(name, n)| Some((name, n.parse().ok()?)))
}

/// Whether a check may call a predicate that its program does not define.
pub fn is_provided(dialect: Dialect, name: &str, arity: u32) -> bool {
    indicators(&[SHARED]).chain(own(dialect)).any(|it| it == (name, arity))
}

/// Returns the clauses of each library that other clauses can reach, since an engine may have a thousand checks. All goals of a
/// check are written out in its clauses, so their names tell.
fn needed<const N: usize>(clauses: &[Term], libraries: [&[Term]; N]) -> [Vec<Term>; N] {
    let is_for =
        |clause: &Term, name: &str| compile::predicate(clause).is_some_and(|it| it.0 == name);
    let (mut names, mut pending) = (BTreeSet::new(), Vec::from_iter(clauses));
    while let Some(term) = pending.pop() {
        pending.extend(term.parts());
        let Some((name, _)) = term.predicate() else { continue };
        // A closure may become a control construct or a comparison, which the solver interprets.
        for name in [name].into_iter().chain((name == "call").then_some("$called")) {
            if names.insert(name) {
                pending.extend(libraries.into_iter().flatten().filter(|it| is_for(it, name)));
            }
        }
    }
    let is_named =
        |clause: &&Term| compile::predicate(clause).is_some_and(|it| names.contains(it.0));
    libraries.map(|library| library.iter().filter(is_named).cloned().collect())
}

/// Solves goals with the clauses of an invariant or a key rule. Its errors are formal terms, such as `instantiation_error`.
///
/// For ranges and counts, its [`World`] answers these requests:
///
/// | request | answer |
/// |---|---|
/// | `count(Fact)` | their number, or an atom if the facts have to be unified one by one |
/// | `range(Fact, Argument, Direction, Bounds, Limit)`, where a bound is `Test-Value`, and no limit is -1 | a number for it |
/// | `next(Range)` | `[Fact]`, or `[]` at the end or the limit |
/// | `taken(Range)` | any; the last fact counts towards the limit |
#[derive(Debug)]
pub struct Check {
    solver: Solver,
    goal: Option<Cell>,
    /// The instructions, and the work on terms, that goals may still take.
    left: (u64, u64),
}

impl Check {
    /// Compiles clauses, which call the replicated predicates `facts`. Fails with a text for their author.
    pub fn new<'a>(
        dialect: Dialect,
        clauses: &[Term],
        facts: impl Iterator<Item = (&'a str, u32)>,
    ) -> Result<Self, String> {
        let name = match dialect {
            Dialect::Scryer => "scryer",
            Dialect::ScryerSwi => "scryer_swi",
            Dialect::Swi => "swi",
            Dialect::Legacy => "legacy",
        };
        let system = [Term::structure("dialect", [Term::atom(name)])];
        let [lists, common, of_swi] = needed(clauses, [&LISTS, &COMMON, &OF_SWI]);
        let libraries = [("system", &system[..]), ("checks", &common), ("swi_types", &of_swi)];
        let libraries =
            libraries.map(|(name, clauses)| Library { name, clauses, imports: None }).into();
        let imports = own(dialect).chain([(IS_NEW, 1)]).map(|(name, n)| (name, n, "checks"));
        let types = ["atom", "callable"].map(|name| (name, 1, "swi_types"));
        let imports =
            imports.chain(types.into_iter().filter(|_| dialect == Dialect::Swi)).collect();
        let module = Module { clauses, facts: facts.collect(), imports, ..Module::default() };
        let setting = Setting { dialect, libraries, has_library: true, ..Setting::default() };
        let mut solver = Solver::with_lists(&[module], &setting, &lists);
        solver.run.store.is_check = true;
        match solver.program.predicates.iter().any(|it| it.is_opaque) {
            true => {
                Err("it has a clause with too many goals or variables: divide it into rules".into())
            }
            false => Ok(Self { solver, goal: None, left: (0, 0) }),
        }
    }

    /// Sets the steps that all goals from now on may take together.
    pub fn allow(&mut self, steps: u64) {
        self.end();
        self.left = (steps, steps);
    }

    /// Looks for the first solution of a compound that one of the clauses is for.
    pub fn first(&mut self, goal: &Term, world: &mut dyn World) -> Result<bool, Term> {
        self.end();
        let Solver { program, run, .. } = &mut self.solver;
        (run.max_steps, run.store.max_work) = (Some(self.left.0), Some(self.left.1));
        self.goal = run.store.import(goal, &mut Vec::new()).ok();
        let found = self.goal.ok_or(Beyond).and_then(|goal| run.first(program, world, goal));
        found.map_err(|Beyond| self.why())
    }

    /// Looks for another one.
    pub fn again(&mut self, world: &mut dyn World) -> Result<bool, Term> {
        self.solver.run.again(&self.solver.program, world).map_err(|Beyond| self.why())
    }

    /// Returns the goal's first argument, as it is in the solution or was at the error. `None` if it is too large.
    pub fn answer(&self) -> Option<Term> {
        let store = &self.solver.run.store;
        let Some(Cell::Compound(at)) = self.goal else { return None };
        store.export(store.at(at + 1)).ok()
    }

    /// Frees what the last goal has left.
    pub fn end(&mut self) {
        let run = &mut self.solver.run;
        let (steps, work) = (run.steps, run.store.work.get());
        self.left = (self.left.0.saturating_sub(steps), self.left.1.saturating_sub(work));
        if steps > MANY_STEPS {
            let store = std::mem::take(&mut run.store);
            *run = Run::default();
            run.store = store;
        }
        run.clear();
        self.goal = None;
    }

    fn why(&mut self) -> Term {
        let (run, named) =
            (&mut self.solver.run, |name, what| Term::structure(name, [Term::atom(what)]));
        if let Some(formal) = run.thrown().and_then(|(ball, _)| ball.parts().next().cloned()) {
            return formal;
        }
        match run.store.reason.get().or(run.is_spent().then_some(Reason::Steps)) {
            Some(Reason::Steps) => named("resource_error", "invariant_steps"),
            Some(Reason::Memory) => named("resource_error", "invariant_memory"),
            Some(Reason::Depth) => named("resource_error", "term_depth"),
            Some(Reason::Integer) => named("evaluation_error", "int_overflow"),
            Some(Reason::Uncertain(what)) => named("undecidable", what),
            None => {
                let culprit =
                    run.culprit(&self.solver.program).map_or(Term::atom("call"), |(name, n)| {
                        Term::structure("/", [Term::atom(run.store.name(name)), Term::integer(n)])
                    });
                Term::structure("undecidable", [culprit])
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_library_can_be_read_and_has_what_is_provided() {
        for text in [include_str!("check/library.pl"), include_str!("check/swi.pl")] {
            assert_eq!(read_clauses(text).1, [""; 0]);
        }
        for wanted in own(Dialect::Swi) {
            assert!(COMMON.iter().any(|it| compile::predicate(it) == Some(wanted)), "{wanted:?}");
        }
    }
}
