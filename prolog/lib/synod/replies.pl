%%%% Replies.

%% reply(+Term) is det.
%
% [Replies](../guides/replies.md) to the current event. A waiting sender (`synod broadcast --wait`) receives Term after
% the commit. The last reply wins, and a rollback undoes it. It has no effect for other triggers, retried dead letters
% or goals.
%
% ```
% on(event(_, _, balance(Name))) :- account(Name, X), reply(X).
% ```
reply(T) :- host_do(reply(T)).

%% refuse(+Why).
%
% Rejects the current event: ends the handler and undoes its writes and effects, except output. A waiting sender
% receives Why. A refusal creates no dead letter and does not count towards a pause.
%
% ```
% on(event(_, _, close(Name))) :- ( retract(account(Name, 0)) -> true ; refuse(not_empty(Name)) ).
% ```
%
% It throws `refused(Why)`, but catching that does not undo the refusal. In a client's transaction, nothing commits and
% the client gets the exception. If Why is a JSON term `object(_)` or `array(_)`, the caller of a typed export gets it
% in the error's field `data`.
refuse(Why) :-
    host_do(refuse(Why)),
    throw(refused(Why)).
