//! The migrations that follow from a program's columns: from those that its agent has declared last to those that it has.

use super::definition::Definition;
use super::notes::former_columns;
use std::collections::BTreeSet;
use synod_core::kb::{Indicator, Kb};
use synod_core::migration::{Migration, all_applied, applied, is_same_agent, within};
use synod_core::subject::Declared;
use synod_json::{Column, Difference, Record as RecordType, Relation};
use synod_prolog::invariant::relation::{among, in_space, predicate};
use synod_term::Term;

/// The typed declarations of a program.
#[derive(Clone, Debug, Default)]
pub struct Columns {
    /// The agent whose program it is, or is to become.
    pub(crate) agent: String,
    /// The declarations, one for each predicate.
    pub relations: Vec<Relation>,
    /// Whether it may remove columns. Only for a deployment or a rebuild is that known to be meant: a file on some node may
    /// just be an old one.
    pub may_remove: bool,
}

/// A declaration that takes over the facts of another one.
#[derive(Debug)]
pub struct Succession {
    /// The declaration under which the facts were stored.
    pub old: Relation,
    /// The declaration of the new program.
    pub new: Relation,
    /// Whether the old one is of the same agent. Only then are facts converted without a rule.
    is_own: bool,
}

impl Columns {
    /// Takes them from the invariants that an engine has reported.
    pub fn of(agent: &Definition, invariants: &[Vec<u8>], is_deployed: bool) -> Self {
        let rebuilt = agent.options.rebuild.as_ref().map(|it| &it.agent);
        Self {
            agent: rebuilt.unwrap_or(&agent.name).clone(),
            relations: among(invariants),
            may_remove: is_deployed || rebuilt.is_some(),
        }
    }

    /// Returns the declarations that change, unless a migration of the program is due for their facts. `written` are the
    /// program's migrations, and `declared` all its predicates.
    pub(super) fn successions(
        &self,
        kb: &Kb,
        written: &[Migration],
        declared: &BTreeSet<Indicator>,
    ) -> Vec<Succession> {
        let stored = if self.relations.is_empty() { Vec::new() } else { in_space(kb) };
        let is_own = |agent: &str| is_same_agent(agent, &self.agent);
        let mut all = Vec::<Succession>::new();
        for new in &self.relations {
            let namesakes = || stored.iter().filter(|it| it.1.name() == new.name());
            let own = || namesakes().filter(|it| is_own(&it.0));
            if own().any(|it| it.1.record == new.record) {
                continue;
            }
            let is_left = |of: &Indicator| {
                !declared.contains(of)
                    && !is_migrated(kb, written, of)
                    && all.iter().all(|it| predicate(&it.old) != *of)
            };
            let left = own().rfind(|it| is_left(&predicate(&it.1)));
            let left = left.filter(|_| own().all(|it| it.1.arity() != new.arity())).cloned();
            // A stopped agent may still have the declaration from before a migration.
            let in_place = namesakes().rfind(|it| it.1.arity() == new.arity()).cloned();
            // Its facts may have been written without types since, so those columns are no agent's own.
            let former = || Some((String::new(), former_columns(kb, &predicate(new))?));
            let in_place =
                in_place.or_else(former).filter(|_| !is_migrated(kb, written, &predicate(new)));
            all.extend(left.into_iter().chain(in_place).map(|(agent, old)| Succession {
                old,
                new: new.clone(),
                is_own: is_own(&agent),
            }));
        }
        all
    }

