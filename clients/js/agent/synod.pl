:- module(synod,
          [ op(650, xfy, ::),
            replicated/1,       % +PIs
            broadcast/1,        % +Term
            publish/2,          % +Topic, +Term
            subscribe/1,        % +Topic
            subscribe/2,        % +Topic, +Options
            unsubscribe/1,      % +Topic
            after/2,            % +Seconds, +Term
            every/2,            % +Seconds, +Term
            cancel/1,           % +Term
            (::)/2,             % +Agent, ?Goal
            (::)/3, (::)/4, (::)/5,
            remote/3,           % +Agent, ?Goal, +Options
            self/1,             % -Agent
            agent/1, exported/1, exported/2, send/2, transaction/2, linearizable/1, as_of/2,
            once_outside/2, outcome/2, remote_all/3, remote_all/4, first_answer/2, first_answer/3,
            http_request/3,
            remote_maplist/3, remote_maplist/4, datagram_send/2, udp_send/2, udp_request/3, udp_request/4, watch/1,
            watch/2, unwatch/1, new_id/1, this_node/1, space_members/1, net_address/2, net_peers/1, agent_log/3,
            group_join/2, group_part/1, group_member/2, blob_file/2
          ]).
:- autoload(library(apply)).
:- autoload(library(error)).
:- autoload(library(lists)).
:- autoload(library(option)).
:- use_module(library(synod/terms)).
:- use_module(library(wasm)).

/** <module> library(synod) for agents in a page

What a handler does is a transaction of SWI-Prolog. The clauses that it has added and removed, and its effects, are
returned to the Worker, which keeps them together with the agent's position before any effect leaves the page.
*/

:- meta_predicate replicated(:).

:- dynamic
    effect/1,           % what the handler that is running does to others: a list for the Worker
    key/2,              % Clause, Key: what is kept
    foreign/1,          % Head: a dynamic predicate of the module user that is not the program's
    fact/2,             % Name, Arity: a predicate whose clauses are facts of the space
    known/1,            % the least index that reads have to see
    text_is_chars/0,    % the program has set double_quotes to chars
    warned_of_text/0,
    problem/5.          % Severity, File, Line, Column, Text

known(0).

                /*******************************
                *          THE PROGRAM         *
                *******************************/

%!  load(+File, +Kept:list, +Known:list, -Problems, -Dynamic, -New) is det.
%
%   Loads the program, and gives it the clauses that it had: pairs [Key, Text]. They replace those of its text for the
%   dynamic predicates that it had then, which are Known. Dynamic are those that it has now, and New is what is to be
%   kept of the others.

load(File, Kept, Known, Problems, Dynamic, New) :-
    nb_setval(synod_last_key, 0),
    forall(dynamic_head(Head), assertz(foreign(Head))),
    load_files(user:File, []),
    forall(( own(Head), indicator(Head, PI), memberchk(PI, Known) ), retractall(user:Head)),
    maplist(restore, Kept),
    findall(PI, ( own(Head), indicator(Head, PI) ), Dynamic),
    findall([put, Key, Text],
            ( own(Head),
              clause(user:Head, Body, Ref),
              \+ key(Ref, _),
              new_key(1, Ref, Key),
              clause_text(Head, Body, Text) ),
            New),
    problems(Problems).

dynamic_head(Head) :-
    predicate_property(user:Head, dynamic),
    \+ predicate_property(user:Head, imported_from(_)).

own(Head) :- dynamic_head(Head), \+ foreign(Head).

indicator(Head, PI) :- functor(Head, Name, Arity), format(atom(PI), '~q', [Name/Arity]).

restore([Key, Text]) :-
    term_string(Clause, Text, [double_quotes(string)]),
    assertz(user:Clause, Ref),
    assertz(key(Ref, Key)),
    nb_getval(synod_last_key, Last),
    Next is max(abs(Key), Last),
    nb_setval(synod_last_key, Next).

%!  undefined(-Problems) is det.
%
%   Looks for calls of predicates that do not exist. It loads a library, which takes a while.

undefined(Problems) :-
    prolog_walk_code([ undefined(trace), module(user), on_trace(synod:found), source(false) ]),
    problems(Problems).

found(Module:Goal, _, Where) :-
    functor(Goal, Name, Arity),
    ( Module == user -> PI = Name/Arity ; PI = Module:Name/Arity ),
    clause_of(Where, Ref),
    place(Ref, File, Line),
    format(string(Text), "~q is not defined", [PI]),
    assertz(problem(warning, File, Line, 0, Text)).

