//! The versions of a space's modules. Each publication is recorded in facts, so that its text lasts as long as the space,
//! whatever is cut off the log.

use bytes::Bytes;
use std::collections::BTreeMap;
use synod_api::{Code, ErrorBody, error, rfc3339};
use synod_core::apply::{Change, Goal, State};
use synod_core::command::Op;
use synod_core::kb::{End, Indicator, Kb};
use synod_core::transaction::Draft;
use synod_space::{Committed, Space, commit_draft};
use synod_term::{Term, shape};

/// The predicate of the facts: `(Name, Index, Hash, Author, Time, Part, Text)`. Long texts have several parts.
const PREDICATE: &str = synod_core::restricted::TEXTS;
const ARITY: usize = 7;
/// Bytes of one part. A term has less than twice as many.
const PART_BYTES: usize = 512 << 10;
/// Digits of a hash that name a version, at least. Shorter numbers are those of versions.
const MIN_HASH_DIGITS: usize = 8;

/// A published text of a module.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ModuleVersion {
    /// The index at which it was published.
    pub index: u64,
    /// BLAKE3 of the text, in hexadecimal digits.
    pub hash: String,
    /// Who has published it; empty if that is not known.
    pub author: String,
    /// When, by the clock of the author's node, as RFC 3339 has it.
    pub at: String,
    /// The text.
    pub text: String,
}

/// Returns the hash of a module's text.
pub fn hash_of(text: &str) -> String {
    blake3::hash(text.as_bytes()).to_hex().to_string()
}

/// Returns the recorded versions of a module, the oldest first. `None` if the space is being closed.
pub async fn versions(space: &Space, name: &str) -> Option<Vec<ModuleVersion>> {
    let goal = goal(name)?;
    let facts = space.read_state_mut(move |state| facts(state, &goal)).await?;
    tokio::task::spawn_blocking(move || read(&facts)).await.ok()
}

/// Whether a change records a version.
pub fn is_recorded_by(change: &Change) -> bool {
    change.predicates().any(|predicate| &*predicate.name == PREDICATE)
}

/// Returns the number of facts that record versions.
pub fn count_in(kb: &Kb) -> usize {
    kb.predicate(&Indicator::new(PREDICATE, ARITY as u32)).map_or(0, |facts| facts.len())
}

/// Returns the recorded versions of all modules.
pub fn all_in(kb: &Kb) -> BTreeMap<String, Vec<ModuleVersion>> {
    let mut facts: BTreeMap<String, Vec<Bytes>> = BTreeMap::new();
    if let Some(predicate) = kb.predicate(&Indicator::new(PREDICATE, ARITY as u32)) {
        for (_, fact) in predicate.facts_after(None) {
            let Ok(Term::Compound(_, args)) = Term::decode(&fact.bytes) else { continue };
            let name = args.first().map(chars).unwrap_or_default();
            facts.entry(name).or_default().push(fact.bytes.clone());
        }
    }
    facts.into_iter().map(|(name, facts)| (name, read(&facts))).collect()
}

/// Returns the version that `NAME@PIN` names, by its number or the first digits of its hash.
pub fn pinned<'a>(versions: &'a [ModuleVersion], pin: &str) -> Option<&'a ModuleVersion> {
    if pin.len() < MIN_HASH_DIGITS {
        let number: usize = pin.parse().ok()?;
        return versions.get(number.checked_sub(1)?);
    }
    let mut found = versions.iter().filter(|version| version.hash.starts_with(pin));
    let first = found.next()?;
    found.all(|other| other.hash == first.hash).then_some(first)
}

/// Records a version. Its facts are written together.
pub async fn record(space: &Space, name: &str, version: &ModuleVersion) -> Committed {
    let mut ops = Vec::new();
    for (part, text) in (0..).zip(parts(&version.text)) {
        let args = [
            Term::atom(name),
            Term::integer(version.index),
            Term::string(&*version.hash),
            Term::string(&*version.author),
            Term::string(&*version.at),
            Term::integer(part),
            Term::string(text),
        ];
        match Term::structure(PREDICATE, args).encode() {
            Ok(fact) => ops.push(Op::Assert { end: End::Last, fact: fact.into() }),
            Err(e) => return Committed::Refused(error(Code::Refused, e.to_string())),
        }
    }
    let draft = Draft { version: space.feed().applied(), reads: Vec::new(), ops };
    commit_draft(space, &[], draft).await
}

