//! Errors in programs: their places and causes.

use super::loading::{problems, warnings};

crate::tests! {
    all_syntax_errors_are_told_with_line_and_column
    errors_name_their_clause_and_their_cause
    single_sided_rules_are_warned_of
}

fn all_syntax_errors_are_told_with_line_and_column() {
    let program = "
:- use_module(library(synod)).
p(1) :- q(.
r(2).
   s(a b).
t('ok').
u(3) :- [a,, b].

% The last line has no end.
v(4";
    let found = problems(program);
    let found: Vec<_> =
        found.iter().map(|(line, column, text)| (*line, *column, &**text)).collect();
    let errors = [
        (3, 10, "syntax error: ( is not closed before the clause ends"),
        (5, 8, "syntax error: unexpected b, an operator expected"),
        (7, 12, "syntax error: unexpected ,, a term expected"),
        (10, 2, "syntax error: ( is not closed before the clause ends"),
    ];
    assert_eq!(found, errors);
}

fn errors_name_their_clause_and_their_cause() {
    let cases = [
        (
            "b(2)\nc(3).",
            (3, 1),
            "unexpected c: the line before needs a comma, an operator or a full stop at its end",
        ),
        ("b(\"x).\nc(\"y\").", (2, 3), "the closing \" is missing"),
        ("b('x).", (2, 3), "the closing ' is missing"),
        ("b(1e-6).", (2, 4), "unexpected e, an operator expected: a number with an exponent needs"),
        ("\nb. /* c.\nd.", (3, 4), "the comment has no end"),
        ("b([1,2).", (2, 3), "[ is closed by ): a ] is missing"),
        ("b. } c.", (2, 4), "} closes no bracket"),
        ("b --> [x] | [y].", (2, 11), "library(dcgs)"),
        ("b(X) :- X =@= c.", (2, 11), "library(swi)"),
        ("b :- c", (2, 1), "a full stop is missing"),
        (
            ":- op(700, xfx, likes).\na likes b c.",
            (3, 1),
            "is a comma, an operator or a full stop missing?",
        ),
        ("3 :- b.\nc.", (2, 1), "the head of a clause must be an atom or a compound"),
        ("B :- c.", (2, 1), "the head of a clause must be an atom or a compound"),
        ("b(_) :- 3.\nc.", (2, 1), "3 cannot be called"),
        (
            "b(X) :- X is foo.\n\nc.",
            (2, 14),
            "foo is not a number: a variable begins with a capital letter",
        ),
        (
            "b.\nc(X) :- X is 1 + bar(2).\n:- initialization(b).",
            (3, 18),
            "bar/1 is not an arithmetic function",
        ),
        (
            ":- use_module(library(swi)).\nb(X) :- X is cot(1).\nb(X) :- X is bar(2).\nb(1).\nc.",
            (4, 14),
            "bar/1 is not an arithmetic function",
        ),
        ("b :- c, .", (2, 9), "a term is missing before the full stop"),
        (
            "b(2),\nc.",
            (2, 1),
            "does a comma, a semicolon or an arrow stand where a full stop was meant?",
        ),
        ("b.\n\nwrite(c).\nd.", (4, 1), "write/1 is built in"),
        (":- dynamic(foo).", (2, 1), "a declaration names predicates as Name/Arity"),
    ];
    for (program, place, text) in cases {
        let found = problems(&format!("a.\n{program}"));
        let is_told = found
            .iter()
            .any(|(line, column, told)| (*line, *column) == place && told.contains(text));
        assert!(is_told, "{program}: {found:?}");
    }
}

fn single_sided_rules_are_warned_of() {
    let rule = "b(X), X > 0 => true.";
    let told = warnings(&format!(":- use_module(library(swi)).\n{rule}"));
    assert!(matches!(&told[..], [(2, 1, text)] if text.contains("not supported")), "{told:?}");
    assert_eq!(
        warnings(&format!(":- use_module(library(swi)).\n:- op(1200, xfx, =>).\n{rule}")),
        []
    );
}
