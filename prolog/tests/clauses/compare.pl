% Runs the generated predicates of cases.txt in the machine.

%% compared(+Forms, -Count, -Differences): Count predicates were run in each of these forms.
compared(Forms, Count, Differences) :-
    open('cases.txt', read, Stream),
    findall(Ds, ( case(Stream, Case), findall(D, difference(Forms, Case, D), Ds) ), All),
    close(Stream),
    length(All, Count),
    append(All, Differences).

case(Stream, Case) :-
    repeat,
    read_term(Stream, Case, []),
    ( Case == end_of_file -> !, fail ; true ).

difference(Forms, case(Name, Clauses, Outcomes), differs(Name, Form, Way, Found)) :-
    member(Form, Forms),
    closure(Form, Name, Clauses, P),
    member(Way-Wanted, Outcomes),
    catch(findall(R, answer(Way, P, R), Found), error(_, _), Found = error),
    term_variables(Found, Vars),
    numbered(Vars, 0, _),
    Found \== Wanted.

closure(loaded, Name, _, Name).
closure(asserted, Name, Clauses, P) :-
    atom_concat(a, Name, P),
    \+ ( member(Clause, Clauses), parts(Clause, Arguments, Body), Head =.. [P|Arguments], \+ assertz((Head :- Body)) ).
% The store compiles a predicate that is called often once more, as a whole.
closure(copied, Name, _, P) :-
    atom_concat(a, Name, P),
    functor(Head, P, 4),
    synod_dynamic:copy(user, Head, _).
closure(called, _, Clauses, as_goal(Clauses)).

as_goal(Clauses, A, B, C, D) :-
    alternatives(Clauses, [A, B, C, D], Goal),
    call(Goal).

alternatives([], _, fail).
alternatives([Clause|Clauses], Given, (Given = Arguments, Body ; Goal)) :-
    parts(Clause, Arguments, Body),
    alternatives(Clauses, Given, Goal).

parts(Clause, Arguments, Body) :-
    ( Clause = (Head :- Body) -> true ; Head = Clause, Body = true ),
    Head =.. [_|Arguments].
