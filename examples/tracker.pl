/** An issue tracker: typed facts, pages, search, and roles.

    $ synod run examples/tracker.pl

and from another terminal:

    $ synod transact 'assertz(issue(1, ada, "Tea is cold", null, open))' --agent tracker
    $ synod query 'issues(0, 20, Id, Title, Due)' --agent tracker
    Id = 1, Title = "Tea is cold", Due = null.
*/

:- use_module(library(swi)).
:- use_module(library(synod)).

:- agent(record(all)).
:- replicated(issue(id:integer, author:atom, title:string, due:optional(integer), state:oneof([open, closed]) = open)
              + unique(id) + ordered(id)).
:- replicated(word(text:string, issue:integer) + references(issue, issue(id))).

:- exported(report(+title:string, +due:optional(integer), -id:integer), [to(users), writes]).
:- exported(issues(+after:integer = 0, +limit:integer = 20, -id:integer, -title:string, -due:optional(integer)),
            [to(users), answers(100)]).
:- exported(search(+text:string, -id:integer, -title:string), [to(users), answers(100)]).
:- exported(resolve(+id:integer), [to(users), writes]).

% Adds an issue.
report(Title, Due, Id) :-
    caller(user(Author)),
    new_id(Id),
    assertz(issue(Id, Author, Title, Due, open)),
    words(Title, Words),
    forall(member(Word, Words), assertz(word(Word, Id))).

% A page of issues. For the next one, pass the last id as `after`.
issues(After, Limit, Id, Title, Due) :-
    ( Limit =< 100 -> true ; refuse("a page has at most 100 issues") ),
    ascending(Id, issue(Id, _, Title, Due, _), [Id > After, limit(Limit)]).

% The issues whose titles have all words of a text.
search(Text, Id, Title) :-
    words(Text, [First|Others]),
    word(First, Id),
    issue(Id, _, Title, _, _),
    words(Title, Words),
    subtract(Others, Words, []).

words(Text, Words) :-
    string_lower(Text, Lower),
    split_string(Lower, " .,:;!?()", "", Parts),
    exclude(==(""), Parts, All),
    sort(All, Words).

% Closes an issue. Only maintainers may.
resolve(Id) :-
    must_have_role("maintainer"),
    (   retract(issue(Id, Author, Title, Due, _)) -> assertz(issue(Id, Author, Title, Due, closed))
    ;   refuse(object([error=not_found, id=Id]))
    ).

must_have_role(Role) :-
    (   caller_claim(roles, array(Roles)), memberchk(Role, Roles) -> true
    ;   refuse(object([error=forbidden, needs=Role]))
    ).
