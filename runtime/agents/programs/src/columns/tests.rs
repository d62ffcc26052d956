//! Which migrations follow from columns.

use super::*;
use synod_core::kb::{End, Fact, Position};
use synod_prolog::invariant::relation::definition;
use synod_term::text::{Dialect, read};

fn term(text: &str) -> Term {
    read(text, Dialect::Scryer).unwrap()
}

/// Returns what becomes of a fact when the agent `a` comes with a declaration.
fn after(owner: &str, old: &str, fact: &str, new: &str, may_remove: bool) -> String {
    let ([old, new], mut kb) = ([old, new].map(|it| Relation::of(&term(it)).unwrap()), Kb::new());
    for bytes in [definition(&old).fact(owner).unwrap(), term(fact).encode().unwrap().into()] {
        kb.assert(
            &Indicator::of(&bytes).unwrap(),
            End::Last,
            Fact { id: Position::default(), bytes },
        );
    }
    let declared = [predicate(&new)].into();
    let columns = Columns { agent: "a".into(), relations: vec![new], may_remove };
    let due = match columns.due(&kb, &[], &declared) {
        Ok(due) if due.is_empty() => return "unchanged".into(),
        Ok(due) => due[0].mark(""),
        Err(why) => return why,
    };
    let stored = Migration::of(synod_term::shape::argument(&due, 1).unwrap()).unwrap();
    stored.convert(&term(fact)).map_or("would lose".into(), |it| format!("{}: {it}", stored.name))
}

#[test]
fn columns_are_matched_by_name() {
    let old = "p(a:integer, b:optional(integer))";
    for (fact, new, expected) in [
        ("p(1,2)", "p(a:integer, c:optional(atom), b:optional(integer))", "add_c: p(1,null,2)"),
        ("p(1,2)", "p(b:optional(integer), c:atom = x, a:integer)", "add_c: p(2,x,1)"),
        ("p(1,null)", "p(a:integer)", "remove_b: p(1)"),
        ("p(1,2)", "p(a:integer)", "would lose"),
        ("p(1,2)", "p(a:integer, c:optional(integer), d:optional(integer))", "would lose"),
        ("p(1,2)", "p(a:number, renamed:integer)", "unchanged"),
        ("p(1,2)", "p(b:optional(integer), a:integer)", "have b as argument 2"),
        ("p(1,2)", "p(a:integer, b:optional(integer), c:atom)", "whose column c is new"),
        ("p(1,2)", "p(b:optional(integer))", "lacks the required column a"),
        ("other", "p(b:optional(integer), a:integer)", "unchanged"),
    ] {
        let found = after("a", old, fact, new, true);
        assert!(found.contains(expected), "{new}: {found}");
    }
}

#[test]
fn neither_an_old_file_nor_another_agent_takes_the_facts_away() {
    let (one, two) = ("p(a:integer)", "p(a:integer, b:optional(integer))");
    assert!(after("a", two, "p(1,null)", one, false).contains("load the newer program"));
    assert_eq!(after("other", one, "p(1)", two, true), "unchanged");
    assert_eq!(after("a@node", one, "p(1)", two, false), "add_b: p(1,null)");
}
