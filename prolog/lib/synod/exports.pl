%%%% Exports and callers.

%% :- exported(+PIs).
%
% Declares which predicates other agents and nodes may call. PIs is a predicate indicator, or a list or comma sequence
% of them. A signature such as `add(+title:string, -id:integer)` also creates an [HTTP route](../guides/rpc.md).
% With an input such as `+password:secret(string)`, the log [records no input](../concepts/recording.md#secrets) of that
% export. `synod agent exports` lists the exports with their comments.
%
% A signature binds every caller from elsewhere: each input must be given in the call, and have its type. Only members of
% the space may bind an output. Tokens reach only exports that have a signature or no arguments.
%
% **Without this declaration, every member of the space can call every predicate.** `exported([])` exports only
% `true/0`. The node's own clients can always call everything.
%
% A remote goal must call at least one export. It may also use `,`, `;`, `->`, `\+`, type tests and comparisons.
%
% Errors: `permission_error(call, remote, PI)` for anything else, including module qualification and meta-calls;
% `instantiation_error` or `type_error(Type, Value)` for an input; `uninstantiation_error(Value)` for an output.

%% :- exported(+PIs, +Options).
%
% Exports predicates with access rules and limits: `exported(stock/2, [to(agent(shop)), time(0.5), answers(100)])`.
% Several `to/1` options add up.
%
% | option | effect |
% |---|---|
% | `to(members)` (default) | allows all nodes of the space and their agents |
% | `to(agent(Name))` | allows that agent and its instances |
% | `to(role(Role))` | allows each `voter`, `learner` or `observer` |
% | `to(users)` | allows holders of a [JWT](../guides/rpc.md#users), who can call nothing else |
% | `to(webhook(Scheme, Secret))` | allows [webhooks](../guides/webhooks.md) signed with that secret; Scheme is `github`, `stripe` or `standard`; each export needs its own secret |
% | `to(anyone)` | allows every node on the network; without a signature, it may leave any argument unbound |
% | `time(Seconds)`, `inferences(N)`, `memory(Bytes)` | throws if the goal exceeds this time per answer, this number of inferences, or this memory of its engine |
% | `answers(N)` | throws `resource_error(answer_count)` in the place of answer N + 1; a typed call gets `too_large` |
% | `writes` | requires a transaction (`synod transact`), and answers only after a commit |
% | `result(Name)` | with `writes`: names the typed export whose answer a caller can [wait for](../guides/rpc.md#wait-for-a-result) |
%
% Errors with `writes`: `permission_error(call, outside_transaction, PI)` for queries, live goals, pengines and other
% agents; `permission_error(call, combined_goals, PI)` if a remote goal calls anything else as well. The program's own
% clauses may always call the predicate.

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
    ;   Option = result(Export), atom(Export) -> To = To1, Limits = [Option|Limits1]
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
    ;   functor(Who, webhook, _) -> must_be_webhook(Who)
    ;   Who = role(Role), atom(Role), member(Role, [voter, learner, observer])
    ).

must_be_webhook(Who) :-
    (   Who = webhook(Scheme, Secret), atom(Scheme), atom(Secret), member(Scheme, [github, stripe, standard]) -> true
    ;   throw(error(domain_error(webhook, Who), 'write webhook(Scheme, Name), with github, stripe or standard, and the name of a --secret as an atom'))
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
% Identifies who called the running goal. Fails in a handler, so pass the caller in the event. Also fails for a token
% whose goal is forwarded to another node by `/v1/call`, pengines or the toplevel.
%
% | Who | caller |
% |---|---|
% | `user(Name)` | the holder of a verified [JWT](../guides/rpc.md#users); Name is its `sub`, as an atom |
% | `webhook(Scheme)` | the sender of a verified [webhook](../guides/webhooks.md) |
% | `token(Id)` | the holder of a token in `synod web list` |
% | `agent(Name)` | an agent of the space |
% | `node(Name)` | another member's administrator |
% | `local` | this node's administrator, or the agent's own activity or watch |
% | `stranger` | a node outside the space |
caller(Who) :- host(caller, found(Who)).

%% caller_claim(+Path, ?Value) is semidet.
%
% Reads a claim of the caller's JWT, like `json_get/3`: `caller_claim(role, "admin")`. A
% [webhook](../guides/webhooks.md#who-has-sent-it) has claims too. Fails for other callers. With
% `record(all)`, the log keeps the claims that a call has read.
caller_claim(Path, Value) :-
    host(caller_claim(Path), found(Value)).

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

% Tells the host of a goal that the machine has read, for the log's note of who has written what.
note_goal(Goal) :-
    (   callable(Goal), catch(functor(Goal, Name, Arity), error(_, _), fail), Arity =< 255 -> true
    ;   Name = call, Arity = 1
    ),
    (   host(solves(Name, Arity), true) -> catch(synod:tell_host(solves(Goal)), error(_, _), true)
    ;   true
    ).

% For catch/3, which needs a predicate of this module.
tell_host(Request) :-
    host_do(Request).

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
