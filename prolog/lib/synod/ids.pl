
%%%% Ids.

%% new_id(-Id) is det.
%
% Id is a positive integer that no other call in this space gets, on any node. It is below 2^53, so JSON can carry it.
% Unlike a counter in a fact, it causes no conflicts. A replay or a rebuild gets the same Id again.
%
% ```
% on(event(_, _, add(Title))) :- new_id(Id), broadcast(added(Id, Title)).
% ```
%
% Ids have gaps, and ascend only roughly: to sort by age, store `event_time/1`. They are easy to guess. They pass over
% the integers in facts that `synod import` has added before. After a restore or a recovery, they continue from about
% 1.8 × 10¹⁵, so that the ids of lost writes are not used again. In each test of `synod test`, they count from 1.
%
% Errors: `permission_error(create, id, Where)` while the program loads, in `on(engine)`, and in read-only goals.
new_id(Id) :-
    (   var(Id) -> host(new_id, Id)
    ;   throw(error(uninstantiation_error(Id), new_id/1))
    ).
