use super::places::{Culprit, ignored_lines, line_and_column, offset_of};
use super::variants::{add_probes, stand_in, without_scripts};
use super::*;
use proptest::prelude::*;
use synod_json::{Relation, Signature};
use synod_term::text::{Dialect, read};

fn declared() -> Declared {
    let term = |text| read(text, Dialect::Swi).unwrap();
    let export = |text, writes| Exported {
        signature: Signature::of(&term(text)).unwrap(),
        to: vec!["users".into()],
        writes,
    };
    let item = term("item(id:integer, title:string, tags:optional(list(string)))");
    let handlers = [
        "event(schedule, report)",
        "activity(pay(_), ok(_))",
        "activity(pay(_), error(_))",
        "activity(mail, ok(_))",
    ];
    Declared {
        replicated: vec![("item".into(), 3)],
        ordered: vec![("item".into(), 3, 1)],
        relations: vec![Relation::of(&item).unwrap()],
        exports: vec![
            export("add(+title:string)", true),
            export("get(-n:number)", false),
            export("pay(+card:secret(string))", true),
        ],
        handlers: handlers.map(|it| term(it).encode().unwrap()).into(),
        is_partial: false,
    }
}

fn file(text: &str) -> [(String, String); 1] {
    [("a.pl".into(), text.replace('§', ""))]
}

/// `§` marks the place of the warning.
#[test]
fn a_mistake_is_found_at_its_place() {
    for (text, wanted) in [
        ("p :- assertz(item(1,\n §tea, [])).", "the column title of item/3 takes string, not tea"),
        ("p(N) :- assertz(item(§N + 1, \"\", null)).", "not N + 1: compute"),
        ("é :- \\+ ( a ; item(_, _, §[\"a\", b|_]) ).", "the column tags[1] of"),
        ("p(L) :- setof(X, Y^item(§a, X, Y), L).", "takes integer"),
        ("p(L) :- maplist([X]>>retract(item(§a, X, _)), L).", "takes integer"),
        ("p(L) :- maplist(item(§1.5, _), L).", "takes integer"),
        ("p --> [a], { item(§null, _, _) }.", "only an optional"),
        ("p(X), X #> 1 => X likes 0'., item(§a, _, _).", "takes integer"),
        ("get(§\"1\").", "the output n of get/1 takes number"),
        ("p :- add(§1).", "the input title of add/1"),
        ("add(T) :- item(§T, _, _).", "but T is the input title of add/1, which is string"),
        ("p :- assertz(item(§Id, \"\", [])), new_id(Id).", "Id is unbound"),
        ("p :- retract(§item(_, _)).", "retracts no fact; did you mean item/3?"),
        ("p :- retractall(§other(_)).", "declare it"),
        ("on(engine) :- assertz(§itme(1, 2, 3)).", "Did you mean item/3?"),
        (
            ":- exported(§get(-n:number)). get(N) :- q(N). q(N) :- q(N), retract(item(N, _, _)).",
            "`writes`",
        ),
        ("get(N) :- assertz(item(§N, \"\", [])).", "N is unbound"),
        (":- exported(p/0). :- dynamic §seen/1. p :- assertz(seen(1)).", "not replicated"),
        ("p :- caller(§usr(_)).", "did you mean user/1?"),
        (":- migration(§due, item/2, item/3). due(_).", "needs a rule"),
        ("p :- §start_activity(pya(1), true, []).", "the result"),
        ("p :- §start_activity(mail, true, []).", "the failure"),
    ] {
        let found = findings(&file(text), &declared());
        let places: Vec<_> = found.iter().map(|it| (it.line, it.column)).collect();
        assert_eq!(places, [line_and_column(text, text.find('§').unwrap())], "{text} {found:?}");
        assert!(found[0].text.contains(wanted), "{found:?}");
    }
}

#[test]
fn what_may_be_right_is_left_alone() {
    for text in [
        "p(X) :- X = item(a, b, c), write(item(a, b, c)), other::item(a, b, c), m:add(1).",
        "p :- write('. item(a, b, c)'). % item(a, b, c).",
        "p(D) :- assertz(item(D.id, [a,b], [])), item(-1, \"\", null), item(0'a, _, _).",
        "get(N) :- item(N, _, _).",
        "p(X) :- ( item(X, _, _) ; item(_, X, _) ).",
        "p --> item(a, b, c).",
        "limit(_, _). p :- limit(1, add(1)).",
        ":- dynamic seen/1, items/3. p :- retract(seen(_)), assertz(items(1, 2, 3)).",
        "on(engine) :- retractall(seen(_)), assertz(seen(1)).",
        "p(L) :- retractall(seen(_)), maplist(assertz, L).",
        ":- if(fail). p :- add(1). :- endif.",
        "test(refused) :- catch(add(1), _, true).",
        "user:goal_expansion(add(1), true). p :- add(1).",
        "p(K) :- start_activity(K, true, []), start_activity(pay(K), true, []).",
        "p :- add(1). % synod:ignore on purpose",
    ] {
        let found = findings(&file(text), &declared());
        assert!(found.is_empty(), "{text} {found:?}");
    }
    let module = ("m.pl".into(), ":- module(m, []). item(a, b, c). add(1). p :- add(2).".into());
    assert!(findings(&[file("add(_).")[0].clone(), module], &declared()).is_empty());
}

