/** Warnings about programs that load and run, and do something else than their text suggests.

They are found when the program has been loaded, from what the check pass has noted. Each is given once for a file.
*/

:- module(synod_warnings, [report_surprises/1]).

:- use_module(library(lists), [member/2]).
:- use_module(library(synod_host)).
:- use_module(library(synod_unknown)).

:- dynamic(told/2).             % File, What
:- dynamic(writes/4).           % Name, Arity, File, From: a directive does
:- dynamic(precedes/3).         % File, From, PI: such a directive stands before a clause of it
:- dynamic(counts/3).           % File, From, PI: a clause advances a counter with this predicate

%% note_order(+Term, +File, +From) is det.
%
% To be called by the check pass for each term.
note_order(Term, File, From) :-
    (   nonvar(Term),
        (   Term = (:- Goal) ->
            synod_writes:written(Goal, user, _, Name, Arity),
            assertz(writes(Name, Arity, File, From))
        ;   \+ \+ writes(_, _, _, _),
            synod_program:clause_pi(Term, _, Name/Arity),
            retract(writes(Name, Arity, File, At)),
            assertz(precedes(File, At, Name/Arity))
        ),
        fail
    ;   true
    ).

%% note_counters(+Term, +File, +From) is det.
%
% To be called by the check pass for each term.
note_counters(Term, File, From) :-
    (   nonvar(Term),
        ( Term = (Head :- Body) ; Term = '-->'(Head, Body) ),
        synod_counters:note_counter(Head, Body, PI),
        assertz(counts(File, From, PI)),
        fail
    ;   true
    ).

%% report_surprises(+Module) is det.
%
% Module is the program's.
report_surprises(Program) :-
    clash(Program, File, From, To, Name, Arity),
    host_do(problem(error, File, From, To, clash(Name, Arity))),
    fail.
report_surprises(Program) :-
    surprise(Program, File, From, To, What),
    \+ told(File, What),
    assertz(told(File, What)),
    findall(Name/Arity, synod_program:replicated_pi(Name, Arity), PIs),
    host_do(names(PIs)),
    host_do(problem(warning, File, From, To, What)),
    fail.
report_surprises(Program) :-
    report_unknown(Program).

% A module would read a dynamic predicate of its own, and its writes would change the facts of the space.
clash(Program, File, From, To, Name, Arity) :-
    synod_program:directive(File, From, To, dynamic(PIs)),
    synod_program:pi_of(PIs, Name/Arity),
    synod_program:replicated_pi(Name, Arity),
    module_of(File, Program, Module),
    \+ synod_program:imported(Name, Arity, Module),
    once(( synod_program:prepared(Module) ; synod_program:prepared(user) )),
    once(synod_calls:called(_, _, File, [], Name, Arity, _)),
    once(( added(File, _, _, Name, Arity) ; synod_calls:cleared(File, Name, Arity) )).

% Clauses of a predicate that is not declared at all. The check pass reports those that are declared as dynamic.
surprise(_, File, From, To, undeclared(Name, Arity)) :-
    added(File, From, To, Name, Arity),
    \+ synod_program:replicated_pi(Name, Arity),
    \+ synod_program:is_dynamic(Name, Arity),
    % Each engine runs the directives, and what tests write is meant to go.
    \+ synod_program:directive(File, From, _, _),
    \+ has_only_tests(File),
    is_meant_to_last(Name).
% A module reads facts by a clause that its own declaration gives it, or that it imports.
surprise(Program, File, From, To, unshared(Name, Arity)) :-
    synod_program:replicated_pi(Name, Arity),
    synod_calls:called(From, To, File, [], Name, Arity, Via),
    \+ ( member(PI, Via), synod_calls:is_other(PI) ),
    module_of(File, Program, Module),
    lacks_facts(Module, Name, Arity).
% Its writes are translated for certain only if it uses library(synod).
surprise(Program, File, From, To, unshared(Name, Arity)) :-
    added(File, From, To, Name, Arity),
    synod_program:replicated_pi(Name, Arity),
    module_of(File, Program, Module),
    \+ synod_program:prepared(Module),
    lacks_facts(Module, Name, Arity).
surprise(_, File, From, From, runs_later(PI)) :-
    precedes(File, From, PI).
surprise(_, File, From, From, dynamic_table(Name/Arity)) :-
    synod_program:tabled(File, From, Name/Arity),
    once(( added(_, _, _, Name, Arity) ; synod_changes:changes(Name, Arity) )).
