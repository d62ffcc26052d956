//! Whether a program fits the shape of a space's facts: which of its migrations are due, which it has missed, and which
//! facts it leaves behind.

use super::columns::{Columns, Succession};
use super::{Loaded, notes};
use std::collections::BTreeSet;
use synod_api::{Code, ErrorBody, error};
use synod_core::agenda::WORKFLOW_FACTS;
use synod_core::apply::State;
use synod_core::kb::{Indicator, Kb};
use synod_core::migration::{Migration, all_applied, applied, is_same_agent};
use synod_prolog::invariant::relation::predicate;
use synod_prolog::lint::digests::Defined;
use synod_space::Space;
use synod_store::past::is_bookkeeping;
use synod_term::Term;

/// What a program says of its facts.
#[derive(Clone)]
pub struct Shapes {
    declared: BTreeSet<Indicator>,
    migrations: Vec<Migration>,
    rules: Vec<Vec<Defined>>,
    columns: Columns,
}

/// Returns the migrations that a space still has to apply for a program. The error is why it cannot run there.
pub async fn due(space: &Space, loaded: &Loaded) -> Result<Vec<Migration>, ErrorBody> {
    let shapes = Shapes::of(loaded);
    let look = space.read_state(move |state| shapes.due(state.kb()));
    look.await.ok_or_else(synod_api::stopping)?.map_err(|why| error(Code::Refused, why))
}

/// Refuses a program that is claimed, and whose facts have got other columns since. It would go on without a further claim,
/// which alone migrates them.
pub async fn check_claimed(space: &Space, loaded: &Loaded) -> Result<(), ErrorBody> {
    let (shapes, program) = (Shapes::of(loaded), loaded.program);
    let look = space.read_state(move |state| {
        let own = state.agents().iter().filter(|(name, it)| {
            is_same_agent(name, &shapes.columns.agent)
                && it.program == program
                && it.holder.is_some()
        });
        let claimed: Vec<_> =
            own.flat_map(|(_, it)| &it.declared).map(|it| &it.predicate).collect();
        let due = shapes.due(state.kb())?;
        match due
            .iter()
            .find(|it| it.derived.is_some() && it.to.iter().any(|of| claimed.contains(&of)))
        {
            Some(it) => Err(outdated(&it.from)),
            None => Ok(()),
        }
    });
    look.await.ok_or_else(synod_api::stopping)?.map_err(|why| error(Code::Refused, why))
}

fn outdated(now: &Indicator) -> String {
    format!(
        "the facts have been migrated to {now}, and this program has their earlier columns: load the \
         program that declares {now}"
    )
}

impl Shapes {
    /// Takes what a loaded program says of the shape of its facts.
    pub fn of(loaded: &Loaded) -> Self {
        let declared = loaded.declared.iter().map(|it| it.predicate.clone()).collect();
        let (migrations, rules) = (loaded.migrations.clone(), loaded.rules.clone());
        Self { declared, migrations, rules, columns: loaded.columns.clone() }
    }

    /// Returns the declarations that take over the facts of other ones.
    pub fn successions(&self, kb: &Kb) -> Vec<Succession> {
        self.columns.successions(kb, &self.migrations, &self.declared)
    }

    /// Returns a sentence for each column whose stored values get another name.
    pub fn renames(&self, kb: &Kb) -> Vec<String> {
        let has_facts =
            |it: &&Succession| kb.predicate(&predicate(&it.old)).is_some_and(|it| !it.is_empty());
        self.successions(kb).iter().filter(has_facts).flat_map(Succession::renames).collect()
    }

    fn due(&self, kb: &Kb) -> Result<Vec<Migration>, String> {
        let mut due = Vec::<Migration>::new();
        for (n, it) in self.migrations.iter().enumerate() {
            notes::check_unchanged(kb, it, self.rules.get(n).map_or(&[], Vec::as_slice))?;
            if !is_applied(kb, it) {
                due.push(it.clone());
            } else if let Some(new) =
                due.iter().find(|new| new.predicates().any(|of| *of == it.from))
            {
                return Err(format!(
                    "the migration {} comes before {}, which this space has already applied: move \
                     the new migration after the applied one, or remove it",
                    new.name, it.name
                ));
            }
        }
        let derived = self.columns.due(kb, &self.migrations, &self.declared)?;
        self.check_derived(kb, &[&derived[..], &due].concat())?;
        // Nothing else tells a program for the facts as they are from one for the facts as they were.
        for of in self.declared.iter().chain(due.iter().map(|it| &it.from)) {
            if let Some((last, index)) =
                applied(kb, of).into_iter().rfind(|it| it.0.derived.is_none())
                && !self.migrations.iter().any(|it| it.is(&last))
            {
                if let Some(new) = due.iter().find(|it| it.from == *of) {
                    return Err(format!(
                        "{of} was migrated by {old} at index {index}. If {new} is the same \
                         migration, rename it back to {old}, or it would change the facts a \
                         second time. If it is a new migration, put `{last}` before it",
                        old = last.name,
                        new = new.name
                    ));
                }
                return Err(format!(
                    "{of} was migrated at index {index}, and this program is older than the \
                     migration: load the new program on this node, or add `{last}` if this \
                     program fits the current facts"
                ));
            }
        }
        // In a new space, old migrations may still name a predicate as it was before it got further columns.
        let is_new = due.iter().all(|it| kb.predicate(&it.from).is_none_or(|it| it.is_empty()));
        let has_columns =
            |of: &Indicator| self.columns.relations.iter().any(|it| it.name() == &*of.name);
        for (n, it) in due.iter().enumerate() {
            let is_used = |of| {
                self.declared.contains(of)
                    || is_new && has_columns(of)
                    || due[n + 1..].iter().any(|it| it.from == *of)
            };
            if let Some(of) = it.to.iter().find(|of| !is_used(*of)) {
                return Err(format!(
                    "the migration {} creates facts of {of}, which nothing would read: add `:- \
                     replicated({of}).`, or a later migration from {of}",
                    it.name
                ));
            }
        }
        Ok([derived, due].concat())
    }

