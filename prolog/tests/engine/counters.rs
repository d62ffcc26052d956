//! Ids from `gensym/2`, `flag/3` and global variables, which start again in each engine.

use super::loading::warnings;
use super::node::{Node, Options, either, error_of};
use synod_prolog::frame::End;

crate::tests! {
    a_goal_cannot_store_an_id_again
    counters_beside_facts_are_a_warning
}

const HEAD: &str = ":- use_module(library(synod)).\n:- replicated([ticket/3, line/2]).\n";

const DESK: &str = r"
:- initialization(nb_setval(next, 10)).
id(gensym, Id) :- gensym(t, Id).
id(flag, Id) :- flag(next, Id, Id+1).
id(global, Id) :- nb_getval(next, Last), Id is Last+1, nb_setval(next, Id).
id(text(Key), Id) :- flag(Key, N, N+1), atomic_list_concat([Key, N], -, Id).
open_ticket(How) :- id(How, Id), assertz(ticket(How, Id, first)), assertz(ticket(How, Id, second)).
add_line(Order) :- flag(line, N, N+1), assertz(line(Order, N)).
add_lines(Order) :- flag(line, _, 1), add_line(Order), add_line(Order).
counted(Order) :- flag(calls, N, N+1), assertz(line(Order, 1)).
";

fn a_goal_cannot_store_an_id_again() {
    let program = format!("{HEAD}{}{DESK}", either(":- use_module(library(swi)).", ""));
    let counters = [("gensym", "t1"), ("flag", "0"), ("global", "11"), ("text(k)", "'k-0'")];
    let (mut fresh, mut restarted) =
        (Node::start(&program, Options::side()), Node::start(&program, Options::side()));
    for (how, id) in counters {
        let goal = format!("open_ticket({how})");
        assert_eq!(fresh.transact(&goal).0, ["true"], "{how}");
        restarted.assert(&format!("ticket(earlier, {id}, first)"));
        let (_, end) = restarted.transact(&goal);
        let wanted = format!("permission_error(store,repeated_id,{id})");
        assert!(error_of(&end).contains(&wanted), "{how}: {end:?}");
    }
    assert_eq!(restarted.facts("ticket", 3).len(), counters.len());
    // Numbers that the goal starts by itself, and a count that goes into no fact.
    for goal in ["add_lines(a)", "add_lines(b)", "counted(c)", "counted(d)"] {
        let (answers, end) = fresh.transact(goal);
        assert!(answers == ["true"] && !matches!(end, End::Error { .. }), "{goal}: {end:?}");
    }
    if either(true, false) {
        let rules = ":- use_module(library(gensym)).\nnamed :- gensym(t, Id), assertz(line(a, Id)).
            numbered :- bb_get(n, Id), Next is Id+1, bb_put(n, Next), assertz(line(a, Id)).
            :- initialization(bb_put(n, 5)).\n";
        let mut plain = Node::start(&format!("{HEAD}{rules}"), Options::side());
        for (goal, id) in [("named", "t1"), ("numbered", "5")] {
            plain.assert(&format!("line(b, {id})"));
            assert!(error_of(&plain.transact(goal).1).contains("repeated_id"), "{goal}");
        }
    }
}

fn counters_beside_facts_are_a_warning() {
    let found = warnings(&format!("{HEAD}{}{DESK}", either(":- use_module(library(swi)).", "")));
    let mut counters: Vec<_> = found
        .iter()
        .filter_map(|(_, _, text)| Some(text.split_once(" restarts its count")?.0))
        .collect();
    counters.sort_unstable();
    assert_eq!(counters, ["flag/3", "gensym/2", "nb_setval/2"]);
}
