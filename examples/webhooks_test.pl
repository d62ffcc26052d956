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
