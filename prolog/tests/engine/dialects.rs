//! Programs that state no imports, or were written for another Prolog system.

use super::loading::warnings;
use super::node::{Node, Options, error_of};
use synod_prolog::frame::{FromEngine, Sandbox};

crate::tests! {
    what_a_program_calls_is_imported
    goals_in_data_are_imported_when_they_are_called
    declarations_may_stand_in_one_directive
    declarations_may_follow_the_clauses
    what_only_library_swi_computes_imports_it
    a_clause_that_never_runs_changes_no_answer
    autoloaded_predicates_of_library_swi_need_no_dialect
    a_meta_interpreter_reads_facts
    clauses_may_be_retracted_while_they_are_read
    a_meta_interpreter_calls_what_is_imported_by_itself
    a_rule_is_retracted_as_it_is_written
    included_clauses_stand_where_they_are_included
    errors_that_other_systems_lack_say_what_to_do
    numbers_are_ordered_by_value_only_with_library_swi
    a_consulted_file_with_facts_is_an_error
    a_goal_gets_its_imports
    a_list_of_letters_stays_one_as_a_member
    a_goal_with_a_list_of_letters_is_solved
    a_list_of_letters_stays_one_beside_the_same_text
    a_programs_own_predicates_win
    own_predicates_with_the_names_of_meta_predicates_are_plain
    goals_are_solved_in_their_modules
    files_that_load_each_other_are_refused
    the_listing_of_library_swi_has_the_facts
    directives_of_other_systems_do_what_they_do_there
    a_number_left_of_is_is_compared
    tell_and_see_can_be_nested
    operators_are_operands_without_parentheses
    negation_and_open_conditions_are_parts_of_grammar_rules
    text_in_a_grammar_with_dcg_basics_matches_codes
    files_in_other_encodings_are_read_or_refused_by_name
}

fn operators_are_operands_without_parentheses() {
    let program = "
:- table fits/1.
:- dynamic on/2.
:- op(700, xfx, likes).
fits(P) :- P \\== table.
value(Op, X) :- ( Op == + -> X = 3 ; Op = *, X = 2 ).
first([table-a, mod/2]).
";
    let mut node = Node::start(program, Options::side());
    assert_eq!(
        node.query("fits(a), \\+ fits(table), value(+, X), value(*, Y)").0,
        ["X = 3, Y = 2"]
    );
    assert_eq!(node.query("first([T-a, M/2]), T == table").0, ["T = table, M = (mod)"]);
    let refused = format!("{:?}", node.query("X = likes").1);
    assert!(refused.contains("needs parentheses"), "{refused}");
}

