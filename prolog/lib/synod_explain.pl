/** The interpreter behind proofs, traces and the places of failures.

It runs in a copy of the engine that can have no effects, and tells the host of each call, clause and exit. The host numbers
them and keeps the tree, since that has to outlast backtracking. A *point* is such a number: a place in a clause, with all that
has held up to it. The host has a call run in the machine if it has seen enough of its kind.

Each engine adds a file of the same name, which defines:

- `prepare(-Module)`: the program's module;
- `definition(+Module, +Goal, -Home, -Kind)`: Goal is the program's, and `static`, `(dynamic)`, `tabled` or `opaque`;
- `source_clause(+Home, +Head, -Body, -File, -Line)` and `meta_arguments(+Home, +Goal, -Kinds)`;
- `shown_as(+Goal, -Written)` and `generated(+Module, +Goal, -Body)`, which hide what a library has expanded goals to;
- `as_loaded(+Written, -Goal)`: what the machine runs for a goal of the text;
- `is_stub(+Module, +Goal)`: Goal is imported from another agent;
- `table_call(+Generation, +Home, +Goal)`: calls derive/2 with tabling;
- `grammar_goal(+Body, ?S0, ?S, -Goal)`, `text(+Term, -Text)` and `without_constraints(+Term, -Copy)`;
- `run_query(+Module, +Goal)` and call_with_inference_limit/3.
*/

:- module(synod_explain, []).

:- use_module(library(synod_system)).

:- dynamic(task/1).
:- dynamic(handler/2).          % Module, Goal: what is located
:- dynamic(reached/3).          % Name, Arity, Module: the handler may call it
:- dynamic(changed/1).          % State: the handler may change it

%% explain(+Given).
%
% Given is goal(Goal, Inferences), or how a handler has ended: `no`, threw(Ball) or `overrun`; in a test
% tested(Result, Handler). Ends the process.
explain(Given) :-
    catch(synod_explain:tasks(Given), _, true),
    fail.
explain(_) :-
    host_do(give_up).

tasks(Given) :-
    prepare(M),
    repeat,
    host(task, Task),
    retractall(task(_)),
    assertz(task(Task)),
    \+ perform(Task, Given, M),
    !.

perform(verdict, goal(Goal, Inferences), M) :-
    ending(limited(Inferences, synod_explain:run_query(M, Goal)), Goal, 0).
perform(proof, goal(Goal, _), M) :-
    ending(opaque(Goal, M, 0, P), Goal, P).
perform(thrown(Ball), goal(Goal, _), M) :-
    outcome(threw(Ball), true, First),
    host_do(first(First)),
    ending(all_answers(Goal, M), true, 0).
perform(holds(Generation, M:Goal), _, _) :-
    \+ catch(( synod_explain:table_call(Generation, M, Goal), fail ), _, fail).
perform(fails(M:Goal), _, _) :-
    begin(1, failing, Goal, M:Goal, Call, _),
    \+ clauses(Call, M, Goal, _).
perform(unseen, _, M) :-
    host(trigger, [Trigger]),
    work(Trigger, Goal),
    ending(run_query(M, Goal), true, 0).
perform(handler(Purpose), Given, Program) :-
    (   Given = tested(Result, M:on(Trigger)) -> true
    ;   Given = goal(Asked, _), Purpose == follow -> M = Program, Trigger = '$past_call'(Asked)
    ;   Given = goal(Asked, _), Purpose = overrun(_) -> M = Program, Trigger = '$past_call'((call(Asked), fail))
    ;   host(trigger, [Trigger]), Result = Given, M = Program
    ),
    (   Purpose == failure ->
        assertz(handler(M, on(Trigger))),
        outcome(Result, true, First),
        host_do(first(First))
    ;   true
    ),
    work(Trigger, Goal),
    ending(opaque(Goal, M, 0, P), true, P).

work(Trigger, Goal) :-
    (   Trigger = '$past_call'(Call) -> Goal = Call
    ;   Trigger = '$step'(Rest) -> step_goal(Rest, Goal)
    ;   synod:is_workflow_trigger(Trigger) -> Goal = synod:'$workflow'(Trigger)
    ;   Goal = on(Trigger), set_handled_trigger(Trigger)
    ).

