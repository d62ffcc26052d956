%%%% SWI-Prolog's library(udp_broadcast): the groups that the agent was started with.

%% udp_send(+Scope, +Term) is det.
%
% Sends Term to the SWI-Prolog programs that listen to a group by `library(udp_broadcast)`, after the commit, as
% `broadcast(udp(Scope, Term))` does there. Scope is one of the agent's `--multicast` groups, as in
% `on(udp(Scope, From, Term))`: '239.0.0.2:20005'. Delivery is best effort and unordered.
%
% Scryer has one type where SWI-Prolog has several. Lists of characters and strings, `[a,b]` and `"ab"`, are sent as
% strings; `""` and `'[]'` are sent as `[]`. The subterms of a request are returned in a reply as they came.
%
% Errors: resource_error(sent_term_bytes) for a term of more than 65,000 bytes.
%
% ```
% ?- udp_send("239.0.0.2:20005", hello).
%    error(type_error(atom,"239.0.0.2:20005"),must_be/2).
% ?- udp_send('239.0.0.2:20005', _).
%    error(instantiation_error,udp_send/2).
% ```
udp_send(Scope, Term) :-
    must_be(atom, Scope),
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
% Sends a request to the SWI-Prolog programs that listen to a group by `library(udp_broadcast)`, as
% `broadcast_request(udp(Scope, Term))` does there. Reply is Term as a program has solved it. Further replies come on
% backtracking, in the order of their arrival, until the timeout. It is not part of a transaction.
% Options: timeout(Seconds), 0.25 by default.
%
% An agent answers such requests by clauses of `on/2`: each solution of `on(udp_request(Scope, From, Term), Reply)` is
% a reply. It is solved in an engine beside the agent's.
%
% Errors: existence_error(udp_scope, Scope) if the agent was not started with that group.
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
