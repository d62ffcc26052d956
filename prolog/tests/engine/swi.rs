//! SWI-Prolog as the machine.

use super::loading::{problems, warnings};
use super::node::{Node, Options, error_of};
use synod_prolog::Death;
use synod_prolog::frame::*;

crate::tests! {
    terms_come_back_as_they_were_written
    what_would_not_come_back_is_refused
    programs_have_what_swipl_has
    no_way_leads_around_replicated_predicates
    no_goal_leaves_state_and_pure_ones_need_no_fork
    visitors_call_nothing_from_within_arguments
    a_conflict_repeats_no_local_write_and_retracts_no_other_spelling
    unit_tests_reach_neither_goals_nor_facts_and_pass_only_if_they_ran
    problems_have_their_lines
    scripts_end_as_in_swipl
    limits_hold_against_a_catch
}

/// The modules whose tests run on both machines.
const SHARED: &str = "workflows agent conversions counters deaths docs explanations facts groups invariants kept_tables line_ends members oracle queries records table_order tables terms";
/// How the names of their tests begin that are about Scryer's own messages, libraries or weaknesses.
const FOR_SCRYER: &str = "the_program_may_change_how_strings a_load_that_runs_away memory_without_end renewal_is_asked \
    a_panic_of the_examples_of_library_cbor the_checker_answers the_evaluator_computes what_synod_0_3 a_check_of_a_range a_program_has_the_same_clauses answers_are_those_of_scryer \
    a_goal_leaves_nothing answers_look_as a_query_that_cannot_be_read errors_of_goals an_answer_that_cannot_be_told \
    a_call_is_answered_in_encoded tables_are_complete_when a_table_with_modes a_compound_is_read_whole";
/// The same for the tests of other modules that are shared.
const ALSO: &str = "operators_of_the_file operators_count who_surely_has declarations_are_told a_module_of_the_space_is one_module_has_its_own \
    a_predicate_is_not_replaced";

pub(crate) fn is_shared(test: &str) -> bool {
    let [_, module, name] = test.split("::").collect::<Vec<_>>()[..] else { return false };
    let is_among = |names: &str| names.split(' ').any(|it| name.starts_with(it));
    SHARED.split(' ').any(|it| it == module) && !is_among(FOR_SCRYER) || is_among(ALSO)
}

const FACTS: &str =
    ":- use_module(library(synod)).\n:- replicated p/1, rule/2.\n:- dynamic own/1.\n";

fn side(rest: &str) -> Node {
    let mut node = Node::start(&format!("{FACTS}{rest}"), Options::side());
    let raise =
        synod_core::command::Command::Raise { level: synod_core::level::Level::SECOND, last_id: 0 };
    node.state.apply(0, &raise.encode());
    node
}

/// Takes lines of a goal, ` ⇒ `, and its answers or how its error begins.
fn check(node: &mut Node, rows: &str) {
    let mut wrong = Vec::new();
    for (goal, wanted) in rows.trim().lines().map(|row| row.trim().split_once(" ⇒ ").unwrap()) {
        let found = match node.query(goal) {
            (_, End::Error { text, .. }) if text.starts_with(&format!("error({wanted}")) => {
                continue;
            }
            (_, End::Error { text, .. }) => text,
            (answers, End::False) if answers.is_empty() => "false".to_owned(),
            (answers, End::False | End::Done) => answers.join(" ; "),
            other => format!("{other:?}"),
        };
        wrong.extend((found != wanted).then(|| format!("{goal} ⇒ {found}")));
    }
    assert!(wrong.is_empty(), "{}\n{}", wrong.join("\n"), node.stderr());
}

