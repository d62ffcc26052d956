//! The solver as Scryer's evaluator: it runs plain clauses many times as fast, and leaves all others to the machine.

use crate::engine::evaluator::{Beyond, Evaluator, Handled, World};
use synod_solver::Solver;
use synod_term::Term;

impl Evaluator for Solver {
    fn handle(&mut self, trigger: &Term, world: &mut dyn World) -> Result<Handled, Beyond> {
        self.handle(trigger, world)
    }

    fn call(&mut self, goal: &Term, values: &Term, world: &mut dyn World) -> Result<bool, Beyond> {
        self.call(goal, values, world)
    }

    fn again(&mut self, world: &mut dyn World) -> Result<bool, Beyond> {
        self.again(world)
    }

    fn is_open(&self) -> bool {
        self.is_open()
    }

    fn limit(&mut self, max_steps: Option<u64>) {
        self.limit(max_steps);
    }

    fn answer(&self) -> Result<Term, Beyond> {
        self.answer()
    }

    fn end(&mut self, world: &mut dyn World) {
        self.end(world);
    }

    fn count(&self) -> u64 {
        self.count()
    }
}

#[cfg(test)]
mod tests {
    use synod_solver::LIBRARY;

    #[test]
    fn the_clauses_that_call_the_host_are_those_of_the_library() {
        let own = &LIBRARY[LIBRARY.find("event_time(").unwrap()..];
        own.split_inclusive(".\n")
            .for_each(|it| assert!(crate::library::SYNOD.contains(it), "{it}"));
    }
}