    /// Returns the migrations that are due for the columns, or why the facts do not fit them.
    pub(super) fn due(
        &self,
        kb: &Kb,
        written: &[Migration],
        declared: &BTreeSet<Indicator>,
    ) -> Result<Vec<Migration>, String> {
        let mut due = Vec::new();
        for it in self.successions(kb, written, declared) {
            let (from, to) = (predicate(&it.old), predicate(&it.new));
            let unfit = |why: String| match example(kb, &from) {
                Some(fact) => Err(format!(
                    "the facts of {from}, such as {fact}, {why}, or convert them with \
                     `:- migration(Name, {from}, {to}).`"
                )),
                None => Ok(()),
            };
            if let Some((column, at)) = it.old.record.moved_in(&it.new.record) {
                unfit(format!("have {} as argument {}: keep that order", column.name, at + 1))?;
                continue;
            }
            let Difference { added, removed, .. } = it.difference();
            // A mere order is not followed, since nothing would tell a program with the old one that it is outdated.
            let is_reshaped = !added.is_empty() || !removed.is_empty();
            if !it.is_own || !is_reshaped || from == to && example(kb, &from).is_none() {
                continue;
            }
            match self.migration(kb, &it) {
                Ok(migration) => due.extend(migration),
                Err(why) => unfit(format!("do not fit {to}, {why}"))?,
            }
        }
        Ok(due)
    }

    fn migration(&self, kb: &Kb, it: &Succession) -> Result<Option<Migration>, String> {
        let (from, to) = (predicate(&it.old), vec![predicate(&it.new)]);
        let rule = self.rule(&it.old.record, &it.new.record, "").map_err(Unfit::text)?;
        let name = name(&it.difference(), applied(kb, &from).len());
        let is_needed = rule[0] != rule[1];
        Ok(is_needed.then(|| Migration {
            module: String::new(),
            name,
            from,
            to,
            derived: Some(rule),
        }))
    }

    /// Returns the old value and the new one, which share a variable for each column that stays. `path` leads to the record type.
    fn rule(&self, old: &RecordType, new: &RecordType, path: &str) -> Result<[Term; 2], Unfit> {
        let (sources, path_of) = (old.sources_of(new), |it: &Column| format!("{path}{}", it.name));
        let before = old.columns.iter().enumerate().map(|(n, it)| match it.when_missing() {
            _ if sources.contains(&Some(n)) => Ok(Term::Var(n as u32)),
            Some(unset) if self.may_remove => Ok(unset),
            Some(_) => Err(Unfit::Outdated(path_of(it))),
            None => Err(Unfit::Lacks(path_of(it))),
        });
        let after = new.columns.iter().zip(&sources).map(|(it, source)| {
            let Some(n) = *source else {
                return it.when_missing().ok_or_else(|| Unfit::Needs(path_of(it)));
            };
            let (value, record_types) =
                (Term::Var(n as u32), old.columns[n].kind.record().zip(it.kind.record()));
            let record_types = record_types.filter(|(old, new)| old.name == new.name);
            match record_types.map(|(old, new)| self.rule(old, new, &(path_of(it) + "."))) {
                Some(Ok(rule)) if rule[0] != rule[1] => Ok(within(value, rule)),
                Some(Err(why @ Unfit::Outdated(_))) => Err(why),
                // No fact may have a value of such a record type. The check of types names any that has.
                _ => Ok(value),
            }
        });
        let value = |values: Result<Vec<Term>, Unfit>| {
            values.map(|it| Term::Compound(new.name.as_str().into(), it).normalized())
        };
        Ok([value(before.collect())?, value(after.collect())?])
    }

    /// Returns the declarations that a rebuild changes, each with what converts the writes that it carries over. It makes its
    /// other facts anew, so columns that the old facts do not fit are no obstacle.
    pub fn of_rebuild(
        &self,
        kb: &Kb,
        written: &[Migration],
    ) -> Vec<(Succession, Option<Migration>)> {
        let declared = self.relations.iter().map(predicate).collect();
        let own = self.successions(kb, written, &declared).into_iter().filter(|it| it.is_own);
        own.map(|it| (self.migration(kb, &it).ok().flatten(), it))
            .map(|(by, it)| (it, by))
            .collect()
    }

