/** The clock and random numbers, for runs that are recorded or repeated. The host keeps what a run has taken.

Arithmetic draws random numbers without a call that could be wrapped. So the generator is seeded before a run, and its state
shows afterwards whether the run has drawn. Seeding is slow, so a seed that was not used stays for the next run.
*/

:- module(synod_chance, [begin_chance/0, end_chance/0, watch_libraries/0]).

:- use_module(library(apply), [maplist/3]).
:- use_module(library(synod_host)).
:- use_module(library(synod_program), []).

%% begin_chance is det.
begin_chance :-
    host(next_seed(false), Offered),
    (   Offered == none -> true
    ;   (   nb_current('$synod_seed', Offered-State), State = state(_), has_state(State) -> true
        ;   host(next_seed(true), Seed),
            seed(Seed)
        ),
        nb_setval('$synod_watches', true)
    ).

% Without GMP the state cannot be read, but the next number tells as much.
seed(Seed) :-
    set_random(seed(Seed)),
    (   catch(random_property(state(Bits)), error(_, _), fail) -> State = state(Bits)
    ;   State = next(_),
        has_state(State),
        set_random(seed(Seed))
    ),
    nb_setval('$synod_seed', Seed-State).

has_state(state(Bits)) :- random_property(state(Now)), Now == Bits.
has_state(next(Number)) :- Draw = random(1<<62), Number is Draw.

%% end_chance is det.
end_chance :-
    (   is_watching ->
        nb_setval('$synod_watches', false),
        nb_getval('$synod_seed', _-State),
        ( has_state(State) -> true ; host_do(seed) )
    ;   true
    ).

% Other threads, which cannot reach the host, do not have this variable.
is_watching :-
    nb_current('$synod_watches', true).

% Value is what the machine has found now, or what the record has in its place.
observed(What, Now, Value) :-
    ( is_watching -> host(observed(What, Now), Value) ; Value = Now ).

clock(Time) :-
    ( is_watching -> host(time, Micros), Time is Micros/1.0e6 ; get_time(Time) ).

statistic(Key, Value) :-
    statistics(Key, Now),
    observed(statistics(Key), Now, Value).

seed_with(Option) :-
    set_random(Option),
    (   Option == seed(random), is_watching ->
        has_state(next(Now)),
        observed(seed, Now, Seed),
        set_random(seed(Seed))
    ;   true
    ).

%% watch_libraries is det.
%
% Wraps the predicates for the time and for chance in the libraries that the program has loaded.
watch_libraries :-
    forall(
        (   synod_program:uses_synod,
            wrapper(Module:Head, Wrapped, Body),
            current_module(Module),
            '$c_current_predicate'(_, Module:Head)
        ),
        '$wrap_predicate'(Module:Head, synod, _, Wrapped, synod_chance:Body)
    ).

wrapper(date:date(Date), Wrapped, result(date, Wrapped, Date)).
wrapper(uuid:uuid(Id, _), Wrapped, result(uuid, Wrapped, Id)).
wrapper(uuid:uuid(Id), Wrapped, result(uuid, Wrapped, Id)).
wrapper(crypto:crypto_n_random_bytes(_, _), Wrapped, unrecorded('cryptographic random numbers', Wrapped)).
wrapper(socket:tcp_socket(_), Wrapped, unrecorded(sockets, Wrapped)).

% The result is the first argument. What the predicate calls in turn needs no record of its own.
result(What, call(Closure), Result) :-
    (   is_watching ->
        duplicate_term(Closure, Fresh),
        setarg(1, Fresh, Now),
        setup_call_cleanup(nb_setval('$synod_watches', false), once(Fresh), nb_setval('$synod_watches', true)),
        observed(What, Now, Result)
    ;   call(Closure)
    ).

unrecorded(What, Wrapped) :-
    ( is_watching -> host_do(unrecorded(What)) ; true ),
    call(Wrapped).

% Arithmetic also reads the processor's clock. Where the text shows that, a call takes its place.
with_processor_time(Goal, (statistics(cputime, Time), Replaced)) :-
    synod_program:uses_synod,
    prolog_load_context(module, Module),
    synod_program:is_own_module(Module),
    replace_cputime(Time, Goal, Replaced),
    Replaced \== Goal.

replace_cputime(Time, Term, Replaced) :-
    (   Term == cputime -> Replaced = Time
    ;   compound(Term) ->
        compound_name_arguments(Term, Name, Arguments),
        maplist(replace_cputime(Time), Arguments, New),
        compound_name_arguments(Replaced, Name, New)
    ;   Replaced = Term
    ).

system:goal_expansion(A is B, Goal) :- with_processor_time(A is B, Goal).
system:goal_expansion(A < B, Goal) :- with_processor_time(A < B, Goal).
system:goal_expansion(A > B, Goal) :- with_processor_time(A > B, Goal).
system:goal_expansion(A =< B, Goal) :- with_processor_time(A =< B, Goal).
system:goal_expansion(A >= B, Goal) :- with_processor_time(A >= B, Goal).
