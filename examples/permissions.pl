/** Permissions: who may do what, through groups that contain groups, even each other.

Start it in one terminal:

    $ synod run examples/permissions.pl

and give rights from another:

    $ synod broadcast 'join(ann, editors)'
    $ synod broadcast 'join(editors, staff)'
    $ synod broadcast 'join(staff, editors)'
    $ synod broadcast 'join(bob, guests)'
    $ synod broadcast 'allow(staff, read, doc7)'
    $ synod query 'may(ann, read, doc7)'
    true.
    $ synod query 'may(bob, read, doc7)'
    false.

`synod why 'may(ann, read, doc7)'` shows the rules and facts behind an answer, and who has written
each fact; see docs/guides/why.md. The program runs on both engines.
*/

:- use_module(library(synod)).

:- agent(record(all)).
:- replicated(member_of/2).     % User or group, Group
:- replicated(grant/3).         % User or group, Action, Document
:- replicated(suspended/1).     % User

%% may(+User, ?Action, ?Document).
%
% The user, or one of the user's groups, has that right, and the user is not suspended.
:- table(may/3).
may(User, Action, Document) :-
    grant(User, Action, Document),
    \+ suspended(User).
may(User, Action, Document) :-
    within(User, Group),
    grant(Group, Action, Document),
    \+ suspended(User).

%% within(?Member, ?Group).
%
% Membership at any depth. The table ends the search where groups contain each other.
:- table(within/2).
within(Member, Group) :-
    member_of(Member, Group).
within(Member, Group) :-
    within(Member, Inner),
    member_of(Inner, Group).

on(event(_, _, join(Member, Group))) :- add(member_of(Member, Group)).
on(event(_, _, leave(Member, Group))) :- remove(member_of(Member, Group)).
on(event(_, _, allow(Who, Action, Document))) :- add(grant(Who, Action, Document)).
on(event(_, _, revoke(Who, Action, Document))) :- remove(grant(Who, Action, Document)).
on(event(_, _, suspend(User))) :- add(suspended(User)).
on(event(_, _, resume(User))) :- remove(suspended(User)).

% A variable, as in `allow(Staff, read, doc7)`, would stand for everybody, so such an event fails.
add(Fact) :-
    ground(Fact),
    ( call(Fact) -> true ; assertz(Fact) ).

remove(Fact) :-
    ground(Fact),
    retract(Fact).