clause_of(clause_term_position(Ref, _), Ref).
clause_of(clause(Ref), Ref).

place(Ref, File, Line) :-
    clause_property(Ref, file(File)), clause_property(Ref, line_count(Line)), !.
place(_, '', 0).

problems(Problems) :-
    findall([Severity, File, Line, Column, Text], retract(problem(Severity, File, Line, Column, Text)), Problems).

:- multifile user:message_hook/3.

user:message_hook(Term, Severity, Lines) :-
    memberchk(Severity, [error, warning]),
    (   Term = error(_, file(File, Line, Column, _)) -> true
    ;   source_location(File, Line) -> Column = 0
    ;   File = '', Line = 0, Column = 0
    ),
    with_output_to(string(Text), print_message_lines(current_output, '', Lines)),
    assertz(synod:problem(Severity, File, Line, Column, Text)).

                /*******************************
                *           HANDLERS           *
                *******************************/

%!  handle(+Text, -Count, -Effects) is det.
%
%   Handles a list of triggers in their order, each as a transaction. Count is how many; the others have to wait until
%   the node can be reached. Text is that of [Index, Triggers], with the index of the space.

handle(Text, Count, Effects) :-
    term_string([Index, Triggers], Text, [double_quotes(string)]),
    retractall(known(_)), assertz(known(Index)),
    handle_each(Triggers, 0, Count, Lists),
    append(Lists, Effects).

handle_each([], Count, Count, []).
handle_each([Trigger|Triggers], Count0, Count, Effects) :-
    catch(step(Trigger, Own), Error, true),
    (   var(Error) -> true
    ;   is_passing(Error) -> Own = again
    ;   refused(Trigger, Error, Own)
    ),
    (   Own == again -> Count = Count0, Effects = []
    ;   Count1 is Count0 + 1,
        Effects = [Own|Effects1],
        handle_each(Triggers, Count1, Count, Effects1)
    ).

step(["passed", _], []) :- !.
step(["goal", Id, Text, Bindings], [Answer|Effects]) :- !,
    goal(Text, Bindings, Goal, Names),
    (   transaction(( once(user:Goal), effects(Effects) ))
    ->  answer(Names, Values), Answer = [answer, Id, Values]
    ;   Effects = [], Answer = [answer, Id, false]
    ).
step(Trigger, Effects) :-
    trigger(Trigger, Term),
    (   transaction(( handler(Term), effects(Effects) )) -> true
    ;   clause_for(Term, _) -> throw(failed)
    ;   Term = gap(_, _) -> throw(Term)
    ;   Trigger = ["letter", Index, N|_] -> Effects = [[letter, Index, N]]
    ;   Effects = []
    ).

trigger(["event", Index, N, By, Text], event(Index-N, From, Term)) :- atom_string(From, By), received(Text, Term).
trigger(["letter"|Parts], Event) :- trigger(["event"|Parts], Event).
trigger(["message", Name, By, Text], message(Topic, From, Term)) :-
    atom_string(Topic, Name), atom_string(From, By), received(Text, Term).
trigger(["message", Name, By, Text, Id], message(Topic, stranger(Peer, Label), Term)) :-
    trigger(["message", Name, By, Text], message(Topic, Label, Term)), atom_string(Peer, Id).
trigger(["timer", Text], timer(Term)) :- read_text(Text, Term).
trigger(["gap", From, To], gap(From, To)).
trigger(["start"], start).

handler(Trigger) :-
    findall(Ref, clause_for(Trigger, Ref), Refs),
    (   Refs = [_] -> once(user:on(Trigger))
    ;   first_clause(Refs, Trigger)
    ).

% As on a node, what a clause has done before it fails is undone. No clause is tried after one that cuts and fails.
first_clause([Ref|Refs], Trigger) :-
    Choice = choice(cut),
    (   clause(user:on(Trigger), Body, Ref),
        transaction(user:( true, Body ; nb_setarg(1, Choice, left), fail ))
    ->  true
    ;   Choice == choice(left),
        first_clause(Refs, Trigger)
    ).

clause_for(Trigger, Ref) :-
    current_predicate(user:on/1),
    clause(user:on(Trigger), _, Ref).

%!  effects(-Effects:list) is det.
%
%   What the current transaction has changed, in its order.

effects(Effects) :-
    transaction_updates(Updates),
    effects(Updates, Effects).

