test(users_see_only_their_own_items) :-
    called_by(user(ada)),
    add("Buy tea", ["shop"], Id),
    expect(items(Id, "Buy tea", ["shop"], false)),
    called_by(user(bob)),
    expect(\+ items(_, _, _, _)).

test(users_change_only_their_own_items) :-
    given(item(ada, 1, "Buy tea", [], false)),
    called_by(user(bob)),
    catch((remove(1), fail), refused(_), true),
    expect(item(ada, 1, _, _, _)).
