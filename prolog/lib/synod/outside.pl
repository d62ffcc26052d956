%%%% Other systems.

%% once_outside(+Key, :Goal) is semidet.
%
% Runs once(Goal), which calls another system, and keeps its answer in the space, under Key, before it succeeds. When
% the handler runs again, after a conflict, a crash or on another node, Goal gets that answer and is not called. Key is
% a ground term for what is to be done once, such as `pay(Position)` with an event's position.
%
% While Goal runs, others with the same Key wait for its answer, on any node, within their own time limit. A handler that
% uses this predicate is committed by itself, unless the program says `batch(N)`.
%
% A Goal that fails or throws is called again. So is one whose engine or node ends, or is cut off for 10 s, after the call
% and before its answer is kept:
% only the other system can tell such a call from a new one, if Key is part of the request. In a rebuild of an agent,
% Goal is never called; it gets the answers that the agent got.
%
% The answers are the facts `once_outside(Key, Agent, Goal)`, one set for each instance of an `agent(each)`. A program
% that declares once_outside/3 as replicated can retract those that it no longer needs.
%
% Errors: domain_error(answer_of(Known), Goal) if what is known under Key is the answer of another goal;
% existence_error(answer, Key) in a rebuild. Without a quorum nothing is called: the handler waits until its time limit.
%
% ```
% ?- once_outside(pay(7), X = "receipt 4711").
%    X = "receipt 4711".
% ?- once_outside(pay(7), X = Y).
%    X = "receipt 4711", Y = "receipt 4711".
% ?- once_outside(pay(_), true).
%    error(instantiation_error,once_outside/2).
% ```
once_outside(Key, Goal) :-
    (   ground(Key) -> true
    ;   instantiation_error(once_outside/2)
    ),
    unqualified(Goal, Plain),
    host(outside(Key), Known),
    (   Known = done(Answer) ->
        (   Plain = Answer -> true
        ;   host_do(other_outside),
            domain_error(answer_of(Answer), Plain, once_outside/2)
        )
    ;   catch(Goal, Error, ( host_do(failed_outside), throw(Error) )) ->
        host_do(outside(Key, Plain))
    ;   host_do(failed_outside),
        false
    ).

unqualified(Goal, Plain) :-
    (   nonvar(Goal), Goal = _:Goal1 -> unqualified(Goal1, Plain)
    ;   Plain = Goal
    ).
