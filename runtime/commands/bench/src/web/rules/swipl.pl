% The rival of `synod bench rules`: plain SWI-Prolog with incremental tabling. The facts follow the rules, with a fact
% step(Case, Calls) for each step. A call is call(Goal, Outputs, Count-Sum).

:- dynamic([joined/2, inside/2, grant/2], [incremental(true)]).
:- dynamic([shared/2, row/2]).
:- table (belongs/2, readable/2) as incremental.

% Prints the processor time of a step of each case, in seconds. The first step is not measured.
measure :-
    forall(distinct(Case, step(Case, _)), measure(Case)).

measure(Case) :-
    findall(Calls, step(Case, Calls), [First|Steps]),
    maplist(answers, First, _),
    statistics(process_cputime, Before),
    maplist(maplist(answers), Steps, Found),
    statistics(process_cputime, After),
    maplist(maplist(must_be_right), Steps, Found),
    length(Steps, Count),
    Seconds is (After - Before) / Count,
    writeln(Seconds).

answers(call(Goal, Outputs, _), Answers) :-
    findall(Outputs, Goal, Answers).

must_be_right(call(Goal, _, Right), Answers) :-
    length(Answers, Count),
    append(Answers, Values),
    sum_list(Values, Sum),
    (   Count-Sum == Right -> true
    ;   domain_error(Right, Goal-Answers)
    ).

