:- module(canned, [canned/1, canned/2, warnings/2]).
:- use_module(library(http/http_client)).
:- use_module(library(http/http_header)).
:- use_module(library(lists)).
:- use_module(library(socket)).
:- use_module('../prolog/synod').

/** <module> A node whose answers are given, and the warnings that come of them
*/

:- meta_predicate warnings(0, -).
:- dynamic warned/1.

%!  canned(+Answers) is det.
%
%   Has the node `canned` give these answers, Type-Body, in turn. Each ends as in HTTP/1.0.

canned(Answers) :- canned(Answers, URL), synod_connect(URL, token, [alias(canned)]).

canned(Answers, URL) :-
    tcp_socket(Socket), tcp_bind(Socket, '127.0.0.1':Port), tcp_listen(Socket, 5),
    thread_create(( forall(member(Answer, Answers), answer(Socket, Answer)), tcp_close_socket(Socket) ),
                  _, [detached(true)]),
    format(atom(URL), "http://127.0.0.1:~w", [Port]).

answer(Socket, Type-Body) :-
    tcp_accept(Socket, Client, _), tcp_open_socket(Client, In, Out),
    http_read_request(In, Request),
    ( memberchk(method(post), Request) -> http_read_data(Request, _, [to(string)]) ; true ),
    format(Out, "HTTP/1.0 200 OK\r\nContent-Type: ~w\r\n\r\n~w", [Type, Body]),
    close(Out), close(In).

%!  warnings(:Goal, -Codes) is semidet.

warnings(Goal, Codes) :-
    Hook = (user:thread_message_hook(error(synod(Code, _), _), warning, _) :- assertz(warned(Code))),
    setup_call_cleanup(asserta(Hook, Ref), once(Goal), erase(Ref)),
    findall(Told, retract(warned(Told)), Codes).