% The step of a workflow has gone wrong before its next wait, so it can run as an ordinary goal. A frame stands for the rest of
% a clause, from the line of its wait on.
step_goal(Rest, Goal) :-
    (   var(Rest) -> Goal = Rest
    ;   Rest = '$in'(env(Module, Predicate, File, _), A) ->
        step_goal(A, B),
        ( Predicate = _/_, line_of_wait(A, Line) -> C = '$frame'(Predicate, File, Line, B) ; C = B ),
        ( Module == '$main' -> Goal = C ; Goal = Module:C )
    ;   ( Rest = '$at'(_, _, A) ; Rest = '$apart'(A) ) -> step_goal(A, Goal)
    ;   Rest = '$lost'(_, _) -> Goal = fail
    ;   Rest = '$apart'(Variables, Copies, A) -> step_goal((A, Variables = Copies), Goal)
    ;   Rest = '$wait'(Outcome, Value) ->
        ( Outcome = error(Ball) -> Goal = throw(Ball) ; Outcome = ok(Found) -> Goal = (Value = Found) ; Goal = '$no_outcome' )
    ;   member(Rest-Goal, [(A, B)-(C, D), (A ; B)-(C ; D), (A -> B)-(C -> D), catch(A, E, B)-catch(C, E, D)]) ->
        step_goal(A, C),
        step_goal(B, D)
    ;   Goal = Rest
    ).

line_of_wait(Rest, Line) :-
    nonvar(Rest),
    (   Rest = '$at'(_, Line, _) -> true
    ;   member(Rest, [(A, _), (A ; _), (A -> _), catch(A, _, _), '$apart'(_, _, A), '$in'(_, A)]) -> line_of_wait(A, Line)
    ).

% A goal may throw after some of its answers.
all_answers(Goal, M) :-
    opaque(Goal, M, 0, _),
    fail.

ending(Run, Goal, P) :-
    fresh_tables,
    begin_chance,
    (   catch(synod_explain:Run, Ball, true) -> ( var(Ball) -> Result = ok ; Result = threw(Ball), P = 0 )
    ;   Result = no, P = 0
    ),
    end_chance,
    outcome(Result, Goal, Outcome),
    host_do(ended(Outcome, P)).

outcome(ok, Goal, true(Text)) :- text(Goal, Text).
outcome(no, Goal, false(Text)) :- text(Goal, Text).
% The context of an error depends on whether its goal was compiled.
outcome(threw(Ball), Goal, threw(Text, Essence, Whole)) :-
    text(Goal, Text),
    text(Ball, Whole),
    (   Ball = error(Formal, _) -> text(Formal, Essence) ; Essence = Whole ).

limited(0, Goal) :- !, call(Goal).
limited(Inferences, Goal) :-
    call_with_inference_limit(Goal, Inferences, Result),
    (   Result == inference_limit_exceeded -> host_do(inferences) ; true ).

%%%% Control.

opaque(Goal, M, P0, P) :-
    solve(Goal, M, P0, P1),
    (   P1 == cut -> !, fail ; P = P1 ).

% solve(+Goal, +Module, +Point0, -Point): backtracking into a cut gives the point `cut`, for its clause to fail.
solve(Goal, M, P0, P) :-
    (   \+ callable(Goal) -> leaf(builtin, call(Goal), M, P0, P)
    ;   Goal == true -> P = P0
    ;   Goal == ! -> ( P = P0 ; P = cut )
    ;   Goal = (A, B) -> solve(A, M, P0, P1), ( P1 == cut -> P = cut ; solve(B, M, P1, P) )
    ;   Goal = M1:A, atom(M1) -> solve(A, M1, P0, P)
    ;   Goal = '$frame'(Predicate, File, Line, A) -> frame(Predicate, File, Line, A, M, P0, P)
    ;   Goal == '$no_outcome' -> fail
    ;   shown_as(Goal, A) -> begin(P0, builtin, A, [], Call, _), native(Call, M, Goal), exit(Call, 0, A, [], P)
    ;   generated(M, Goal, A) -> opaque(A, M, P0, P)
    ;   Goal = (A ; B) -> either(A, B, M, P0, P)
    ;   Goal = (A -> B) -> begin(P0, if, \+ A, [], Call, How), ( condition(Call, How, A, M, P1) -> solve(B, M, P1, P) )
    ;   Goal = '*->'(A, B) -> solve((call(A), B), M, P0, P)
    ;   Goal = (\+ A) ->
        begin(P0, not, Goal, [], Call, How),
        (   How == native -> native(Call, M, Goal) ; \+ inner(Call, M, A) ),
        host(step(none(Call)), P)
    ;   functor(Goal, Name, Arity), is_replicated(Name, Arity) -> leaf(fact, Goal, M, P0, P)
    ;   is_remote(M, Goal) -> remote(Goal, M, P0, P)
    ;   definition(M, Goal, Home, Kind) -> qualified(Goal, M, Home, Head), defined(Kind, Head, Home, P0, P)
    ;   Goal =.. [Name|Arguments], unfolded(Name, Arguments, A) -> opaque(A, M, P0, P)
    ;   wrapped(Goal, M, Call, Kind, Wrapped) ->
        begin(P0, Kind, Goal, [], Call, How),
        (   How == native -> native(Call, M, Goal) ; noting_errors(Call, M:Wrapped) ),
        exit(Call, 0, Goal, [], P)
    ;   ( task(handler(failure)), reads(Goal, State) -> note_read(State) ; true ),
        ( member(Goal, [open(File, _, _), open(File, _, _, _), see(File)]) -> host_do(opens(File)) ; true ),
        leaf(builtin, Goal, M, P0, P)
    ).

