:- module(proxy,
          [ proxy/2,            % +URL, -ProxyURL
            lose_answers/1,     % +Count
            lost_answers/1,     % -Count
            refuse/1,           % +Statuses
            break_all/0
          ]).
:- use_module(library(readutil)).
:- use_module(library(socket)).
:- use_module(library(uri)).

/** <module> A way to the node that breaks when tests want it to
*/

:- dynamic to_lose/1, lost/1, open_pair/2, refusal/1.

to_lose(0).
lost(0).

%!  proxy(+URL, -ProxyURL) is det.

proxy(URL, ProxyURL) :-
    uri_components(URL, Parts), uri_data(authority, Parts, Authority),
    uri_authority_components(Authority, At),
    uri_authority_data(host, At, Host), uri_authority_data(port, At, Port),
    tcp_socket(Socket),
    tcp_setopt(Socket, reuseaddr),
    tcp_bind(Socket, localhost:Own),
    tcp_listen(Socket, 16),
    thread_create(accept(Socket, Host:Port), _, [detached(true)]),
    format(atom(ProxyURL), "http://127.0.0.1:~w", [Own]).

%!  lose_answers(+Count) is det.
%
%   Has the next writes reach the node, and breaks the connection before their answers come back.

lose_answers(Count) :-
    retractall(to_lose(_)), assertz(to_lose(Count)),
    retractall(lost(_)), assertz(lost(0)).

lost_answers(Count) :- lost(Count).

%!  refuse(+Statuses) is det.
%
%   Passes the next requests on, and answers them with these statuses, as a reverse proxy may.

refuse(Statuses) :- forall(member(Status, Statuses), assertz(refusal(Status))).

%!  break_all is det.
%
%   Breaks all connections.

break_all :-
    forall(retract(open_pair(Thread, _)),
           catch(thread_signal(Thread, throw(broken)), _, true)).

accept(Socket, Node) :-
    tcp_accept(Socket, Client, _),
    thread_create(catch(serve(Client, Node), _, true), _, [detached(true)]),
    accept(Socket, Node).

serve(Client, Node) :-
    setup_call_cleanup(
        ( tcp_open_socket(Client, In, Out), tcp_connect(Node, Pair, []), stream_pair(Pair, NodeIn, NodeOut) ),
        ( maplist(binary, [In, Out, NodeIn, NodeOut]),
          request(In, Request),
          format(NodeOut, "~s", [Request]), flush_output(NodeOut),
          thread_self(Me), assertz(open_pair(Me, Node)),
          answer(Request, NodeIn, Out) ),
        ( forall(member(S, [In, Out, NodeIn, NodeOut]), catch(close(S, [force(true)]), _, true)),
          thread_self(Self), retractall(open_pair(Self, _)) )).

binary(Stream) :- set_stream(Stream, encoding(octet)), set_stream(Stream, newline(posix)).

request(In, Request) :-
    head(In, Lines, 0, Length),
    findall(Byte, ( between(1, Length, _), get_code(In, Byte) ), Body),
    append(Lines, Body, Request).



head(In, Codes, Length0, Length) :-
    read_line_to_codes(In, Line0, []),
    (   Line0 == [0'\r, 0'\n] -> Codes = Line0, Length = Length0
    ;   Line0 == [] -> throw(broken)
    ;   string_codes(Line, Line0), string_lower(Line, Lower),
        (   string_concat("content-length:", Text, Lower) -> split_string(Text, "", " \r\n", [Digits]), number_string(Length1, Digits)
        ;   Length1 = Length0
        ),
        head(In, Rest, Length1, Length),
        append(Line0, Rest, Codes)
    ).

answer(Request, NodeIn, _) :-
    string_codes(Text, Request),
    member(Start, ["POST /v1/broadcast", "POST /v1/transact", "POST /v1/rpc"]),
    sub_string(Text, 0, _, _, Start),
    with_mutex(proxy, ( to_lose(N), N > 0, retractall(to_lose(_)), N1 is N - 1, assertz(to_lose(N1)) )),
    !,
    get_code(NodeIn, _),        % the node has answered, so the write has happened
    with_mutex(proxy, ( retract(lost(L)), L1 is L + 1, assertz(lost(L1)) )).
answer(_, NodeIn, Out) :-
    retract(refusal(Status)),
    !,
    get_code(NodeIn, _),
    format(Out, "HTTP/1.1 ~w Sorry\r\nContent-Length: 0\r\n\r\n", [Status]), flush_output(Out).
answer(_, NodeIn, Out) :-
    repeat,
    fill_buffer(NodeIn),
    read_pending_codes(NodeIn, Codes, []),
    (   Codes == [] -> !
    ;   format(Out, "~s", [Codes]), flush_output(Out), fail
    ).
