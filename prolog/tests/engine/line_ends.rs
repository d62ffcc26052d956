//! Prolog text means the same whether its lines end with LF, CR LF or CR.

use super::loading::warnings;
use super::node::{Node, Options, term};

crate::tests! {
    a_program_has_the_same_clauses_and_lines
    files_that_are_loaded_have_the_same_clauses
    a_comment_in_a_goal_or_a_term_ends_with_its_line
}

const ENDS: [&str; 3] = ["\n", "\r\n", "\r"];

fn a_program_has_the_same_clauses_and_lines() {
    let program = "#!/usr/bin/env synod\n% a\np(1). % b\n/* c\n*/\np('d\ne').\np('f\\\ng').\nq(X).\n?- p(1).\n   true.\n";
    for end in ENDS {
        let program = program.replace('\n', end);
        let found = Node::start(&program, Options::side()).query("findall(X, p(X), L)").0;
        assert_eq!(found, ["L = [1,'d\\ne',fg]"], "{end:?}");
        assert_eq!(warnings(&program), [(10, 3, "singleton variable X".into())], "{end:?}");
    }
}

fn files_that_are_loaded_have_the_same_clauses() {
    let program = ":- use_module(library(synod)).\n:- agent(sources(true)).\n:- use_module(a).\n:- include(b).\n:- use_module(net(c)).\n";
    let files = [
        ("a.pl", "% a\n:- module(a, [a/1]).\na(1).\n"),
        ("b.pl", "% b\nb(2).\n"),
        ("c.pl", "% c\n:- module(c, [c/1]).\nc(3).\n"),
        ("d.pl", "% d\n:- use_module(e).\nd(4).\n"),
        ("e.pl", "% e\ne(5).\n"),
    ];
    for end in ENDS {
        let files = files.map(|(name, text)| (name, text.replace('\n', end).into())).into();
        let mut node =
            Node::start(program, Options { files, module: Some("c.pl"), ..Options::side() });
        let found = node.query("a(A), b(B), c(C), consult(d), d(D), e(E)");
        assert_eq!(found.0, ["A = 1, B = 2, C = 3, D = 4, E = 5"], "{end:?}: {found:?}");
        let text = format!("% f{end}f(6).{end}");
        let found = node.query(&format!("synod:with_source({text:?}, f(F))"));
        assert_eq!(found.0, ["F = 6"], "{end:?}: {found:?}");
    }
}

fn a_comment_in_a_goal_or_a_term_ends_with_its_line() {
    let mut node = Node::start("n(1).\nn(2).\n", Options::side());
    for end in ENDS {
        assert_eq!(node.query(&format!("n(X) % all{end}, X > 1")).0, ["X = 2"], "{end:?}");
        assert_eq!(term(&format!("1 % one{end}+ 2")), term("1+2"), "{end:?}");
    }
}
