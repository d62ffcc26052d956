:- module(synod_follow,
          [ follow/6,           % +Stream, +Connection, +Method, +Path, +Body, :Take
            events/3,           % +Stream, +State, :Take
            again/1,            % +Error
            reconnect/6,        % +State, +Connection, +Method, +Path, +Body, -Stream
            attempts/1          % -State
          ]).
:- use_module(library(lists)).
:- use_module(client).
:- use_module(identity).

/** <module> Streams that go on after the node was away
*/

:- meta_predicate follow(+, +, +, +, +, 2), events(+, +, 2).

% For how many seconds a node that is there may refuse to go on, while it starts its agents.
patience(30).

%!  follow(+Stream, +Connection, +Method, +Path, +Body, :Take)
%
%   Calls Take with whether an event is the first of its connection, and with the event, for ever.
%   Stream is the first connection, and the others are for the same request.

follow(In, Connection, Method, Path, Body, Take) :-
    attempts(State),
    catch(events(In, State, Take), Error, true),
    close_events(In),
    again(Error),
    get_time(Now),
    nb_setarg(2, State, Now),
    reconnect(State, Connection, Method, Path, Body, Next),
    follow(Next, Connection, Method, Path, Body, Take).

%!  attempts(-State) is det.
%
%   How long to wait before the next attempt, and since when the node refuses.

attempts(state(0.02, Now)) :- get_time(Now).

%!  again(+Error) is det.
%
%   Throws what a further connection does not help against.

again(Error) :- var(Error), !.
again(error(synod(disconnected, _), _)) :- !.
again(Error) :- throw(Error).

%!  events(+Stream, +State, :Take) is det.
%
%   Calls Take for the events of one connection.

events(In, State, Take) :-
    Error = error(synod(disconnected, _), _),
    catch(each_event(In, State, Take), Error, ( leave_node_of(In), throw(Error) )).

each_event(In, State, Take) :-
    wait_for_events(In),
    First = first(true),
    repeat,
    next_event(In, Event),
    (   Event == end_of_file
    ->  !
    ;   arg(1, First, IsFirst),
        nb_setarg(1, First, false),
        nb_setarg(1, State, 0.02),
        ignore(call(Take, IsFirst, Event)),
        fail
    ).

%!  reconnect(+State, +Connection, +Method, +Path, +Body, -Stream) is det.
%
%   Connects as soon as the node is there.

reconnect(State, Connection, Method, Path, Body, In) :-
    arg(1, State, Pause),
    sleep(Pause),
    catch(open_events(Connection, Method, Path, Body, In0), Error, true),
    (   var(Error)
    ->  In = In0
    ;   get_time(Now),
        (   is_away(Error) -> nb_setarg(2, State, Now)
        ;   ( is_starting(Error) ; awaits_renewal(Connection, Error) ),
            arg(2, State, Since), patience(Most), Now - Since < Most
        ->  true
        ;   throw(Error)
        ),
        Next is min(2, Pause * 2),
        nb_setarg(1, State, Next),
        reconnect(State, Connection, Method, Path, Body, In)
    ).

is_away(error(synod(Code, _), _)) :- memberchk(Code, [disconnected, no_token]).

% A goal whose renewal is late gives the expired JWT once more.
awaits_renewal(Connection, error(synod(unauthorized, _), _)) :- is_renewable(Connection).

is_starting(Error) :- is_passing(Error), !.
is_starting(error(synod(Code, _), _)) :-
    memberchk(Code, [ambiguous, engine, http, not_found, stopped, threw]).
