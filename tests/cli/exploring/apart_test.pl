finds(Inputs, Condition) :- catch(( explore(Inputs, [result(_, ok(1)), Condition]), fail ), failed([in_order(_, _)|_]), true).

% The search begins with the first input, so each has to be found from both ends.
finds_either_way(A, B, Condition) :- finds([A, B], Condition), finds([B, A], Condition).

test(four_workflows) :-
    findall([start_workflow(Key, job(Key)), signal_workflow(Key, go)], between(1, 4, Key), Inputs),
    explore(Inputs, [result(_, ok(1)), finally(( findall(Key, done(Key, _), All), length(All, 4) ))]).
test(a_read_of_what_is_absent) :-
    finds_either_way(assertz(mark(a)), event(( mark(a) -> true ; assertz(mark(b)) )), finally(\+ mark(b))).
test(a_state_in_between) :-
    finds([[assertz(mark(a)), retract(mark(a))], [assertz(mark(b)), retract(mark(b))]], always(\+ ( mark(a), mark(b) ))).
test(the_order_of_facts) :-
    forall(member(Order, [[a, c, b], [c, a, b], [b, c, a]]),
           finds([assertz(mark(a)), assertz(mark(b)), assertz(mark(c))], finally(\+ findall(X, mark(X), Order)))).
test(ids) :-
    finds_either_way(( new_id(A), assertz(done(a, A)) ), ( new_id(B), assertz(done(b, B)) ), finally(done(a, 1))).
test(the_clock) :-
    event_time(Before),
    finds_either_way(elapse(5), ( event_time(Now), assertz(done(a, Now)) ), finally(done(a, Before))).
test(the_clock_between_two_deadlines) :-
    finds_either_way(start_workflow(r, race), elapse(5), finally(\+ mark(first))).
test(the_agenda) :-
    finds_either_way(schedule_event(after(1), assertz(mark(a))), cancel_event(assertz(mark(a))), finally(mark(a))).
test(a_variable) :-
    finds_either_way(X = a, ( var(X) -> assertz(mark(open)) ; true ), finally(\+ mark(open))).