surprise(_, File, From, From, as_in_swi(library(dcg/basics))) :-
    synod_imports:takes_swi(File, From).
surprise(_, File, From, To, gives_float(Operator)) :-
    synod_dialect:divides(File, From, To, Operator),
    synod_imports:may_be_for_swi(File).
surprise(_, File, From, To, writes_text) :-
    synod_program:checked(File),
    \+ \+ synod_dialect:writes_text(File, _, _, _),
    synod_imports:may_be_for_swi(File),
    host(char_lists(File), Lists),
    synod_dialect:writes_text(File, From, To, Text),
    \+ member(Text, Lists).
surprise(_, File, From, To, empty_part) :-
    synod_dialect:formats_term(File, From, To),
    once(synod_calls:called(From, To, File, [], split_string, 4, _)).
surprise(_, File, From, To, maps_case) :-
    synod_dialect:maps_case(File, From, To),
    synod_imports:lacks_char_type(File),
    \+ synod_imports:is_for_swi(File).
surprise(_, File, From, To, parses_codes) :-
    synod_calls:has_text(File),
    synod_calls:called(From, To, File, [], atom_codes, 2, _),
    once(synod_calls:called(From, To, File, [], phrase, _, _)),
    \+ synod_imports:has_swi(File),
    \+ synod_program:directive(_, _, _, set_prolog_flag(double_quotes, codes)).
surprise(_, File, From, To, repeats_names(Name/Arity)) :-
    once(synod_program:replicated_pi(_, _)),
    (   member(Name/Arity, [gensym/2, flag/3]),
        synod_calls:called(From, To, File, [], Name, Arity, _)
    ;   member(Name/Arity, [nb_setval/2, bb_put/2]),
        counts(File, From, Name/Arity),
        To = From
    ),
    \+ synod_program:seen(_, Name/Arity),
    \+ synod_calls:known(Name, Arity).
surprise(_, File, From, To, takes_text(Name/Arity)) :-
    synod_imports:has_swi(File),
    member(Name/Arity, [is_list/1, string/1]),
    synod_calls:called(From, To, File, [], Name, Arity, _),
    \+ synod_program:seen(_, Name/Arity),
    once(( synod_program:replicated_pi(_, _) ; synod_calls:handles(_, _, _, event(_, _, _)) )).
surprise(_, File, From, To, splits_text(Name/Arity)) :-
    synod_imports:has_swi(File),
    member(Name/Arity, [atomic/1, compound/1]),
    synod_calls:called(From, To, File, [], Name, Arity, _).
surprise(_, File, From, From, list_and_text(Text)) :-
    synod_program:checked(File),
    once(synod_imports:has_swi(File)),
    host(clause_lists(File), [End-Text|_]),
    From is End-1.
% A module that keeps on/1 to itself may be called by the program's. Tests use the program as any other file.
surprise(_, File, From, From, used_handler) :-
    synod_program:used_handler(File, From),
    (   synod_program:directive(File, _, _, module(_, Exports)) -> \+ \+ member(on/1, Exports)
    ;   true
    ),
    \+ synod_imports:imported(_, library(synod_test), _).
surprise(_, File, From, To, no_input(Name/Arity)) :-
    member(Name/Arity, [read/1, read_term/2, get_char/1, get_code/1, get_single_char/1]),
    synod_calls:called(From, To, File, [], Name, Arity, _),
    \+ synod_program:seen(_, Name/Arity),
    \+ ( member(Setter, [see, set_input]), synod_calls:called(_, _, _, _, Setter, 1, _) ).

module_of(File, Program, Module) :-
    (   synod_calls:module_of(File, Own) -> Module = Own
    ;   Module = Program
    ).

lacks_facts(Module, Name, Arity) :-
    \+ synod_program:imported(Name, Arity, Module),
    (   '$dynamic_property'(Module, Name, Arity) -> true
    ;   \+ synod_program:defines(Module, Name, Arity)
    ).

added(File, From, To, Name, Arity) :-
    synod_calls:added(File, From, To, Name, Arity, Via),
    \+ ( member(PI, Via), synod_calls:is_other(PI) ).

has_only_tests(File) :-
    synod_program:seen(File, test/1),
    \+ synod_program:seen(File, on/1).

is_meant_to_last(Name) :-
    synod_program:replicated_pi(Name, _).
is_meant_to_last(_) :-
    synod_program:uses_synod,
    \+ synod_calls:handles_engine,
    ( synod_program:seen(_, on/1) ; synod_program:exports(_, _, _) ).
