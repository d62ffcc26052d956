seen(Order) :- findall(Name, saw(Name), Names), atom_chars(Order, Names).

fails(Inputs, Options, Steps) :- catch(( explore(Inputs, Options), fail ), failed([in_order(Steps, _)|_]), true).

% The search has each of these orders, and no other.
orders(Inputs, All) :-
    explore(Inputs, [result(_, ok(1)), finally(( seen(Any), member(Any, All) ))]),
    forall(member(One, All), expect(fails(Inputs, [result(_, ok(1)), finally(\+ seen(One))], _))).

test(sequences) :- orders([[event(a), event(b)], do(c, true)], [abc, acb, cab]).
test(broadcasts_of_one_commit) :- orders([event(a-(broadcast(b), broadcast(c))), event(x)], [xabc, axbc, abcx]).
test(a_client_between_them) :- orders([event(a-(broadcast(b), broadcast(c))), do(x, true)], [xabc, axbc, abxc, abcx]).
test(result_after_broadcast) :- orders([event(a-(start_activity(r, true, []), broadcast(b)))], [abr]).
test(event_after_call) :- orders([[do(a, broadcast(b)), event(c)]], [abc]).
test(by_time) :- orders([event(a-(schedule_event(after(3), d), after(2, c), schedule_event(after(1), b)))], [abcd]).
test(set_by_a_later_event) :- schedule_event(after(9), d), orders([event(a-schedule_event(after(1), b))], [dab, adb, abd]).
test(cancelled_result) :- start_activity(r, true, []), orders([event(c-(cancel_activity(r), broadcast(b)))], [rcb, crb, cb]).
test(cancelled_event) :- schedule_event(after(1), d), orders([event(c-cancel_event(d))], [dc, cd, c]).
test(replaced_event) :- schedule_event(after(1), d), orders([event(c-schedule_event(after(5), d))], [dcd, cdd, cd]).
test(cancelled_timer) :- after(1, t), orders([event(c-cancel(t))], [tc, c]).
test(cancelled_at_once) :- orders([event(a-(schedule_event(after(1), d), cancel_event(d)))], [a]).
test(callers_and_ids) :-
    explore([[called_by(user(ada)), open(A), shut(A)], [called_by(user(bob)), open(B)]],
            [finally(findall(I-W, owner(I, W), [B-user(bob)]))]),
    \+ caller(_), new_id(First), First == 1.
test(effects_tell_states_apart) :-
    Inputs = [event(quiet(send(x, 1))), event(quiet(send(x, 2)))],
    forall(member(Order, [[1, 2], [2, 1]]), fails(Inputs, [finally(\+ findall(N, effect(send(x, N)), Order))], _)).
test(leaves_all_as_it_was) :-
    do(a, (broadcast(b-true), after(5, t))), event_time(Time), write(kept), nl,
    explore([event(c)], []),
    event_time(Time), seen(a), deliver, elapse(5), seen(abt).
test(shortest) :- fails([event(a), event(b), event(c)], [always(\+ saw(c))], [event(c)]).
test(tolerated) :- explore([event(a-(\+ saw(b))), event(b)], [may_fail(event(a-_))]).
test(retries) :- start_activity(r, true, []), explore([], [result(r, error(busy)), result(r, ok(1)), finally(seen(r))]).
test(ticks) :- every(1, t), schedule_event(after(86400), d), explore([], [finally(saw(d))]).
test(swept) :- schedule_event(every(60), quiet(retractall(saw(a)))), explore([event(a)], [finally(\+ saw(_))]).
test(bounded) :- start_activity(r, true, []), every(1, t), explore([], [result(r, ok(1)), always(\+ ( saw(X), X == none )), steps(2), states(5)]).

test(no_result) :- explore([do(a, start_activity(r, true, []))], [result(other, ok(1))]).
test(no_end) :- start_activity(r, true, []), explore([], [result(r, error(busy))]).
test(never) :- explore([shut(1)], []).
test(nothing) :- explore([], []).
test(local) :- explore([event(a-assertz(memo(1)))], []).
test(option) :- explore([event(a)], [final(true)]).
test(input) :- explore([called_by(user(ada)), open(_)], []).
test(after_many_ticks) :- every(1, t), schedule_event(after(86400), d-fail), explore([], []).
test(of_a_caller) :- explore([[called_by(user(ada)), open(Id)], event(a-fail)], [may_fail(event(_)), finally(\+ owner(Id, _))]).
