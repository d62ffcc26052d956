% The agent of `synod bench rules`.

:- use_module(library(synod)).

:- replicated([joined/2, inside/2, grant/2, shared/2, row/2]).
:- table belongs/2, readable/2.

:- exported(may(+user:atom, +document:integer)).
:- exported(documents(+user:atom, -count:integer)).
:- exported(regrant(+document:integer, +from:integer, +to:integer), [writes]).
:- exported(edit(+row:integer, +version:integer), [writes]).
:- exported(my_may(+document:integer), [to(users)]).
:- exported(my_documents(-count:integer), [to(users)]).
:- exported(my_rows(-row:integer, -version:integer), [to(users)]).

my_may(Document) :- caller(user(User)), may(User, Document).
my_documents(Count) :- caller(user(User)), documents(User, Count).
my_rows(Row, Version) :- caller(user(User)), rows(User, Row, Version).