    /// Refuses a program that declares a predicate whose facts a derived migration has taken away, unless they have come back.
    fn check_derived(&self, kb: &Kb, due: &[Migration]) -> Result<(), String> {
        let done = all_applied(kb);
        for of in &self.declared {
            let last = done.iter().chain(due).rfind(|it| it.predicates().any(|it| it == of));
            let away = last.filter(|it| it.derived.is_some() && it.from == *of);
            if let Some(now) =
                away.and_then(|it| it.to.first()).filter(|it| !self.declared.contains(it))
            {
                return Err(outdated(now));
            }
        }
        Ok(())
    }

    /// Returns a warning for each predicate with facts that the agent has had, or has with another arity, and that nobody
    /// would read.
    pub fn orphans(&self, state: &State, agent: &str) -> Vec<Orphan> {
        let (mut before, mut of_others) = (BTreeSet::new(), BTreeSet::new());
        for (name, known) in state.agents() {
            let declared = known.declared.iter().map(|it| &it.predicate);
            if is_same_agent(name, agent) {
                before.extend(declared);
            } else if known.holder.is_some() {
                of_others.extend(declared);
            }
        }
        let kb = state.kb();
        let derived = self.columns.due(kb, &self.migrations, &self.declared).unwrap_or_default();
        let left = kb.predicates().filter(|(of, facts)| {
            !facts.is_empty()
                && derived.iter().all(|it| it.from != **of)
                && !is_bookkeeping(of)
// Workflows that have not ended refuse the program.
&& of.name.strip_prefix(WORKFLOW_FACTS) != Some(agent)
                && !self.declared.contains(of)
        });
        let warnings = left.filter_map(|(of, facts)| {
            let own: Vec<_> = self.migrations.iter().filter(|it| it.from == *of).collect();
            let namesake = self.declared.iter().find(|it| it.name == of.name);
            let is_left = match before.contains(of) {
                true => namesake.is_some() || !of_others.contains(of),
                false => (namesake.is_some() || !own.is_empty()) && !of_others.contains(of),
            };
            if !is_left || own.iter().any(|it| !is_applied(kb, it)) {
                return None;
            }
            let new = || self.declared.iter().filter(|it| !before.contains(it));
            let to = namesake.or_else(|| own.last()?.to.first());
            let to = to.or_else(|| new().min_by_key(|it| it.arity.abs_diff(of.arity)));
            let count = if facts.len() == 1 {
                "1 fact".to_owned()
            } else {
                format!("{} facts", facts.len())
            };
            let advice = advice(of, to, applied(kb, of).len() + 1);
            let text = format!("{of} has {count}, which this program does not see. {advice}");
            // A program that does not fit the migrations is refused in any case, with a better reason.
            let is_new = |it: &Indicator| !before.contains(it) && self.due(kb).is_ok();
            Some(Orphan { text, is_reshaped: before.contains(of) && namesake.is_some_and(is_new) })
        });
        warnings.collect()
    }
}

/// A predicate whose facts a program does not see.
pub struct Orphan {
    /// Says so, and what to do.
    pub text: String,
    /// Whether the program has just given it another arity, and so would answer as if the facts had never been.
    pub is_reshaped: bool,
}

fn is_applied(kb: &Kb, migration: &Migration) -> bool {
    applied(kb, &migration.from).iter().any(|(it, _)| it.is(migration))
}

/// Says how to write the `nth` migration from a predicate.
fn advice(from: &Indicator, to: Option<&Indicator>, nth: usize) -> String {
    let suffix = if nth > 1 { format!("_{nth}") } else { String::new() };
    let name = format!("from_{}_{}{suffix}", from.name, from.arity);
    let kept = to.map_or(0, |to| to.arity.min(from.arity));
    let head = |of: &Indicator, other: &str| {
        let args =
            (1..=of.arity).map(|n| if n <= kept { format!("A{n}") } else { other.to_owned() });
        let (name, args) = (Term::atom(&*of.name), args.collect::<Vec<_>>().join(", "));
        if args.is_empty() { name.to_string() } else { format!("{name}({args})") }
    };
    let (verb, new) = to.map_or(("drop", "[]".to_owned()), |to| ("convert", head(to, "default")));
    let rule = format!("{}({}, {new}).", Term::atom(&*name), head(from, "_"));
    let to = to.into_iter().cloned().collect();
    let directive =
        Migration { module: String::new(), name, from: from.clone(), to, derived: None };
    format!(
        "To {verb} them, add `{directive}` and a rule such as `{rule}` To keep them as they are, declare {from} as replicated"
    )
}
