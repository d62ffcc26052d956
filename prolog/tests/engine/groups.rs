//! Clauses of one predicate that do not stand together in the text. The answers are SWI-Prolog's.

use super::node::{Node, Options};

crate::tests! {
    expansions_add_to_earlier_clauses
    clauses_of_several_files_are_in_the_order_of_loading
}

fn expansions_add_to_earlier_clauses() {
    let rest = "term_expansion(both(X), [p(X), q(X)]).\nterm_expansion(one(X), p(X)).\n\
                p(1).\nother.\nboth(2).\nboth(3).\nlast.\none(4).\n";
    let heads =
        ["", ":- dynamic p/1, q/1.\n", ":- module(m, [p/1, q/1]).\n", ":- discontiguous p/1.\n"];
    for head in heads {
        let mut node = Node::start(&format!("{head}{rest}"), Options::side());
        let goal = "findall(X, p(X), P), findall(X, q(X), Q)";
        assert_eq!(node.query(goal).0, ["P = [1,2,3,4], Q = [2,3]"], "{head}");
    }
}

fn clauses_of_several_files_are_in_the_order_of_loading() {
    for load in ["ensure_loaded(part)", "[part]", "use_module(part)"] {
        let mut options = Options::side();
        options.files.push(("part.pl", ":- multifile p/1.\np(2).\n".into()));
        let program = format!(":- multifile p/1.\np(1).\n:- {load}.\np(3).\n");
        let mut node = Node::start(&program, options);
        assert_eq!(node.query("p(X)").0, ["X = 1", "X = 2", "X = 3"], "{load}");
    }
}
