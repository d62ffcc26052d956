/** The tests of scheduler.pl.

    $ synod test examples/scheduler.pl
*/

is_double_booked(Person) :-
    agenda(Person, Meetings),
    nextto(Hour-Name, Next-_, Meetings),
    meeting(Name, Meeting),
    get_dict(hours, Meeting, Hours),
    Next < Hour + Hours.

test(a_meeting_makes_room_for_one_that_cannot_move) :-
    event(book(review, _{hours: 2, people: [ann, bob]})),
    event(book(standup, _{people: [bob], until: 10})),
    expect(agenda(bob, [9-standup, 10-review])).

test(a_third_meeting_waits_for_a_room) :-
    forall(member(Name, [a, b, c]), event(book(Name, _{people: [Name]}))),
    expect(findall(Hour, starts(_, Hour), [9, 9, 10])).

test(a_full_day_has_time_after_a_cancellation) :-
    event(book(workshop, _{hours: 8, people: [ann]})),
    event(book(lunch, _{people: [ann], from: 12})),
    expect(effect(refuse(no_time(lunch)))),
    event(cancel(workshop)),
    event(book(lunch, _{people: [ann], from: 12})),
    expect(agenda(ann, [12-lunch])).

test(bad_wishes_are_refused) :-
    event(book(review, _{hours: "two"})),
    expect(effect(refuse(malformed))),
    expect(\+ meeting(_, _)).

% Only one plan has room for all three.
test(the_plan_is_found_in_every_order) :-
    explore([event(book(review, _{hours: 2, people: [ann, bob], until: 13})),
             event(book(standup, _{people: [bob], until: 10})),
             event(book(demo, _{people: [bob], until: 11}))], [
        always(\+ is_double_booked(bob)),
        finally(agenda(bob, [9-standup, 10-demo, 11-review]))
    ]).
