//! Declaring invariants, and checking them at the end of a handler or a transaction.

use super::asking::{self, subject_keys};
use super::{Host, role};
use crate::engine::exit;
use crate::engine::facts::Facts;
use crate::engine::invariants::Invariants;
use crate::engine::link::Link;
use crate::engine::run::RunState;
use crate::engine::watchdog::Watchdog;
use crate::frame::{Ask, FromEngine};
use crate::invariant::Source;
use crate::terms::arguments::chars;
use crate::terms::errors::Ball;
use std::path::Path;
use synod_core::invariant::{Definition, MAX_INVARIANT_BYTES, MAX_INVARIANTS};
use synod_core::kb::ORDERED;
use synod_core::transaction::Savepoint;

impl Invariants {
    pub(super) fn add(&mut self, invariant: &Definition) -> Result<(), String> {
        let fact = invariant.fact("").map_err(|why| format!("with its rules it is {why}"))?;
        let own = &mut self.own;
        own.extend(Some(fact).filter(|fact| !own.contains(fact)));
        if own.len() > MAX_INVARIANTS
            || own.iter().map(|it| it.len()).sum::<usize>() > MAX_INVARIANT_BYTES
        {
            return Err(format!(
                "a program has at most {MAX_INVARIANTS} invariants, of {MAX_INVARIANT_BYTES} bytes with their rules"
            ));
        }
        self.is_current = false;
        Ok(())
    }
}

impl RunState {
    /// Exempts the writes so far from [`check_test_writes`].
    pub(super) fn accept_test_writes(&mut self, facts: &Facts) {
        if self.is_in_test_body() {
            self.test_checked = facts.savepoint();
        }
    }
}

/// Returns what invariants and key rules have to know of the program's replicated predicates.
pub(super) fn source_of_facts(facts: &Facts) -> Source<'static> {
    let replica = &facts.replica;
    let arguments = replica.predicates().flat_map(|of| (1..=of.arity).map(|n| (of.clone(), n)));
    Source {
        facts: replica.predicates().cloned().collect(),
        ordered: arguments.filter(|(of, n)| replica.has_key(of, ORDERED + n)).collect(),
        ..Source::default()
    }
}

/// Fails if the writes since a point break an invariant. All that is proposed has to pass here.
pub(super) fn check_invariants(host: &mut Host, since: Savepoint) -> Result<(), Ball> {
    if !host.facts.invariants.is_current && !host.facts.is_read_only() {
        let replaced = host
            .batch
            .is_fixed()
            .then(|| role::agent(&host.start).split('@').take(1).collect::<String>());
        host.facts.invariants.renew(&host.facts.replica, replaced.as_deref());
        if let Err(why) = fetch_guarded(&mut host.facts, &mut host.link, &host.watchdog) {
            // It is not the handler's fault. The next engine begins with these facts.
            exit::fail(exit::SETUP, &format!("the facts for a new invariant are missing: {why}"));
        }
    }
    let checked =
        if host.batch.is_part_of_past_writes() { Ok(()) } else { host.facts.check(since) };
    checked
        .inspect_err(|it| host.run.test_violation = host.run.recorded.as_ref().map(|_| it.clone()))
}

/// Adds to the replica what new invariants read and the program does not declare.
fn fetch_guarded(facts: &mut Facts, link: &mut Link, watchdog: &Watchdog) -> Result<(), Ball> {
    let new = facts.replica.want(facts.invariants.read.iter().cloned());
    if new.is_empty() {
        return Ok(());
    }
    // This time is not the program's.
    watchdog.stop_timer();
    let base = chars(&asking::ask(link, Ask::AsOf { index: facts.replica.version() })?);
    let replica = &mut facts.replica;
    replica.add(Path::new(&base), new, &mut |ids| subject_keys(link, ids))?;
    link.send(&FromEngine::Wants { predicates: replica.wanted() });
    watchdog.start_timer();
    Ok(())
}

/// Ends a nested transaction. The outermost one in a test stands for a handler, or for that of a client.
pub(super) fn keep_nested(host: &mut Host, number: usize) -> Result<(), Ball> {
    if let Some(since) = host.run.tested_since(number) {
        let checked = check_invariants(host, since);
        checked.inspect_err(|_| host.run.roll_back_nested(&mut host.facts, number))?;
    }
    host.run.keep_nested(number);
    Ok(())
}

/// Fails if what a test has written outside of its transactions breaks an invariant.
pub(super) fn check_test_writes(host: &mut Host) -> Result<(), Ball> {
    if host.run.is_in_test_body() {
        check_invariants(host, host.run.test_checked)?;
        host.run.accept_test_writes(&host.facts);
    }
    Ok(())
}
