test(by_work) :-
    event(run(p, pair(_, _))),
    expect(findall(K-I, pending(activity(K, price(I, _))), [p-tea, p-rum])),
    result(p, price(rum, _), ok(price(rum, 9))), result(p, ok(price(tea, 4))),
    ended(p, ok(pair(4, 9))), \+ effect(_), \+ deliver(_), \+ pending(_).
test(times) :-
    start_workflow(n, nap), elapse(59.5), expect(findall(P, pending(P), [time(n, 0.5)])),
    elapse(400*86400), expect(workflow_status(n, ok(nap))), expect(findall(E, effect(E), [broadcast(awake)])), deliver(awake).
test(signals) :-
    start_workflow(a, ask(_)), expect(findall(P, pending(P), [time(a, 10), signal(a, answer(_))])),
    signal_workflow(a, answer(1)), ended(a, ok(ask(1))).
test(early_signals) :-
    signal_workflow(a, answer(1)), signal_workflow(b, answer(2)), \+ pending(_),
    start_workflow(a, ask(_)), ended(a, ok(ask(1))),
    catch(( elapse(2*86400), fail ), Unclaimed, true), nonvar(Unclaimed),
    start_workflow(b, ask(_)), ended(b, ok(ask(2))).
test(cancelled) :- start_workflow(n, nap), cancel_workflow(n), ended(n, error(cancelled)).
test(in_a_transaction) :- transaction(( start_workflow(n, nap), \+ pending(_) )), expect(pending(time(n, 60))).
test(caught) :-
    catch(( start_workflow(e, early), fail ), failed([parked(e, error(type_error(_, _), _), _)]), true),
    expect(workflow_status(e, parked)), signal_workflow(e, x).
test(mail_waits) :-
    start_workflow(a, ask(_)),
    Answer = ( workflow_status(a, running), signal_workflow(a, answer(1)), assertz(stock(1)) ),
    in_order([Answer, deadline(a)]),
    expect(ended(a, ok(ask(1)))).

test(parks) :- start_workflow(b, buggy), signal_workflow(b, n(x)).
test(parks_at_once) :- event(run(e, early)).
test(parks_undoing) :- start_workflow(u, undoable), cancel_workflow(u).
test(parks_ending) :- start_workflow(bad, nap), elapse(60).
test(no_such_work) :- start_workflow(p, pair(_, _)), result(p, price(gin, 1), ok(1)).
test(explored_parking) :- explore([event(run(b, buggy)), signal_workflow(b, n(2)), signal_workflow(b, n(x))], []).
test(explored_invariant) :- forall(member(Goal, [nap, oversell]), explore([start_workflow(o, Goal)], [])).
test(second_of_two) :- start_workflow(t, twins), explore([], [result(t, ok(1)), always(( stock(2) -> stock(1) ; true ))]).