#[test]
fn what_can_never_work_gets_a_note() {
    for (text, wanted) in [
        ("p :- ( §caller_claim(role, guest) -> fail ; true ).", "write \"guest\""),
        ("p :- §caller_claim(roles, [admin]).", "array(List)"),
        ("p :- §caller_claim(\"role\", _).", "write role,"),
        ("p(J) :- §json_get(J, [data, \"Sum\"], _).", "write 'Sum',"),
        ("p :- §caller(user(Me)), item(_, Me, _).", "the column title of item/3 takes string"),
        ("p :- §caller(user(\"ada\")).", "is an atom"),
        ("on(start) :- §caller(_).", "a handler has no caller"),
        ("on(start) :- §a. a :- b(_). b(X) :- caller_claim(x, X).", "a/0 always fails"),
        (":- workflow(w/0). w :- §caller(_).", "a workflow has no caller"),
        (":- §schedule(every(60), reprot).", "no clause handles"),
        ("p(T) :- §descending(T, item(_, T, _), []).", "+ ordered(2)"),
        ("pay(Card) :- atom_chars(A, Card), §broadcast(f([A])).", "secret(Name)"),
    ] {
        let found = notes(&file(text), &declared());
        let places: Vec<_> = found.iter().map(|it| (it.line, it.column)).collect();
        assert_eq!(places, [line_and_column(text, text.find('§').unwrap())], "{text} {found:?}");
        assert!(found[0].text.contains(wanted), "{found:?}");
    }
    for text in [
        "p :- caller_claim(admin, true), caller_claim([a, b], \"x\"), json_get(_, \"a\", _).",
        "p :- ( caller(user(Me)) ; Me = \"\" ), item(_, Me, _).",
        "on(start) :- a. a :- caller(_), !. a.",
        "on(start) :- a. a :- ( caller(_) -> true ; true ).",
        ":- schedule(every(60), report). p(I) :- ascending(I, item(I, _, _)).",
        "pay(Card) :- hash(Card, Hash), broadcast(paid(Hash)).",
    ] {
        assert!(notes(&file(text), &declared()).is_empty(), "{text}");
    }
}

#[test]
fn a_goal_matches_no_head_only_if_the_text_is_sure() {
    let goal = read("hook(paid, data(\"ab\", 1))", Dialect::Swi).unwrap();
    for (text, may_match) in [
        ("hook(paid, data(_, _)) :- fail.", true),
        ("hook(X, data([a,b], Y)) :- X = Y.", true),
        ("hook(other, _). hook(paid, data(_, 2)). p :- hook(_, _).", false),
        ("hook(other, _). user:hook(paid, _).", true),
        (":- dynamic(hook/2). hook(other, _).", true),
        ("hook(other, _). term_expansion(a, hook(paid, _)).", true),
        ("hook(a likes b, _).", true),
        ("p.", true),
    ] {
        assert_eq!(
            uses::Heads::of(vec![text.into()], ("hook", 2)).may_match(&goal),
            may_match,
            "{text}"
        );
    }
}

#[test]
fn a_culprit_is_found_in_its_clause() {
    for (text, culprit) in [
        ("p(X) :- % q(1)\n q(X, q(1)),\n §q(X).", Culprit::Predicate("q".into(), 1)),
        ("p :- q(1), maplist(§q(1), []).", Culprit::Predicate("q".into(), 2)),
        (":- exported([q/1,\n §q/2]).", Culprit::Predicate("q".into(), 2)),
        ("p :- q(1), assertz(§q(1)).", Culprit::Write("q".into(), 1)),
        ("p(X, X). q(\"X\", Xs,\n §X).", Culprit::Variable("X".into())),
        (":- r(p(a:atom,\n §+b : Int)).", Culprit::Term("(+b):_1".into())),
    ] {
        assert_eq!(culprit.offset_in(&text.replace('§', "")), text.find('§'), "{text}");
    }
    assert_eq!(Culprit::Variable("X".into()).offset_in("p.\nq(X)."), None);
}

#[test]
fn columns_count_characters_and_never_leave_the_text() {
    let places = [0, 3, 4, 5, 99].map(|at| line_and_column("aé\nüx", at));
    assert_eq!(places, [(1, 1), (1, 3), (2, 1), (2, 1), (2, 3)]);
    assert_eq!(offset_of("aé\nüx", 2, 2), Some(6));
}

#[test]
fn a_comment_turns_off_one_line() {
    let text = "a. % synod:ignore\nb.\n% synod:ignore: why\n% more\nc.\nd('% synod:ignore').\ne. % no synod:ignore";
    assert_eq!(ignored_lines(text), [1, 5].into());
}

#[test]
fn a_script_keeps_its_declarations_and_places() {
    let text = ":- dynamic(é/0).\n:- é,\n halt . p.";
    assert_eq!(without_scripts(&file(text))[0].1, ":- dynamic(é/0).\n     \n        p.");
}

#[test]
fn deep_nesting_needs_no_stack() {
    let text = format!("p :- {}add(1){}.", "once((".repeat(20_000), "))".repeat(20_000));
    assert_eq!(findings(&file(&text), &declared()).len(), 1);
}

proptest! {
    #[test]
    fn any_text_has_an_outline(
        text in r#"(item\(|add\(|assertz\(|include\(|start_activity\(|halt|:- |-->|>>|\\\+|\. |0'|[\[\](){},;|^\\/'"%Xé1\n ]){0,40}"#
    ) {
        let mut files = file(&text);
        for it in findings(&files, &declared()) {
            prop_assert!(offset_of(&text, it.line, it.column).is_some());
        }
        prop_assert_eq!(without_scripts(&files)[0].1.chars().count(), text.chars().count());
        notes(&files, &declared());
        uses::Heads::of(vec![text.clone()], ("item", 3));
        uses::exported_by(&text);
        stand_in("m", &files);
        add_probes(&mut files, &declared());
        Culprit::Term(text.clone()).offset_in(&text);
        Culprit::Predicate("item".into(), 3).offset_in(&text);
    }
}
