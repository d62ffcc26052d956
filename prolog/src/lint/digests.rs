//! Digests of parts of a program, by which a node finds out that a new version has changed them.
//!
//! They are made of the tokens of clauses, and so are the same on each engine, whatever the layout, the comments and the names of
//! variables are. A clause counts as calling each predicate whose name it has. Spaces store the digests of rules.

use super::goals::{Clause, Key};
use super::outline::{Part, Token, clauses, tokens};
use std::collections::{BTreeMap, BTreeSet};

/// A predicate that a migration needs.
#[derive(Clone, Debug)]
pub struct Defined {
    /// As `name/arity`.
    pub predicate: String,
    /// Of its clauses, in hexadecimal.
    pub digest: String,
    /// Whether other parts of the program than migrations and tests use it.
    pub is_shared: bool,
}

/// The clauses of a program. Directives have an empty name.
struct Definitions<'a>(BTreeMap<Key<'a>, Vec<Part<'a>>>);

const DIRECTIVES: Key<'static> = ("", 0);

impl<'a> Definitions<'a> {
    fn new(files: &'a [Vec<Token<'a>>]) -> Self {
        let mut all = BTreeMap::<_, Vec<_>>::new();
        for clause in files.iter().flat_map(|it| clauses(it)) {
            let key = Clause::of(clause).head.map_or(DIRECTIVES, |it| it.key());
            all.entry(key).or_default().push(clause);
        }
        Self(all)
    }

    /// Returns the clauses of a predicate whose first argument has a name, or is a variable.
    fn about(&self, key: Key<'a>, name: &str) -> Vec<Part<'a>> {
        let is_about = |clause: &&Part<'a>| {
            let first = clause.iter().skip_while(|it| it.text != "(").nth(1);
            first.is_some_and(|it| it.name().is_none_or(|it| it == name))
        };
        self.0.get(&key).into_iter().flatten().filter(is_about).copied().collect()
    }

    /// Returns what some clauses call, directly or not, without passing through the predicates that are `left_out`.
    fn called(&self, mut open: Vec<Part<'a>>, left_out: &[Key<'a>]) -> BTreeSet<Key<'a>> {
        let (mut names, mut found) = (BTreeSet::from([DIRECTIVES.0]), BTreeSet::new());
        while let Some(clause) = open.pop() {
            for name in clause.iter().filter_map(Token::name).filter(|it| names.insert(*it)) {
                let namesakes = self.0.range((name, 0)..=(name, usize::MAX));
                for (key, all) in namesakes.filter(|it| !left_out.contains(it.0)) {
                    found.insert(*key);
                    open.extend(all);
                }
            }
        }
        found
    }
}

fn digest<'a>(all: impl IntoIterator<Item = Part<'a>>) -> blake3::Hash {
    let mut hasher = blake3::Hasher::new();
    for clause in all {
        let mut first_places = BTreeMap::new();
        for (n, token) in clause.iter().enumerate() {
            let text = match token.text {
                "_" => &format!("_{n}"),
                name if token.is_variable() => {
                    &format!("_{}", first_places.entry(name).or_insert(n))
                }
                text => token.name().unwrap_or(text),
            };
            hasher.update(&[u8::from(token.is_variable())]).update(text.as_bytes()).update(&[0xfe]);
        }
        hasher.update(&[0xff]);
    }
    hasher.finalize()
}

/// Returns a digest of `on(start)` with all that it depends on; `None` if no clause can be for it.
pub fn of_start(texts: &[String]) -> Option<[u8; 32]> {
    const ON: Key<'static> = ("on", 1);
    let files: Vec<_> = texts.iter().map(|it| tokens(it)).collect();
    let program = Definitions::new(&files);
    let mut own = Some(program.about(ON, "start")).filter(|it| !it.is_empty())?;
    let is_initial = |it: &&Part<'_>| {
        it.iter().any(|it| it.text.starts_with("assert") || it.text == "initialization")
    };
    // It may read what these have asserted.
    own.extend(program.0.get(&DIRECTIVES).into_iter().flatten().filter(is_initial));
    own.extend(program.about(ON, "engine"));
    let called = program.called(own.clone(), &[ON]);
    let called = called.iter().flat_map(|it| program.0[it].iter().copied());
    Some(digest(own.into_iter().chain(called)).into())
}

/// Returns the rule and the helpers of each migration, which is given by its name and by that of the facts which it converts.
/// A migration whose rule is gone has none.
pub fn of_rules(texts: &[String], migrations: &[(&str, &str)]) -> Vec<Vec<Defined>> {
    let files: Vec<_> = texts.iter().map(|it| tokens(it)).collect();
    let program = Definitions::new(&files);
    let rules: Vec<Key<'_>> = migrations.iter().map(|(name, _)| (*name, 2)).collect();
    let own: Vec<_> = migrations.iter().map(|(name, of)| program.about((name, 2), of)).collect();
    let helpers = program.called(own.concat(), &rules);
    let others = program
        .0
        .iter()
        .filter(|(key, _)| !helpers.contains(key) && !rules.contains(key) && key.0 != "test");
    let shared = program.called(others.flat_map(|it| it.1).copied().collect(), &rules);
    let defined = |key: Key<'_>, all: &[Part<'_>]| Defined {
        predicate: format!("{}/{}", key.0, key.1),
        digest: digest(all.iter().copied()).to_hex()[..32].to_owned(),
        is_shared: shared.contains(&key),
    };
    let of_rule = |(key, own): (&Key<'_>, &Vec<Part<'_>>)| {
        let rule = (!own.is_empty()).then(|| defined(*key, own));
        let helpers = program.called(own.clone(), &rules);
        rule.into_iter().chain(helpers.iter().map(|it| defined(*it, &program.0[it]))).collect()
    };
    rules.iter().zip(&own).map(of_rule).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_digest_of_start_changes_with_what_it_calls_and_with_nothing_else() {
        let text = "on(start) :- begin. on(timer(T)) :- say(T). say(_). \
                    begin :- period(S), every(S, tick). period(5).";
        let of = |text: &str| of_start(&[text.to_owned()]);
        for (old, new, is_same) in [
            ("period(5)", "period(6)", false),
            (":- begin", ":- begin, watch(p/1)", false),
            ("say(_).", "say(_). :- assertz(period(1)).", false),
            ("say(T)", "say(T), nl", true),
            ("say(_).", "say(1). % on(start)\n", true),
            ("S", "Seconds", true),
        ] {
            assert_eq!(of(&text.replace(old, new)) == of(text), is_same, "{new}");
        }
        assert_eq!(of("on(timer(_))."), None);
    }

    #[test]
    fn the_stored_digest_of_a_rule_stays_the_same() {
        let text = "cents(p(A, _), p(B, \"x\")) :- B is A * 100.".to_owned();
        assert_eq!(
            of_rules(&[text], &[("cents", "p")])[0][0].digest,
            "8045a2796435d8168f82d69ed0c654c5"
        );
    }
}
