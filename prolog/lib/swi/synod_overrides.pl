/** The built-in predicates that have to know of replicated ones, or of the record of a run.

They are defined in `synod_builtins`, from which `user`, and so each module of the program, inherits before `system`. That also
reaches goals that are built at run time. SWI-Prolog's libraries do not inherit from it, and cannot write facts.
*/

:- module(synod_overrides, [override_builtins/0]).

:- use_module(library(synod), []).
:- use_module(library(synod_chance), []).
:- use_module(library(synod_facts)).
:- use_module(library(synod_host)).
:- use_module(library(synod_tables), [note_abolished/1]).

:- dynamic(is_overridden/1).    % Head

% override(?Head, ?Modes, ?Body). Clauses of the program's own dynamic predicates take one test more than without Synod.
override(assert(M:C), [:], ( synod_facts:suspect(C) -> add(z, M, C) ; assertz(M:C) )).
override(assertz(M:C), [:], ( synod_facts:suspect(C) -> add(z, M, C) ; assertz(M:C) )).
override(asserta(M:C), [:], ( synod_facts:suspect(C) -> add(a, M, C) ; asserta(M:C) )).
override(retract(M:C), [:], ( synod_facts:suspect(C) -> take(M, C) ; retract(M:C) )).
override(retractall(M:H), [:], ( is_fact(M, H) -> take_all(H) ; retractall(M:H) )).
override(clause(M:H, B), [:, ?], ( is_fact(M, H) -> is_true(B), fact(H) ; own(M:H, Own), clause(Own, B) )).
override(assert(C, R), [:, -], ( has_references(C), assertz(C, R) )).
override(assertz(C, R), [:, -], ( has_references(C), assertz(C, R) )).
override(asserta(C, R), [:, -], ( has_references(C), asserta(C, R) )).
override(clause(H, B, R), [:, ?, ?], ( has_references(H), H = M:Plain, @(clause(Plain, B, R), M) )).
override(abolish(PI), [:], ( can_go(PI), abolish(PI) )).
override(abolish(M:N, A), [:, ?], ( can_go(M:N/A), abolish(M:N, A) )).
override(predicate_property(H, P), [:, ?], property(H, P)).
override(listing(What), [:], list(What)).
override(transaction(G), [0], both(G, [], system:transaction)).
override(transaction(G, Options), [0, +], ( own_options(Options, Own, Others), both(G, Own, synod_overrides:local(Others)) )).
override(transaction(G, Test, Mutex), [0, 0, +], both(system:transaction(G, Test, Mutex), [], system:transaction)).
override(snapshot(G), [0], undone(snapshot(G))).
override(abolish_all_tables, [], synod_tables:abolish_tables).
override(tnot(G), [0], synod_tables:negated(G)).
override(get_time(Time), [-], synod_chance:clock(Time)).
override(statistics(Key, Value), [+, -], synod_chance:statistic(Key, Value)).
override(set_random(Option), [+], synod_chance:seed_with(Option)).
% No catch/3 ends the exception of the built-in one.
override(abort, [], throw(aborted)).
override(halt, [], quit(0)).
override(halt(Status), [+], quit(Status)).

override_builtins :-
    set_module(synod_builtins:base(system)),
    forall(override(Head, Modes, Body), define(Head, Modes, Body)),
    add_import_module(user, synod_builtins, start).

define(Head, Modes, Body) :-
    functor(Head, Name, Arity),
    % The compiler binds a call of an ISO predicate to `system` at once.
    (   '$get_predicate_attribute'(system:Head, iso, 1) ->
        predicate_property(system:Head, implementation_module(Home)),
        '$set_predicate_attribute'(Home:Head, iso, false)
    ;   true
    ),
    redefine_system_predicate(synod_builtins:Head),
    ( Modes == [] -> true ; Meta =.. [Name|Modes], meta_predicate(synod_builtins:Meta) ),
    assertz((synod_builtins:Head :- Body)),
    functor(Any, Name, Arity),
    assertz(is_overridden(Any)),
    compile_predicates([synod_builtins:Name/Arity]),
    '$set_predicate_attribute'(synod_builtins:Head, system, true).

