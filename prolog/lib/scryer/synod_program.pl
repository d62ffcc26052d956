/** What is known about the program: the check pass, the loader and the main loop note it here, and all others read it.

Callers name the module, since an import of a dynamic predicate would not follow its changes.
*/

:- module(synod_program, []).

:- use_module(library(lists), [member/2]).

% From the check pass.
:- dynamic(checked/1).          % File
:- dynamic(seen/2).             % File, PI: it has clauses in the file
:- dynamic(handler_head/1).     % Event: on(Event) is the head of a clause of the program
:- dynamic(used_head/1).        % the argument of each clause of on/1 in a loaded file, such as a program under test
:- dynamic(used_handler/2).     % File, From: the first clause of on/1 in a file that the program uses
:- dynamic(replicates/1).       % PI
:- dynamic(defined/3).          % Name, Arity, Module: it has clauses there, or is declared as dynamic or replicated
:- dynamic(own/3).              % Name, Arity, Module: in the place of an export of Synod's libraries
:- dynamic(stub/5).             % Name, Arity, Agent, its name there, File-From: imported by that directive
:- dynamic(exports/3).          % File, From, PI: declared by exported/1
:- dynamic(has/2).              % File, Library: the file has clauses or directives that need it
:- dynamic(scattered/2).        % File, PI: its clauses do not stand together
:- dynamic(tabled/3).           % File, From, PI
:- dynamic(tabled_late/1).      % PI: clauses precede its declaration, and are outside of its tables
:- dynamic(counter/2).          % Kind, Key: it may give ids; see synod_counters
:- dynamic(uses_synod/0).       % library(synod) has been used so far
:- dynamic(directive/4).        % File, From, To, Directive: with its offsets
:- dynamic(program_ends/2).     % Before, End: operators before the program and at its end
:- dynamic(file_ends/2).        % File, Operators: those at the end of a file that the program uses

% From loading.
:- dynamic(loading/2).          % File, Module: the program, until it has been loaded
:- dynamic(program_module/1).
:- dynamic(runs_workflows/1).   % Library: it is loaded only for a program with workflows
:- dynamic(is_tabled/3).        % Name, Arity, Module
:- dynamic(keeps_tables/0).     % the host may keep tables of the loaded program
:- dynamic(prepared/1).         % modules that have their expansions
:- dynamic(replicated_pi/2).    % Name, Arity
:- dynamic(imported/3).         % Name, Arity, Module: replicated, and an accessor is there

is_dynamic(Name, Arity) :-
    directive(_, _, _, dynamic(PIs)),
    pi_of(PIs, Name/Arity).

% For a program with such a predicate of its own, the directive is a goal.
is_declaration(PI) :-
    uses_synod,
    \+ seen(_, PI),
    \+ (   member(Directive, [dynamic(PIs), replicated(PIs), use_module(remote(_), PIs)]),
           directive(_, _, _, Directive),
           pi_of(PIs, PI)
       ).

pi_of(PIs, PI) :-
    nonvar(PIs),
    (   ( PIs = [A|B] ; PIs = (A, B) ) -> ( pi_of(A, PI) ; pi_of(B, PI) )
    ;   PIs = A+_ -> pi_of(A, PI)
    ;   PIs = _/_ -> PI = PIs
    ;   compound(PIs), arg(1, PIs, Typed), nonvar(Typed), ( Typed = _:_ ; Typed = (_ = _) ) ->
        functor(PIs, Name, Arity), PI = Name/Arity
    ).

clause_pi(Term, Head, Name/Arity) :-
    (   Term = (Head0 :- _) -> Extra = 0
    ;   Term = (Head1 --> _) ->
        Extra = 2,
        (   nonvar(Head1), Head1 = (Head0, _) -> true
        ;   Head0 = Head1
        )
    ;   Head0 = Term, Extra = 0
    ),
    nonvar(Head0),
    Head0 \= _:_,
    callable(Head0),
    Head = Head0,
    functor(Head, Name, Arity0),
    Arity is Arity0 + Extra.

% Not what the module only calls.
defined_in(Module, Name/Arity) :-
    '$get_db_refs'(Module, _, _, PIs),
    member(Name/Arity, PIs),
    defines(Module, Name, Arity).

defines(Module, Name, Arity) :-
    (   '$predicate_defined'(Module, Name, Arity) -> true
    ;   '$dynamic_property'(Module, Name, Arity)
    ).
