/** Has the host keep the answers of pure tabled predicates between goals (`engine/tables`).

Predicates that call each other are a component. A call from outside of its component cannot depend on a table that still
grows, so its answers can be collected, and the host is asked for them first. Calls within a component go straight to
SWI-Prolog's tabling, whose tables last until the goal ends.

In some components, the answers depend on the order in which they are found: by a cut, say, or by the mode `first`. Calls within
these, and all calls of impure predicates, get their answers from `synod_table_order`.
*/

:- module(synod_tables, [abolish_tables/0, keep_tables/1, negated/1, note_abolished/1]).

:- use_module(library(lists), [member/2]).
:- use_module(library(synod_calls)).
:- use_module(library(synod_host)).
:- use_module(library(synod_program)).
:- use_module(library(synod_table_order)).

:- dynamic(is_keeping/1).       % Flags: their values when the program was loaded
:- dynamic(kept/3).             % Component, Module, Head
:- dynamic(variant/2).          % Component, Variant: matches the keys of its tables in the machine
:- dynamic(reached/3).          % Name, Arity, Module: a tabled predicate may call it; the module is [] if it is unknown

%%%% Loading.

%% keep_tables(+Predicates) is det.
%
% Tells the host the rules of the tabled ones among the program's predicates, and wraps them.
keep_tables(Predicates) :-
    findall(Table, ( member(Table, Predicates), predicate_property(Table, tabled) ), Tables),
    (   Tables \== [],
        forall(member(Module:Head, Tables), reach(Module, Head)),
        findall(Name/Arity, ( member(_:Head, Tables), functor(Head, Name, Arity) ), Tabled),
        findall(Clause, reached_clause(Clause), Clauses),
        findall(Name/Arity, ( reached(Name, Arity, Home), is_opaque(Name, Arity, Home) ), Opaque),
        catch(host(table(rules(Tabled, Clauses, Opaque)), Pure), error(resource_error(_), _), fail),
        Pure \== [] ->
        forall(( member(pure(Name/Arity, Component, _), Pure), functor(Head, Name, Arity), member(Module:Head, Tables) ),
               assertz(kept(Component, Module, Head))),
        forall(kept(Component, Module, Head), wrap(Pure, Component, Module, Head)),
        forall(( own_rule(Module:Head), \+ is_unclear(Module:Head) ), prolog_listen(Module:Head, synod_tables:asserted)),
        flags(Flags),
        assertz(is_keeping(Flags))
    ;   true
    ),
    forall(( member(Module:Head, Tables), \+ kept(_, Module, Head) ), wrap_impure(Module, Head)).

reach(Module, Goal) :-
    forall(
        (   calls(Goal, Module, In:Called),
            functor(Called, Name, Arity, _),
            ( home(In, Called, Home) -> true ; Home = [] ),
            \+ reached(Name, Arity, Home),
            assertz(reached(Name, Arity, Home)),
            is_program(Home),
            functor(Head, Name, Arity),
            body_of(Home:Head, Body)
        ),
        reach(Home, Body)
    ).

is_program(Module) :-
    Module \== [],
    is_own_module(Module).

own_rule(Module:Head) :-
    reached(Name, Arity, Module),
    is_program(Module),
    functor(Head, Name, Arity).

% A table with modes also calls what joins its answers, unless that is built in.
body_of(Predicate, Body) :-
    \+ is_unclear(Predicate),
    rule_of(Predicate, Body, _).
body_of(Predicate, Body) :-
    joined_by(Predicate, Body).

joined_by(Module:Head, Goal) :-
    predicate_property(Module:Head, tabled),
    rule_of(Module:'$table_update'(Head, _, _, _), Body, _),
    calls(Body, Module, Called),
    ( Called = Home:Goal -> Home \== '$tabling' ; true ).

reached_clause((Head :- Body)) :-
    own_rule(Module:Head),
    \+ is_unclear(Module:Head),
    ( clause(Module:Head, Body) ; joined_by(Module:Head, Body) ),
    (   catch(host_do(is_term([[Head-Body]])), error(_, _), fail) -> true
    ;   functor(Head, Name, Arity), assertz(reached(Name, Arity, [])), fail
    ).

% The host knows predicates only by their names.
is_opaque(Name, Arity, Home) :-
    functor(Head, Name, Arity),
    (   is_program(Home) -> is_unclear(Home:Head)
    ;   Home == [] -> true
    ;   reached(Name, Arity, Other), ( is_program(Other) ; Other == synod_space ), Other \== Home -> true
    ;   module_property(Home, file(File)), synod_program:pack(Folder), sub_atom(File, 0, _, _, Folder)
    ).

% Its clauses can change, or its tables are more than a list of answers.
is_unclear(Predicate) :-
    (   member(Property, [dynamic, foreign, multifile]), predicate_property(Predicate, Property)
    ;   predicate_property(Predicate, tabled(Option)), \+ memberchk(Option, [variant, subsumptive, incremental, opaque])
    ),
    !.

wrap(Pure, Component, Module, Head) :-
    forall(Module:'$table_mode'(Head, Variant, _), assertz(variant(Component, Module:Variant))),
    ( depends_on_order(Pure, Component) -> Within = synod_table_order:in_order(Component, Module:Wrapped) ; Within = Wrapped ),
    Wrapper = (
        system:nb_current(synod_tables, filling(Component, _)) -> Within
    ;   synod_tables:entered(Component, Module:Head, Module:Wrapped)
    ),
    '$wrap_predicate'(Module:Head, synod, _, Wrapped, Wrapper).

