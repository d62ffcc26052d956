/** What the host is told about a loaded program, and warnings about what it will do. */

:- module(synod_check, [check_program/1, report_handlers/1]).

:- use_module(library(lists), [member/2]).
:- use_module(library(synod_calls)).
:- use_module(library(synod_counters), []).
:- use_module(library(synod_facts), [is_fact/2, is_replicated/2]).
:- use_module(library(synod_host)).
:- use_module(library(synod_loader), []).
:- use_module(library(synod_names), [visible_names/1]).
:- use_module(library(synod_problems)).
:- use_module(library(synod_program)).
:- use_module(library(synod_tables), [keep_tables/1]).

:- dynamic(used/5).             % Name, Arity, Module, How, Clause: the first call, assertion or retraction
:- dynamic(called_again/4).     % Name, Arity, Module, Clause: a further clause that calls an undefined predicate
:- dynamic(counts/2).           % PI, Clause: it advances a counter with this predicate
:- dynamic(has_other_handlers/0). % on/1 may have or get clauses that the host is not told of
:- dynamic(needed/3).           % Name, Arity, Module: by an invariant

check_program(Module) :-
    findall(Predicate, own_predicate(Predicate), Predicates),
    forall(( member(In:Head, Predicates), rule_of(In:Head, Body, Clause), calls(Body, In, Called) ), note(Called, Clause)),
    ( is_replicated(_, _) -> note_counters(Predicates) ; true ),
    forall(surprise(Module, Clause, What), ignore(( clause_place(Clause, Place), problem(warning, Place, What) ))),
    % What an invariant means depends on how the program reads text.
    forall(synod_loader:declared(In, chars, Place), check(chars, In, Place)),
    forall(( synod_loader:declared(In, Declaration, Place), Declaration \== chars ), check(Declaration, In, Place)),
    findall(Name/Arity, ( used(Name, Arity, _, How, _), How \== calls ), Written),
    sort(Written, Sorted),
    forall(member(PI, Sorted), assertz(synod_program:writes(PI))),
    host_do(written(Sorted)),
    (   member(Table, Predicates), predicate_property(Table, tabled(Kind)), memberchk(Kind, [incremental, monotonic]) ->
        assertz(synod_program:is_incremental)
    ;   true
    ),
    findall(Name/Arity, used(Name, Arity, _, calls, _), Calls),
    sort(Calls, AllCalled),
    host_do(called(AllCalled)),
    keep_tables(Predicates),
    report_triggers(Module),
    note_loaders,
    retractall(called_again(_, _, _, _)),
    retractall(used(_, _, _, _, _)).

note_counters(Predicates) :-
    forall(
        ( member(In:Head, Predicates), rule_of(In:Head, Body, Clause), synod_counters:note_counter(Head, Body, PI) ),
        assertz(counts(PI, Clause))
    ),
    synod_counters:watch_counters.

note(unknown, _).
note(Module:Goal, Clause) :-
    note(Module, Goal, calls, Clause),
    (   written(Module:Goal, Where, Head), nonvar(Head) ->
        ( memberchk(Goal, [retract(_), retractall(_)]) -> How = retracts ; How = asserts ),
        note(Where, Head, How, Clause)
    ;   % Any unknown predicate may be meant to come later.
        ( written(Module:Goal, _, _) ; functor(Goal, current_predicate, _, _) ) -> flag(synod_is_open, _, 1)
    ;   true
    ).

note(Module, Goal, How, Clause) :-
    functor(Goal, Name, Arity, _),
    (   used(Name, Arity, Module, How, First) ->
        (   How == calls, First \== Clause, \+ '$get_predicate_attribute'(Module:Goal, defined, 1), \+ home(Module, Goal, _),
            \+ called_again(Name, Arity, Module, Clause) ->
            assertz(called_again(Name, Arity, Module, Clause))
        ;   true
        )
    ;   assertz(used(Name, Arity, Module, How, Clause))
    ).

clause_place(Clause, at(File, Line, 1)) :-
    clause_property(Clause, file(File)),
    clause_property(Clause, line_count(Line)),
    is_own_file(File).

