% The bank with typed exports. It is a program of its own, since exports close all other predicates to tokens.
%
%     synod run clients/typed.pl --agent bank --allow-read examples --max-time 60s --web \
%         --jwt-issuer tests --jwt-audience bank --jwt-secret FILE

:- include('../examples/bank.pl').

:- replicated([note/2, secret/2]).

:- exported(same(+value:json, -same:json)).
:- exported(notes(+topic:string, -value:json)).
:- exported(add_note(+topic:string, +value:json, -count:integer), [writes]).
:- exported(request(+topic:string, -count:integer), [writes, result(verdict)]).
:- exported(verdict(+topic:string, -value:integer)).
:- exported(secrets(-text:string), [to(users)]).
:- exported(add_secret(+text:string), [to(users), writes]).

same(Value, Value).

notes(Topic, Value) :- note(Topic, Value).

add_note(Topic, Value, Count) :-
    assertz(note(Topic, Value)),
    findall(x, note(Topic, _), All),
    length(All, Count).

request(Topic, Count) :- ( Topic == "" -> refuse(empty) ; add_note(Topic, null, Count) ).

verdict(Topic, Value) :- note(Topic, Value), integer(Value), ( Value < 0 -> refuse(declined) ; true ).

secrets(Text) :- caller(user(User)), secret(User, Text).

add_secret(Text) :- caller(user(User)), assertz(secret(User, Text)).