effects([], []).
effects([Update|Updates], Effects) :-
    (   change(Update, Effect) -> Effects = [Effect|Effects1] ; Effects = Effects1 ),
    effects(Updates, Effects1).

change(erased(Ref), [drop, Key]) :- retract(key(Ref, Key)).
change(assertz(Ref), Effect) :- added(Ref, 1, Effect).
change(asserta(Ref), Effect) :- added(Ref, -1, Effect).

added(Ref, Side, Effect) :-
    clause(Module:Head, Body, Ref),
    (   Module == synod -> Head = effect(Effect), erase(Ref)
    ;   Module == user,
        clause_text(Head, Body, Text),
        new_key(Side, Ref, Key),
        Effect = [put, Key, Text]
    ).

new_key(Side, Ref, Key) :-
    nb_getval(synod_last_key, Last),
    Next is Last + 1,
    nb_setval(synod_last_key, Next),
    Key is Side * Next,
    assertz(key(Ref, Key)).

clause_text(Head, Body, Text) :-
    ( Body == true -> Clause = Head ; Clause = (Head :- Body) ),
    with_output_to(string(Text), write_term(Clause, [quoted(true), ignore_ops(true), numbervars(false)])).

refused(["goal", Id|_], Error, [[threw, Id, Text]]) :- !, error_text(Error, Text).
refused(_, gap(From, To), [[problem, error, '', 0, 0, Text]]) :- !,
    format(string(Text), "the node has removed the events from ~d to ~d, which were not handled", [From, To]).
refused(Trigger, Error, [[problem, error, File, Line, 0, Text]|Kept]) :-
    (   Error \== failed, Trigger = [Kind, Index, N|_], memberchk(Kind, ["event", "letter"]) -> Kept = [[letter, Index, N]]
    ;   Kept = []
    ),
    (   catch(trigger(Trigger, Term), _, fail), clause_for(Term, Ref) -> place(Ref, File, Line) ; File = '', Line = 0 ),
    (   Error == failed -> Why = "it failed" ; error_text(Error, Why) ),
    last(Trigger, What),
    format(string(Text), "~w has changed nothing: ~w", [What, Why]).

error_text(error(permission_error(modify, static_procedure, Name/Arity), _), Text) :-
    fact(Name, Arity), !,
    format(string(Text), "~q has facts of the space, which agents on nodes write: broadcast an event for one",
           [Name/Arity]).
error_text(error(synod(Code, Message), _), Text) :- !, format(string(Text), "~w [~w]", [Message, Code]).
error_text(Error, Text) :- message_to_string(Error, Text).

%!  solve(+Text, -Answers:list) is det.
%
%   All answers of a goal, which changes nothing. An error that may pass is `waits`, and others are `threw`.
%   Text is that of [Goal, Bindings].

solve(Text, Result) :-
    term_string([GoalText, Bindings], Text, [double_quotes(string)]),
    catch(( goal(GoalText, Bindings, Goal, Names),
            snapshot(( findall(Values, ( user:Goal, answer(Names, Values) ), Answers), without_effects )),
            Result = [answers, Answers] ),
          Error,
          ( error_text(Error, Why), ( is_passing(Error) -> Result = [waits, Why] ; Result = [threw, Why] ) )).

without_effects :-
    (   effect([Kind|_])
    ->  format(string(Text), "a goal that is only asked may not ~w: run() may", [Kind]),
        throw(error(synod(forbidden, Text), _))
    ;   true
    ).

goal(Text, Bindings, Goal, Names) :-
    term_string(Read, Text, [module(user), variable_names(All)]),
    bind(Bindings, All),
    programs_text(Read, Goal),
    exclude(is_bound(Bindings), All, Names).

bind([], _).
bind([[Key, Value]|Bindings], All) :-
    atom_string(Name, Key),
    (   memberchk(Name=Value, All) -> true
    ;   format(string(Text), "the goal has no variable ~w: correct the name, or take it out of the bindings", [Name]),
        throw(error(synod(bad_request, Text), _))
    ),
    bind(Bindings, All).

is_bound(Bindings, Name=_) :-
    ( member([Key, _], Bindings), atom_string(Name, Key) -> true ; sub_atom(Name, 0, _, _, '_') ).

answer([], []).
answer([Name=Value|Names], [[Name, Shown]|Values]) :- pages_text(Value, Shown), answer(Names, Values).

                /*******************************
                *             TEXT             *
                *******************************/

