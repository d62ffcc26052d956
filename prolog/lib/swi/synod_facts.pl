/** Replicated predicates. Each is a static predicate of the module `synod_space`, which the declaring modules import.

The host finds candidates by their normal form, in which "ab" is [a,b]. Unification here decides.
*/

:- module(synod_facts, [
    add/2, fact/1, is_fact/2, is_replicated/2, replicate/3, take/1, take_all/1, take_range/2, is_matched_by_host/1
]).

:- use_module(library(synod_host)).
:- use_module(library(synod_program), []).

:- dynamic(is_replicated/2).    % Name, Arity
:- dynamic(declared/2).         % Head, Module
:- dynamic(fact_check/1).       % Closure: throws if a fact must not be stored
:- dynamic(warned/2).           % Name, Arity
:- dynamic(suspect/1).          % Clause: it may be about facts

suspect((_ :- _)).

:- set_module(synod_space:base(system)).

replicate(Module, Name, Arity) :-
    functor(Head, Name, Arity),
    (   is_replicated(Name, Arity) -> true
    ;   redefine_system_predicate(synod_space:Head),
        assertz(synod_space:(Head :- synod_facts:fact(Head))),
        compile_predicates([synod_space:Name/Arity]),
        export(synod_space:Name/Arity),
        assertz(suspect(Head)),
        assertz(is_replicated(Name, Arity))
    ),
    (   declared(Head, Module) -> true
    ;   make_room(Module, Head, Name/Arity),
        @(import(synod_space:Name/Arity), Module),
        assertz(declared(Head, Module))
    ).

% It may have been declared as dynamic, or imported from a library.
make_room(Module, Head, PI) :-
    (   \+ current_predicate(_, Module:Head) -> true
    ;   predicate_property(Module:Head, imported_from(From)) ->
        ( From == synod_space -> true ; redefine_system_predicate(Module:Head) )
    ;   \+ clause(Module:Head, _) -> abolish(Module:PI)
    ;   throw(error(permission_error(modify, replicated_procedure, PI), _))
    ).

%% is_fact(+Module, @Head) is semidet.
%
% Head means facts of the space in Module, which may also import or inherit them.
is_fact(Module, Head) :-
    nonvar(Head),
    declared(Head, Declarer),
    !,
    (   Declarer == Module -> true
    ;   predicate_property(Module:Head, implementation_module(synod_space))
    ).

fact(Head) :-
    host(find(Head), Page),
    candidate(Page, Fact),
    matches(Head, Fact).

candidate(Page, Candidate) :-
    (   Page = [First|Rest] ->
        (   Rest == [] -> Candidate = First
        ;   Candidate = First
        ;   candidate(Rest, Candidate)
        )
    ;   integer(Page),
        host(more(Page), Next),
        candidate(Next, Candidate)
    ).

matches(Head, Fact) :-
    (   Head = Fact *-> true
    ;   functor(Head, Name, Arity),
        \+ warned(Name, Arity),
        \+ unifiable(Head, Fact, _),
        assertz(warned(Name, Arity)),
        % Values may be about subjects, so they stay out of the log.
        format(user_error, 'a call of ~q has missed a fact that is written differently: here "ab" is not [a,b], and "" is not []; \c
            write both the same way, declare which is meant with agent(read_as(...)), or set the flag double_quotes to chars~n', [Name/Arity]),
        fail
    ).

add(End, Fact) :-
    ( fact_check(Check) -> call(Check, Fact) ; true ),
    host(add(End, Fact), _),
    changed.

take(Head) :-
    host(handles(Head), Page),
    State = state(first),
    candidate(Page, h(Order, Fact)),
    \+ \+ matches(Head, Fact),
    (   host(take_handle(h(Head, Order)), true) ->
        nb_setarg(1, State, further),
        changed,
        Head = Fact
    ;   % Another transaction was quicker, and may have put a fact in its place.
        arg(1, State, first),
        !,
        take(Head)
    ).

take_all(Head) :-
    (   is_matched_by_host(Head) -> host(take_all(Head), _)
    ;   repeat,
        host(handles(Head), Page),
        findall(Order-Is, ( candidate(Page, h(Order, Fact)), ( matches(Head, Fact) -> Is = true ; Is = false ) ), Verdicts),
        host(take_all(Head, Verdicts), true),
        !
    ),
    changed.

take_range(Head, Request) :-
    is_matched_by_host(Head),
    host(Request, _),
    changed.

% Each candidate matches it, although the host compares normal forms and so cannot tell "ab" from [a,b].
is_matched_by_host(Head) :-
    \+ (   compound(Head),
           arg(N, Head, Argument),
           \+ (   var(Argument) -> \+ attvar(Argument), \+ ( arg(M, Head, Same), M > N, Same == Argument )
              ;   acyclic_term(Argument), has_one_spelling(Argument)
              )
       ).

has_one_spelling(Term) :-
    (   integer(Term) -> true
    ;   atom(Term) -> Term \== '[]', Term \== []
    ;   float(Term) -> Term =\= 0
    ;   compound(Term),
        Term \= [_|_],
        Term \= rdiv(_, _),
        \+ is_dict(Term),
        forall(arg(_, Term, Argument), has_one_spelling(Argument))
    ).

% No table can follow the host's facts.
changed :-
    (   synod_program:is_incremental -> abolish_all_tables
    ;   true
    ).
