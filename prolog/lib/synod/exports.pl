%%%% What others may call.

%% :- exported(+PIs).
%
% Declares the predicates that can be called from elsewhere: by other agents (`Agent::Goal`, `remote/3`,
% `use_module(remote(Agent), PIs)`) and by other nodes. PIs is a predicate indicator, or a list or comma sequence of
% them. Such a goal may combine them with `,`, `;`, `->` and `\+`, and test and compare terms, but has to call one of them.
% Everything else, such as module qualification and meta-calls, is permission_error(call, remote, PI). Without this
% declaration every member of the space can call every predicate; `exported([])` leaves them only `true/0`.
% The node's own clients may call all predicates. `synod agent exports` lists the predicates on the agent's node, with the
% comments before their first clauses.
%
% A signature in place of an indicator, such as `add(+title:string, -id:integer)`, also makes the predicate a
% [route of the HTTP API](../guides/rpc.md).

%% :- exported(+PIs, +Options).
%
% The same with conditions. Who may call:
%
% - `to(members)`, the default: all nodes that share the space, and their agents;
% - `to(agent(Name))`: the agent Name, and its instances;
% - `to(role(Role))`: nodes that are a `voter`, `learner` or `observer` of the space;
% - `to(users)`: the holders of a [JWT](../guides/rpc.md#users), who reach nothing else;
% - `to(anyone)`: every node of the network.
%
% Several of them add up. A call that passes one of these limits ends with an error, except that `answers(N)` ends it
% after N answers: `time(Seconds)` for each answer, `inferences(N)`, `memory(Bytes)` of the engine that solves it. So
% `exported(stock/2, [to(agent(shop)), time(0.5), answers(100)])` serves the agent shop, and for half a second an answer.
%
% With the option `writes`, a goal may call the predicate only if it is sent as a transaction (`synod transact`), and one from
% elsewhere may call nothing beside it. Its answer is told only after a commit, also if it has written nothing. Queries, live goals,
% pengines and other agents get permission_error(call, outside_transaction, PI), and a combined goal
% permission_error(call, combined_goals, PI), before anything runs. The program's own clauses call it as usual.

declare_exported(PIs, Options) :-
    must_be(list, Options),
    export_options(Options, To0, Limits),
    (   To0 == [] -> To = [members]
    ;   To = To0
    ),
    (   PIs == [] -> exported_pi(true/0, To, Limits)
    ;   forall(item(PIs, exported/1, PI), exported_pi(PI, To, Limits))
    ).

export_options([], [], []).
export_options([Option|Options], To, Limits) :-
    (   var(Option) -> instantiation_error(exported/2)
    ;   Option = to(Who), is_caller(Who) -> To = [Who|To1], Limits = Limits1
    ;   Option == writes -> To = To1, Limits = [writes|Limits1]
    ;   Option = time(Seconds) ->
        seconds_micros(Seconds, exported/2, Micros),
        Millis is max(1, Micros // 1000),
        To = To1, Limits = [time(Millis)|Limits1]
    ;   member(Name, [inferences, memory, answers]), Option =.. [Name, N] ->
        must_be(integer, N),
        (   N > 0 -> true
        ;   domain_error(limit, N, exported/2)
        ),
        To = To1, Limits = [Option|Limits1]
    ;   domain_error(export_option, Option, exported/2)
    ),
    export_options(Options, To1, Limits1).

is_caller(Who) :-
    nonvar(Who),
    (   member(Who, [members, users, anyone]) -> true
    ;   Who = agent(Name) -> atom(Name)
    ;   Who = role(Role), atom(Role), member(Role, [voter, learner, observer])
    ).

exported_pi(PI, To, Limits) :-
    (   PI = Name//Arity0, integer(Arity0) -> Arity is Arity0+2, exported_pi(Name/Arity, To, Limits)
    ;   signature_pi(PI, Name/Arity) -> host_do(export(Name, Arity, To, Limits, PI))
    ;   PI \= _/_, PI \= _:_ -> type_error(predicate_indicator, PI, exported/1)
    ;   must_be_pi(PI, Name, Arity),
        host_do(export(Name, Arity, To, Limits, []))
    ).

signature_pi(Head, Name/Arity) :-
    compound(Head),
    functor(Head, Name, Arity),
    \+ member(Name, [(/), (//), (:)]).

%% caller(?Who) is semidet.
%
% Who has asked the running goal. Fails in a handler, so pass it along in an event. It also fails for a token
% whose goal reaches another node by `/v1/call`, pengines or the toplevel.
%
% | Who | asks |
% |---|---|
% | `user(Name)` | with a verified [JWT](../guides/rpc.md#users); Name is its `sub`, as an atom |
% | `token(Id)` | with a token that `synod web list` shows as Id |
% | `agent(Name)`, `node(Name)` | an agent of the space; the administrator of another member |
% | `local` | this node's administrator, or the agent's own activity or watch |
% | `stranger` | a node outside of the space |
caller(Who) :- host(caller, found(Who)).

%% caller_claim(+Path, ?Value) is semidet.
%
% Value is a claim of the caller's JWT, as by `json_get/3`: `caller_claim(role, "admin")`. Fails for other callers.
caller_claim(Path, Value) :-
    host(caller_claims, found(Claims)),
    json_get(Claims, Path, Value).

% permitted(+Goal0, -Goal, +Inferences0, -Inferences): for a typed goal from elsewhere. Goal throws if others may not call
% Goal0.
permitted(Goal0, Goal, Inferences0, Inferences) :-
    (   var(Goal0) -> Error = error(instantiation_error, synod)
    ;   callable(Goal0) ->
        called(Goal0, PIs, []),
        catch(synod:permit(PIs, Goal0, Most), Error, true)
    ;   Error = error(type_error(callable, Goal0), synod)
    ),
    (   nonvar(Error) -> Goal = throw(Error), Inferences = Inferences0
    ;   Goal = Goal0,
        least(Most, Inferences0, Inferences)
    ).

permit(PIs, Goal, Most) :-
    host(permit(PIs), Reply),
    (   Reply == whole -> host(permit(whole(Goal)), Most)
    ;   Most = Reply
    ).

% The predicates that a goal calls, without the control constructs in which it combines them.
% What is no goal yet is called as by call/1. A negation counts as two goals, as in `( A -> fail ; true )`.
called(Goal, PIs, PIs1) :-
    (   nonvar(Goal), ( Goal = (A, B) ; Goal = (A ; B) ; Goal = (A -> B) ) ->
        called(A, PIs, PIs0),
        called(B, PIs0, PIs1)
    ;   nonvar(Goal), Goal = (\+ A) -> PIs = [fail/0|PIs0], called(A, PIs0, PIs1)
    ;   callable(Goal) ->
        functor(Goal, Name, Arity),
        PIs = [Name/Arity|PIs1]
    ;   PIs = [call/1|PIs1]
    ).

% The lower of two limits, of which 0 is none.
least(A, B, Least) :-
    (   A =:= 0 -> Least = B
    ;   B =:= 0 -> Least = A
    ;   Least is min(A, B)
    ).
