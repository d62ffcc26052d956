%%%% External systems.

%% once_outside(+Key, :Goal) is semidet.
%
% Runs `once(Goal)`, typically a call to an external system, and stores its answer under the ground Key, such as
% `pay(Position)`. If the handler runs again after a conflict, crash or failover, it gets the stored answer instead.
% Concurrent callers with the same Key wait for that answer, up to their own time limit. The agent waits for Goal, so
% prefer `start_activity/3` unless the answer is needed in the same transaction.
%
% ```
% ?- once_outside(pay(7), X = "receipt 4711").
%    X = "receipt 4711".
% ?- once_outside(pay(7), X = Y).
%    X = "receipt 4711", Y = "receipt 4711".
% ?- once_outside(pay(_), true).
%    error(instantiation_error,once_outside/2).
% ```
%
% - Goal runs again if it failed or threw, or if its engine or node crashed or was partitioned for 10 s before the
%   answer was stored. **Send Key with the request**, so that the other system can detect duplicates. An event's position
%   alone is no such key for that system, since a restored space reuses positions.
% - Without a quorum, Goal is not called and the handler waits until its time limit. A rebuild uses only stored answers.
% - The handler is not batched, unless the program sets `batch(N)`.
% - Answers are stored as facts `once_outside(Key, Agent, Goal)`, separately for each instance of `agent(each)`. Declare
%   `once_outside/3` as replicated to retract old ones. With `record(all)`, replays and rebuilds take Goal's answer,
%   failure or error from the log, and do not need these facts. In a call with a
%   [secret input](../concepts/recording.md#secrets), and in a program with [subjects](../guides/erasure.md), the fact has
%   Key as a keyed hash, and Goal encrypted.
%
% Errors: `domain_error(answer_of(Known), Goal)` if Key was used for a different goal, or
% `permission_error(access, answer_of_other_goal, Key)` if that is encrypted; `existence_error(answer, Key)` in
% a rebuild.
once_outside(Key, Goal) :-
    (   ground(Key) -> true
    ;   instantiation_error(once_outside/2)
    ),
    unqualified(Goal, Plain),
    % The random numbers after Goal must not depend on whether it has run.
    end_chance,
    (   catch(synod:solved_outside(Key, Goal, Plain), Error, true) ->
        begin_chance,
        (   var(Error) -> true
        ;   throw(Error)
        )
    ;   begin_chance,
        false
    ).

solved_outside(Key, Goal, Plain) :-
    catch(synod:tell_host(outside_goal(Plain)), error(_, _), true),
    host(outside(Key), Known),
    (   Known = done(Answer) ->
        (   Plain = Answer -> true
        ;   host_do(other_outside),
            domain_error(answer_of(Answer), Plain, once_outside/2)
        )
    ;   Known = threw(Error) -> throw(Error)
    ;   Known == failed -> false
    ;   catch(Goal, Error, synod:threw_outside(Error)) ->
        host_do(outside(Key, Plain))
    ;   host_do(failed_outside(failed)),
        false
    ).

% An error may hold what the host cannot take, such as a stream.
threw_outside(Error) :-
    catch(synod:tell_host(failed_outside(threw(Error))), error(_, _), synod:tell_host(failed_outside)),
    throw(Error).

unqualified(Goal, Plain) :-
    (   nonvar(Goal), Goal = _:Goal1 -> unqualified(Goal1, Plain)
    ;   Plain = Goal
    ).
