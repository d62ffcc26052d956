%%%% Branches that wait for the operator.

must_park(at(_, Id, _, Phase), Ending) :-
    (   Id == 0, ( Phase == compensating ; Phase == ending ) -> true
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

% The limit of inferences is for the engine to handle. An error may have a stream in it.
storable_ending(Ending0, Ending) :-
    (   Ending0 = error(Ball), ( Ball == inference_limit_exceeded ; Ball = inference_limit_exceeded(_) ) -> throw(Ball)
    ;   is_storable(Ending0) -> Ending = Ending0
    ;   Ending0 = error(error(Formal, _)), is_storable(Formal) -> Ending = error(error(Formal, _))
    ;   Ending = error(error(representation_error(ball), 'the step has thrown a term that cannot be stored'))
    ).

is_storable(Term) :-
    catch(synod_workflow:digest_of(Term), error(_, _), fail).

digest_of(Term) :-
    host(workflow(digest(Term)), _).

% The branch keeps what it had before the step. If the step has only passed on how its wait has ended, another try of the
% step would do the same, so the wait is repeated.
park(at(Key, Id, N, Phase), Wait, Place, Outcome, Next, Ending) :-
    (   ( Outcome = repeat(_) ; \+ Outcome \= Ending ) -> add(Key, parked, Id-repeat)
    ;   add(Key, parked, Id-Outcome)
    ),
    store(Key, Id, branch(N, Phase, parked(Ending, Wait), Place, Next)),
    record(Key, Place, parked, Ending),
    update(Key, State, State),
    host_do(workflow(warn(parked, Key, Ending))).

unpark(Key, Id, Outcome) :-
    take(Key, parked, Id-_, _-Outcome),
    update(Key, State, State).

resume(Key, Id) :-
    (   take(Key, branch(Id), branch(_, _, parked(_, _), _, _), branch(N, Phase, parked(_, Wait), Place, k(Answer, Hole, Rest))) ->
        unpark(Key, Id, Kept),
        ( Kept == repeat -> request_of(Wait, Request), Outcome = repeat(Request) ; Outcome = Kept ),
        renewed(Rest, Renewed),
        take_step(at(Key, Id, N, Phase), Wait, Place, Outcome, k(Answer, Hole, Renewed))
    ;   true
    ).