surprise(_, Clause, What) :-
    used(Name, Arity, Module, calls, First),
    functor(Head, Name, Arity),
    \+ home(Module, Head, _),
    \+ ( used(Name, Arity, _, How, _), How \== calls ),
    (   is_replicated(Name, Arity) -> What = unshared(Name, Arity, [])
    ;   ( synod_program:uses_synod -> true ; get_flag(synod_is_open, 0) ),
        visible_names(Names), What = unknown(Name, Arity, Names)
    ),
    ( Clause = First ; called_again(Name, Arity, Module, Clause) ).
surprise(_, Clause, What) :-
    used(Name, Arity, Module, asserts, Clause),
    functor(Head, Name, Arity),
    \+ is_fact(Module, Head),
    (   is_replicated(Name, Arity) -> What = unshared(Name, Arity, [])
    ;   once(is_meant_to_last(Name)),
        findall(N/A, is_replicated(N, A), Names),
        What = undeclared(Name, Arity, Names)
    ).
surprise(_, Clause, repeats_names(Name, Arity, [])) :-
    once(is_replicated(_, _)),
    member(Name/Arity, [gensym/2, flag/3, set_flag/2, nb_setval/2]),
    once(( memberchk(Name, [gensym, flag]) -> used(Name, Arity, _, calls, Clause) ; counts(Name/Arity, Clause) )),
    functor(Head, Name, Arity),
    \+ ( used(Name, Arity, Module, calls, _), home(Module, Head, Home), is_own_module(Home) ).
surprise(Module, Clause, no_trigger(Name, Arity, [])) :-
    synod_program:uses_synod,
    \+ \+ handler_head(_),
    \+ used(on, 1, _, calls, _),
    host(triggers, Triggers),
    clause(Module:on(Trigger), _, Clause),
    callable(Trigger),
    functor(Trigger, Name, Arity, _),
    \+ memberchk(Name/Arity, Triggers).
surprise(Module, Clause, 'this clause of on(~w) runs only if the previous clause fails: merge the clauses to run both'-[Once]) :-
    member(Once, [start, engine]),
    \+ \+ handler_head(Once),
    findall(Found, ( clause(Module:on(Trigger), _, Found), Trigger == Once ), [_, Clause|_]).
surprise(Module, Clause, 'this is a fact, not a directive, so it does not restrict any calls: put `:-` before it') :-
    synod_program:uses_synod,
    member(Fact, [exported(PIs), exported(PIs, _)]),
    current_predicate(_, Module:Fact),
    clause(Module:Fact, true, Clause),
    once(( sub_term(PI, PIs), ( subsumes_term(_/_, PI) ; subsumes_term(_:_, PI) ) )).

is_meant_to_last(Name) :-
    is_replicated(Name, _).
is_meant_to_last(_) :-
    synod_program:uses_synod,
    \+ handler_head(engine),
    ( handler_head(_) ; synod_loader:declared(_, exported(_), _) ).

report_triggers(Module) :-
    findall(
        Name/Arity,
        (   member(Name/Arity, [datagram/2, datagram/3, datagram/4, udp/3, udp/4]),
            \+ \+ ( handler_head(Trigger), compound(Trigger), compound_name_arity(Trigger, Name, Arity) )
        ),
        Forms
    ),
    host_do(datagram_forms(Forms)),
    (   current_predicate(Module:on/1), predicate_property(Module:on(_), dynamic) -> host_do(datagrams(true))
    ;   ( handler_head(datagram(_, _)) -> host_do(datagrams(true)) ; true ),
        (   handler_head(event(_, _, Any)), \+ ( callable(Any), \+ is_list(Any) ) -> true
        ;   findall(Name/Arity, ( handler_head(event(_, _, Event)), functor(Event, Name, Arity, _) ), Events),
            host_do(events(Events))
        )
    ).

%% report_handlers(+Module) is det.
%
% The node compares these heads with those of the previous program, and passes over the events that match none.
report_handlers(Module) :-
    forall(
        (   member(Trigger-Head, [
                start-start, event(_, From, Term)-event(From, Term),
                activity(Key, ok(Value))-activity(Key, ok(Value)), activity(Key, error(Why))-activity(Key, error(Why)),
                datagram(term(Term), _)-udp(Term), datagram(bytes(_), _)-datagram
            ]),
            handler_head(Trigger)
        ),
        catch(host_do(handler(Head)), _, assertz(has_other_handlers))
    ),
    ( may_have_other_handlers(Module) -> true ; host_do(handler(fixed)) ).