% On nodes, text is a list of characters. A program that says so has the same terms here; others have strings.
:- multifile system:term_expansion/2.

system:term_expansion((:- set_prolog_flag(double_quotes, chars)), _) :-
    prolog_load_context(module, user),
    assertz(synod:text_is_chars),
    fail.

received(Text, Term) :- read_text(Text, Read), programs_text(Read, Term).

programs_text(Term0, Term) :- ( text_is_chars -> with_chars(Term0, Term) ; Term = Term0 ).

pages_text(Term0, Term) :- ( text_is_chars -> with_strings(Term0, Term) ; Term = Term0 ).

with_chars(Term0, Term) :-
    (   string(Term0) -> string_chars(Term0, Term)
    ;   with_arguments(with_chars, Term0, Term)
    ).

with_strings(Term0, Term) :-
    (   Term0 \== [], is_of_type(chars, Term0) -> string_chars(Term, Term0)
    ;   is_list(Term0) -> maplist(with_strings, Term0, Term)
    ;   with_arguments(with_strings, Term0, Term)
    ).

with_arguments(Convert, Term0, Term) :-
    (   compound(Term0)
    ->  compound_name_arguments(Term0, Name, Args0),
        maplist(Convert, Args0, Args),
        compound_name_arguments(Term, Name, Args)
    ;   Term = Term0
    ).

