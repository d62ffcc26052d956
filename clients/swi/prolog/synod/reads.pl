:- module(synod_reads,
          [ synod_query/1,      % +Goal
            synod_query/2,      % +Goal, +Options
            synod_fact/1,       % ?Fact
            synod_fact/2,       % ?Fact, +Options
            synod_facts/1,      % :Predicates
            synod_facts/2       % :Predicates, +Options
          ]).
:- use_module(library(apply)).
:- use_module(library(error)).
:- use_module(library(lists)).
:- use_module(library(option)).
:- use_module(client).
:- use_module(terms).

/** <module> Goals and facts
*/

:- meta_predicate synod_facts(:), synod_facts(:, +).

%!  synod_query(+Goal) is nondet.
%!  synod_query(+Goal, +Options) is nondet.
%
%   Solves a goal with the program and the facts of an agent. Answers are fetched as they come, and
%   the goal stops when its choice point is cut. What it writes goes to the current output. Options:
%
%     - agent(+Name)
%     - space(+Name)
%       Which agent, if several run.
%     - limit(+Count)
%       The most answers.
%     - min_index(+Index)
%       See what was committed at Index, such as an event of synod_broadcast/2.
%       Its handler is waited for up to ten seconds.
%     - as_of(+Index)
%       Use the facts as of Index.
%     - node(+Alias)
%     - timeout(+Seconds)
%       As for synod_connect/3. The time counts anew for each answer.

synod_query(Goal) :- synod_query(Goal, []).
synod_query(Goal, Options) :-
    must_be(callable, Goal),
    connection(Options, Connection),
    term_text(Goal, Text, Names),
    body([goal-Text], [agent, space, limit, min_index, as_of], Options, Body),
    with_events(Connection, post, '/v1/query', Body, answer(Names)).

answer(Names, In) :-
    Told = told([]),
    repeat,
    next_event(In, Event),
    (   Event == end_of_file
    ->  throw(error(synod(disconnected, "the answers broke off"), _{sent:true}))
    ;   atom_string(Kind, Event.event),
        warn_of(Event, Told),
        (   Kind == end
        ->  !, fail
        ;   handle(Kind, Event, Names)
        )
    ).

handle(answer, Event, Names) :- bind_answer(Event, Names).
handle(output, Event, _) :- write(Event.text), fail.
handle(error, Event, _) :- api_error(Event).

%!  synod_facts(:Predicates) is det.
%!  synod_facts(:Predicates, +Options) is det.
%
%   Declares predicates whose clauses are facts of a space:
%
%   ```
%   :- synod_facts([account/2]).
%   ```
%
%   Options are those of synod_fact/2.

synod_facts(Predicates) :- synod_facts(Predicates, []).
synod_facts(Module:Predicates, Options) :-
    (   is_list(Predicates) -> List = Predicates ; comma_list(Predicates, List) ),
    maplist(declare(Module, Options), List).

comma_list(Var, _) :- var(Var), !, instantiation_error(Var).
comma_list((A, B), List) :- !, comma_list(A, As), comma_list(B, Bs), append(As, Bs, List).
comma_list(A, [A]).

declare(Module, Options, Indicator) :-
    must_be(ground, Indicator),
    (   Indicator = Name/Arity, atom(Name), integer(Arity), Arity >= 0
    ->  true
    ;   type_error(predicate_indicator, Indicator)
    ),
    functor(Head, Name, Arity),
    (   prolog_load_context(source, _)
    ->  compile_aux_clauses([(Module:Head :- synod_reads:synod_fact(Head, Options))])
    ;   Module:abolish(Name/Arity),
        assertz((Module:Head :- synod_reads:synod_fact(Head, Options))),
        compile_predicates([Module:Name/Arity])
    ).

%!  synod_fact(?Fact) is nondet.
%!  synod_fact(?Fact, +Options) is nondet.
%
%   Reads the facts of a space, as of one moment. A bound first argument is looked up in an index.
%   Many facts come by pages, as they are asked for. Those beyond 10,000 are fetched by an agent's
%   goal, which takes a token that may ask. Options are those of synod_query/2, and
%
%     - local(true)
%       Read what this node has, even if it cannot reach the others.

synod_fact(Fact) :- synod_fact(Fact, []).
synod_fact(Fact, Options) :-
    must_be(callable, Fact),
    (   option(as_of(_), Options)
    ->  synod_query(Fact, Options)
    ;   option(limit(Limit), Options)
    ->  page(Fact, Limit, Options, Page),
        (   Page == too_large -> synod_query(Fact, Options)
        ;   Page.more == true, length(Page.facts, Count), Count < Limit
        ->  ( found(Page.facts, Fact) ; rest(Count, Page.index, Fact, Options) )
        ;   found(Page.facts, Fact)
        )
    ;   page(Fact, 100, Options, Page),
        (   Page == too_large -> synod_query(Fact, Options)
        ;   Page.more == true -> ( found(Page.facts, Fact) ; second_page(Page, Fact, Options) )
        ;   found(Page.facts, Fact)
        )
    ).

page(Fact, Limit, Options, Page) :-
    connection(Options, Connection),
    term_text(Fact, Text, _),
    body([pattern-Text, limit-Limit], [space, min_index, local], Options, Body),
    catch(fetch(Connection, post, '/v1/facts', Body, Page), error(synod(too_large, _), _),
          Page = too_large),
    ( Page == too_large -> true ; warn_of(Page, told([])) ).

found(Facts, Fact) :-
    member(Found, Facts),
    read_text(Found.text, Term),
    fact_matches(Term, Fact).

second_page(First, Fact, Options) :-
    page(Fact, 10000, Options, Second),
    % If the first facts are still the same, all are as of the moment of the second page.
    (   Second \== too_large,
        maplist(text, First.facts, Texts),
        maplist(text, Second.facts, Begin),
        append(Texts, _, Begin)
    ->  length(Texts, Count),
        length(Seen, Count),
        append(Seen, New, Second.facts),
        (   Second.more == true
        ->  ( found(New, Fact) ; length(Second.facts, All), rest(All, Second.index, Fact, Options) )
        ;   found(New, Fact)
        )
    ;   length(First.facts, Count),
        rest(Count, First.index, Fact, Options)
    ).

text(Fact, Fact.text).

% The facts after the first ones, as of the same moment.
rest(Count, Index, Fact, Options0) :-
    merge_options([as_of(Index)], Options0, Options1),
    select_option(min_index(_), Options1, Options, _),
    copy_term_nat(Fact, Plain),
    State = seen(0),
    synod_query(Plain, Options),
    arg(1, State, Seen),
    (   Seen < Count
    ->  Seen1 is Seen + 1,
        nb_setarg(1, State, Seen1),
        fail
    ;   Fact = Plain
    ).
