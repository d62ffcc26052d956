%%%% Replies.

%% reply(+Term) is det.
%
% Answers the event that is being handled. A sender that waits (`synod broadcast --wait`) gets Term when the handler
% has committed. A later reply replaces an earlier one, and a rollback undoes it. Where no sender waits, as for a timer,
% the result of an activity, a retried letter or a goal, it has no effect. See [replies](../guides/replies.md).
%
% ```
% on(event(_, _, balance(Name))) :- account(Name, X), reply(X).
% ```
reply(T) :- host_do(reply(T)).

%% refuse(+Why).
%
% Ends the handler, and undoes its writes and all effects but output. A sender that waits gets Why. A refusal is no error of the
% agent: it makes no dead letter and counts for no pause. It throws `refused(Why)`, and the handler stays refused even
% if it catches that. In a transaction from outside, nothing is committed and the caller gets the exception.
%
% ```
% on(event(_, _, close(Name))) :- ( retract(account(Name, 0)) -> true ; refuse(not_empty(Name)) ).
% ```
refuse(Why) :-
    host_do(refuse(Why)),
    throw(refused(Why)).
