/** The tests of webhooks.pl. They need no secrets.

    $ synod test examples/webhooks.pl
*/

test(a_payment_is_stored) :-
    stripe('payment_intent.succeeded', data(object([id="pi_1", amount=450]))),
    expect(payment("pi_1", 450)).

test(a_push_is_stored) :-
    called_by(webhook(github), [event="push"]),
    pushed(repository("ada/engine"), "9f2c"),
    expect(push("ada/engine", "9f2c")).

test(a_second_event_about_a_payment_changes_nothing) :-
    given(payment("pi_1", 450)),
    stripe('payment_intent.succeeded', data(object([id="pi_1", amount=450]))),
    expect(findall(Id, payment(Id, _), ["pi_1"])).

test(each_payment_is_stored_once_in_every_order) :-
    First = stripe('payment_intent.succeeded', data(object([id="pi_1", amount=450]))),
    Second = stripe('payment_intent.succeeded', data(object([id="pi_2", amount=900]))),
    explore([First, First, Second], [       % Stripe repeats an event, and keeps no order.
        finally(( findall(Id-Cents, payment(Id, Cents), All), sort(All, ["pi_1"-450, "pi_2"-900]) ))
    ]).
