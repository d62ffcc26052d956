/** The procedures that a program calls.

The check pass notes the goals of every clause's body. Imports are planned and warnings are given from these notes.

Only certain calls are noted. Goals that are variables, and arguments of predicates that are not known to call them,
are ignored. A goal with a module is looked up in that module, if it is loaded by then. Terms and goals that an
expansion of the program may match are ignored, too.
*/

:- module(synod_calls, [calls_of/2, note_clause/5, note_module/2]).

:- use_module(library(iso_ext), [bb_get/2, bb_put/2]).
:- use_module(library(lists), [member/2]).
:- use_module(library(synod_dialect)).

:- dynamic(called/7).           % From (first, for the index), To, File, Module ([]: its own), Name, Arity, Via
:- dynamic(handles/4).          % File, From, To, Event: the head of a clause of the program's on/1
:- dynamic(handles_engine/0).   % a file has a rule for on(engine)
:- dynamic(added/6).            % File, From, To, Name, Arity, Via: a goal asserts a clause of it
:- dynamic(makes/2).            % File, PI: a goal asserts or clears it in the file's module
:- dynamic(has_text/1).         % File: a grammar rule has characters as terminals
:- dynamic(known/2).            % Name, Arity: declared in the text, or clauses are asserted
:- dynamic(spec/3).             % Name, Arity, Spec: declared by meta_predicate/1
:- dynamic(module_of/2).        % File, Module
:- dynamic(has_control/1).      % File: it has a goal that synod_control rewrites
:- dynamic(has_open_call/0).    % a goal is a variable
:- dynamic(cleared/3).          % File, Name, Arity: a goal is retractall/1 of it
:- dynamic(expanded/2).         % Kind (term or goal), Pattern: what an expansion of the program matches

%% note_module(+File, +Module) is det.
note_module(File, Module) :-
    assertz(module_of(File, Module)).

%% note_clause(+Term, +Kind, +File, +From, +To) is det.
%
% Notes what a term calls and declares. It was read between two offsets of a file. Kind is program for the program's own
% file.
note_clause(Term, Kind, File, From, To) :-
    (   nonvar(Term),
        \+ is_expanded(term, Term),
        (   note_trigger(Term, Kind, File, From, To)
        ;   note(Term, p(File, From, To, [], []))
        ),
        fail
    ;   true
    ).

is_expanded(Kind, Term) :-
    expanded(Kind, Pattern),
    \+ Term \= Pattern,
    !.

note_trigger(Term, program, File, From, To) :-
    ( Term = (on(Event) :- _) -> true ; Term = on(Event) ),
    nonvar(Event),
    assertz(handles(File, From, To, Event)).

% Goals are noted with p(File, From, To, Module, Via). Module is the one that qualifies the goal, or []. Via are the
% predicates in whose arguments it is; the program may define others with their names.
note((?- Directive), P) :-
    !,
    note((:- Directive), P).
note((:- Directive), P) :-
    !,
    nonvar(Directive),
    directive(Directive, P).
note((_ --> Body), P) :-
    !,
    nonterminals(Body, P).
note((Head :- Body), P) :-
    !,
    expansion_head(Head),
    (   \+ Head \= on(engine) -> assertz(handles_engine)
    ;   true
    ),
    goals(Body, P).
note(Head, _) :-
    expansion_head(Head).

expansion_head(Head0) :-
    (   nonvar(Head0),
        ( Head0 = _:Head -> true ; Head = Head0 ),
        nonvar(Head),
        ( Head = term_expansion(Pattern, _), Kind = term ; Head = goal_expansion(Pattern, _), Kind = goal ) ->
        assertz(expanded(Kind, Pattern))
    ;   true
    ).

directive(initialization(Goal), P) :- goals(Goal, P).
directive(dynamic(PIs), _) :- declared(PIs).
directive(discontiguous(PIs), _) :- declared(PIs).
directive(multifile(PIs), _) :- declared(PIs).
directive(table(PIs), _) :- declared(PIs).
directive(replicated(PIs), _) :- declared(PIs).
directive(meta_predicate(Specs), _) :- specified(Specs).
directive(Goal, P) :-
    callable(Goal),
    Goal \= [_|_],
    functor(Goal, Name, Arity),
    \+ synod_directives:declaration(Name, Arity),
    goals(Goal, P).

