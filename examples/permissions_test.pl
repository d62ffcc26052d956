/** The tests of permissions.pl. They need no node.

    $ synod test examples/permissions.pl
*/

office :-
    given([member_of(ann, editors), member_of(editors, staff), member_of(staff, editors),
           member_of(bob, guests), grant(staff, read, doc7)]).

test(rights_pass_through_groups_that_contain_each_other) :-
    office,
    expect(findall(Action-Document, may(ann, Action, Document), [read-doc7])),
    expect(\+ may(bob, _, _)).

test(a_right_that_is_given_twice_is_revoked_once) :-
    event(allow(bob, write, doc7)),
    event(allow(bob, write, doc7)),
    expect(may(bob, write, doc7)),
    event(revoke(bob, write, doc7)),
    expect(\+ may(bob, write, doc7)).

test(rights_end_with_the_membership) :-
    office,
    expect(may(ann, read, doc7)),
    event(leave(editors, staff)),
    expect(\+ may(ann, read, doc7)).

test(a_suspended_user_may_do_nothing) :-
    office,
    event(suspend(ann)),
    expect(\+ may(ann, _, _)),
    event(resume(ann)),
    expect(may(ann, read, doc7)).

test(a_variable_gives_nobody_a_right) :-
    catch((event(allow(_, read, doc7)), fail), failed(_), true),
    expect(\+ grant(_, _, _)).

test(a_suspension_outweighs_new_rights_in_every_order) :-
    office,
    explore([event(join(guests, editors)), event(allow(bob, write, doc7)), event(suspend(bob))], [
        always(\+ ( suspended(bob), may(bob, _, _) )),
        finally(( within(bob, staff), \+ may(bob, _, _), may(ann, read, doc7) ))
    ]).
