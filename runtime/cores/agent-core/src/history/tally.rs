//! Counts and names what a replay or a rebuild could not run again.

use std::collections::{BTreeMap, BTreeSet};
use synod_term::Term;

/// The most names that are kept for one reason.
const MAX_NAMES: usize = 16;

/// Why something was not repeated as it happened.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reason {
    /// Writes retract a fact that the rebuild lacks, or break an invariant.
    Unfit,
    /// Writes have another shape, and no migration of the program converts them by itself.
    Reshaped,
    /// A recorded call does not succeed.
    Failed,
    /// A wait of a workflow has another deadline than it had.
    Retimed,
    /// The program had not asked for a record.
    Unrecorded,
    /// The record did not fit into the command.
    TooLarge,
    /// The writes of a call cannot be told from those of another, which cannot run again.
    Entangled,
    /// The record is encrypted, and the keys are not at hand.
    Sealed,
    /// Writes precede a swap by an earlier version of Synod, which has dropped them.
    Dropped,
    /// A rebuild has no record of how far it has come.
    Unmarked,
    /// A run has asked for something that its record lacks.
    Missing,
    /// An input is secret.
    Secret,
    /// A subject of the record is forgotten.
    Forgotten,
    /// No predicate of the program has made the writes.
    Foreign,
}

impl Reason {
    /// Each with the word under which it is stored.
    const ALL: [(Self, &str); 14] = [
        (Self::Unfit, "unfit"),
        (Self::Reshaped, "reshaped"),
        (Self::Failed, "failed"),
        (Self::Retimed, "retimed"),
        (Self::Unrecorded, "unrecorded"),
        (Self::TooLarge, "too_large"),
        (Self::Entangled, "entangled"),
        (Self::Sealed, "sealed"),
        (Self::Dropped, "dropped"),
        (Self::Unmarked, "unmarked"),
        (Self::Missing, "missing"),
        (Self::Secret, "secret"),
        (Self::Forgotten, "forgotten"),
        (Self::Foreign, "foreign"),
    ];

    /// Whether a result cannot be trusted without a look at it.
    pub fn is_serious(self) -> bool {
        self <= Self::Unmarked
    }

    fn describe(self, count: u64, names: &str) -> String {
        let runs = if count == 1 { "1 run".to_owned() } else { format!("{count} runs") };
        let commits = format!("{count} transaction{}", if count == 1 { "" } else { "s" });
        let kept = "could not be repeated, and kept the original writes, because";
        match self {
            Self::Unfit => {
                format!("{commits} on {names} did not fit the new facts, and had to be left out")
            }
            Self::Reshaped => {
                format!(
                    "{commits} on {names} could not be migrated to the program's facts, and had to be left out"
                )
            }
            Self::Dropped => format!(
                "{commits} on {names} came back, after a swap by an earlier version of Synod had \
                 dropped the writes"
            ),
            Self::Failed => format!("{runs} of {names} failed, threw or refused in this program"),
            Self::Retimed => format!(
                "this program gives {count} of the workflows' past waits another deadline, which \
                 applies only to those that have not ended yet"
            ),
            Self::Unrecorded => {
                format!("{runs} of {names} {kept} the program lacked `:- agent(record(all)).`")
            }
            Self::TooLarge => format!("{runs} of {names} {kept} the record was too large"),
            Self::Entangled => format!("{runs} of {names} {kept} of other goals in the commit"),
            Self::Sealed => format!("{runs} of {names} {kept} the keys of the space are not here"),
            Self::Secret => format!("{runs} of {names} {kept} an input is secret"),
            Self::Forgotten => format!("{runs} of {names} {kept} a subject was forgotten"),
            Self::Missing => format!("the log has no record of {names} for {runs}"),
            Self::Foreign => format!(
                "{commits} on {names} kept the original writes, as imports, activities and ad hoc goals do"
            ),
            Self::Unmarked => "the rebuild began under an earlier version of Synod, and may lack \
                 calls and imports: drop it, and start it again"
                .to_owned(),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Count {
    total: u64,
    first_index: u64,
    names: BTreeSet<String>,
}

/// What was not repeated, by its reason.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Tally(BTreeMap<Reason, Count>);

impl Tally {
    /// Counts one run or transaction at an index, with the predicates that it concerns.
    pub fn add(&mut self, why: Reason, names: impl IntoIterator<Item = String>, index: u64) {
        let first = Count { total: 0, first_index: index, names: BTreeSet::new() };
        let count = self.0.entry(why).or_insert(first);
        count.total += 1;
        count.names.extend(names.into_iter().take(MAX_NAMES.saturating_sub(count.names.len())));
    }

    /// Returns the names that were counted for a reason.
    pub fn names(&self, why: Reason) -> impl Iterator<Item = &String> {
        self.0.get(&why).into_iter().flat_map(|it| &it.names)
    }

    /// Returns a sentence for each serious reason.
    pub fn skipped(&self) -> Vec<String> {
        self.sentences(Reason::is_serious)
    }

    /// Returns a sentence for each other reason for which writes were kept as they were.
    pub fn carried(&self) -> Vec<String> {
        self.sentences(|why| why > Reason::Missing)
    }

    /// Returns a sentence for the calls that can never run again. What they wrote may not go with facts that have changed.
    pub fn withheld(&self) -> Vec<String> {
        self.sentences(|why| matches!(why, Reason::Secret | Reason::Forgotten))
    }

    /// Returns a sentence if runs have asked for more than their records have.
    pub fn missing(&self) -> Vec<String> {
        self.sentences(|why| why == Reason::Missing)
    }

    /// Returns it as a list of `[Reason, Count, FirstIndex, Name…]`.
    pub(super) fn term(&self) -> Term {
        let row = |(why, word): (Reason, &str)| {
            let Count { total, first_index, names } = self.0.get(&why)?;
            let head = [Term::atom(word), Term::integer(*total), Term::integer(*first_index)];
            Some(Term::List(
                head.into_iter().chain(names.iter().map(|it| Term::atom(&**it))).collect(),
            ))
        };
        Term::List(Reason::ALL.into_iter().filter_map(row).collect())
    }

    /// Reads such a list.
    pub(super) fn read(list: &Term) -> Self {
        let row = |row: &Term| {
            let Term::List(items) = row else { return None };
            let [Term::Atom(word), Term::Integer(total), Term::Integer(first), names @ ..] =
                &items[..]
            else {
                return None;
            };
            let names = names.iter().filter_map(|it| Some(it.predicate()?.0.to_owned())).collect();
            let count =
                Count { total: total.unsigned_abs(), first_index: first.unsigned_abs(), names };
            Some((Reason::ALL.into_iter().find(|it| *it.1 == **word)?.0, count))
        };
        Self(list.parts().filter_map(row).collect())
    }

    fn sentences(&self, is_wanted: impl Fn(Reason) -> bool) -> Vec<String> {
        let sentence = |(why, count): (&Reason, &Count)| {
            let names = count.names.iter().map(String::as_str).collect::<Vec<_>>().join(", ");
            format!("{} (first at index {})", why.describe(count.total, &names), count.first_index)
        };
        self.0.iter().filter(|(why, _)| is_wanted(**why)).map(sentence).collect()
    }
}