fn terms_come_back_as_they_were_written() {
    let mut node = side(
        r#"
t(["ab", [a,b], [0'a], "", '', [], '[]', 1r3, rdiv(1,3), 0.0, -0.0, 1.0Inf, -1.0Inf, 1.5NaN, f, f(), ''(a), [a|b], 'é∀😀', "\0\",
   t{b:[x], a:u{2:"", -1:z, z:[]}}, t{}, '$dict'(t,[]), '$quote'('$float'(inf)), '$float'(inf), -123456789012345678901234567890]).
"#,
    );
    check(
        &mut node,
        r"
        \+ \+ ( t(L), maplist([X]>>assertz(p(X)), L), findall(X, p(X), L) ) ⇒ true
        forall(( t(L), member(X, L) ), aggregate_all(count, p(X), 1)) ⇒ true
        forall(( t(L), append(_, [X|Rest], L) ), ( retractall(p(X)), findall(Y, p(Y), Rest) )) ⇒ true
        assertz(p(_{a:f(X,X)})), p(Y) ⇒ Y = _A{a:f(_B,_B)}
        retract(p(t{a:f(1,X)})) ⇒ X = 1",
    );
    assert_eq!(node.stderr().matches("a call of p/1 has missed a fact").count(), 1);
}

fn what_would_not_come_back_is_refused() {
    check(
        &mut side("shared(0, a) :- !.\nshared(N, f(T, T)) :- M is N-1, shared(M, T).\n"),
        r#"
        current_output(S), assertz(p(S)) ⇒ representation_error(blob)
        X = f(X), assertz(p(X)) ⇒ representation_error(cyclic_term)
        X = [1|X], assertz(p(X)) ⇒ representation_error(cyclic_term)
        assertz(p([a|"b"])) ⇒ representation_error(list_tail)
        functor(X, f, 256), assertz(p(X)) ⇒ representation_error(max_arity)
        X =.. ['.', a, []], assertz(p(X)) ⇒ representation_error(functor)
        X is 1 rdiv 2**9000, assertz(p(X)) ⇒ resource_error(term_size)
        shared(100, X), assertz(p(X)) ⇒ resource_error(term_size)
        p(_) ⇒ false"#,
    );
}

fn programs_have_what_swipl_has() {
    let mut node = side(
        r"
:- use_module(library(chr)).
:- use_module(library(clpfd)).
:- chr_constraint gcd/1.
zero @ gcd(0) <=> true.
gcd(N) \ gcd(M) <=> N =< M | L is M mod N, gcd(L).
:- table far(_, _, min), win/1.
far(X, Y, 1) :- rule(X, Y).
far(X, Z, N) :- far(X, Y, M), rule(Y, Z), N is M+1.
win(X) :- rule(X, Y), tnot(win(Y)).
:- table count/1 as incremental.
count(N) :- aggregate_all(count, p(_), N).
sign(X, S), X < 0 => S = minus.
transaction(1, ann, 5).
send(a, b).
solve(G) :- ( G = (A, B) -> solve(A), solve(B) ; predicate_property(G, built_in) -> G ; clause(G, B), solve(B) ).
turn(X) :- rule(a, X), assertz(own(X)).
:- invariant(half(N), (p(N), H is N/2, H == 21)).
",
    );
    ["rule(a,b)", "rule(b,a)"].into_iter().for_each(|fact| node.assert(fact));
    check(
        &mut node,
        r#"
        gcd(9), gcd(6) ⇒ gcd(3)
        X #> 3, Y = Z ⇒ Y = Z, X in 4..sup
        far(a, a, N) ⇒ N = 2
        win(a) ⇒ undefined
        count(A), assertz(p(1)), count(B) ⇒ A = 0, B = 1
        snapshot(( assertz(p(2)), count(A) )), count(B) ⇒ A = 2, B = 1
        sign(-1, S), X = _{a:"é"}.a, string_upper(X, Y) ⇒ S = minus, X = "é", Y = "É"
        transaction(_, A, _), send(_, B), blob(a, C) ⇒ A = ann, B = b, C = text
        solve(turn(X)) ⇒ X = b
        assertz(p(42)) ⇒ invariant_violated(half(42))
        catch(call_with_time_limit(0.01, sleep(40)), E, true) ⇒ E = time_limit_exceeded
        \+ \+ ( engine_create(X, p(X), E), engine_next(E, 1) ) ⇒ true
        thread_create(p(_), T), thread_join(T, exception(E)), throw(E) ⇒ permission_error(access,space,thread)"#,
    );
}

fn no_way_leads_around_replicated_predicates() {
    check(
        &mut side(""),
        r"
        atom_concat(asse, rt, G), call(G, p(1)), m:asserta((user:p(0) :- true)) ⇒ G = assert
        predicate_property(p(_), number_of_clauses(N)), clause(p(X), B) ⇒ N = 2, X = 0, B = true ; N = 2, X = 1, B = true
        with_output_to(atom(A), listing(p/1)) ⇒ A = 'p(0).\np(1).\n'
        assertz(fact(a)), with_output_to(atom(A), listing(fact/1)) ⇒ A = ':- dynamic fact/1.\n\nfact(a).\n\n'
        snapshot(( retract(p(X)), assertz(own(X)) )), p(X), \+ own(_) ⇒ X = 0
        \+ transaction(( retractall(p(_)), assertz(own(1)), fail )), p(1), \+ own(_) ⇒ true
        assertz(p(2), _) ⇒ permission_error(reference,replicated_procedure,p/1)
        clause(p(_), _, _) ⇒ permission_error(reference,replicated_procedure,p/1)
        assertz((p(2) :- own(1))) ⇒ permission_error(modify,replicated_procedure,p/1)
        abolish(p, 1) ⇒ permission_error(modify,replicated_procedure,p/1)
        dynamic(p/1) ⇒ permission_error
        system:assertz(user:p(2)) ⇒ permission_error
        p(X) ⇒ X = 0 ; X = 1",
    );
    for text in ["p(1).", ":- dynamic p/1.", ":- table p/1.", "own(1). :- replicated own/1."] {
        let found = problems(&format!("{FACTS}{text}\n"));
        assert!(found[0].0 == 4 && found[0].2.contains("/1 is replicated"), "{text}: {found:?}");
    }
    check(&mut side(":- replicated own/1.\n"), "assertz(own(1)) ⇒ true\nown(X) ⇒ X = 1");
}

fn no_goal_leaves_state_and_pure_ones_need_no_fork() {
    let mut node = side(
        r"
even(0).
even(N) :- succ(M, N), odd(M).
odd(N) :- succ(M, N), even(M), flag(odd, F, F+1).
any(G) :- G.
m:next(_, N) :- flag(next, N, N+1).
:- nb_setval(cell, c(0)).
step --> [X], { assertz(own(X)) }.
sum(S) :- findall(X, p(X), L), foldl([X, A, B]>>(B is A+X), L, 0, S), format(atom(_), '~w', [S]), assertz(rule(S, S)).
",
    );
    for _ in 0..2 {
        check(
            &mut node,
            r"
            gensym(a, X) ⇒ X = a1
            once(odd(1)), get_flag(odd, X) ⇒ X = 1
            once(even(2)), get_flag(odd, X) ⇒ X = 1
            any(assertz(own(1))), own(X) ⇒ X = 1
            phrase(step, [2]), own(X) ⇒ X = 2
            maplist([Y]>>recorda(k, Y), [3]), recorded(k, X) ⇒ X = 3
            format('~@', [assertz(own(4))]), own(X) ⇒ X = 4
            \+ nb_current(k, _), nb_setval(k, 1) ⇒ true
            \+ current_op(_, _, has), op(200, xfx, has) ⇒ true
            X = m{}.next() ⇒ X = 0
            nb_getval(cell, C), C = c(0), nb_setarg(1, C, 1) ⇒ C = c(1)
            synod_changes:may_change(user, sum(_)) ⇒ false",
        );
    }
    let goal = "any(X is random(1 << 60))";
    assert_ne!(node.query(goal), node.query(goal));
}

fn visitors_call_nothing_from_within_arguments() {
    for exports in ["", ":- exported(p(-value:term)).\n"] {
        let mut node = side(exports);
        (node.is_restricted, node.role) = (true, Caller::VISITOR);
        check(
            &mut node,
            "p(_) ⇒ false\n[program] ⇒ permission_error(call,remote\nfile_search_path(_, _) ⇒ permission_error(call,remote",
        );
        assert!(
            error_of(&node.query("p(system{}.format(x))").1)
                .starts_with("error(permission_error(call,remote")
        );
        assert!(matches!(node.query("p({|string||x|})").1, End::Syntax { .. }));
    }
}

fn a_conflict_repeats_no_local_write_and_retracts_no_other_spelling() {
    let mut node = side("");
    node.conflicts = 1;
    check(
        &mut node,
        "transaction(( assertz(own(1)), assertz(p([a,b])) )), own(X) ⇒ X = 1\np(X) ⇒ X = [a,b]",
    );
    node.ask("retractall(p([a,b]))", GoalKind::Query, 1);
    node.assert("p(\"ab\")");
    assert!(matches!(node.next_frame(), FromEngine::Answers { end: End::Done, .. }));
    check(&mut node, "p(X) ⇒ X = \"ab\"");
}

fn unit_tests_reach_neither_goals_nor_facts_and_pass_only_if_they_ran() {
    let tests = "rate(10).\n:- begin_tests(u).\nrate(999).\ntest(a, cleanup(retractall(p(_)))) :- rate(999).\n";
    let mut node = side(&format!("{tests}:- end_tests(u).\n"));
    node.assert("p(1)");
    check(&mut node, "rate(X) ⇒ X = 10\nrun_tests ⇒ true\np(X) ⇒ X = 1");
    let others = "test(b, X == 1) :- X = 2.\ntest(c, setup(fail)) :- true.\ntest(d, blocked(later)) :- fail.\n";
    let mut node =
        side(&format!(":- use_module(library(synod_test)).\n{tests}{others}:- end_tests(u).\n"));
    for (n, wanted) in (1..).zip(["X = []", "wrong answer", "failed", "X = \"skipped\""]) {
        let found = node.query(&format!("synod_test:tested({n}, X)"));
        assert!(found.0.concat().contains(wanted), "{n}: {found:?}");
    }
}

fn problems_have_their_lines() {
    let has = |found: Vec<(u32, u32, String)>, wanted: &str| {
        assert!(
            matches!(&found[..], [(4, _, text)] if text.contains(wanted)),
            "{wanted}: {found:?}"
        );
    };
    for (text, wanted) in [
        ("a b.", "Syntax error"),
        (":- use_module(library(nothing)).", "--allow-pack"),
        (":- use_module(library(broadcast)).", "except([broadcast/1])"),
        (":- assertz(p(1)).", "on(start)"),
        (":- initialization(throw(oops)).", "threw oops"),
        (":- agent(sometimes).", "the option sometimes is not valid"),
        (":- invariant(i, (p(X), own(X))).", "own/1, which is dynamic"),
    ] {
        has(problems(&format!("{FACTS}{text}\n")), wanted);
    }
    for (text, wanted) in [
        ("a :- maplist([X]>>rul(X, _), [1]).", "unknown procedure rul/2; did you mean rule/2"),
        ("on(evnt(_, _, _)).", "did you mean event/3"),
        ("on(start) :- assertz(own(1)). a. on(timer(_)).", "own/1 is not replicated, so changes"),
        ("on(start). on(start).", "only if the previous clause fails"),
        ("exported([p/1]).", "put `:-` before it"),
        (":- exported nothing/0.", "has no clause"),
    ] {
        has(warnings(&format!("{FACTS}{text}\n")), wanted);
    }
    // An error behind more warnings than are reported.
    assert_eq!(problems(&format!("{}a b.\n", "s(X).\n".repeat(300))).len(), 1);
}

fn scripts_end_as_in_swipl() {
    for (program, printed, wanted) in [
        (":- initialization(main, main).\n:- at_halt(write(b)).\nmain([]) :- write(a).", "ab", 0),
        (":- initialization((write('é'), halt(3))).", "é", 3),
        (":- initialization(no, main).\nno :- fail.", "user:no failed\n", 1),
    ] {
        let mut node = Node::launch(program, Options::agent());
        let FromEngine::Effects { effects, .. } = node.next_frame() else { panic!("{program}") };
        assert_eq!(effects, [Effect::Output { bytes: printed.into() }]);
        assert!(
            matches!(node.next_frame(), FromEngine::Halted { status, .. } if status == wanted),
            "{program}"
        );
    }
    assert_eq!(problems("a b.\n:- initialization(halt).\n").len(), 1);
}

fn limits_hold_against_a_catch() {
    let program = "deep(N) :- deep(M), N is M+1.\non(event(_, _, deep)) => deep(_).\n\
                   on(event(_, _, caught)) => catch((repeat, fail), _, true).\n";
    let limits = Limits { time_ms: 45_000, memory_bytes: 200 << 20, inferences: 0 };
    let mut node = Node::start(program, Options { limits: limits.clone(), ..Options::agent() });
    node.events(&["deep", "for_others"]);
    let failures = node.failures();
    assert!(
        matches!(&failures[..], [only] if only.starts_with("error(resource_error(")),
        "{failures:?}"
    );
    let mut node = Node::start(
        program,
        Options { limits: Limits { inferences: 10_000, ..limits }, ..Options::agent() },
    );
    node.expect_next();
    node.send_triggers(vec![node.event("caught")]);
    assert_eq!(node.next_or_death(), Err(Death::Inferences));
}
