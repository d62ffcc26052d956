% Each case(Name, Goal, End, Notes) runs as a workflow, which has to end so and leave these notes.

:- use_module(library(synod)).
:- use_module(helpers).
:- replicated([note/2, ended/2, stock/1]).
:- invariant(negative, (stock(N), N < 0)).
:- workflow(run/2).

run(_, Goal) :- call(Goal).
on(workflow(Key, End)) :- assertz(ended(Key, End)).
on(event(_, _, Any)) :- assertz(ended(leaked, Any)).

start_all :- forall(case(Name, Goal, _, _), start_workflow(Name, run(Name, Goal))).
all_settled :- \+ ( case(Name, _, _, _), \+ ended(Name, _), \+ workflow_status(Name, parked) ).
wrong(leaked, Event, []) :- ended(leaked, Event).
wrong(Name, Ends, Notes) :-
    case(Name, Goal, End, Expected),
    findall(E, ( ended(Name, E) ; workflow_status(Name, parked), E = parked ), Ends),
    findall(Note, note(Name, Note), Notes),
    \+ ( Notes == Expected, ( End = ok(Check) -> Ends = [ok(run(_, Goal))], call(Check) ; Ends = [End] ) ).

tick :- await_time(after(0)).
never :- await_signal(never, []).
late :- await_signal(never, [timeout(0)]).
say(Name, Note) :- assertz(note(Name, Note)).
undo(Name, Note) :- compensate(( tick, say(Name, Note) )).
double(X, Y) :- Y is 2*X.
doubled(X, Y) :- await_activity(double(X, Y), [], _).
add(X, S0, S) :- tick, S is S0+X.
factorial(0, 1) :- !.
factorial(N, F) :- tick, M is N-1, factorial(M, G), F is N*G.
unbinds(X) :- ( X = 1, late -> true ; true ).
catches(X, Ball) :- catch(( X = 1, tick, throw(ball(X)) ), Ball, tick).
cuts(X) :- tick, member(X, [1, 2, 3]), X > 1, !.
guarded(X, small) :- X < 5, !, tick.
guarded(_, large) :- tick.
soft(X) :- ( member(X, [1, 2]) *-> X > 1, tick ; X = none ).
dead_constraint :- dif(X, Y), X \== Y, tick, true.
live_constraint :- dif(X, 1), tick, X = 1.
hidden(Goal) :- findall(x, Goal, _).
text(T) :- A = "ab", tick, T = t(A, [a, b], [], "").

case(plain, double(1, X), ok(X == 2), []).
case(activity, doubled(2, X), ok(X == 4), []).
case(recursion, factorial(5, F), ok(F == 120), []).
case(condition, unbinds(X), ok(var(X)), []).
case(built_condition, ( X = 1, late -> true ; Y = 2 ), ok(( var(X), Y == 2 )), []).
case(true_condition, ( doubled(1, X), X > 1 -> Y = X ; Y = 0 ), ok(Y == 2), []).
case(negation, ( \+ late, \+ \+ doubled(1, X) ), ok(var(X)), []).
case(catch, catches(X, Ball), ok(( var(X), Ball == ball(1) )), []).
case(after_catch, ( catch(tick, _, say(after_catch, 1)), throw(out) ), error(out), []).
case(cut, ( cuts(X), X > 2 ), error(failed), []).
case(clauses, ( guarded(1, A), guarded(9, B) ), ok(A-B == small-large), []).
case(soft_cut, soft(X), ok(X == 2), []).
case(no_choice_left, ( member(X, [1, 2]), say(no_choice_left, X), tick, fail ), error(failed), [1]).
case(backtracking, ( tick, member(X, [1, 2, 3]), X > 2, tick ), ok(X == 3), []).
case(lists, ( maplist(doubled, [1, 2], Ys), foldl(add, Ys, 0, S) ), ok(S == 6), []).
case(text, text(T), ok(T == t("ab", [a, b], [], "")), []).
case(module, retried(2, ( say(module, 1), late )), error(failed), [1, 1]).
case(private, secret(X), ok(X == 42), []).
case(activity_error, await_activity(throw(no), [retries(0)], _), error(no), []).
case(signals, ( signal_workflow(signals, s(1)), signal_workflow(signals, t), signal_workflow(signals, s(2)),
                await_signal(t, []), await_signal(s(A), []), await_signal(s(B), [timeout(600)]) ), ok(A-B == 1-2), []).
case(past, ( \+ await_signal(never, [timeout(-1.5)]), \+ await_signal(never, [deadline("2001-01-01T00:00:00Z")]) ), ok(true), []).
case(deadline, ( signal_workflow(deadline, s(1)), await_signal(s(A), [deadline(4102444800)]) ), ok(A == 1), []).
case(all, await_all([factorial(3, A), doubled(1, B), C = 3, await_all([]), await_all([doubled(2, D)])]), ok([A, B, C, D] == [6, 2, 3, 4]), []).
case(first, await_first([( A = 1, never ), late, factorial(3, B), await_time(after(600))]), ok(( var(A), B == 6 )), []).
case(first_fails, await_first([late, fail]), error(failed), []).
case(first_throws, catch(await_first([never, ( tick, throw(x) )]), X, true), ok(X == x), []).
case(reverse, ( undo(reverse, 1), tick, say(reverse, 0), undo(reverse, 2), say(reverse, 9), fail ), error(failed), [0, 2, 1]).
case(no_undo, undo(no_undo, 1), ok(true), []).
case(sibling, await_all([( doubled(1, _), undo(sibling, 1), say(sibling, 9), tick ), never, throw(x)]), error(x), [1]).
case(cancel, ( undo(cancel, 1), cancel_workflow(cancel), await_all([( doubled(1, _), undo(cancel, 2) ), never]) ), error(cancelled), [2, 1]).
case(cancel_race, ( cancel_workflow(cancel_race), await_first([never, ( doubled(1, _), undo(cancel_race, 1) ), ( doubled(2, _), undo(cancel_race, 1) )]) ),
     error(cancelled), [1, 1]).
case(cancel_last, ( cancel_workflow(cancel_last), doubled(1, _), say(cancel_last, 9) ), error(cancelled), []).
case(invariant, ( undo(invariant, 1), assertz(stock(-1)), tick ), error(error(invariant_violated(negative), _)), [1]).
case(refusal, ( undo(refusal, 1), tick, catch(refuse(no), _, true) ), error(refused(no)), [1]).
case(bug, ( undo(bug, 1), tick, say(bug, 9), double(x, _) ), parked, []).
case(stuck, ( undo(stuck, 1), compensate(late), fail ), parked, []).
case(dead_constraint, dead_constraint, ok(true), []).
case(live_constraint, live_constraint, parked, []).
case(hidden, hidden(tick), parked, []).
