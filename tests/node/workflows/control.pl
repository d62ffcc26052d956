% Each case(Name, Goal, End, Notes) runs as a workflow, which has to end so and leave these notes. Keys in of/2 are for the
% workflows that a case starts.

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
doubled(X, Y) :- await_activity(double(X, Y), [concurrency(32)], _).
% The cancellation commits with the result, so it cannot withdraw this activity.
cancelling(Key) :- await_activity(cancel_workflow(Key), [], _).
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
passes(Name, X) :- say(Name, X), tick, X < 3.
% The second clause has a solution once there is such a note.
paid(Name, Written, _) :- tick, say(Name, Written), tick, late.
paid(Name, _, Wanted) :- note(Name, Wanted).
endless(between) :- between(1, 1000000000000, N), N*N =:= 49, tick, !.
endless(repeat) :- tick, !.
endless(repeat) :- repeat, fail.
swallows :- late.
swallows :- catch(( between(1, 400000, N), N =:= 400000 ), _, fail).
leftover(1).
leftover(X) :- X == never.
cut_in_call(X) :- call(( member(X, [1, 2]), tick, ! )), X > 1.
cut_in_call(last).
start(Key, Goal, Options) :- start_workflow(Key, run(Key, Goal), Options).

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
case(no_choice_left, ( member(X, [1, 2]), say(no_choice_left, X), tick, fail ), parked, [1]).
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
case(loser, await_first([( undo(loser, 1), undo(loser, 2), never ), ( undo(loser, 4), tick )]), ok(true), [2, 1]).
case(failed_loser, await_first([( undo(failed_loser, 1), fail ), true]), ok(true), [1]).
case(busy_loser, await_first([( await_activity(signal_workflow(busy_loser, go), [commit(each)], _), undo(busy_loser, 1), say(busy_loser, 9) ),
                              await_signal(go, [])]), ok(true), [1]).
case(reverse, ( undo(reverse, 1), tick, say(reverse, 0), undo(reverse, 2), say(reverse, 9), fail ), error(failed), [0, 2, 1]).
case(no_undo, undo(no_undo, 1), ok(true), []).
case(sibling, await_all([( doubled(1, _), undo(sibling, 1), say(sibling, 9), tick ), never, throw(x)]), error(x), [1]).
case(cancel, ( undo(cancel, 1), await_all([( cancelling(cancel), undo(cancel, 2) ), never]) ), error(cancelled), [2, 1]).
case(cancel_race, await_first([never, ( cancelling(cancel_race), undo(cancel_race, 1), undo(cancel_race, 1), never )]), error(cancelled), [1, 1]).
case(cancel_first, ( undo(cancel_first, 1), cancel_workflow(cancel_first), await_all([( doubled(1, _), undo(cancel_first, 2) ), never]) ),
     error(cancelled), [1]).
case(cancel_last, ( cancel_workflow(cancel_last), doubled(1, _), say(cancel_last, 9) ), error(cancelled), []).
case(invariant, ( undo(invariant, 1), assertz(stock(-1)), tick ), error(error(invariant_violated(negative), _)), [1]).
case(refusal, ( undo(refusal, 1), tick, catch(refuse(no), _, true) ), error(refused(no)), [1]).
case(bug, ( undo(bug, 1), tick, say(bug, 9), double(x, _) ), parked, []).
case(stuck, ( undo(stuck, 1), compensate(late), fail ), parked, []).
case(dead_constraint, dead_constraint, ok(true), []).
case(live_constraint, live_constraint, parked, []).
case(hidden, hidden(tick), parked, []).
case(forall, forall(member(X, [1, 2]), passes(forall, X)), ok(var(X)), [1, 2]).
case(forall_fails, \+ forall(member(X, [1, 3, 2]), passes(forall_fails, X)), ok(true), [1, 3]).
case(forall_nested, forall(member(X, [a, b]), forall(between(1, 2, Y), ( tick, say(forall_nested, X-Y) ))), ok(true), [a-1, a-2, b-1, b-2]).
case(double_negation, \+ ( member(X, [1, 3]), \+ passes(double_negation, X) ), parked, [1]).
case(double_negation_fails, \+ ( member(X, [3, 1]), \+ passes(double_negation_fails, X) ), error(failed), [3]).
case(searching_condition, ( member(X, [3, 1]), passes(searching_condition, X) -> true ; true ), parked, [3]).
case(caught_choice, catch(( between(1, 2, _), late ), _, true), parked, []).
case(unneeded_choice, ( member(X, [1, 2]), tick ), ok(X == 1), []).
case(leftover, ( leftover(_), late -> X = then ; X = else ), ok(X == else), []).
case(leftover_fails, ( undo(leftover_fails, 1), leftover(_), late ), error(failed), [1]).
case(later_solution, ( paid(later_solution, 1, 1) -> true ; true ), parked, [1]).
case(no_later_solution, ( paid(no_later_solution, 1, 2) -> X = then ; X = else ), ok(X == else), [1]).
case(endless, ( endless(between), endless(repeat) ), ok(true), []).
case(swallowed_limit, ( swallows -> true ; true ), parked, []).
case(cancelled_before, ( K = of(cancelled, 1), start(K, await_activity(say(cancelled_before, sent), [], _), []), cancel_workflow(K),
                         await_workflow(K, End) ), ok(End == error(cancelled)), []).