/// Puts the text of an agent's program into the log. Returns the index.
pub async fn record_program(
    space: &Space,
    name: &str,
    text: &str,
    author: &str,
) -> Result<u64, ErrorBody> {
    let version = ModuleVersion {
        index: space.feed().applied(),
        hash: hash_of(text),
        author: author.to_owned(),
        at: rfc3339::now(),
        text: text.to_owned(),
    };
    let why = match record(space, name, &version).await {
        Committed::At(index) => return Ok(index),
        Committed::Refused(why) => why.message,
        Committed::NotProposed(why) => why.to_string(),
        Committed::Conflict(_) | Committed::Unknown(_) => "no quorum has answered".to_owned(),
    };
    Err(error(Code::Refused, format!("cannot write the program to the log: {why}")))
}

/// Removes the texts with these names. If that fails, they only take room.
pub(crate) async fn remove(space: &Space, names: Vec<String>) {
    let look = space.read_state(move |state| {
        let predicate = Indicator::new(PREDICATE, ARITY as u32);
        let is_named = |fact: &[u8]| {
            shape::argument(fact, 1)
                .and_then(shape::predicate)
                .is_some_and(|it| names.iter().any(|name| name == it.0))
        };
        let named = state
            .kb()
            .predicate(&predicate)?
            .facts_after(None)
            .filter(|(_, it)| is_named(&it.bytes));
        let ops =
            named.map(|(order, _)| Op::Retract { predicate: predicate.clone(), order }).collect();
        Some(Draft { version: state.index(), reads: Vec::new(), ops })
    });
    if let Some(Some(draft)) = look.await {
        commit_draft(space, &[], draft).await;
    }
}

fn goal(name: &str) -> Option<Goal> {
    let arguments = (1..).map(Term::Var).take(ARITY - 1);
    let pattern = std::iter::once(Term::atom(name)).chain(arguments);
    Goal::new(Term::compound(PREDICATE, pattern.collect()).ok()?).ok()
}

fn facts(state: &mut State, goal: &Goal) -> Vec<Bytes> {
    state.read(goal, usize::MAX, usize::MAX).map(|found| found.facts).unwrap_or_default()
}

/// Puts versions together from their parts, which are in order.
fn read(facts: &[Bytes]) -> Vec<ModuleVersion> {
    let mut versions: Vec<ModuleVersion> = Vec::new();
    for fact in facts {
        let Ok(Term::Compound(_, args)) = Term::decode(fact) else { continue };
        let [_, Term::Integer(index), hash, author, at, Term::Integer(part), text] = &*args else {
            continue;
        };
        let index = u64::try_from(*index).unwrap_or(0);
        match versions.last_mut() {
            Some(last) if *part > 0 && last.index == index => last.text.push_str(&chars(text)),
            _ => versions.push(ModuleVersion {
                index,
                hash: chars(hash),
                author: chars(author),
                at: chars(at),
                text: chars(text),
            }),
        }
    }
    versions.sort_by_key(|version| version.index);
    versions.dedup_by_key(|version| version.index);
    versions
}

fn chars(term: &Term) -> String {
    match term {
        Term::String(text) | Term::Atom(text) if &**text != "[]" => text.to_string(),
        _ => String::new(),
    }
}

/// Cuts a text into parts between characters. An empty text has one.
fn parts(text: &str) -> Vec<&str> {
    let (mut parts, mut rest) = (Vec::new(), text);
    while rest.len() > PART_BYTES {
        let end = (0..=PART_BYTES).rev().find(|at| rest.is_char_boundary(*at)).unwrap_or(0);
        let (part, behind) = rest.split_at(end);
        parts.push(part);
        rest = behind;
    }
    parts.push(rest);
    parts
}

#[cfg(test)]
mod tests {
    use super::*;

    fn version(index: u64, hash: &str) -> ModuleVersion {
        let (author, at, text) = (String::new(), String::new(), String::new());
        ModuleVersion { index, hash: hash.to_owned(), author, at, text }
    }

    #[test]
    fn a_version_is_named_by_its_number_or_hash() {
        let all = [version(5, "aabbccdd11"), version(7, "1122334455"), version(9, "aabbccdd22")];
        let index = |pin| pinned(&all, pin).map(|version| version.index);
        assert_eq!(
            [index("1"), index("3"), index("0"), index("4")],
            [Some(5), Some(9), None, None]
        );
        assert_eq!(index("11223344"), Some(7));
        assert_eq!([index("aabbccdd"), index("aabbccdd2")], [None, Some(9)]);
        assert_eq!([index("x"), index("")], [None, None]);
    }

    #[test]
    fn long_texts_are_cut_between_characters() {
        let text = "xä".repeat(PART_BYTES);
        let parts = parts(&text);
        assert!(parts.len() > 2 && parts.iter().all(|part| part.len() <= PART_BYTES));
        assert_eq!(parts.concat(), text);
        assert_eq!(super::parts(""), [""]);
    }
}
