%%%% UDP broadcast.

%% udp_send(+Scope, +Term) is det.
%
% Sends Term, after the commit, to SWI-Prolog programs that use `library(udp_broadcast)`, like their
% `broadcast(udp(Scope, Term))`. Scope is a destination of `datagram_send/2`, or an atom such as `'239.0.0.2:20005'`.
% Delivery is best effort and unordered. The agent hears what it sends to its own groups.
%
% Scryer sends `[a,b]` and `"ab"` as strings, and `""` and `'[]'` as `[]`. In a reply, the subterms that came with the
% request are sent back as they arrived.
%
% Errors: `resource_error(sent_term_bytes)` above 65,000 bytes, and for invalid arguments:
%
% ```
% ?- udp_send("239.0.0.2:20005", hello).
%    error(type_error(atom,"239.0.0.2:20005"),must_be/2).
% ?- udp_send('239.0.0.2:20005', _).
%    error(instantiation_error,udp_send/2).
% ```
udp_send(Scope, Term) :-
    (   nonvar(Scope), Scope = _:_ -> true
    ;   must_be(atom, Scope)
    ),
    must_be_bound(Term, udp_send/2),
    host_do(udp_send(Scope, Term)).

%% udp_request(+Scope, +Term, ?Reply) is nondet.
%
% As `udp_request(Scope, Term, Reply, [])`.
%
% ```
% ?- udp_request('239.0.0.2:20005', _, R).
%    error(instantiation_error,udp_request/4).
% ```
udp_request(Scope, Term, Reply) :-
    udp_request(Scope, Term, Reply, []).

%% udp_request(+Scope, +Term, ?Reply, +Options) is nondet.
%
% Sends a request like SWI-Prolog's `broadcast_request(udp(Scope, Term))`, outside any transaction. Reply is Term with a
% responder's bindings. Further replies come on backtracking, in arrival order, until `timeout(Seconds)` expires
% (default 0.25).
%
% To answer requests, define `on(udp_request(Scope, From, Term), Reply)`. It runs in a separate engine, and each
% solution is a reply.
%
% Errors, for a group that the agent was not started with and for an unknown option:
%
% ```
% ?- udp_request('239.0.0.9:9', number(_), R, [timeout(0.1)]).
%    error(existence_error(udp_scope,'239.0.0.9:9'),udp_request/4).
% ?- udp_request('239.0.0.2:20005', number(_), R, [within(1)]).
%    error(domain_error(udp_option,within(1)),udp_request/4).
% ```
udp_request(Scope, Term, Reply, Options) :-
    must_be(atom, Scope),
    must_be_bound(Term, udp_request/4),
    must_be(list, Options),
    time_option(Options, udp_option, udp_request/4, 250, Timeout),
    host(udp_request(Scope, Term, Timeout), call(Call, Answers, More)),
    (   More == false -> remote_answer(Answers, Reply, v)
    ;   setup_call_cleanup(true, remote_answers(Answers, Call, Reply, v), host_do(call_close(Call)))
    ).

%% datagram_send(+To, +Data) is det.
%
% Sends one UDP datagram after the commit, at most once. Data is `bytes(Bs)`: a string of the characters 0 to 255, or a
% list of such integers. To is an address as the [details of a datagram](#datagrams) give it:
%
% - a group of the agent's `--multicast`, or one that a tunnel orders into the agent's space;
% - the sender of a datagram that the agent has recently received on this node, also if that sender is behind a tunnel.
%
% Nothing goes to other addresses, and the agent's log says so. With `--multicast`, the agent does not hear its own
% datagrams. With `--order`, they are appended to the log, and reach it like any other event.
% [Endless answers](../guides/tunnels.md#echoes) are cut off.
%
% Errors: `resource_error(datagram_bytes)` above 65,507 bytes, and for invalid arguments:
%
% ```
% ?- datagram_send(printer, bytes([1,2])).
%    error(domain_error(udp_address,printer),synod).
% ?- datagram_send(ip(239,0,0,2):20005, bytes([256])).
%    error(domain_error(bytes,bytes([256])),synod).
% ```
datagram_send(To, Data) :-
    host_do(datagram_send(To, Data)).