may_have_other_handlers(_) :-
    has_other_handlers.
may_have_other_handlers(Module) :-
    current_predicate(Module:on/1),
    member(Property, [dynamic, multifile, imported_from(_), wrapped(_)]),
    predicate_property(Module:on(_), Property).

% These goals can give a static predicate other clauses.
note_loaders :-
    (   member(Name/Arity, [
            consult/1, ensure_loaded/1, load_files/1, load_files/2, '[|]'/2, make/0, (dynamic)/1, (dynamic)/2,
            abolish/1, abolish/2, wrap_predicate/4
        ]),
        used(Name, Arity, _, calls, _) ->
        assertz(has_other_handlers)
    ;   true
    ).

check(module, _, _).
check(chars, Module, _) :-
    ( ( program_module(Module) ; synod_facts:declared(_, Module) ) -> host_do(use_chars) ; true ).
check(exported(Given), Module, Place) :-
    ( synod:signature_pi(Given, PI) -> true ; PI = Given ),
    (   PI = Name/Arity, atom(Name), functor(Head, Name, Arity), \+ home(Module, Head, _) ->
        problem(warning, Place, missing_export(Name, Arity, []))
    ;   true
    ).
check(remote(Agent, Stubs), _, Place) :-
    forall(
        ( catch(host(exports_of(Agent), Known), _, fail), Known \== [], member(stub(_, Arity, Name), Stubs), \+ memberchk(Name/Arity, Known) ),
        problem(warning, Place, '~q does not export ~q: it exports ~q'-[Agent, Name/Arity, Known])
    ).
check(invariant(Name, Goal), Module, Place) :-
    needed_clauses(Module, Goal, Clauses, Opaque),
    findall(PI, flagged(PI), Flagged),
    catch(host_do(invariant(Name, Goal, Clauses, Opaque, Flagged)), Ball, unchecked(Ball, Place)).
check(partitions, Module, Place) :-
    needed_clauses(Module, partition_key(_, _), Clauses, Opaque),
    findall(PI, flagged(PI), Flagged),
    catch(host_do(key_rule(Clauses, Opaque, Flagged)), _,
          problem(error, Place, 'partition_key/2 has a function on dicts, or a term that cannot be stored'-[])).

% The host knows what these functions and predicates do with the default flags only.
flagged(PI) :-
    member(Flag-Default-PIs, [
        prefer_rationals-false-[(/)/2, (**)/2, (^)/2],
        iso-false-[(/)/2, (**)/2, (^)/2, compare/3, (@<)/2, (@>)/2, (@=<)/2, (@>=)/2, sort/2, msort/2],
        float_rounding-to_nearest-[(+)/2, (-)/2, (*)/2, (/)/2, (**)/2, (^)/2, sqrt/1, float/1, sum_list/2, sumlist/2]
    ]),
    \+ current_prolog_flag(Flag, Default),
    member(PI, PIs).

needed_clauses(Module, Goal, Clauses, Opaque) :-
    retractall(needed(_, _, _)),
    need(Module, Goal),
    findall(N/A, ( needed(N, A, Home), \+ is_plain(N, A, Home) ), Opaque),
    findall((Head :- Body), ( needed(N, A, Home), is_plain(N, A, Home), functor(Head, N, A), clause(Home:Head, Body) ), Clauses).

unchecked(Ball, Place) :-
    ( Ball = invariant(Why) -> true ; Why = 'it has a function on dicts, or a term that cannot be stored' ),
    problem(error, Place, 'this invariant cannot be checked: ~w'-[Why]).

need(Module, Goal) :-
    forall(
        (   calls(Goal, Module, In:Called),
            home(In, Called, Home),
            is_own_module(Home),
            functor(Called, Name, Arity, _),
            \+ needed(Name, Arity, Home),
            assertz(needed(Name, Arity, Home)),
            functor(Head, Name, Arity),
            rule_of(Home:Head, Body, _)
        ),
        need(Home, Body)
    ).

is_plain(Name, Arity, Home) :-
    \+ ( needed(Name, Arity, Other), Other \== Home ),
    functor(Head, Name, Arity),
    \+ ( member(Property, [dynamic, foreign, multifile, ssu, tabled]), predicate_property(Home:Head, Property) ).
