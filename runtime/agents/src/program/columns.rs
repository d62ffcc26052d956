//! The migrations that follow from a program's columns: from those that its agent has declared last to those that it has.

use super::definition::Definition;
use std::collections::BTreeSet;
use synod_core::kb::{Indicator, Kb};
use synod_core::migration::{Migration, all_applied, applied, is_same_agent};
use synod_json::{Column, Record, Relation};
use synod_prolog::invariant::relation::{among, in_space, predicate};
use synod_term::Term;

/// The typed declarations of a program.
#[derive(Clone, Debug, Default)]
pub(crate) struct Columns {
    /// The agent whose program it is, or is to become.
    pub(crate) agent: String,
    pub(crate) relations: Vec<Relation>,
    /// Whether it may remove columns. Only for a deployment or a rebuild is that known to be meant: a file on some node may
    /// just be an old one.
    pub(crate) may_remove: bool,
}

impl Columns {
    /// Takes them from the invariants that an engine has reported.
    pub(crate) fn of(agent: &Definition, invariants: &[Vec<u8>], is_deployed: bool) -> Self {
        let rebuilt = agent.options.rebuild.as_ref().map(|it| &it.agent);
        Self {
            agent: rebuilt.unwrap_or(&agent.name).clone(),
            relations: among(invariants),
            may_remove: is_deployed || rebuilt.is_some(),
        }
    }

    /// Returns the migrations that are due for the columns, or why the facts do not fit them. `written` are the program's own,
    /// and `declared` all its predicates.
    pub(super) fn due(
        &self,
        kb: &Kb,
        written: &[Migration],
        declared: &BTreeSet<Indicator>,
    ) -> Result<Vec<Migration>, String> {
        let stored = if self.relations.is_empty() { Vec::new() } else { in_space(kb) };
        let has_facts = |of: &Indicator| kb.predicate(of).is_some_and(|it| !it.is_empty());
        let is_migrated = |of: &Indicator| {
            let is_due = |it: &Migration| !applied(kb, of).iter().any(|(done, _)| done.is(it));
            written.iter().any(|it| it.from == *of && is_due(it))
        };
        let mut due = Vec::<Migration>::new();
        for new in &self.relations {
            let to = predicate(new);
            if has_facts(&to) && !is_migrated(&to) {
                check_order(new, stored.iter().map(|it| &it.1).filter(|it| predicate(it) == to))?;
            }
            let own = stored.iter().filter(|(agent, _)| is_same_agent(agent, &self.agent));
            let own: Vec<_> = own.map(|it| &it.1).filter(|it| it.name() == new.name()).collect();
            let is_left = |of: &Indicator| {
                !declared.contains(of) && !is_migrated(of) && due.iter().all(|it| it.from != *of)
            };
            let old = own.iter().rfind(|it| is_left(&predicate(it)));
            let Some(old) = old.filter(|_| own.iter().all(|it| predicate(it) != to)) else {
                continue;
            };
            let from = predicate(old);
            match self.rule(&old.record, &new.record) {
                Ok(rule) => {
                    let name = name(&old.record, &new.record, applied(kb, &from).len());
                    let (module, to) = (String::new(), vec![to]);
                    due.push(Migration { module, name, from, to, derived: Some(rule) });
                }
                Err(why) if has_facts(&from) => {
                    return Err(format!(
                        "the facts of {from} do not fit {to}, {why}, or convert them with \
                         `:- migration(Name, {from}, {to}).`"
                    ));
                }
                Err(_) => {}
            }
        }
        Ok(due)
    }

    /// Returns the old fact and the new one, which share a variable for each column that stays.
    fn rule(&self, old: &Record, new: &Record) -> Result<[Term; 2], String> {
        let shared = |it: &Column| {
            new.position(&it.name).and(old.position(&it.name)).map(|n| Term::Var(n as u32))
        };
        let before = old.columns.iter().map(|it| match (shared(it), it.when_missing()) {
            (Some(variable), _) => Ok(variable),
            (None, Some(unset)) if self.may_remove => Ok(unset),
            (None, Some(_)) => Err(format!(
                "which lacks the column {}: load the newer program, remove the column by `synod deploy`",
                it.name
            )),
            (None, None) => Err(format!("which lacks the required column {}: keep it", it.name)),
        });
        let after = new.columns.iter().map(|it| {
            shared(it).or_else(|| it.when_missing()).ok_or_else(|| {
                format!("whose column {} is new: make it optional, give it a default", it.name)
            })
        });
        let fact = |values: Result<Vec<Term>, String>| {
            values.map(|it| Term::Compound(new.name.as_str().into(), it).normalized())
        };
        Ok([fact(before.collect())?, fact(after.collect())?])
    }

    /// Returns a program's own migrations together with the derived ones that lead to its columns, in their order. A rebuild
    /// converts old writes by them.
    pub(crate) fn history(&self, kb: &Kb, written: &[Migration]) -> Vec<Migration> {
        let mut wanted: BTreeSet<_> = self.relations.iter().map(predicate).collect();
        let (mut all, mut rest) = (Vec::new(), written);
        for done in all_applied(kb) {
            if done.derived.is_some() {
                all.push(done);
            } else if let Some(n) = rest.iter().position(|it| it.is(&done)) {
                all.extend_from_slice(&rest[..=n]);
                rest = &rest[n + 1..];
            }
        }
        // A rebuild makes its facts anew, so columns that the old facts do not fit are no obstacle.
        for it in &self.relations {
            let one = Self { relations: vec![it.clone()], agent: self.agent.clone(), ..*self };
            all.extend(one.due(kb, written, &wanted).unwrap_or_default());
        }
        all.extend_from_slice(rest);
        all.reverse();
        all.retain(|it| {
            let is_needed = it.derived.is_none() || it.to.iter().any(|of| wanted.contains(of));
            wanted.extend(is_needed.then(|| it.from.clone()));
            is_needed
        });
        all.reverse();
        all
    }
}

/// Refuses a declaration that would take one stored column for another.
fn check_order<'a>(
    new: &Relation,
    stored: impl Iterator<Item = &'a Relation>,
) -> Result<(), String> {
    let moved = |old: &Relation| {
        let mut columns = new.record.columns.iter().enumerate();
        columns.find_map(|(n, it)| Some((it, old.record.position(&it.name).filter(|at| *at != n)?)))
    };
    // A stopped agent may still have the order from before a migration.
    match stored.map(moved).collect::<Option<Vec<_>>>().and_then(|mut all| all.pop()) {
        None => Ok(()),
        Some((column, at)) => Err(format!(
            "the facts of {of} have {} as argument {}: keep that order, or convert them with \
             `:- migration(Name, {of}, {of}).`",
            column.name,
            at + 1,
            of = predicate(new)
        )),
    }
}

/// Returns a name such as `add_due`. A column may come and go, so the name also counts the predicate's `earlier` migrations.
fn name(old: &Record, new: &Record, earlier: usize) -> String {
    let only_in = |one: &Record, other: &Record, verb: &str| -> Vec<String> {
        let own = one.columns.iter().filter(|it| other.position(&it.name).is_none());
        own.map(|it| format!("{verb}_{}", it.name)).collect()
    };
    let mut words = [only_in(new, old, "add"), only_in(old, new, "remove")].concat();
    words.extend((earlier > 0).then(|| (earlier + 1).to_string()));
    words.join("_")
}

#[cfg(test)]
mod tests;
