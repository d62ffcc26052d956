/** The predicates that a program sees, for the completion of names, and those that are its own. */

:- module(synod_names, [visible_predicates/1]).

:- use_module(library(synod_host)).

:- use_module(library(lists), [member/2]).

%% visible_predicates(-Predicates) is det.
%
% A list of p(Name, Arity, IsReplicated): what the program's module defines or imports, and what is built in.
visible_predicates(Predicates) :-
    synod_program:program_module(Module),
    findall(p(Name, Arity, IsReplicated), visible(Module, Name, Arity, IsReplicated), Predicates).

visible(Module, Name, Arity, IsReplicated) :-
    (   synod_program:defined_in(Module, Name/Arity)
    ;   built_in(PIs1),
        member(Name/Arity, PIs1)
    ),
    \+ sub_atom(Name, 0, 1, _, '$'),
    \+ hook(Name, Arity),
    (   synod_program:replicated_pi(Name, Arity) -> IsReplicated = true
    ;   IsReplicated = false
    ).

% Tells the host the names that an unknown one may be meant for.
send_names :-
    visible_predicates(Predicates),
    findall(Name/Arity, member(p(Name, Arity, _), Predicates), PIs),
    host_do(names(PIs)).

%% send_own_predicates is det.
%
% Tells the host what clients with a token may call if the program exports nothing.
send_own_predicates :-
    synod_program:program_module(Module),
    findall(PI, own_rule(Module, PI), Rules),
    host_do(own_rules(Rules)),
    findall(PI, own_fact(Module, PI), Facts),
    host_do(own_facts(Facts)).

own_fact(Module, Name/Arity) :-
    synod_program:replicated_pi(Name, Arity),
    synod_program:defines(Module, Name, Arity).

own_rule(Module, Name/Arity) :-
    declared_in(File, Name/Arity),
    atom(Name),
    integer(Arity),
    is_public(File, Module, Name, Arity),
    synod_program:defines(Module, Name, Arity),
    % These would call what they are given.
    \+ synod_calls:spec(Name, Arity, _),
    % The machine has these, whatever the program says.
    \+ '$built_in_property'(Name, Arity).

declared_in(File, PI) :-
    synod_program:seen(File, PI).
declared_in(File, PI) :-
    synod_program:directive(File, _, _, Directive),
    nonvar(Directive),
    declares(Directive, PIs),
    synod_program:pi_of(PIs, PI).

declares(dynamic(PIs), PIs).
declares(use_module(What, PIs), PIs) :-
    nonvar(What),
    What = remote(_).

% What a module keeps to itself may have the name of a library's predicate.
is_public(File, Module, _, _) :-
    \+ ( synod_calls:module_of(File, Other), Other \== Module ).
is_public(File, _, Name, Arity) :-
    synod_program:directive(File, _, _, module(_, Exports)),
    Nonterminal is Arity-2,
    member(Export, Exports),
    member(Export, [Name/Arity, Name//Nonterminal]).

%% typed_clauses(-Clauses) is det.
%
% What goals have asserted of predicates that do not stand in the program.
typed_clauses(Clauses) :-
    synod_program:program_module(Module),
    findall((Head :- Body), typed_clause(Module, Head, Body), Clauses).

typed_clause(Module, Head, Body) :-
    synod_dynamic:dynamic_in(Module, Name, Arity),
    \+ synod_program:seen(_, Name/Arity),
    functor(Head, Name, Arity),
    synod_dynamic:look(Module, Head, Body).

%% typed_again(+Clauses) is det.
%
% Asserts them again, in an engine with another program.
typed_again(Clauses) :-
    synod_program:program_module(Module),
    (   member((Head :- Body), Clauses),
        functor(Head, Name, Arity),
        \+ synod_program:seen(_, Name/Arity),
        assertz(Module:(Head :- Body)),
        fail
    ;   true
    ).

%% declare_dynamic(+PIs) is det.
declare_dynamic(PIs) :-
    synod_program:program_module(Module),
    (   synod_program:pi_of(PIs, Name/Arity),
        \+ '$dynamic_property'(Module, Name, Arity),
        functor(Head, Name, Arity),
        assertz(Module:(Head :- fail)),
        retract(Module:(Head :- fail)),
        fail
    ;   true
    ).

hook(goal_expansion, 2).
hook(term_expansion, 2).

% The machine cannot list its built-in predicates.
built_in([
    abolish/1, acyclic_term/1, arg/3, asserta/1, assertz/1, at_end_of_stream/0, at_end_of_stream/1,
    atom/1, atom_chars/2, atom_codes/2, atom_concat/3, atom_length/2, atomic/1, bagof/3, call/1,
    callable/1, catch/3, char_code/2, clause/2, close/1, close/2, compare/3, compound/1, copy_term/2,
    current_input/1, current_op/3, current_output/1, current_predicate/1, current_prolog_flag/2,
    fail/0, false/0, findall/3, findall/4, float/1, flush_output/0, flush_output/1, functor/3,
    get_byte/1, get_byte/2, get_char/1, get_char/2, get_code/1, get_code/2, ground/1, halt/0, halt/1,
    integer/1, keysort/2, nl/0, nl/1, nonvar/1, number/1, number_chars/2, number_codes/2,
    once/1, op/3, open/3, open/4, peek_byte/1, peek_byte/2, peek_char/1, peek_char/2, peek_code/1,
    peek_code/2, put_byte/1, put_byte/2, put_char/1, put_char/2, put_code/1, put_code/2, rational/1,
    read/1, read/2, read_term/2, read_term/3, repeat/0, retract/1, retractall/1, set_input/1,
    set_output/1, set_prolog_flag/2, set_stream_position/2, setof/3, sort/2, stream_property/2,
    sub_atom/5, subsumes_term/2, term_variables/2, throw/1, true/0, unify_with_occurs_check/2, var/1,
    write/1, write/2, write_canonical/1, write_canonical/2, write_term/2, write_term/3, writeq/1,
    writeq/2
]).