frame(Name/Arity, File, Line, Goal, M, P0, P) :-
    functor(Head, Name, Arity),
    begin(P0, rule, Head, [], Call, _),
    host(step(enter(Call, File, Line)), P1),
    opaque(Goal, M, P1, P2),
    exit(Call, P2, Head, [], P).

either(A, Else, M, P0, P) :-
    (   nonvar(A), ( A = (If -> Then) ; A = '*->'(If, Then) ) ->
        begin(P0, if, \+ If, [], Call, How),
        (   condition(Call, How, If, M, P1), ( A = (_ -> _) -> ! ; true ), solve(Then, M, P1, P)
        ;   host(step(none(Call)), P1), integer(P1), solve(Else, M, P1, P)
        )
    ;   begin(P0, or, (A ; Else), [], Call, First),
        % The first branch may be a loop.
        ( Branch = A, How = First ; Branch = Else ),
        host(step(enter(Call, '', 0)), P1),
        (   How == native, \+ part(A, M, _, !) -> leaf(opaque, A, M, P1, P2) ; solve(Branch, M, P1, P2) ),
        (   P2 == cut -> P = cut ; exit(Call, P2, true, [], P) )
    ).

condition(Call, How, Goal, M, P) :-
    host(step(enter(Call, '', 0)), P1),
    (   How == native -> leaf(opaque, Goal, M, P1, P2) ; opaque(Goal, M, P1, P2) ),
    exit(Call, P2, true, [], P).

%%%% Calls.

% Term is what the host needs to find a fact or a table.
begin(P, Kind, Goal, Term, Call, How) :-
    text(Goal, Text),
    (   callable(Goal) -> functor(Goal, Name, Arity) ; Name = call, Arity = 1 ),
    step(call(P, Kind, Text, Name, Arity), Term, Call-How).

exit(Call, Body, Goal, Term, P) :-
    text(Goal, Text),
    step(exit(Call, Body, Text), Term, P).

step(Step, Term, Reply) :-
    (   Term \== [], without_constraints(Term, Copy), catch(synod_explain:host(step(Step, Copy), Reply), error(_, _), fail) -> true
    ;   host(step(Step), Reply)
    ).

leaf(Kind, Goal, M, P0, P) :-
    begin(P0, Kind, Goal, [], Call, _),
    native(Call, M, Goal),
    (   Kind == fact -> exit(Call, 0, Goal, Goal, P) ; exit(Call, 0, Goal, [], P) ).

% Only proofs follow a call into other agents.
is_remote(M, Goal) :-
    \+ task(handler(_)),
    \+ task(thrown(_)),
    functor(Goal, Name, _),
    (   member(Name, ['::', remote, remote_all, first_answer, remote_maplist]) -> \+ definition(M, Goal, _, _)
    ;   is_stub(M, Goal)
    ).

% The host counts the answers, to know which one is to be proved. So constraints must reject none before it is counted.
remote(Goal, M, P0, P) :-
    begin(P0, remote, Goal, [], Call, _),
    without_constraints(Goal, Copy),
    noting_redo(Call),
    native(Call, M, Copy),
    host(step(taken(Call)), _),
    noting_errors(Call, Goal = Copy),
    exit(Call, 0, Goal, [], P).

native(Call, M, Written) :-
    as_loaded(Written, Goal),
    (   task(handler(overrun(Inferences))) -> limited(Inferences, M:Goal), noting_redo(Call)
    ;   noting_errors(Call, M:Goal), ( ( task(handler(trace)) ; task(handler(follow)) ) -> noting_redo(Call) ; true )
    ).

noting_redo(Call) :-
    ( true ; host(step(redo(Call)), _), fail ).

noting_errors(Call, Goal) :-
    catch(Goal, Ball, synod_explain:threw(Call, Ball)).