    /// Returns a program's own migrations together with the derived ones that lead to its columns, in their order. A rebuild
    /// converts old writes by them.
    pub fn history(&self, kb: &Kb, written: &[Migration]) -> Vec<Migration> {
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
        all.extend(self.of_rebuild(kb, written).into_iter().filter_map(|it| it.1));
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

impl Succession {
    /// Returns how the columns have changed.
    pub fn difference(&self) -> Difference {
        Difference::of(&self.old.record, &self.new.record)
    }

    /// Returns a sentence for each column that keeps its values under another name. That may be meant as another column.
    pub fn renames(&self) -> Vec<String> {
        let of = predicate(&self.new);
        let sentence = |(old, new): (String, String)| {
            format!("{old} of {of} is renamed to {new}, and keeps its values")
        };
        self.difference().renamed.into_iter().map(sentence).collect()
    }

    /// Returns why a fact would mean something else afterwards, if it would. `shown` names the fact, unless it is sealed.
    pub fn misreading(
        &self,
        due: &[Migration],
        fact: &Term,
        shown: Option<&Term>,
    ) -> Option<String> {
        let (from, to) = (predicate(&self.old), predicate(&self.new));
        let converted = match due.iter().find(|it| it.from == from && it.derived.is_some()) {
            // A value that would be lost stops the migration.
            Some(migration) => Some(migration.convert(fact)?),
            None => None,
        };
        let after = converted.as_ref().unwrap_or(fact);
        let found = self.old.record.misread(&self.new.record, fact, after)?;
        let (path, before, after) = (found.path, found.before, found.after);
        let what = match shown.map(Term::to_string) {
            Some(fact) => {
                format!("{path} of {fact:.400} is {before:.100}, and would be {after:.100}")
            }
            None => format!("{path} of an encrypted fact of {from} would have another value"),
        };
        Some(format!(
            "{what}: keep its type and place, or convert the facts with `:- migration(Name, {from}, {to}).`"
        ))
    }
}

/// The path of a column for which no rule follows.
enum Unfit {
    /// It is gone from a program that may be an old one.
    Outdated(String),
    /// It is gone, and was required.
    Lacks(String),
    /// It is new, and required.
    Needs(String),
}

impl Unfit {
    fn text(self) -> String {
        match self {
            Self::Outdated(column) => format!(
                "which lacks the column {column}: load the newer program, remove the column by `synod deploy`"
            ),
            Self::Lacks(column) => format!("which lacks the required column {column}: keep it"),
            Self::Needs(column) => {
                format!("whose column {column} is new: make it optional, give it a default")
            }
        }
    }
}

fn is_migrated(kb: &Kb, written: &[Migration], of: &Indicator) -> bool {
    let is_due = |it: &Migration| !applied(kb, of).iter().any(|(done, _)| done.is(it));
    written.iter().any(|it| it.from == *of && is_due(it))
}

/// Names a fact of a predicate. A message goes where `synod forget` does not reach, so it shows no encrypted one.
fn example(kb: &Kb, of: &Indicator) -> Option<String> {
    let (_, fact) = kb.predicate(of)?.facts_after(None).next()?;
    let shown =
        Term::decode_spelled(&fact.bytes).ok().filter(|_| Declared::of(kb).arguments(of).is_none());
    let by_index = || format!("that from index {}", fact.id.index);
    Some(shown.map_or_else(by_index, |it| format!("{:.400}", it.to_string())))
}

/// Returns a name such as `add_due`. A column may come and go, so the name also counts the predicate's `earlier` migrations.
fn name(difference: &Difference, earlier: usize) -> String {
    let verbs = [("add", &difference.added), ("remove", &difference.removed)];
    let words =
        verbs.iter().flat_map(|(verb, all)| all.iter().map(move |it| format!("{verb}_{it}")));
    let mut words: Vec<_> = words.map(|it| it.replace('.', "_")).collect();
    words.extend(words.is_empty().then(|| "reorder".to_owned()));
    words.extend((earlier > 0).then(|| (earlier + 1).to_string()));
    words.join("_")
}

#[cfg(test)]
mod generated_tests;
#[cfg(test)]
mod tests;
