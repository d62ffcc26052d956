% @NAME@: a list of things to do. Each user sees and changes only their own.

:- use_module(library(synod)).

:- agent(record(all)).              % the log keeps each call, so a rebuild can run it again
:- replicated(item(user:atom, id:integer, title:string, tags:list(string), done:boolean) + unique(id)).

:- exported(items(-id:integer, -title:string, -tags:list(string), -done:boolean), [to(users)]).
:- exported(add(+title:string, +tags:list(string), -id:integer), [to(users), writes]).
:- exported(mark(+id:integer, +done:boolean), [to(users), writes]).
:- exported(remove(+id:integer), [to(users), writes]).

% The caller's items.
items(Id, Title, Tags, Done) :-
    caller(user(User)),
    item(User, Id, Title, Tags, Done).

% Adds an item.
add(Title, Tags, Id) :-
    caller(user(User)),
    new_id(Id),
    assertz(item(User, Id, Title, Tags, false)).

% Marks an item as done, or as not done.
mark(Id, Done) :-
    take(User, Id, Title, Tags),
    assertz(item(User, Id, Title, Tags, Done)).

% Removes an item.
remove(Id) :-
    take(_, Id, _, _).

take(User, Id, Title, Tags) :-
    caller(user(User)),
    (   retract(item(User, Id, Title, Tags, _)) -> true
    ;   refuse("There is no such item.")
    ).
