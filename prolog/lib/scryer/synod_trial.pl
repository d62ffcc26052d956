/** Hands a copy of the engine over to the interpreter that explains a run. */

:- module(synod_trial, [explain/1]).

:- use_module(library(synod_host)).

% Only in a copy of the engine, which ends with it. The program's operators must not change how the interpreter is read.
explain(Given) :-
    synod_operators:operators(Operators),
    synod_program:program_ends(Standard, _),
    synod_operators:set_operators(Standard),
    Module = synod_explain,
    synod_host:fetch_library(Module),
    synod_operators:set_operators(Operators),
    call(Module:explain(Given)).
explain(_) :-
    host_do(give_up).
