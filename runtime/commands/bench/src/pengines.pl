% The rival of `synod bench call`: SWI-Prolog's server of pengines, and a client of it.

:- use_module(library(http/thread_httpd)).
:- use_module(library(http/http_dispatch)).
:- use_module(library(http/http_open)).
:- use_module(library(pengines)).

serve(Port) :-
    http_server(http_dispatch, [port(localhost:Port), workers(4)]),
    format("ready~n"),
    flush_output,
    thread_get_message(stop).

% The host `synod` is a node's control socket.
:- multifile http:open_options/2.
http:open_options(Parts, [unix_socket(Socket)]) :-
    memberchk(host(synod), Parts),
    getenv('SOCKET', Socket).

% Prints the microseconds that one goal takes: the median of 21 runs of Count goals each.
measure(Server, Count, Goal, Options) :-
    findall(Time, ( between(1, 21, _), run(Server, Count, Goal, Options, Time) ), Times),
    msort(Times, Sorted),
    nth1(11, Sorted, Median),
    format("~6f~n", [Median]).

run(Server, Count, Goal, Options, Time) :-
    get_time(Start),
    forall(between(1, Count, _), solve(Server, Goal, Options)),
    get_time(End),
    Time is (End-Start)*1000000/Count.

solve(Server, first(Goal), Options) :-
    !,
    once(pengine_rpc(Server, Goal, Options)).
solve(Server, Goal, Options) :-
    forall(pengine_rpc(Server, Goal, Options), true).