threw(Call, Ball) :-
    host(step(threw(Call)), _),
    throw(Ball).

defined(opaque, Goal, M, P0, P) :-
    leaf(opaque, Goal, M, P0, P).
defined((dynamic), Goal, M, P0, P) :-
    (   task(handler(failure)), clause_state(Goal, State) -> note_read(State) ; true ),
    defined(static, Goal, M, P0, P).
defined(static, Goal, M, P0, P) :-
    begin(P0, rule, Goal, [], Call, How),
    (   How == native -> native(Call, M, Goal), Body = 0 ; clauses(Call, M, Goal, Body) ),
    exit(Call, Body, Goal, [], P).
% The machine's own table gives the answers. The host asks later for the derivations of those that a proof needs.
defined(tabled, Goal, M, P0, P) :-
    begin(P0, tabled, Goal, M:Goal, Call, How),
    (   How == native -> native(Call, M, Goal) ; once(task(holds(Generation, _))), table_call(Generation, M, Goal) ),
    exit(Call, 0, Goal, M:Goal, P).

clauses(Call, M, Goal, P) :-
    source_clause(M, Goal, Body, File, Line),
    \+ synod:is_undoing(Body),
    ( Goal = on(Trigger) -> synod:clause_failed(Trigger) ; true ),
    host(step(enter(Call, File, Line)), P0),
    solve(Body, M, P0, P1),
    (   P1 == cut -> !, fail ; P = P1 ).

derive(M, Goal) :-
    begin(1, derived, Goal, [], Call, _),
    clauses(Call, M, Goal, Body),
    exit(Call, Body, Goal, M:Goal, _).

% The goals that a meta-predicate of another module is given stay those of its caller.
qualified(Goal, M, Home, Head) :-
    (   meta_arguments(Home, Goal, Kinds), ( M \== Home ; member(Kind, Kinds), Kind == (:) ) ->
        Goal =.. [Name|Arguments0],
        each_qualified(Kinds, Arguments0, M, Arguments),
        Head =.. [Name|Arguments]
    ;   Head = Goal
    ).

