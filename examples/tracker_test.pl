/** The tests of tracker.pl.

    $ synod test examples/tracker.pl
*/

test(pages_follow_each_other) :-
    called_by(user(ada)),
    report("One", null, One), report("Two", null, Two), report("Three", null, Three),
    expect(findall(Id, issues(0, 2, Id, _, _), [One, Two])),
    expect(findall(Id, issues(Two, 2, Id, _, _), [Three])).

test(a_search_needs_all_words_in_any_case) :-
    called_by(user(ada)),
    report("The tea is cold!", null, Tea),
    report("The room is cold", 7, Room),
    expect(findall(Id, search("COLD", Id, _), [Tea, Room])),
    expect(findall(Id, search("tea, cold", Id, _), [Tea])),
    expect(\+ search("", _, _)).

test(maintainers_resolve_issues) :-
    given(issue(1, ada, "Tea", null, open)),
    called_by(user(bob), [roles=array(["reader", "maintainer"])]),
    resolve(1),
    expect(issue(1, ada, "Tea", null, closed)).

test(others_do_not) :-
    given(issue(1, ada, "Tea", null, open)),
    called_by(user(eve), [roles=array(["reader"])]),
    catch((resolve(1), fail), refused(object([error=forbidden|_])), true).

test(reports_and_a_resolution_do_not_mix_in_any_order) :-
    explore([[called_by(user(ada), [roles=array(["maintainer"])]), report("Cold tea", null, Tea), resolve(Tea)],
             [called_by(user(bob)), report("Cold room", null, Room)]], [
        always(forall(issue(Id, _, Title, _, _), search("cold", Id, Title))),
        finally(( issue(Tea, ada, "Cold tea", _, closed), issue(Room, bob, "Cold room", _, open) ))
    ]).