% The clause is about facts of the space.
parts(Module, Clause, Head, Body) :-
    (   is_fact(Module, Clause) -> Head = Clause, Body = true
    ;   nonvar(Clause),
        Clause = (Qualified :- Body),
        strip_module(Module:Qualified, Where, Head),
        is_fact(Where, Head)
    ).

add(End, Module, Clause) :-
    (   parts(Module, Clause, Head, Body) ->
        ( Body == true -> add(End, Head) ; must_be(callable, Body), refuse(modify, replicated_procedure, Head, assertz/1) )
    ;   End == z -> assertz(Module:Clause)
    ;   asserta(Module:Clause)
    ).

take(Module, Clause) :-
    (   parts(Module, Clause, Head, Body) -> Body = true, take(Head)
    ;   retract(Module:Clause)
    ).

is_true(Body) :-
    ( Body = true -> true ; must_be(callable, Body), fail ).

has_references(Module:Clause) :-
    (   parts(Module, Clause, Head, _) -> refuse(reference, replicated_procedure, Head, _)
    ;   true
    ).

can_go(Module:PI) :-
    (   ground(PI), ( PI = (Where:Name)/Arity -> true ; PI = Name/Arity, Where = Module ),
        fact_head(Where, Name, Arity, Head) ->
        refuse(modify, replicated_procedure, Head, abolish/1)
    ;   note_abolished(PI)
    ).

fact_head(Module, Name, Arity, Head) :-
    is_replicated(Name, Arity),
    functor(Head, Name, Arity),
    is_fact(Module, Head).

refuse(Action, Type, Head, Context) :-
    functor(Head, Name, Arity),
    throw(error(permission_error(Action, Type, Name/Arity), Context)).

% An interpreter finds the built-in predicate in the place of an override.
own(Module:Head, Own) :-
    (   nonvar(Head), is_overridden(Head),
        predicate_property(Module:Head, implementation_module(synod_builtins)) ->
        Own = system:Head
    ;   Own = Module:Head
    ).

property(Module:Head, Property) :-
    (   atom(Module), is_fact(Module, Head) -> fact_property(Property, Head)
    ;   predicate_property(Module:Head, Property)
    ).

fact_property(defined, _).
fact_property(dynamic, _).
fact_property(interpreted, _).
fact_property(visible, _).
fact_property(number_of_rules(0), _).
fact_property(number_of_clauses(Count), Head) :-
    functor(Head, Name, Arity),
    functor(Any, Name, Arity),
    aggregate_all(count, fact(Any), Count).

list(Module:What) :-
    (   nonvar(What), ( atom(What) -> Name = What ; What = Name/Arity -> true ; What = Head, functor(Head, Name, Arity) ),
        \+ \+ fact_head(Module, Name, Arity, Head) ->
        forall(( fact_head(Module, Name, Arity, Head), fact(Head) ), portray_clause(Head))
    ;   \+ is_list(What), catch('$find_predicate'(Module:What, Found), error(_, _), fail), partition(is_synods, Found, [_|_], Others) ->
        % A name in the module of the toplevel stands for all modules.
        '$current_typein_module'(Toplevel),
        setup_call_cleanup('$set_typein_module'(system), maplist(listing, Others), '$set_typein_module'(Toplevel))
    ;   listing(Module:What)
    ).

is_synods(Module:_) :-
    sub_atom(Module, 0, _, _, synod).

% Around is SWI-Prolog's transaction, which has the program's own dynamic predicates.
both(Goal, Options, Around) :-
    ( has_space -> synod:transact(Goal, Options, Around) ; call(Around, Goal) ).

has_space :-
    synod_program:uses_synod,
    \+ synod_program:loading(_),
    catch(host_do(nesting), error(permission_error(access, space, thread), _), fail).

local(Options, Goal) :-
    transaction(Goal, Options).

own_options(Options, Own, Others) :-
    must_be(list, Options),
    partition(subsumes_term(bulk(_)), Options, Others, Own).

undone(Goal) :-
    (   has_space -> host(nesting, Level), call_cleanup(( host_do(begin(false)), once(Goal) ), synod:undo_from(Level))
    ;   once(Goal)
    ).

% A script ends as in swipl. Later on, the host may want other handlers to be committed first.
quit(Status) :-
    (   integer(Status), \+ synod_program:loading(_) -> host_do(halt(Status))
    ;   halt(Status)
    ).