fn negation_and_open_conditions_are_parts_of_grammar_rules() {
    let program = "
:- use_module(library(lists)).
word([C|Cs]) --> [C], { \\+ C = ' ' }, ( word(Cs) ; \\+ [_], { Cs = [] } ).
first(X) --> ( \"a\" -> { X = a } ), [_].
last(X) --> \"b\" -> { X = b } ; \"c\" -> { X = c }.
";
    let mut node = Node::start(program, Options::side());
    assert_eq!(node.query("phrase(word(W), \"abc\")").0, ["W = \"abc\""]);
    assert_eq!(node.query("phrase(first(X), \"ab\")").0, ["X = a"]);
    assert!(node.query("phrase(first(X), \"bb\")").0.is_empty());
    assert_eq!(node.query("phrase(last(X), \"c\")").0, ["X = c"]);
    assert!(node.query("phrase(last(X), \"d\")").0.is_empty());
    assert_eq!(warnings(program), []);
}

fn text_in_a_grammar_with_dcg_basics_matches_codes() {
    let program = "
:- use_module(library(dcg/basics)).
pair(K-V) --> string_without(`=`, Ks), \"=\", integer(V), { atom_codes(K, Ks) }.
read_pair(Text, Pair) :- atom_codes(Text, Codes), phrase(pair(Pair), Codes).
";
    assert_eq!(Node::start(program, Options::side()).query("read_pair('a=12', X)").0, ["X = a-12"]);
}

fn files_in_other_encodings_are_read_or_refused_by_name() {
    let start = |bytes: Vec<u8>| {
        let mut options = Options::side();
        options.files.push(("used.pl", bytes));
        Node::launch(":- use_module(used).\n", options)
    };
    let text = "p(é).\n";
    let utf_16: Vec<u8> =
        [0xfeff].into_iter().chain(text.encode_utf16()).flat_map(u16::to_le_bytes).collect();
    let declared = [b":- encoding(iso_latin_1).\n".as_slice(), b"p(\xe9).\n"].concat();
    for bytes in [utf_16, declared, [b"\xef\xbb\xbf", text.as_bytes()].concat()] {
        let mut node = start(bytes);
        assert!(matches!(node.next_frame(), FromEngine::Loaded { .. }));
        assert_eq!(node.query("p(X)").0, ["X = é"]);
    }
    let mut node = start(b"a.\np(\xe9).\n".to_vec());
    let FromEngine::NotLoaded { problems, .. } = node.next_frame() else { panic!() };
    let found = problems.iter().find(|problem| problem.text.contains("this is not UTF-8"));
    assert!(found.is_some_and(|problem| (problem.line, problem.column) == (2, 3)), "{problems:?}");
}

fn what_a_program_calls_is_imported() {
    for (program, wanted) in [
        (
            "p(X) :- append([1], [2], X), forall(member(Y, X), integer(Y)), phrase(q, X).\nq --> [1], [2].",
            "X = [1,2]",
        ),
        (
            "p(X) :- atomic_list_concat([a,b], '-', X), format('~w~n', [X]), maplist([Y]>>atom(Y), [a]).",
            "X = 'a-b'",
        ),
    ] {
        let mut node = Node::start(program, Options::side());
        assert_eq!(node.query("p(X)").0, [wanted], "{program}");
        assert_eq!(warnings(program), [], "{program}");
    }
    let stated =
        ":- use_module(library(synod)).\n:- agent(autoload(false)).\np(X) :- append([], [], X).\n";
    let text =
        "unknown procedure append/3; `:- use_module(library(lists)).` imports one of that name";
    assert_eq!(warnings(stated), [(3, 9, text.to_owned())]);
    assert_eq!(
        warnings("p :- shell(ls).\n"),
        [(
            1,
            6,
            "unknown procedure shell/1; `:- use_module(library(os)).` imports one of that name"
                .to_owned()
        )]
    );
}

fn goals_in_data_are_imported_when_they_are_called() {
    let program = "
try(G) :- G.
map(F, X, Y) :- call(F, X, Y).
goal(X, ( reverse([1,2], R), maplist(twice, R, X) )).
twice(X, Y) :- Y is 2*X.
p(X) :- try(member(X, [1])).
p(X) :- map(length, [a,b], X).
p(X) :- map(last, [1,3], X).
p(X) :- goal(X, G), try(G).
p(X) :- try(assertz(edges(a, b))), try(edges(a, X)).
";
    let answers = ["X = 1", "X = 2", "X = 3", "X = [4,2]", "X = b"];
    for head in ["", ":- module(m, [p/1]).", ":- use_module(library(synod))."] {
        let mut node = Node::start(&format!("{head}{program}"), Options::side());
        assert_eq!(node.query("p(X)").0, answers, "{head}");
    }
    for head in ["", ":- module(m, [p/1])."] {
        let early = ":- dynamic(q/1).\n:- initialization(( try(member(X, [7])), assertz(q(X)) )).";
        let text = format!("{head}\n{early}\ntry(G) :- G.\np(X) :- q(X).");
        assert_eq!(Node::start(&text, Options::side()).query("p(X)").0, ["X = 7"], "{head}");
    }
}

fn declarations_may_stand_in_one_directive() {
    let program = "
:- op(700, xfx, likes), op(700, xfx, hates).
:- dynamic(a/1), dynamic(b/1), assertz(b(1)), assertz(b(2)).
ann likes bob.
bob hates cy.
";
    let mut node = Node::start(program, Options::side());
    assert_eq!(node.query("ann likes X, X hates Y").0, ["X = bob, Y = cy"]);
    assert_eq!(node.query("( a(X) ; b(X) )").0, ["X = 1", "X = 2"]);
    assert_eq!(warnings(program), []);
}

fn what_only_library_swi_computes_imports_it() {
    for body in [
        "X is 1 + integer(1.5)",
        "between(1, inf, X), X > 2, !",
        "X = 3, log2(8) =:= X",
        r#"format(atom(A), "~w", [abc]), atom_length(A, X)"#,
    ] {
        let mut node = Node::start(&format!("p(X) :- {body}.\n"), Options::side());
        assert_eq!(node.query("p(X)").0, ["X = 3"], "{body}");
    }
    let mut node = Node::start("q.\n", Options::side());
    assert_eq!(node.query(r#"format(atom(A), "~w", [abc])"#).0, ["A = abc"]);
}

fn a_clause_that_never_runs_changes_no_answer() {
    let goals = r#"X is 4/2 ;; X is 2**2 ;; sort([2, 2.5, 1], X) ;; setof(Y, member(Y, [2, 2.5]), X) ;; compare(X, 1, 1.5) ;;
        atom_concat(a, 1, X) ;; atom_length(12, X) ;; write("ab"), X = 1 ;; format("~w", ["ab"]), X = 1 ;; sum_list([4/2], X) ;;
        numlist(2, 1, X) ;; length(X, -1) ;; char_type(a, upper(X)) ;; is_list("ab"), X = 1 ;; msort([2, 2.5, 1], X) ;;
        phrase(ab, [97,98], X) ;; writeln([a,b]), X = 1 ;; clause(rule(X), (_ is _, 1 = _)) ;; G = (X is 4/2), G ;;
        assertz((half(Y) :- Y is 4/2)), half(X) ;; between(1, inf, X), !"#;
    let goals: Vec<_> = goals.split(";;").map(str::trim).collect();
    let clauses = goals.iter().enumerate().map(|(n, goal)| format!("p({n}, X) :- {goal}.\n"));
    let rest = ":- use_module(library(synod)).\n:- dynamic(rule/1).\nrule(X) :- Y is X, 1 = Y.\nab --> \"ab\".\n";
    let outcomes = |program: &str, evaluates| {
        let mut node = Node::start(program, Options { evaluates, ..Options::side() });
        let called = (0..goals.len()).map(|n| format!("p({n}, X)"));
        let outcome = |goal: String| {
            let (answers, _) = node.query(&format!("catch(({goal}), error(E, _), true)"));
            (goal, answers, node.printed())
        };
        called.chain(goals.iter().map(|it| (*it).to_owned())).map(outcome).collect::<Vec<_>>()
    };
    // Without the goals of the library, nothing has it loaded.
    let of_library = ["is_list", "msort", "writeln", "between"];
    let (some, plain): (String, String) =
        clauses.partition(|it| of_library.iter().any(|name| it.contains(name)));
    for program in [format!("{rest}{plain}"), format!("{rest}{plain}{some}")] {
        let wanted = outcomes(&program, false);
        assert_eq!(wanted[0].1, ["X = 2.0"]);
        let unused = "unused(N) :- aggregate_all(count, fail, N), N is random(3), format('~w', [a,b]), char_type(N, space).";
        for evaluates in [true, false] {
            let found = outcomes(&format!("{program}{unused}"), evaluates);
            found.iter().zip(&wanted).for_each(|(found, wanted)| assert_eq!(found, wanted));
        }
    }
}

fn autoloaded_predicates_of_library_swi_need_no_dialect() {
    let rules = r#"
        :- use_module(library(synod)).
        :- replicated(f/1).
        small(X) :- X < 2.
        p(1, X) :- with_output_to(atom(X), ( write(a), writeln(b), format("~w", [c]) )).
        p(2, X) :- partition(small, [1,2], X, _).
        p(3, X) :- maplist([A,B]>>( nth1(A, [x], C), format(atom(B), '~w!', C) ), [1], X).
        p(4, X) :- duplicate_term(f(1), X), setarg(1, X, 2).
        p(5, X) :- transaction(assert(f(1))), findall(Y, f(Y), X).
        p(6, X) :- findall(Y, limit(2, between(1, inf, Y)), X).
        p(7, X) :- aggregate_all(set(Y), member(Y, [2.5, 1]), X)."#;
    let wanted = ["'ab\\nc'", "[1]", "['x!']", "f(2)", "[1]", "[1,2]", "[1,2.5]"];
    for head in ["", ":- module(m, [p/2])."] {
        let mut node = Node::start(&format!("{head}{rules}"), Options::side());
        for (n, wanted) in (1..).zip(wanted) {
            let (answers, end) = node.query(&format!("p({n}, X)"));
            assert_eq!(answers, [format!("X = {wanted}")], "{head} {n}: {end:?}");
        }
    }
    let text = r#":- use_module(library(synod)).
        q(N, A) :- aggregate_all(count, member(_, [1]), N), msort([2.5, N], [M|_]), format(atom(A), "x~w", [M])."#;
    let mut node = Node::start(text, Options::side());
    assert_eq!(node.query("q(N, A)").0, ["N = 1, A = x1"]);
    assert_eq!(node.fallbacks, [""; 0]);
}

fn included_clauses_stand_where_they_are_included() {
    let with_part = |text: &str| {
        let mut options = Options::side();
        options.files.push(("part.pl", text.into()));
        options
    };
    let program = "c(1).\n:- include(part).\nc(3).\n";
    let mut node = Node::start(program, with_part("c(2)."));
    assert_eq!(node.query("c(X)").0, ["X = 1", "X = 2", "X = 3"]);
    let mut node = Node::start("c(1). :- include(\n  part). c(3).\n", with_part("c(2)."));
    assert_eq!(node.query("c(X)").0, ["X = 1", "X = 2", "X = 3"]);
    let mut node = Node::launch(&format!("{program}a b.\n"), with_part("c(2).\n\nc d.\n"));
    let FromEngine::NotLoaded { problems, .. } = node.next_frame() else { panic!("loaded") };
    let places: Vec<_> = problems.iter().map(|p| (p.file.ends_with("/part.pl"), p.line)).collect();
    assert_eq!(places, [(true, 3), (false, 4)], "{problems:?}");
}

fn a_meta_interpreter_calls_what_is_imported_by_itself() {
    let program = "
:- dynamic(size/2).
size(L, N) :- length(L, N).
solve(G) :- predicate_property(G, built_in), !, call(G).
solve(G) :- clause(G, B), solve(B).
";
    for head in ["", ":- use_module(library(swi)).", ":- use_module(library(synod))."] {
        let mut node = Node::start(&format!("{head}{program}"), Options::side());
        assert_eq!(node.query("solve(size([1,2], N))").0, ["N = 2"], "{head}");
    }
}

fn a_rule_is_retracted_as_it_is_written() {
    let program = "
:- use_module(library(swi)).
:- dynamic(hi/0).
hi :- write(1).
hi :- write(2).
hi :- X is 4/2, X > 1.
p(Bs) :- retract((hi :- write(2))), findall(B, retract((hi :- B)), [B1, (_ is B2, _)]), \\+ hi, Bs = [B1, B2].
";
    assert_eq!(Node::start(program, Options::side()).query("p(X)").0, ["X = [write(1),4/2]"]);
}

fn clauses_may_be_retracted_while_they_are_read() {
    let program = "
:- dynamic(q/1).
q(1). q(2). q(3). q(4).
p(Xs) :- retract(q(2)), findall(X, ( clause(q(X), true), once(retract(q(X))) ), Xs).
";
    let libraries = [":- use_module(library(swi)).", ":- use_module(library(synod))."];
    for head in ["", ":- module(m, [p/1]).", libraries[0], libraries[1]] {
        let mut node = Node::start(&format!("{head}{program}"), Options::side());
        assert_eq!(node.query("p(X)").0, ["X = [1,3,4]"], "{head}");
    }
}

fn a_meta_interpreter_reads_facts() {
    let program = "
:- use_module(library(synod)).
:- replicated(parent/2).
:- dynamic(kid/1).
kid(X) :- parent(_, X).
solve(true) :- !.
solve(G) :- predicate_property(G, dynamic), clause(G, B), solve(B).
";
    let mut node = Node::start(program, Options::side());
    let goal = "transaction(assertz(parent(tom, bob))), solve(kid(X)), \\+ solve(solve(true))";
    assert_eq!(node.query(goal).0, ["X = bob"]);
}

fn declarations_may_follow_the_clauses() {
    let add = ":- initialization(assertz(p(2))).";
    for program in [
        format!("p(1).\nq.\n:- dynamic p/1.\n{add}\n"),
        format!(":- table p/1.\n:- dynamic p/1.\np(1).\n{add}\n"),
        "p(1).\nq.\n:- discontiguous p/1.\np(2).\n".to_owned(),
        ":- discontiguous p/1.\np(1).\nq.\n:- discontiguous q/0, p/1.\np(2).\n".to_owned(),
        "p(1).\n:- multifile p/1.\np(2).\n".to_owned(),
    ] {
        let mut node = Node::start(&program, Options::side());
        assert_eq!(node.query("p(X)").0, ["X = 1", "X = 2"], "{program}");
        let is_warned =
            warnings(&program).iter().any(|found| found.2.contains("tabled and changed"));
        assert_eq!(is_warned, program.contains("table"), "{program}");
    }
}

fn errors_that_other_systems_lack_say_what_to_do() {
    let program = ":- use_module(library(format)).\np(1).\nhi(X) :- format(\"~w\", X).\n";
    let mut node = Node::start(program, Options::side());
    for (goal, remedy) in [
        ("clause(p(_), _)", ":- dynamic("),
        ("atom_concat(a, 1, _)", "(swi)"),
        ("hi(bob)", "without a list"),
        ("G = nth0(0, [1], _), G", "library(lists)"),
    ] {
        let end = node.query(goal).1;
        assert!(format!("{end:?}").contains(remedy), "{end:?}");
    }
}

fn numbers_are_ordered_by_value_only_with_library_swi() {
    let program = "p(L) :- sort([2, 2.5, 1], L).\n";
    let mut node = Node::start(program, Options::side());
    // This loads the library.
    assert_eq!(node.query("last([1], X)").0, ["X = 1"]);
    assert_eq!(node.query("p(L)").0, ["L = [2.5,1,2]"]);
    for goal in [
        "msort([4.5, 3], [X|_])",
        "min_member(X, [4.5, 3])",
        "max_member(X, [2.5, 3, 1.5]), max_member(4.5, [3, 4.5])",
        "sort(1, @<, [f(4.5), f(3)], [f(X)|_])",
        "once(order_by([asc(X)], member(X, [4.5, 3])))",
        "aggregate_all(set(_Y), member(_Y, [4.5, 3]), [X|_])",
    ] {
        assert_eq!(node.query(goal).0, ["X = 3"], "{goal}");
    }
    let mut node =
        Node::start(&format!(":- use_module(library(swi)).\n{program}"), Options::side());
    assert_eq!(node.query("p(L)").0, ["L = [1,2,2.5]"]);
    let groups = ":- use_module(library(swi)).\ngroups(L) :- findall(K, bagof(V, member(K-V, [2-a, 2.5-b, 1-c]), _), L).";
    assert_eq!(Node::start(groups, Options::side()).query("groups(L)").0, ["L = [1,2,2.5]"]);
}

fn a_consulted_file_with_facts_is_an_error() {
    let program = ":- use_module(library(synod)).\n:- replicated(item/1).\n";
    let mut node = Node::start(program, Options::side());
    std::fs::write(node.folder().join("items.pl"), "item(apple).\n").unwrap();
    std::fs::write(node.folder().join("rules.pl"), "rule(1).\n").unwrap();
    let end = node.transact("consult(items)").1;
    assert!(error_of(&end).contains("item/1),consult/1); facts do not come"), "{end:?}");
    assert_eq!(node.query("consult(rules), rule(X)").0, ["X = 1"]);
}

fn a_list_of_letters_stays_one_as_a_member() {
    let program = ":- use_module(library(swi)).
n(N) :- aggregate_all(count, ( member(R, [[e,f], [g,h], k]), is_list(R) ), N).
shown(A) :- memberchk(_-R, [east-[e,f]]), format(atom(A), '~w', [R]).
";
    let mut node = Node::start(program, Options::side());
    assert_eq!(node.query("n(N), shown(A)").0, ["N = 2, A = '[e,f]'"]);
}

fn a_goal_gets_its_imports() {
    for program in ["q.\n", ":- module(m, [q/0]).\nq.\n"] {
        let mut node = Node::start(program, Options::side());
        assert_eq!(node.query("append(X, [2], [1,2])").0, ["X = [1]"]);
        assert_eq!(node.query("forall(member(X, [1,2]), X > 0)").0, ["true"]);
        assert_eq!(node.query("limit(1, (q, nth1(2, [3,4], X)))").0, ["X = 4"]);
        let lambda = "include([_Y]>>(q, memberchk(_Y, [2])), [1,2], X)";
        assert_eq!(node.query(lambda).0, ["X = [2]"]);
    }
    let mut node = Node::start("q.\n", Options::side());
    assert_eq!(node.query("aggregate(count, X^member(X, [1,2]), N)").0, ["N = 2"]);
    assert_eq!(node.query("aggregate_all(count, between(1, 3, _), N)").0, ["N = 3"]);
}

fn a_goal_with_a_list_of_letters_is_solved() {
    let mut node = Node::start(":- use_module(library(swi)).\n", Options::side());
    assert_eq!(node.query("member(X, [a,b])").0, ["X = a", "X = b"]);
    assert_eq!(node.query("memberchk(b, [a,b])").0, ["true"]);
}

fn a_list_of_letters_stays_one_beside_the_same_text() {
    let program = r#":- use_module(library(swi)).
% Offsets count bytes: äöü
list(A) :- format(atom(A), "~w", [[a,b]]).
text(A) :- format(atom(A), "~w", ["ab"]). last(A) :- format(atom(A), "~w", [f([a,b])])."#;
    let mut node = Node::start(program, Options::side());
    assert_eq!(node.query("list(A), text(B), last(C)").0, ["A = '[a,b]', B = ab, C = 'f([a,b])'"]);
}

fn a_programs_own_predicates_win() {
    let program = "
last([X|_], X).
append(mine).
p(X, Y) :- last([1,2], X), string_concat(a, b, _), append([], [c], [Y]).
";
    let mut node = Node::start(program, Options::side());
    assert_eq!(node.query("p(X, Y)").0, ["X = 1, Y = c"]);
    assert_eq!(node.query("append(X)").0, ["X = mine"]);
}

fn the_listing_of_library_swi_has_the_facts() {
    let program =
        ":- use_module(library(synod)).\n:- use_module(library(swi)).\n:- replicated(note/1).\n";
    let mut node = Node::start(program, Options::side());
    node.assert("note(1)");
    node.query("listing(note/1)");
    assert_eq!(node.printed(), ":- replicated note/1.\n\nnote(1).\n\n");
}

fn directives_of_other_systems_do_what_they_do_there() {
    let program = "#!/usr/bin/env synod
:- dynamic p/1, q/2.
:- discontiguous r/1.
:- table fib/2.
:- ensure_loaded(library(lists)).
:- set_prolog_flag(double_quotes, codes).
:- style_check(-singleton).
:- use_module(library(clpfd)).
:- [other].
fib(0, 0).
fib(1, 1).
fib(N, F) :- N > 1, A is N-1, B is N-2, fib(A, X), fib(B, Y), F is X+Y.
s(1).
t.
s(2).
:- assertz(p(1)), assertz(p(2)).
?- assertz(q(a, b)).
x(X) :- X #= 1+2.
codes(`ab`).
";
    let mut options = Options::side();
    options.files.push(("other.pl", "included('two\nlines').\n".into()));
    let mut node = Node::start(program, options);
    for (goal, answers) in [
        ("p(X)", &["X = 1", "X = 2"][..]),
        ("q(X, Y)", &["X = a, Y = b"]),
        ("fib(30, X)", &["X = 832040"]),
        ("s(X)", &["X = 1", "X = 2"]),
        ("x(X)", &["X = 3"]),
        ("codes(X)", &["X = [97,98]"]),
        ("included(X)", &["X = 'two\\nlines'"]),
    ] {
        assert_eq!(node.query(goal).0, answers, "{goal}");
    }
}

fn own_predicates_with_the_names_of_meta_predicates_are_plain() {
    let program = "
:- use_module(library(synod)).
:- use_module(library(swi)).
p(X, Y) :- transaction(t1, X), when(Y, friday).
transaction(t1, 100).
when(party, friday).
";
    let mut node = Node::start(program, Options::side());
    assert_eq!(node.query("p(X, Y), transaction(t1, X)").0, ["X = 100, Y = party"]);
}

fn goals_are_solved_in_their_modules() {
    let program = "
:- use_module(library(synod)).
:- use_module(m).
h(user).
open_module(L, X) :- findall(Y, ( member(M, [m]), M:h(Y) ), L), N = m, call(N:h, X).
expanded(L) :- m:sort([2,1], L).
imported(X) :- vertices([2-[], 1-[]], X).
";
    let module = "
:- module(m, [all/3, asserted/1, twice//1]).
:- use_module(library(swi)).
:- meta_predicate all(*, ^, -), twice(//, ?, ?).
:- dynamic(d/1).
h(m).
vertices(_, private).
all(X, Goal, L) :- setof(X, Goal, L).
twice(Body) --> Body, Body.
asserted(X) :- assert(d(1)), retract(d(X)).
";
    let mut options = Options::side();
    options.files.push(("m.pl", module.into()));
    let mut node = Node::start(program, options);
    for (goal, answer) in [
        ("open_module([X], Y)", "X = m, Y = m"),
        ("M = m, M:h(X)", "M = m, X = m"),
        ("expanded(L)", "L = [1,2]"),
        ("imported(L)", "L = [2,1]"),
        ("asserted(X)", "X = 1"),
        ("all(X, h(X), L), X = 1", "X = 1, L = [user]"),
        ("phrase(twice([1]), L)", "L = [1,1]"),
    ] {
        assert_eq!(node.query(goal).0, [answer], "{goal}");
    }
}

fn files_that_load_each_other_are_refused() {
    let mut options = Options::side();
    options.files.push(("a.pl", ":- module(a, []).\n:- use_module(b).\n".into()));
    options.files.push(("b.pl", ":- module(b, []).\n:- use_module(a).\n".into()));
    let mut node = Node::launch(":- use_module(a).\n", options);
    let FromEngine::NotLoaded { problems, .. } = node.next_frame() else { panic!() };
    assert!(
        problems.iter().any(|problem| problem.text.contains("cannot load each other")),
        "{problems:?}"
    );
}

fn a_number_left_of_is_is_compared() {
    let program = "even(X) :- 0 is X mod 2.\nhalf(X) :- 2 is X // 2.\n";
    let mut node = Node::start(program, Options::side());
    assert_eq!(node.query("even(3)").0, [""; 0]);
    assert_eq!(node.query("even(4), half(5), \\+ half(8)").0, ["true"]);
}

fn tell_and_see_can_be_nested() {
    let program = "
:- use_module(library(swi)).
p(A, B) :-
    tell(a), tell(b), write('b. '), tell(user), told, write('c. '), told, write('a. '), told,
    see(a), see(b), read(B), seen, read(A), seen.
";
    let sandbox = Sandbox { on: false, read: vec![], write: vec![], net: false };
    let mut node = Node::start(program, Options { sandbox, ..Options::side() });
    assert_eq!(node.query("p(A, B)").0, ["A = a, B = b"]);
    assert_eq!(std::fs::read_to_string(node.folder().join("b")).unwrap(), "b. c. ");
    assert!(!node.folder().join("user").exists());
}