% Says once that a term does not come back as it is sent.
check_text(Term) :-
    (   \+ text_is_chars, \+ warned_of_text,
        with_chars(Term, Sent), with_strings(Sent, Back), Back \== Term
    ->  format(string(Text), "~q comes back as ~q, since a node has no other text than lists of characters: \c
                              `:- set_prolog_flag(double_quotes, chars).` makes them text here, too", [Term, Back]),
        add_effect([problem, warning, '', 0, 0, Text]),
        assertz(warned_of_text)
    ;   true
    ).

                /*******************************
                *      WHAT PROGRAMS CALL      *
                *******************************/

replicated(Module:PIs) :-
    phrase(indicators(PIs), List),
    forall(member(PI, List), declare(Module, PI)).

indicators(Var) --> { var(Var), !, instantiation_error(Var) }.
indicators([]) --> !.
indicators([PI|PIs]) --> !, indicators(PI), indicators(PIs).
indicators((A, B)) --> !, indicators(A), indicators(B).
indicators(PI+_) --> !, indicators(PI).
indicators(Head) --> { compound(Head), Head \= _/_, !, functor(Head, Name, Arity) }, [Name/Arity].
indicators(Name/Arity) --> { must_be(atom, Name), must_be(nonneg, Arity) }, [Name/Arity].

declare(Module, Name/Arity) :-
    functor(Head, Name, Arity),
    assertz(fact(Name, Arity)),
    compile_aux_clauses([(Module:Head :- synod:read_fact(Head))]).

read_fact(Pattern) :-
    term_text(Pattern, Text, _),
    known(Index),
    ask('/v1/facts', _{pattern:Text, min_index:Index}, Answer),
    (   Answer.more == true
    ->  throw(error(synod(too_large, "more than 10,000 facts match: bind an argument, or ask an agent"), _))
    ;   true
    ),
    member(Fact, Answer.facts),
    received(Fact.text, Term),
    fact_matches(Term, Pattern).

broadcast(Term) :- ground_text(Term, Text), add_effect([broadcast, Text]), check_text(Term).
publish(Topic, Term) :-
    must_be(atom, Topic), ground_text(Term, Text), add_effect([publish, Topic, Text]), check_text(Term).
subscribe(Topic) :- subscribe(Topic, []).
subscribe(Topic, Options) :-
    must_be(atom, Topic), must_be(list, Options), must_be(ground, Options),
    forall(( member(Option, Options), Option \== from(anyone) ), domain_error(subscribe_option, Option)),
    ( Options == [] -> From = members ; From = anyone ),
    add_effect([subscribe, Topic, From]).
unsubscribe(Topic) :- must_be(atom, Topic), add_effect([unsubscribe, Topic]).
after(Seconds, Term) :- must_be(nonneg_number, Seconds), ground_text(Term, Text), add_effect([after, Seconds, Text]).
every(Seconds, Term) :- must_be(positive_number, Seconds), ground_text(Term, Text), add_effect([every, Seconds, Text]).
cancel(Term) :- ground_text(Term, Text), add_effect([cancel, Text]).

:- multifile error:has_type/2.

error:has_type(nonneg_number, X) :- number(X), X >= 0.
error:has_type(positive_number, X) :- number(X), X > 0.

ground_text(Term, Text) :-
    must_be(nonvar, Term),
    term_text(Term, Text, Names),
    ( Names == [] -> true ; instantiation_error(Term) ).

% Effects are clauses, so that those of a transaction that fails go with it.
add_effect(Effect) :-
    (   current_transaction(_) -> assertz(effect(Effect))
    ;   throw(error(synod(forbidden, "only a handler, or a goal of the page's run(), can do that"), _))
    ).

self(Name) :- nb_getval(synod_self, Name).

Agent::Goal :- remote(Agent, Goal, []).
'::'(Agent, Closure, A) :- remote_closure(Agent, Closure, [A]).
'::'(Agent, Closure, A, B) :- remote_closure(Agent, Closure, [A,B]).
'::'(Agent, Closure, A, B, C) :- remote_closure(Agent, Closure, [A,B,C]).

remote_closure(Agent, Closure, More) :-
    Closure =.. Parts0,
    append(Parts0, More, Parts),
    Goal =.. Parts,
    remote(Agent, Goal, []).

remote(Agent, Goal, Options) :-
    must_be(callable, Goal),
    option(chunk(Limit), Options, 16),
    term_text(Goal, Text, Names),
    known(Index),
    answers(_{agent:Agent, goal:Text, seen_index:Index}, 0, Limit, Answer),
    findall(Name=_, member(Name=_, Names), Found),
    bind_answer(Answer, Found),
    programs_text(Found, Names).

% The next answers are found anew, on the same facts.
answers(Body, Seen, Limit, Answer) :-
    ask('/v1/query', Body.put(limit, Limit), Found),
    ( get_dict(output, Found, Output) -> write(Output) ; true ),
    length(Old, Seen),
    append(Old, New, Found.answers),
    (   Found.more == true
    ->  (   member(Answer, New)
        ;   More is Limit * 8,
            ( del_dict(seen_index, Body, _, Rest) -> true ; Rest = Body ),
            answers(Rest.put(as_of, Found.index), Limit, More, Answer)
        )
    ;   member(Answer, New)
    ).

%!  ask(+Path, +Body:dict, -Answer:dict) is det.
%
%   Sends a request, and waits for the answer, which only a Worker may do.

ask(Path, Body, Answer) :-
    with_output_to(string(Json), json_write_dict(current_output, Body, [width(0)])),
    atom_string(Path, Text),        % an atom would be evaluated as JavaScript
    Result := window.synod.ask(Text, Json),
    atom_json_dict(Result, Dict, []),
    (   get_dict(code, Dict, Name), get_dict(message, Dict, Message)
    ->  atom_string(Code, Name),
        throw(error(synod(Code, Message), Dict))
    ;   Answer = Dict
    ).

% With another token, the agent goes on with the same event.
is_passing(error(synod(Code, _), _)) :-
    memberchk(Code, [behind, busy, no_quorum, rebuilding, stopping, unauthorized, unknown, unreachable]).

% What only a node can do says so, instead of being undefined.
term_expansion(only_on_nodes(PIs), Clauses) :-
    findall((Head :- throw(error(synod(unavailable, Text), _))),
            ( member(Name/Arity, PIs),
              functor(Head, Name, Arity),
              format(string(Text), "~q works in agents on nodes, and not in a page", [Name/Arity]) ),
            Clauses).

% Not exported, since a program may have a schedule/2 of its own.
system:term_expansion((:- schedule(_, _)), (:- throw(error(synod(unavailable, Text), _)))) :-
    prolog_load_context(module, user),
    \+ current_predicate(user:schedule/2),
    Text = "schedule/2 works in agents on nodes, and not in a page".

only_on_nodes([ agent/1, exported/1, exported/2, send/2, transaction/2, linearizable/1, as_of/2, once_outside/2,
                outcome/2, remote_all/3, remote_all/4, first_answer/2, first_answer/3, remote_maplist/3,
                http_request/3,
                remote_maplist/4, datagram_send/2, udp_send/2, udp_request/3, udp_request/4, watch/1, watch/2, unwatch/1, new_id/1, this_node/1,
                space_members/1, net_address/2, net_peers/1, agent_log/3, group_join/2, group_part/1,
                group_member/2, blob_file/2 ]).
