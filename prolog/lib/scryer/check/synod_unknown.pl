/** Calls of undefined procedures, and clauses of on/1 for which there is no trigger.

When the program has been loaded, the machine knows what each module defines or imports. A called procedure that is not
among these, nor built in, nor declared or asserted anywhere in the text, is reported to the host as a warning.
*/

:- module(synod_unknown, [report_unknown/1]).

:- use_module(library(lists), [member/2]).
:- use_module(library(synod_host)).

%% report_unknown(+Module) is det.
%
% Reports undefined procedures and clauses of on/1 without a trigger. Module is the program's. To be called when it has
% been loaded.
report_unknown(Module) :-
    findall(
        u(File, From, To, Where, Name, Arity),
        unknown(Module, File, From, To, Where, Name, Arity),
        Unknown0
    ),
    sort(Unknown0, Unknown),
    (   Unknown == [] -> true
    ;   synod_names:send_names,
        report_each(Unknown)
    ),
    report_triggers.

report_each(Unknown) :-
    (   member(u(File, From, To, Where, Name, Arity), Unknown),
        (   Where == [] -> What = unknown(Name, Arity)
        ;   findall(PI, synod_program:defined_in(Where, PI), PIs),
            What = unknown(Where, Name, Arity, PIs)
        ),
        host_do(problem(warning, File, From, To, What)),
        fail
    ;   true
    ).

unknown(Program, File, From, To, Where, Name, Arity) :-
    synod_calls:called(From, To, File, Where, Name, Arity, Via),
    \+ synod_calls:known(Name, Arity),
    \+ '$built_in_property'(Name, Arity),
    \+ ( member(PI, Via), synod_calls:is_other(PI) ),
    (   Where == [] ->
        \+ synod_program:seen(_, Name/Arity),
        (   synod_calls:module_of(File, Module) -> true
        ;   Module = Program
        )
    ;   is_loaded(Where),
        Module = Where
    ),
    \+ synod_program:defines(Module, Name, Arity),
    \+ synod_program:defines(user, Name, Arity).

% A module that is only named in a goal also exists, but is empty.
is_loaded(Module) :-
    '$module_exists'(Module),
    synod_program:defined_in(Module, _),
    !.

%%%% Triggers.

% If the program calls on/1 itself, its clauses are not only for triggers.
report_triggers :-
    (   synod_calls:called(_, _, _, _, on, 1, _) -> true
    ;   synod_program:uses_synod,
        host(triggers, Triggers),
        synod_calls:handles(File, From, To, Event),
        \+ ( member(Name/Arity, Triggers), functor(Event, Name, Arity) ),
        (   callable(Event) -> functor(Event, Name, Arity)
        ;   Name = Event, Arity = 0
        ),
        host_do(problem(warning, File, From, To, no_trigger(Name, Arity))),
        fail
    ;   ( Trigger = start ; Trigger = engine ),
        findall(at(File, From, To), ( synod_calls:handles(File, From, To, Event), Event == Trigger ), [_, at(File, From, To)|_]),
        host_do(problem(warning, File, From, To, second_handler(Trigger, 0))),
        fail
    ;   true
    ).
