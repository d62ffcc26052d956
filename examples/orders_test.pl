/** The tests of orders.pl. They need no node and no provider, and their 30 days pass at once.

    $ synod test examples/orders.pl
*/

ordered :-
    given([shop("https://pay.example", 2592000), item(tea, 450, 10)]),
    event(order(1, tea, 2)).

is_now(State, Stock) :-
    expect(order(1, tea, 2, 900, State)),
    expect(item(tea, _, Stock)).

books_balance :-
    expect(findall(S, order(1, _, _, _, S), [State])),
    expect(findall(S-N, total(S, N, _), [State-1])),
    ( State == paid -> is_now(paid, 8) ; is_now(cancelled, 10) ).

test(an_order_reserves_stock_and_is_charged) :-
    ordered,
    is_now(open, 8),
    expect(effect(reply(reserved(900)))),
    expect(pending(activity(charge(1), http(_, Options)))),
    expect(member(json(object([order=1, cents=900])), Options)).

test(bad_orders_are_refused) :-
    ordered,
    event(order(1, tea, 1)), expect(effect(refuse(duplicate(1)))),
    event(order(2, rum, 1)), expect(effect(refuse(not_for_sale(rum)))),
    event(order(3, tea, -1)), expect(effect(refuse(malformed))),
    is_now(open, 8).

test(nothing_is_sold_twice) :-
    ordered,
    catch((event(order(2, tea, 9)), fail), failed(_), true),
    is_now(open, 8),
    expect(\+ pending(activity(charge(2), _))).

test(a_paid_order_has_no_deadline) :-
    ordered,
    result(charge(1), ok(response(200, [], ""))),
    is_now(paid, 8),
    expect(\+ pending(_)).

test(a_declined_card_cancels) :-
    ordered,
    result(charge(1), error(response(402, [], ""))),
    is_now(cancelled, 10).

test(the_deadline_cancels) :-
    ordered,
    elapse(30*86400 - 1),
    expect(\+ pending(activity(void(1), _))),
    elapse(1),
    result(void(1), ok(response(200, [], ""))),
    is_now(cancelled, 10),
    expect(\+ pending(_)).

test(a_payment_whose_answers_are_lost_counts) :-
    ordered,
    elapse(30*86400),
    result(void(1), error(response(409, [], "paid"))),
    is_now(paid, 8).

test(a_payment_that_races_with_the_deadline_counts_once) :-
    ordered,
    elapse(30*86400),
    trigger(activity(charge(1), ok(response(200, [], "")))),
    result(void(1), error(response(409, [], "paid"))),
    expect(total(paid, 1, 900)).

test(an_order_stays_open_until_the_provider_decides) :-
    ordered,
    result(charge(1), error(response(401, [], ""))),
    elapse(30*86400),
    result(void(1), error(response(401, [], ""))),
    is_now(open, 8),
    elapse(60),
    result(void(1), error(response(409, [], "key in use"))),
    is_now(open, 8),
    elapse(60),
    expect(pending(activity(void(1), _))).

test(totals_are_reported_each_night) :-
    given(total(paid, 1, 900)),
    elapse(2*86400),
    findall(Time, effect(broadcast(totals(Time, [total(paid, 1, 900)]))), Times),
    expect(Times = [First, _]),
    expect(round(First) mod 86400 =:= 3600).    % 02:00 in Berlin's winter

test(the_books_balance_in_every_order) :-
    given([shop("https://pay.example", 900), item(tea, 450, 10)]),
    explore([event(order(1, tea, 2)), event(order(1, tea, 2))], [      % The customer clicks twice.
        result(_, ok(response(200, [], ""))),
        result(_, error(response(401, [], ""))),
        result(charge(_), error(response(402, [], ""))),
        result(void(_), error(response(409, [], "paid"))),
        finally(books_balance)
    ]).