wrap_impure(Module, Head) :-
    Wrapper = ( system:ground(Head) -> Wrapped ; synod_table_order:in_order(impure, Module:Wrapped) ),
    '$wrap_predicate'(Module:Head, synod, _, Wrapped, Wrapper).

depends_on_order(Pure, Component) :-
    memberchk(pure(_, Component, true), Pure).
depends_on_order(_, Component) :-
    kept(Component, Module, Head),
    rule_of(Module:'$table_update'(Head, _, _, _), Body, _),
    calls(Body, Module, _:Join),
    \+ memberchk(Join, [min(_, _, _), max(_, _, _)]).

%%%% Calls.

% Other threads and SWI-Prolog's engines have tables of their own, and cannot reach the host.
entered(Component, Goal, Wrapped) :-
    (   thread_self(main), is_unchanged ->
        term_variables(Goal, Variables),
        ( Variables = [Only] -> Values = Only ; Values = Variables ),
        answers(Component, Goal, Values, Wrapped, Answers),
        member(Values, Answers)
    ;   in_order(impure, Wrapped)
    ).

answers(Component, Goal, Values, Wrapped, Answers) :-
    ( nb_current(synod_tables, filling(_, Depth)) -> true ; Depth = 0 ),
    ( machine_table(Component, _) -> HasTables = true ; HasTables = false ),
    (   term_attvars(Goal, []), catch(host(table(enter(Depth, Component, HasTables, Goal)), Found), error(_, _), fail) -> true
    ;   host(table(enter(Depth, Component, HasTables)), Found)
    ),
    (   Found = complete(Answers) -> true
    ;   ( HasTables == true, Found == fill(false) -> drop_machine_tables(Component) ; true ),
        Inner is Depth+1,
        findall(Values, ( b_setval(synod_tables, filling(Component, Inner)), call(Wrapped) ), Unsorted),
        sorted_answers(Unsorted, Answers),
        (   term_attvars(Answers, []), catch(host(table(leave(Depth, Answers)), IsKept), error(_, _), fail) -> true
        ;   host(table(leave(Depth)), IsKept)
        ),
        % The other tables of a cycle might have other answers if they had been called first.
        (   has_met_cycle(Component) -> drop_machine_tables(Component)
        ;   IsKept == true -> drop_machine_table(Goal)
        ;   true
        )
    ).

drop_machine_tables(Component) :-
    forall(machine_table(Component, Trie), '$tbl_destroy_table'(Trie)).

machine_table(Component, Trie) :-
    '$tbl_variant_table'(Tables),
    variant(Component, Variant),
    trie_gen(Tables, Variant, Trie).

% Otherwise each later call into the component would count as having used it.
drop_machine_table(Module:Goal) :-
    (   Module:'$table_mode'(Goal, Variant, _), '$tbl_variant_table'(Tables), trie_lookup(Tables, Module:Variant, Trie) ->
        '$tbl_destroy_table'(Trie)
    ;   true
    ).

%% negated(:Goal) is semidet.
%
% tnot/1, which would fill a table without the host seeing it. No answer of a pure predicate is undefined.
negated(Qualified) :-
    (   is_keeping(_), strip_module(Qualified, Module, Goal), callable(Goal), \+ \+ kept(_, _, Goal),
        predicate_property(Module:Goal, implementation_module(Home)), \+ \+ kept(_, Home, Goal) ->
        \+ Qualified
    ;   tnot(Qualified)
    ).

%% abolish_tables is det.
%
% The program's abolish_all_tables/0.
abolish_tables :-
    abolish_all_tables,
    ( is_keeping(_), thread_self(main) -> host_do(table(abolish)) ; true ).

%%%% Changes of the program, after which nothing is kept.

is_unchanged :-
    is_keeping(Flags),
    ( flags(Flags) -> true ; stop_keeping, fail ).

% Those that change what pure predicates do.
flags(flags(A, B, C, D, E, F, G)) :-
    current_prolog_flag(occurs_check, A),
    current_prolog_flag(iso, B),
    current_prolog_flag(prefer_rationals, C),
    current_prolog_flag(float_overflow, D),
    current_prolog_flag(float_zero_div, E),
    current_prolog_flag(float_undefined, F),
    current_prolog_flag(float_rounding, G).

stop_keeping :-
    (   retract(is_keeping(_)) ->
        abolish_all_tables,
        catch(host_do(table(changed)), error(_, _), true)
    ;   true
    ).

% dynamic/1 has opened a static predicate.
asserted(_, _) :-
    stop_keeping.

%% note_abolished(+PI) is det.
note_abolished(PI) :-
    (   sub_term(Name, PI), atom(Name), reached(Name, _, Module), is_program(Module) -> stop_keeping
    ;   true
    ).

system:term_expansion(Clause, _) :-
    is_keeping(_),
    prolog_load_context(module, Module),
    is_own_module(Module),
    nonvar(Clause),
    ( ( Clause = (Left :- _) ; Clause = (Left => _) ; Clause = (Left --> _) ) -> true ; Left = Clause ),
    ( nonvar(Left), Left = (Qualified, _) -> true ; Qualified = Left ),
    strip_module(Qualified, _, Head),
    callable(Head),
    functor(Head, Name, _, _),
    reached(Name, _, _),
    stop_keeping,
    fail.
