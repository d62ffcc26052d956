/** Runs a file of tests against a real node, each test in a space of its own.

    swipl tests_on_node.pl SYNOD PROGRAM TESTS [FLAG...]

It prints a line for each test. Those that decide the time, or the results of activities, are left out.
*/

:- use_module(library(http/json)).
:- use_module(library(process)).
:- initialization(main, main).

:- dynamic own/2, acting/1, effect/1.

main :-
    current_prolog_flag(argv, [Synod, Program, Tests|Flags]),
    nb_setval(synod, Synod),
    read_file_to_terms(Tests, Clauses, []),
    forall(member((Head :- Body), Clauses), assertz(own(Head, Body))),
    forall(own(test(Name), Body), ( outcome(Name, Body, [Program|Flags], Outcome), format("~q ~w~n", [Outcome, Name]) )).

outcome(_, Body, _, left_out) :- needs_control(Body), !.
outcome(Name, Body, Arguments, Outcome) :-
    retractall(acting(_)), retractall(effect(_)),
    nb_setval(name, Name),
    synod([space, create, Name], 0, _),
    synod([run, '--detach', '--space', Name, '--agent', Name|Arguments], 0, _),
    catch(( solve(Body) -> Outcome = ok ; Outcome = failed ), Ball, Outcome = threw(Ball)),
    synod([agent, stop, Name], 0, _).

needs_control(Body) :-
    sub_term(Goal, Body), nonvar(Goal),
    (   member(Goal, [elapse(_), explore(_, _), pending(_), result(_, _), result(_, _, _), trigger(_), called_by(webhook(_), _)])
    ;   own(Goal, Inner), needs_control(Inner)
    ).

solve((A, B)) :- !, solve(A), solve(B).
solve(\+ Goal) :- !, \+ solve(Goal).
solve(forall(Each, Goal)) :- !, forall(solve(Each), solve(Goal)).
solve(catch(Goal, Ball, Recovery)) :- !, catch(solve(Goal), Ball, solve(Recovery)).
solve(expect(Goal)) :- !,
    ( ( Goal = effect(_) -> Goal ; ask([query], Goal) ) -> true ; throw(expected(Goal)) ).
solve(given(Facts)) :- !,
    flatten([Facts], All),
    forall(member(Fact, All), ask([transact], assertz(Fact))).
solve(called_by(Who)) :- !, solve(called_by(Who, [])).
solve(called_by(user(Name), Claims)) :- !,
    findall(Flag, ( member(Key=Value, Claims), json_of(Value, Json), format(atom(Flag), "--claim=~w:=~w", [Key, Json]) ), Flags),
    asserta(acting(['--as', Name|Flags])).
solve(event(Term)) :- !,
    nb_getval(name, Name),
    written(Term, _, Text),
    synod([broadcast, '--wait', '--space', Name, Text], Code, Said),
    (   string_concat("refused: ", Rest, Said) -> term_string(Why, Rest), assertz(effect(refuse(Why)))
    ;   Code =:= 0 -> catch(( term_string(Reply, Said), assertz(effect(reply(Reply))) ), _, true)
    ;   throw(failed(Said))
    ).
solve(Goal) :- \+ \+ own(Goal, _), !, own(Goal, Body), solve(Body).
solve(Goal) :- \+ \+ member(Goal, [true, fail, _ is _, member(_, _)]), !, call(Goal).
solve(Goal) :- ( acting(Flags) -> true ; Flags = [] ), ask([transact|Flags], Goal).

json_of(array(List), Json) :- !, json_of(List, Json).
json_of(Value, Json) :- atom_json_dict(Json, Value, [as(atom), width(0)]).

% Has the agent solve Goal, and takes the bindings of the first answer.
ask(Verb, Goal) :-
    nb_getval(name, Name),
    written(Goal, Names, Text),
    append(Verb, ['--agent', Name, Text], Arguments),
    synod(Arguments, Code, Said),
    (   string_concat("refused: ", Rest, Said) -> term_string(Why, Rest), throw(refused(Why))
    ;   Code =:= 2 -> throw(error(Text))
    ;   Code =:= 0,
        term_string(Answers, Said, [variable_names(Found)]),
        maplist(unify_in(Names), Found),
        once(Answers)
    ).

unify_in(Names, Binding) :- ignore(memberchk(Binding, Names)).

written(Term, Names, Text) :-
    term_variables(Term, Variables),
    findall(Name, ( nth1(N, Variables, _), atom_concat('V', N, Name) ), All),
    maplist([Name, Variable, Name=Variable]>>true, All, Variables, Names),
    format(string(Text), "~W", [Term, [quoted(true), variable_names(Names)]]).

synod(Arguments, Code, Said) :-
    nb_getval(synod, Synod),
    process_create(Synod, Arguments, [stdout(pipe(Out)), process(Pid)]),
    read_string(Out, _, Said),
    close(Out),
    process_wait(Pid, exit(Code)).