case(given_back, ( K = of(given_back, 1), start(K, ( await_signal(pay(X), []), X > 1 ), []), signal_workflow(K, pay(1)),
                   await_workflow(K, _), workflow_signals(K, Left) ), ok(Left == [pay(1)]), []).
case(cut_in_call, ( call(( member(X, [1, 2]), tick, ! )), X > 1 -> Y = then ; Y = else ), ok(Y == else), []).
case(cut_stays_in_call, cut_in_call(_), parked, []).
case(until, await_all([await_until(note(until, X), []), ( tick, say(until, 1), say(until, 2) )]), ok(X == 1), [1, 2]).
case(until_now, ( say(until_now, 1), await_until(note(until_now, X), [timeout(0)]) ), ok(X == 1), [1]).
case(until_late, ( \+ await_until(stock(_), [timeout(0)]), \+ await_until(stock(_), [deadline(1)]) ), ok(true), []).
case(end, ( start(of(end, 1), doubled(2, _), []), await_workflow(of(end, 1), A), await_workflow(of(end, 1), B) ),
     ok([A, B] == [ok(run(of(end, 1), doubled(2, 4))), A]), []).
case(end_unknown, await_workflow(nobody, _), parked, []).
case(end_caught, catch(await_workflow(nobody, _), error(E, _), true), ok(E == existence_error(workflow, nobody)), []).
case(until_writes_nothing, \+ await_until(( say(until_writes_nothing, 1), stock(_) ), [timeout(0)]), ok(true), []).
case(child, ( start(of(child, 0), ( start(of(child, 1), ( undo(child, 1), never ), [child(true)]), start(of(child, 2), never, []), late ), []),
              await_workflow(of(child, 0), _), await_workflow(of(child, 1), A), workflow_status(of(child, 2), B) ),
     ok(A-B == error(cancelled)-running), [1]).
case(child_goes_on, ( start(of(goes_on, 0), start(of(goes_on, 1), await_signal(go, []), [child(true)]), []), await_workflow(of(goes_on, 0), _),
                      signal_workflow(of(goes_on, 1), go), await_workflow(of(goes_on, 1), ok(_)) ), ok(true), []).
case(reuse, ( K = of(reuse, 1), start(K, say(reuse, 1), [started(A)]), start(K, say(reuse, 2), [started(B)]), await_workflow(K, _),
              start(K, say(reuse, 3), [reuse(false), started(C)]), \+ start(K, say(reuse, 4), [reuse(false), started(true)]),
              start(K, say(reuse, 5), [started(D)]), await_workflow(K, _) ), ok([A, B, C, D] == [true, false, false, true]), [1, 5]).
case(open_key, ( start(of(open, 1), never, []), start(of(open, 2), fail, []), await_workflow(of(open, 2), _),
                 findall(N-S, workflow_status(of(open, N), S), Found), sort(Found, All) ), ok(All == [1-running, 2-error(failed)]), []).
case(untaken, ( K = of(untaken, 1), forall(member(S, [a, go, b]), signal_workflow(K, S)), start(K, await_signal(go, []), []),
                await_workflow(K, _), workflow_signals(K, Left) ), ok(Left == [a, b]), []).
case(past_time, ( await_time(at(1)), await_time(at("2001-01-01T00:00:00Z")) ), ok(true), []).
case(past_but_sent, ( signal_workflow(past_but_sent, s(1)), await_signal(s(A), [deadline(1)]) ), ok(A == 1), []).