specified(Specs) :-
    nonvar(Specs),
    (   ( Specs = [A|B] ; Specs = (A, B) ) -> ( specified(A) ; specified(B) )
    ;   Specs = _:Spec -> specified(Spec)
    ;   Specs \== [], callable(Specs),
        functor(Specs, Name, Arity),
        assertz(spec(Name, Arity, Specs))
    ).

declared(PIs) :-
    nonvar(PIs),
    (   ( PIs = [A|B] ; PIs = (A, B) ) -> ( declared(A) ; declared(B) )
    ;   PIs = A+_ -> declared(A)
    ;   PIs = _:A -> declared(A)
    ;   PIs = Name/Arity -> know(Name, Arity)
    ;   PIs = Name//Arity0, integer(Arity0) -> Arity is Arity0+2, know(Name, Arity)
    ;   synod_program:pi_of(PIs, Name/Arity) -> know(Name, Arity)
    ).

know(Name, Arity) :-
    atom(Name),
    integer(Arity),
    \+ known(Name, Arity),
    assertz(known(Name, Arity)).

%% calls_of(+Goal, -PIs) is det.
%
% What a goal calls in its own module. Nothing is asserted, because the machine does not give back such memory.
calls_of(Goal, PIs) :-
    bb_put(synod_calls, []),
    (   goals(Goal, goal), fail
    ;   bb_get(synod_calls, PIs)
    ).

%%%% Goals. These predicates note what they find as a side effect, and may succeed several times or fail.

goals(Goal, P) :-
    is_certain(Goal, P),
    (   Goal = Module:Goal1 ->
        within(Module, P, P1),
        goals(Goal1, P1)
    ;   \+ is_expanded(goal, Goal),
        functor(Goal, Name, Arity),
        (   noted(Name, Arity, P)
        ;   P \== goal, adds(Goal, Head0), head_of(Head0, Head), functor(Head, Name1, Arity1), know(Name1, Arity1)
        ;   note_added(Goal, P)
        ;   note_cleared(Goal, P)
        ;   note_made(Goal, P)
        ;   note_dialect(Goal, P)
        ;   is_rewritten(Goal), note_control(P)
        ;   P \== goal, asks(Goal, PI), declared(PI)
        ;   arguments(Goal, Name, Arity, 0, P)
        )
    ).

is_certain(Goal, P) :-
    (   var(Goal), P \== goal, \+ has_open_call -> assertz(has_open_call)
    ;   true
    ),
    callable(Goal).

note_added(Goal, p(File, From, To, _, Via)) :-
    functor(Goal, Adder, 1),
    member(Adder, [assert, asserta, assertz]),
    arg(1, Goal, Clause),
    head_of(Clause, Head),
    functor(Head, Name, Arity),
    assertz(added(File, From, To, Name, Arity, [Adder/1|Via])).

note_cleared(retractall(Head), p(File, _, _, [], _)) :-
    callable(Head),
    Head \= _:_,
    functor(Head, Name, Arity),
    \+ cleared(File, Name, Arity),
    assertz(cleared(File, Name, Arity)).

note_made(Goal, p(File, _, _, [], _)) :-
    ( Goal = assert(Clause) ; adds(Goal, Clause) ),
    synod_program:clause_pi(Clause, _, PI),
    \+ makes(File, PI),
    assertz(makes(File, PI)).

is_rewritten('*->'(_, _)).
is_rewritten(Goal) :-
    only_swi(Goal, _).
is_rewritten(Var = Goal) :-
    is_open_binding(Var, Goal).

is_open_binding(Var, Goal) :-
    var(Var),
    nonvar(Goal),
    Goal = Module:_,
    var(Module).

note_control(p(File, _, _, _, _)) :-
    (   has_control(File) -> true
    ;   assertz(has_control(File))
    ).

% Fails for a goal, since only calls in its own module count.
within(Module, p(File, From, To, _, Via), p(File, From, To, Module, Via)) :-
    (   var(Module) -> note_control(p(File, From, To, [], Via))
    ;   true
    ),
    atom(Module).

by(Name, Arity, P, P1) :-
    (   ( control(Name, Arity) ; P == goal ) -> P1 = P
    ;   P = p(File, From, To, Module, Via),
        P1 = p(File, From, To, Module, [Name/Arity|Via])
    ).

