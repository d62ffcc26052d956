/** Trip: a workflow that books in steps, waits for an approval, and undoes its bookings if anything goes wrong.

Start a travel agency to try it with, `python3 examples/agency.py`, and the agent in a second terminal:

    $ synod run examples/trip.pl --allow-http 127.0.0.1

Book a trip and approve it from a third:

    $ synod transact 'assertz(agency("http://127.0.0.1:8098", 3600))'
    $ synod transact 'request(1)'
    $ synod transact 'approve(1, ada)'

docs/guides/workflows.md explains the rules.
*/

:- use_module(library(synod)).

:- agent([record(all), needs([http("127.0.0.1")])]).
:- replicated(agency(url:string, seconds_to_approve:number)).
:- replicated(approved(trip:integer, by:atom) + unique(trip)).
:- workflow(trip/2).
:- exported(request(+id:integer), [writes, result(seat)]).
:- exported(seat(+id:integer, -seat:string)).
:- exported([approve(+id:integer, +by:atom), withdraw(+id:integer)], [writes]).

trip(Id, Seat) :-
    book(flight, Id, Seat),
    await_all([book(hotel, Id, _), book(car, Id, _)]),
    approval(Id, By),
    assertz(approved(Id, By)).

book(What, Id, Booking) :-
    ask([book, What, Id], Booking),
    compensate(ask([cancel, What, Id], _)).

approval(Id, By) :-
    agency(_, Seconds),
    (   await_signal(approved(By), [timeout(Seconds)]) -> true
    ;   ask([remind, manager, Id], _),
        await_signal(approved(By), [timeout(Seconds)]) -> true
    ;   throw(not_approved)
    ).

% A request without an answer may have booked something, so it is repeated until the agency answers.
ask(Path, Answer) :-
    agency(Url, _),
    await_activity(http(Url, [method(post), path(Path)]), [timeout(2), retries(inf), backoff(0.1, 30)], response(_, _, Answer)).

request(Id) :- ( approved(Id, _) -> refuse(booked(Id)) ; start_workflow(trip(Id), trip(Id, _)) ).
seat(Id, Seat) :- workflow_status(trip(Id), Status), ( Status = error(Why) -> refuse(Why) ; Status = ok(trip(_, Seat)) ).
approve(Id, By) :- workflow_status(trip(Id), running), signal_workflow(trip(Id), approved(By)).
withdraw(Id) :- cancel_workflow(trip(Id)).

on(workflow(trip(Id), ok(trip(_, Seat)))) :- broadcast(booked(Id, Seat)).
on(workflow(trip(Id), error(_))) :- broadcast(not_booked(Id)).
