/** Orders: a shop that reserves stock, charges by HTTP, cancels at a deadline and reports daily.

Start a payment provider to try it with, `python3 examples/provider.py`, and the shop in a second terminal:

    $ synod run examples/orders.pl --allow-http 127.0.0.1

Open it and order from a third:

    $ synod transact 'assertz(shop("http://127.0.0.1:8099", 900)), assertz(item(tea, 450, 10))'
    $ synod broadcast --wait 'order(1, tea, 2)'
    reserved(900)
    $ synod query 'order(1, _, _, _, State)'
    State = paid.
    $ synod query 'item(tea, _, Stock)'
    Stock = 8.

The provider answers `/charge` with 402 if it declines. `/void` makes it decline all later charges of
an order, and answers 409 with the text `paid` if that is paid already: another 409 may only mean
that an earlier attempt still runs. docs/guides/services.md explains the rules, and
docs/operating/deploy.md how to run the shop on three nodes.
*/

:- use_module(library(synod)).

:- agent(record(all)).
:- agent(needs([http("127.0.0.1")])).
:- schedule(cron("0 2 * * *", "Europe/Berlin"), report).

:- replicated(shop/2).          % Provider's URL, Seconds to pay
:- replicated(item/3).          % Item, Price in cents, Stock
:- replicated(order/5).         % Id, Item, Count, Cents, open or paid or cancelled
:- replicated(total/3).         % paid or cancelled, Orders, Cents

:- invariant(sold_out(Item), (item(Item, _, Stock), Stock < 0)).

on(event(_, _, order(Id, Item, Count))) :-
    (   \+ ( integer(Id), nonvar(Item), integer(Count), Count > 0 ) -> refuse(malformed)
    ;   order(Id, _, _, _, _) -> refuse(duplicate(Id))
    ;   shop(_, Seconds), item(Item, Price, _) ->
        Cents is Price * Count,
        restock(Item, -Count),
        assertz(order(Id, Item, Count, Cents, open)),
        ask(charge(Id), charge, [order=Id, cents=Cents]),
        schedule_event(after(Seconds), overdue(Id)),
        reply(reserved(Cents))
    ;   refuse(not_for_sale(Item))
    ).
on(activity(charge(Id), ok(_))) :- settle(Id, paid).
on(activity(charge(Id), error(response(402, _, _)))) :- settle(Id, cancelled).
on(activity(charge(_), error(_))).      % The money may have moved. The deadline finds out.

% Only the provider knows whether a charge without an answer went through, so it has the last word.
on(event(_, schedule, overdue(Id))) :-
    ( order(Id, _, _, _, open) -> cancel_activity(charge(Id)), ask(void(Id), void, [order=Id]) ; true ).
on(activity(void(Id), ok(_))) :- settle(Id, cancelled).
on(activity(void(Id), error(response(409, _, "paid")))) :- settle(Id, paid).
on(activity(void(Id), error(_))) :- schedule_event(after(60), overdue(Id)).

on(event(_, schedule, report)) :-
    event_time(Time), findall(total(S, N, C), total(S, N, C), Totals), broadcast(totals(Time, Totals)).

ask(Key, Path, Fields) :-
    shop(Provider, _),
    start_activity(Key, http(Provider, [path([Path]), json(object(Fields))]),
                   [timeout(2), retries(inf), backoff(0.1, 30), concurrency(1000)]).

settle(Id, State) :-
    retract(order(Id, Item, Count, Cents, open)), !,
    assertz(order(Id, Item, Count, Cents, State)),
    cancel_event(overdue(Id)),
    ( State == cancelled -> restock(Item, Count) ; true ),
    ( retract(total(State, N0, Sum0)) -> true ; N0 = 0, Sum0 = 0 ),
    N is N0 + 1, Sum is Sum0 + Cents, assertz(total(State, N, Sum)).
settle(_, _).                           % A charge and its void may both have a result.

restock(Item, By) :-
    retract(item(Item, Price, Stock0)), Stock is Stock0 + By, assertz(item(Item, Price, Stock)).