each_qualified([], [], _, []).
each_qualified([Kind|Kinds], [A0|As0], M, [A|As]) :-
    (   ( integer(Kind) ; member(Kind, [(:), (^), (//)]) ), \+ ( nonvar(A0), A0 = _:_ ) -> A = M:A0 ; A = A0 ),
    each_qualified(Kinds, As0, M, As).

%%%% Meta-predicates of the libraries.

unfolded(call, [Closure|Extra], Goal) :- extended(Closure, Extra, Goal).
unfolded(not, [Goal], \+ Goal).
unfolded(phrase, [Body, S0], Goal) :- unfolded(phrase, [Body, S0, []], Goal).
unfolded(phrase, [Body, S0, S], Goal) :- callable(Body), \+ \+ ( S0 = [] ; S0 = [_|_] ), grammar_goal(Body, S0, S, Goal).
unfolded(maplist, [Closure, List|Lists], (First, Rest)) :-
    nonvar(List),
    heads([List|Lists], Heads, [Tail|Tails]),
    First =.. [call, Closure|Heads],
    (   Tail == [], Tails == [] -> Rest = true ; Rest =.. [maplist, Closure, Tail|Tails] ).
unfolded(foldl, [Closure, List, V0, V], (call(Closure, X, V0, V1), foldl(Closure, Xs, V1, V))) :-
    nonvar(List),
    List = [X|Xs].

heads([], [], []).
heads([[X|Xs]|Lists], [X|Heads], [Xs|Tails]) :- heads(Lists, Heads, Tails).

extended(Closure, Extra, Goal) :-
    callable(Closure),
    (   Closure = M:Inner -> Goal = M:Goal1, extended(Inner, Extra, Goal1)
    ;   Closure =.. Parts0, append(Parts0, Extra, Parts), Goal =.. Parts
    ).

% The library's predicate runs, and calls the interpreter for its goals. A proof shows `all` their answers, or the `last`.
wrapped(Goal, M, Call, Kind, Wrapped) :-
    Goal =.. [Name|Arguments0],
    functor(Goal, _, Arity),
    (   Name == (>>) -> Arguments0 = [Parameters, _|Extra], is_list(Parameters), \+ Parameters \= Extra, Kind = last, At = [2]
    ;   meta(Name, Arity, Kind, At)
    ),
    each_wrapped(Arguments0, 1, At, Call, M, Arguments),
    Wrapped =.. [Name|Arguments].

each_wrapped([], _, _, _, _, []).
each_wrapped([A0|As0], N, At, Call, M, [A|As]) :-
    (   member(N, At) -> wrapper(A0, Call, M, A) ; A = A0 ),
    N1 is N+1,
    each_wrapped(As0, N1, At, Call, M, As).

wrapper(Goal, Call, M, Wrapper) :-
    (   nonvar(Goal), Goal = Var^Inner -> \+ ( nonvar(Var), Var = \(_) ), Wrapper = Var^Rest, wrapper(Inner, Call, M, Rest)
    ;   nonvar(Goal), Goal = M1:Inner, atom(M1) -> wrapper(Inner, Call, M1, Wrapper)
    ;   Wrapper = synod_explain:inner(Call, M, Goal)
    ).

inner(Call, M, Goal) :-
    host(step(enter(Call, '', 0)), P0),
    opaque(Goal, M, P0, P),
    host(step(answer(P)), _).

inner(Call, M, Closure, X) :-
    inner(Call, M, call(Closure, X)).

meta(aggregate, 3, all, [2]).
meta(aggregate_all, 3, all, [2]).
meta(bagof, 3, all, [2]).
meta(call_cleanup, 2, last, [1]).
meta(catch, 3, last, [1, 3]).
meta(distinct, 2, last, [2]).
meta(exclude, 3, all, [1]).
meta(findall, _, all, [2]).
meta(forall, 2, all, [1, 2]).
meta(ignore, 1, last, [1]).
meta(include, 3, all, [1]).
meta(limit, 2, last, [2]).
meta(linearizable, 1, last, [1]).
meta(once, 1, last, [1]).
meta(order_by, 2, all, [2]).
meta(partition, 4, all, [1]).
meta(setof, 3, all, [2]).
meta(setup_call_cleanup, 3, last, [2]).
meta(transaction, _, last, [1]).
meta(with_output_to, 2, last, [2]).

%%%% What a second run may find otherwise than the first: chance, the clock, and what the first has left in the machine.

reads(Goal, State) :-
    functor(Goal, Name, _),
    (   member(Name, [retract, clause]) -> arg(1, Goal, Clause), clause_state(Clause, State)
    ;   member(Name, [bb_get, b_getval, nb_getval, nb_current, flag, get_flag, recorded]) -> State = globals
    ;   member(Name, [(is), (<), (>), (=<), (>=), (=:=), (=\=)]) -> part(Goal, _, _, Part), is_chance(Part), State = chance
    ;   is_chance(Goal), State = chance
    ).

is_chance(Goal) :-
    functor(Goal, Name, _),
    (   member(Name, [maybe, gensym, get_time, current_time, cputime, realtime, statistics, crypto_n_random_bytes])
    ;   member(Start, [rand, uuid]), atom_concat(Start, _, Name)
    ).

% State stays a variable if the predicate is not known.
clause_state(Clause, State) :-
    (   var(Clause) -> true
    ;   ( Clause = _:Head ; Clause = (Head :- _) ) -> clause_state(Head, State)
    ;   functor(Clause, Name, Arity), \+ is_replicated(Name, Arity), State = Name/Arity
    ).

note_read(State) :-
    (   retract(handler(M, Goal)), definition(M, Goal, Home, _), visit(Home, Goal) -> true ; true ),
    (   ( State == chance ; changed(State) ) -> host_do(unsure) ; true ).

% Notes what the text of a goal's clauses may change, and that of all which they name. Fails.
visit(Home, Goal) :-
    source_clause(Home, Goal, Body, _, _),
    part(Body, Home, M, Part),
    functor(Part, Name, Given),
    (   member(Name, [assert, asserta, assertz, retract, retractall]) ->
        ( Given =:= 0 -> true ; arg(1, Part, Clause), clause_state(Clause, State) ),
        assertz(changed(State))
    ;   member(Name, [bb_put, nb_setval, flag, set_flag, recorda, recordz]) -> assertz(changed(globals))
    ;   member(Name, [abolish, erase]) -> assertz(changed(_))
    ;   member(Extra, [0, 1, 2, 3]),
        Arity is Given+Extra,
        atom(Name),
        functor(Head, Name, Arity),
        definition(M, Head, Next, _),
        \+ reached(Name, Arity, Next),
        assertz(reached(Name, Arity, Next)),
        visit(Next, Head)
    ),
    fail.

part(Term, M0, M, Part) :-
    callable(Term),
    (   Term = M1:Inner, atom(M1) -> part(Inner, M1, M, Part)
    ;   M = M0, Part = Term
    ;   Term =.. [_|Arguments], member(Argument, Arguments), part(Argument, M0, M, Part)
    ).

