:- module(synod_nodes,
          [ node_urls/2,        % +Given, -URLs
            has_several/1,      % +Connection
            current_url/2,      % +URLs, -URL
            leave/2,            % +URLs, +URL
            saw/2,              % +Connection, +Answer
            not_older/4         % +Connection, +Path, +Body0, -Body
          ]).
:- use_module(library(apply)).
:- use_module(library(error)).
:- use_module(library(lists)).
:- use_module(library(uri)).
:- use_module(identity).

/** <module> The members that may be asked, whose turn it is, and how far their log was seen
*/

:- dynamic turn/2.              % URLs, URL
:- dynamic seen/3.              % URLs, Identity, Index: a token that holds at several nodes is for one space

%!  node_urls(+Given, -URLs:list(string)) is det.
%
%   Given is a list of URLs, or one text with commas.

node_urls(Given, URLs) :-
    (   catch(text_to_string(Given, Text), error(_, _), fail)
    ->  split_string(Text, ",", " ", List)
    ;   must_be(list, Given), List = Given
    ),
    maplist(node_url, List, URLs0),
    list_to_set(URLs0, URLs).

node_url(Given, URL) :-
    text_to_string(Given, Text),
    (   string_concat(URL, "/", Text) -> true ; URL = Text ),
    (   uri_components(URL, Parts), uri_data(scheme, Parts, Scheme), atom(Scheme),
        memberchk(Scheme, [http, https])
    ->  true
    ;   domain_error(http_url, Given)
    ).

has_several(connection([_, _|_], _, _)).

current_url(URLs, URL) :-
    with_mutex(synod_nodes, ( turn(URLs, Now) -> URL = Now ; URLs = [URL|_] )).

%!  leave(+URLs, +URL) is det.
%
%   Turns to the next node. Requests that fail together turn only once.

leave(URLs, URL) :-
    ( nextto(URL, Next, URLs) -> true ; URLs = [Next|_] ),
    with_mutex(synod_nodes,
               ( current_url(URLs, URL) -> retractall(turn(URLs, _)), assertz(turn(URLs, Next)) ; true )).

%!  saw(+Connection, +Answer) is det.
%
%   Notes the index of an answer, if it has one.

saw(Connection, Answer) :-
    has_several(Connection), is_dict(Answer), get_dict(index, Answer, Index), integer(Index), !,
    arg(1, Connection, URLs),
    identity(Connection, Identity),
    with_mutex(synod_nodes,
               (   seen(URLs, Identity, Old), Old >= Index -> true
               ;   retractall(seen(URLs, Identity, _)), assertz(seen(URLs, Identity, Index))
               )).
saw(_, _).

%!  not_older(+Connection, +Path, +Body0, -Body) is det.
%
%   Has a request ask for no older state than was seen.

not_older(Connection, Path, Body0, Body) :-
    memberchk(Path-Field, ['/v1/query'-seen_index, '/v1/transact'-seen_index, '/v1/facts'-min_index]),
    is_dict(Body0), \+ get_dict(as_of, Body0, _),
    arg(1, Connection, URLs),
    identity(Connection, Identity),
    with_mutex(synod_nodes, seen(URLs, Identity, Index)),
    \+ ( get_dict(min_index, Body0, Own), Own >= Index ), !,
    put_dict(Field, Body0, Index, Body).
not_older(_, _, Body, Body).
