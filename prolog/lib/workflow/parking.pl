%%%% Branches that wait for the operator.

must_park(at(Key, Id, _, Phase, _, _), Ending) :-
    (   ( Phase == compensating ; Phase == ending ), ( Id == 0 ; is_loser(Key, Id) ) -> true
    ;   % A branch that is being stopped would not have tried another choice.
        Phase == stopping, Ending = error(Ball), is_lost_choice(Ball) -> fail
    ;   Ending = error(error(Formal, _)), nonvar(Formal), is_fault(Formal)
    ).

% A fault of the program or of its surroundings is no reason to undo the work.
is_fault(instantiation_error).
is_fault(uninstantiation_error(_)).
is_fault(type_error(_, _)).
is_fault(domain_error(_, _)).
is_fault(evaluation_error(_)).
is_fault(existence_error(_, _)).
is_fault(existence_error(_, _, _)).
is_fault(permission_error(_, _, _)).
is_fault(representation_error(_)).
is_fault(resource_error(_)).
is_fault(system_error(_)).
is_fault(invariant_undecided(_, _)).
is_fault(assertion_failed(_)).
is_fault(determinism_error(_, _, _, _)).
is_fault(format(_)).
is_fault(format(_, _)).
is_fault(format_argument_type(_, _)).

% Has the agent's log say where a step has failed, or has thrown an error that its wait has not brought.
locate_fault(at(Key, _, _, Phase, _, _), Outcome, k(Answer, Hole, Rest), Ending) :-
    (   Phase \== stopping,
        ( Ending == failed -> Result = no ; Ending = error(Ball), nonvar(Ball), Ball = error(_, _), Outcome \= Ending, Result = threw(Ball) ),
        host(workflow(locates), true) ->
        ( Phase == ending -> Trigger = workflow(Key, Answer) ; Trigger = '$step'(Rest) ),
        \+ \+ ( ( Hole = Outcome -> true ; true ), locate_step(Key, Ending, Result, Trigger) )
    ;   true
    ).

% The limit of inferences is for the engine to handle. An error may have a stream in it.
storable_ending(Ending0, Ending) :-
    (   Ending0 = error(Ball), ( Ball == inference_limit_exceeded ; Ball = inference_limit_exceeded(_) ) -> throw(Ball)
    ;   has_stored_form(Ending0) -> Ending = Ending0
    ;   Ending0 = error(error(Formal, _)), has_stored_form(Formal) -> Ending = error(error(Formal, _))
    ;   Ending = error(error(representation_error(ball), 'the step has thrown a term that cannot be stored'))
    ).

has_stored_form(Term) :-
    catch(synod_workflow:is_storable(Term), error(_, _), fail).

% The branch keeps what it had before the step. If the step has only passed on how its wait has ended, another try of the
% step would do the same, so the wait is repeated. An outcome that is too large for a fact stays in the branch.
park(At, Wait, Place, Outcome, Next, Ending) :-
    At = at(Key, Id, _, _, _, _),
    Next = k(_, Hole, _),
    (   ( Outcome = repeat(_) ; \+ Outcome \= Ending ) -> add(Key, parked, Id-repeat)
    ;   has_stored_form(Outcome) -> add(Key, parked, Id-Outcome)
    ;   Hole = Outcome, add(Key, parked, Id-bound)
    ),
    % A rest from after a compensate/1 has never been stored, and may not fit.
    (   catch(synod_workflow:store(At, parked(Ending, Wait), Place, Next), error(_, _), fail) -> true
    ;   ( Ending = error(Ball) -> Rest = throw(Ball) ; Rest = fail ),
        store(At, parked(Ending, ready), Place, k(error(dropped), _, '$in'(env('$main', none, none, none), Rest)))
    ),
    record(Key, Place, parked, Ending),
    update(Key, State, State),
    host_do(workflow(warn(parked, Key, Ending))).

unpark(Key, Id, Outcome) :-
    take(Key, parked, Id-_, _-Outcome),
    update(Key, State, State).

resume(Key) :-
    host(workflow(count(Key, parked, _)), Count),
    ( Count =:= 0 -> true ; record(Key, none, resume, ok(true)), resume_first(Key, Count) ).

% A branch that parks again goes to the end.
resume_first(Key, Count) :-
    (   Count > 0, first(Key, parked, Id-_) ->
        (   spend -> \+ \+ resume_branch(Key, Id), Fewer is Count-1, resume_first(Key, Fewer)
        ;   defer(Key, task, resume(Count))
        )
    ;   true
    ).

resume_branch(Key, Id) :-
    ( stop_if_due(Key, Id) -> true ; true ),
    At = at(Key, Id, N, Phase, _, Count),
    (   take_branch(At, parked(_, _), parked(_, Wait), Place, k(Answer, Hole, Rest)) ->
        unpark(Key, Id, Kept),
        ( Kept == repeat -> request_of(Wait, Request), Outcome = repeat(Request) ; Kept == bound -> Outcome = Hole ; Outcome = Kept ),
        compensations_since(Key, Id, N, Count),
        renewed(Rest, Renewed, Reasons, []),
        forall(( Phase \== ending, Reasons = [Why|_] ), record(Key, Place, unchanged(Why), ok(true))),
        take_step(At, Wait, Place, Outcome, k(Answer, Hole, Renewed))
    ;   true
    ).
