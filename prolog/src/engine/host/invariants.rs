//! Declaring invariants, and checking them at the end of a handler or a transaction.

use super::Host;
use super::asking::subject_keys;
use crate::engine::exit;
use crate::frame::{Ask, FromEngine};
use crate::invariant::Source;
use crate::terms::arguments::chars;
use crate::terms::errors::Ball;
use std::path::Path;
use synod_core::invariant::{Definition, MAX_INVARIANT_BYTES, MAX_INVARIANTS};
use synod_core::kb::ORDERED;
use synod_core::transaction::Savepoint;
use synod_term::Term;

impl Host {
    /// Returns what invariants and key rules have to know of the program's replicated predicates.
    pub(crate) fn source_of_facts(&self) -> Source<'static> {
        let replica = &self.facts.replica;
        let arguments = replica.predicates().flat_map(|of| (1..=of.arity).map(|n| (of.clone(), n)));
        Source {
            facts: replica.predicates().cloned().collect(),
            ordered: arguments.filter(|(of, n)| replica.has_key(of, ORDERED + n)).collect(),
            ..Source::default()
        }
    }

    /// Adds an invariant of the program, or returns why it cannot be checked.
    pub(crate) fn declare_invariant(
        &mut self,
        source: &Source<'_>,
        name: &Term,
        goal: &Term,
    ) -> Result<(), String> {
        self.add_invariant(&source.define(name, goal)?)
    }

    pub(super) fn add_invariant(&mut self, invariant: &Definition) -> Result<(), String> {
        let fact = invariant.fact("").map_err(|why| format!("with its rules it is {why}"))?;
        let own = &mut self.facts.invariants.own;
        own.extend(Some(fact).filter(|fact| !own.contains(fact)));
        if own.len() > MAX_INVARIANTS
            || own.iter().map(|it| it.len()).sum::<usize>() > MAX_INVARIANT_BYTES
        {
            return Err(format!(
                "a program has at most {MAX_INVARIANTS} invariants, of {MAX_INVARIANT_BYTES} bytes with their rules"
            ));
        }
        self.facts.invariants.is_current = false;
        Ok(())
    }

    /// Fails if the writes since a point break an invariant. All that is proposed has to pass here.
    pub(super) fn check_invariants(&mut self, since: Savepoint) -> Result<(), Ball> {
        if !self.facts.invariants.is_current && !self.facts.is_read_only() {
            let replaced =
                self.batch.is_fixed.then(|| self.agent().split('@').take(1).collect::<String>());
            self.facts.invariants.renew(&self.facts.replica, replaced.as_deref());
            if let Err(why) = self.fetch_guarded() {
                // It is not the handler's fault. The next engine begins with these facts.
                exit::fail(
                    exit::SETUP,
                    &format!("the facts for a new invariant are missing: {why}"),
                );
            }
        }
        let checked = if self.is_part_of_past_writes() { Ok(()) } else { self.facts.check(since) };
        checked.inspect_err(|it| {
            self.run.test_violation = self.run.recorded.as_ref().map(|_| it.clone())
        })
    }

    /// Adds to the replica what new invariants read and the program does not declare.
    fn fetch_guarded(&mut self) -> Result<(), Ball> {
        let new = self.facts.replica.want(self.facts.invariants.read.iter().cloned());
        if new.is_empty() {
            return Ok(());
        }
        // This time is not the program's.
        self.watchdog.stop_timer();
        let base = chars(&self.ask(Ask::AsOf { index: self.facts.replica.version() })?);
        let (link, replica) = (&mut self.link, &mut self.facts.replica);
        replica.add(Path::new(&base), new, &mut |ids| subject_keys(link, ids))?;
        link.send(&FromEngine::Wants { predicates: replica.wanted() });
        self.watchdog.start_timer();
        Ok(())
    }

    /// Ends a nested transaction. The outermost one in a test stands for a handler, or for that of a client.
    pub(super) fn keep_nested(&mut self, number: usize) -> Result<(), Ball> {
        if let Some(since) = self.run.tested_since(number) {
            let checked = self.check_invariants(since);
            checked.inspect_err(|_| self.run.roll_back_nested(&mut self.facts, number))?;
        }
        self.run.keep_nested(number);
        Ok(())
    }

    /// Fails if what a test has written outside of its transactions breaks an invariant.
    pub(super) fn check_test_writes(&mut self) -> Result<(), Ball> {
        if self.run.is_in_test_body() {
            self.check_invariants(self.run.test_checked)?;
            self.accept_test_writes();
        }
        Ok(())
    }

    /// Exempts the writes so far from that check.
    pub(super) fn accept_test_writes(&mut self) {
        if self.run.is_in_test_body() {
            self.run.test_checked = self.facts.savepoint();
        }
    }
}