noted(Name, Arity, goal) :-
    !,
    atom(Name),
    \+ control(Name, Arity),
    bb_get(synod_calls, PIs),
    bb_put(synod_calls, [Name/Arity|PIs]).
noted(Name, Arity, p(File, From, To, Module, Via)) :-
    atom(Name),
    \+ control(Name, Arity),
    \+ called(From, To, File, Module, Name, Arity, Via),
    assertz(called(From, To, File, Module, Name, Arity, Via)).

control(',', 2).
control((;), 2).
control('|', 2).
control((->), 2).
control('*->', 2).
control((\+), 1).
control(!, 0).
control(call, N) :- N > 0.

% The arguments that a goal calls. Its last Extra arguments are added when it is called.
arguments(Goal, Name, Arity, Extra, P0) :-
    Arity > 0,
    Whole is Arity+Extra,
    by(Name, Whole, P0, P),
    (   Name == catch, Whole =:= 3, expects_none(Goal) ->
        arg(3, Goal, Recovery),
        goals(Recovery, P)
    ;   Name == call -> arg(1, Goal, Closure), More is Whole-1, closure(More, Closure, P)
    ;   Name == maplist, Whole >= 2 -> arg(1, Goal, Closure), More is Whole-1, closure(More, Closure, P)
    ;   Name == foldl, Whole >= 4 -> arg(1, Goal, Closure), More is Whole-1, closure(More, Closure, P)
    ;   Name == (>>), Arity == 2 -> Goal = (Parameters>>Body), left_over(Parameters, Extra, More), closure(More, Body, P)
    ;   ( meta(Name, Whole, Spec) ; \+ known(Name, Whole), library_meta(Name, Whole, Spec) ),
        number_to(1, Arity, N),
        arg(N, Spec, Kind),
        arg(N, Goal, Argument),
        (   integer(Kind) -> closure(Kind, Argument, P)
        ;   Kind == (^) -> existential(Argument, P)
        ;   Kind == (//), nonvar(Argument) -> nonterminals(Argument, P)
        )
    ).

% The arguments that a lambda passes on to its body.
left_over(Parameters, Extra, More) :-
    nonvar(Parameters),
    ( Parameters = _/List -> true ; List = Parameters ),
    '$skip_max_list'(Count, _, List, Tail),
    Tail == [],
    More is Extra-Count,
    More >= 0.

number_to(N, Last, N) :-
    N =< Last.
number_to(N0, Last, N) :-
    N0 < Last,
    N1 is N0+1,
    number_to(N1, Last, N).

meta(Name, Arity, Spec) :-
    (   spec(Name, Arity, Spec0) -> Spec = Spec0
    ;   functor(Spec, Name, Arity),
        calls(Spec)
    ).

calls((0, 0)).
calls((0 ; 0)).
calls('|'(0, 0)).
calls((0 -> 0)).
calls('*->'(0, 0)).
calls(\+(0)).
calls(not(0)).
calls(once(0)).
calls(ignore(0)).
calls(forall(0, 0)).
calls(findall(?, 0, ?)).
calls(findall(?, 0, ?, ?)).
calls(bagof(?, (^), ?)).
calls(setof(?, (^), ?)).
calls(aggregate(?, (^), ?)).
calls(aggregate_all(?, 0, ?)).
calls(catch(0, ?, 0)).
calls(setup_call_cleanup(0, 0, 0)).
calls(call_cleanup(0, 0)).
calls(call_with_inference_limit(0, ?, ?)).
calls(call_residue_vars(0, ?)).
calls(countall(0, ?)).
calls(time(0)).
calls(freeze(?, 0)).
calls(when(?, 0)).
calls(phrase((//), ?)).
calls(phrase((//), ?, ?)).
calls(if_(1, 0, 0)).
calls(tfilter(2, ?, ?)).
calls(tpartition(2, ?, ?, ?)).
calls(transaction(0)).
calls(transaction(0, ?)).
calls(linearizable(0)).
calls(as_of(?, 0)).
calls(once_outside(?, 0)).
calls(expect(0)).

% Those of library(swi). Facts have such names, too.
library_meta(Name, Arity, Spec) :-
    functor(Spec, Name, Arity),
    (   Name == (>>) -> arg(2, Spec, 0)
    ;   member(Spec, [
            assertion(0), call_nth(0, ?), convlist(2, ?, ?), distinct(?, 0), exclude(1, ?, ?), include(1, ?, ?),
            limit(?, 0), order_by(?, 0), partition(1, ?, ?, ?), partition(2, ?, ?, ?, ?), predsort(3, ?, ?),
            with_output_to(?, 0)
        ])
    ).

closure(Extra, Goal, P) :-
    (   Extra =:= 0 -> goals(Goal, P)
    ;   is_certain(Goal, P),
        (   Goal = Module:Goal1 ->
            within(Module, P, P1),
            closure(Extra, Goal1, P1)
        ;   functor(Goal, Name, Arity),
            Whole is Arity+Extra,
            (   noted(Name, Whole, P)
            ;   is_lambda(Name) -> parameters(Extra, Goal, P)
            ;   arguments(Goal, Name, Arity, Extra, P)
            )
        )
    ).

is_lambda('\\').
is_lambda('+\\').
is_lambda('^').

% library(lambda) binds each parameter by calling (^)/N in the lambda's module.
parameters(Extra, Lambda, P) :-
    Extra > 0,
    nonvar(Lambda),
    (   Lambda = _^Rest ->
        (   Whole is Extra+2, noted('^', Whole, P)
        ;   Fewer is Extra-1, parameters(Fewer, Rest, P)
        )
    ;   ( Lambda = '\\'(Rest) ; Lambda = '+\\'(_, Rest) ) -> parameters(Extra, Rest, P)
    ).

existential(Goal, P) :-
    is_certain(Goal, P),
    (   Goal = _^Goal1 -> existential(Goal1, P)
    ;   goals(Goal, P)
    ).

% catch/3 that expects a missing procedure, which may be undefined.
expects_none(Goal) :-
    arg(2, Goal, Catcher),
    nonvar(Catcher),
    Catcher = error(Formal, _),
    nonvar(Formal),
    Formal = existence_error(_, _).

adds(assertz(Clause), Clause).
adds(asserta(Clause), Clause).
adds(retractall(Head), Head).

head_of(Clause, Head) :-
    nonvar(Clause),
    (   Clause = _:Clause1 -> head_of(Clause1, Head)
    ;   Clause = (Clause1 :- _) -> head_of(Clause1, Head)
    ;   callable(Clause),
        Head = Clause,
        % If expansions are added at run time, anything may be expanded.
        (   Head = term_expansion(_, _) -> assertz(expanded(term, _))
        ;   Head = goal_expansion(_, _) -> assertz(expanded(goal, _))
        ;   true
        )
    ).

% If the program checks whether a predicate exists, it may be undefined.
asks(current_predicate(PI), PI).
asks(predicate_property(Head0, _), Name/Arity) :-
    head_of(Head0, Head),
    functor(Head, Name, Arity).

nonterminals(Body, P) :-
    callable(Body),
    Body \= _:_,
    \+ is_expanded(goal, Body),
    (   ( Body = (A, B) ; Body = (A ; B) ; Body = (A -> B) ; Body = '|'(A, B) ) ->
        ( nonterminals(A, P) ; nonterminals(B, P) )
    ;   Body = (\+ A) -> nonterminals(A, P)
    % No condition: (-)//1 is called, too.
    ;   Body = -A, nonterminals(A, P)
    ;   Body = {Goal} -> goals(Goal, P)
    ;   Body = [Char|_], atom(Char), atom_length(Char, 1) -> note_text(P)
    ;   ( Body = [_|_] ; Body == [] ; Body == {} ; Body == ! ) -> fail
    ;   functor(Body, Name, Arity),
        (   Name == call, Arity > 0 ->
            arg(1, Body, Closure),
            Extra is Arity+1,
            closure(Extra, Closure, P)
        ;   Name == phrase, Arity > 0 -> fail
        ;   Whole is Arity+2,
            noted(Name, Whole, P)
        )
    ).

note_text(p(File, _, _, _, _)) :-
    \+ has_text(File),
    assertz(has_text(File)).

%%%% Definitions.

% A predicate of the program with the name of a meta-predicate, but without a declaration as one.
is_other(Name/Arity) :-
    ( synod_program:defined(Name, Arity, _) ; synod_program:own(Name, Arity, _) ),
    \+ spec(Name, Arity, _).
