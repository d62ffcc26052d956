/** Goals of clients and of other agents. */

:- module(synod_goals, [explain/1, in_own_process/2, limited/2, solve/3]).

:- use_module(library(lists), [member/2]).
:- use_module(library(synod), []).
:- use_module(library(synod_answers)).
:- use_module(library(synod_calls)).
:- use_module(library(synod_chance)).
:- use_module(library(synod_changes)).
:- use_module(library(synod_counters), []).
:- use_module(library(synod_facts), [is_fact/2, is_replicated/2]).
:- use_module(library(synod_host)).
:- use_module(library(synod_printing)).
:- use_module(library(synod_problems)).
:- use_module(library(synod_program)).

:- meta_predicate(limited(+, 0)).

%% solve(+Request, +Role, +Inferences) is semidet.
solve(goal(IsOutside, Kind, Text), Role, Inferences0) :-
    program_module(Module),
    catch(read_goal(Text, Module, Read, Names), error(syntax_error(Why), Where), unreadable(Why, Where)),
    (   IsOutside == false -> Permitted = Read, Inferences = Inferences0
    ;   judged(Read, Judged),
        synod:permitted(Judged, Verdict, Inferences0, Inferences),
        ( Verdict == Judged -> Permitted = Read ; Permitted = Verdict )
    ),
    expand_goal(Permitted, Goal),
    synod:note_goal(Goal),
    writes_known(Kind, Module, Goal),
    ( Kind == explain -> host(explain, explain), explain(goal(Goal, Inferences)) ; solved_here(Role, Module, Goal) ),
    ( Kind == terms -> Form = terms(Names) ; Kind == call -> Form = goal(Read) ; Form = text(Names) ),
    answers(Kind, limited(Inferences, Module:Goal), Form).
solve(typed(_, Kind, Asked, Values), Role, Inferences0) :-
    program_module(Module),
    synod:permitted(Asked, Goal, Inferences0, Inferences),
    ( Kind == explain -> host(explain, explain), explain(goal(Goal, Inferences)) ; solved_here(Role, Module, Goal) ),
    answers(Kind, limited(Inferences, Module:Goal), outputs(Values)).
solve(transaction(Goal, Values, Most), Role, Inferences0) :-
    program_module(Module),
    solved_here(Role, Module, Goal),
    synod:least(Most, Inferences0, Inferences),
    answers(transact, limited(Inferences, Module:Goal), outputs(Values)).
solve(call(Kind, Asked, Values, Most), Role, Inferences0) :-
    program_module(Module),
    ( Kind == call -> expand_goal(Asked, Goal) ; Goal = Asked ),
    ( Kind == asked -> Form = outputs(Values) ; Form = goal(Asked) ),
    solved_here(Role, Module, Goal),
    synod:least(Most, Inferences0, Inferences),
    answers(limited(Inferences, Module:Goal), Form).
solve(attempt(Work), Role, Inferences) :-
    program_module(Module),
    expand_goal(Work, Goal),
    solved_here(Role, Module, Goal),
    answers(synod:transaction(synod_goals:attempted(Work, Module:Goal, Inferences), [fresh]), goal(Work)).

% The answer of an activity's goal is told before the commit, so that its result is committed with its writes.
attempted(Work, Goal, Inferences) :-
    limited(Inferences, Goal),
    !,
    copy_term(Work, Answer, _),
    host_do(attempted(Answer)).

% Only in a copy of the engine, which ends with it.
explain(Given) :-
    ignore(catch(( use_module(library(synod_explain), []), synod_explain:explain(Given) ), _, true)),
    host_do(give_up).

% A function on dicts calls a predicate from the middle of an argument.
judged(Goal, Judged) :-
    (   has_function(Goal) -> compound_name_arity(Call, '.', 3), without_arguments(Goal, Calls), Judged = (Call, Calls)
    ;   Judged = Goal
    ).

without_arguments(Goal, Calls) :-
    (   \+ compound(Goal) -> Calls = Goal
    ;   compound_name_arity(Goal, Name, Arity),
        ( memberchk(Name, [',', ;, ->, \+]) -> mapargs(without_arguments, Goal, Calls) ; functor(Calls, Name, Arity) )
    ).

has_function(Term) :-
    compound(Term),
    ( compound_name_arity(Term, '.', 2) ; arg(_, Term, Argument), has_function(Argument) ),
    !.

read_goal(Typed, Module, Goal, Names) :-
    text_to_string(Typed, Text),
    string_concat(Text, "\n.\n", Whole),
    setup_call_cleanup(
        open_string(Whole, Stream),
        % Reading a quasi quotation would run its parser before the goal is judged.
        ( read_term(Stream, Read, [module(Module), variable_names(Names), quasi_quotations(Quoted)]), read_string(Stream, _, Rest) ),
        close(Stream)
    ),
    ( Quoted == [] -> true ; throw(error(syntax_error('a goal cannot have a quasi quotation'), _)) ),
    (   split_string(Rest, "\n", " \t\r.", Lines), member(Line, Lines), Line \== "", \+ sub_string(Line, 0, _, _, "%") ->
        throw(error(syntax_error('text after the end of the goal'), _))
    ;   nonvar(Read), Read = (?- Goal) -> true
    ;   Goal = Read
    ).

unreadable(Why, Where) :-
    ( nonvar(Where), Where = stream(_, Line, Before, _) -> Column is max(1, Before+1) ; Line = 1, Column = 1 ),
    message_text(error(syntax_error(Why), _), Text),
    problem(error, at('', Line, Column), Text),
    fail.

% A write to a predicate that the program does not know would look as if it had changed facts.
writes_known(Kind, Module, Goal) :-
    (   calls(Goal, Module, Called),
        written(Called, Where, Head),
        nonvar(Head),
        \+ is_fact(Where, Head),
        functor(Head, Name, Arity, _),
        \+ current_predicate(Where:Name/Arity),
        \+ synod_program:writes(Name/Arity),
        ( Kind == transact ; is_replicated(Name, _) ) ->
        findall(N/A, is_replicated(N, A), Names),
        problem(error, at('', 1, 1), no_fact(Name, Arity, Names)),
        fail
    ;   true
    ).

% Succeeds in the process that solves the goal: a forked child, if the goal may leave something. At a toplevel it is to stay.
solved_here(Role, Module, Goal) :-
    ( Role == toplevel -> true ; in_own_process(Module, Goal) ),
    synod_counters:begin_run(goal).

in_own_process(Module, Goal) :-
    (   may_change(Module, Goal) ->
        host(twin, Seed),
        integer(Seed),
        set_random(seed(Seed))
    ;   true
    ).

% The host keeps the writes of a client's transaction when it gets the answer, and rolls them back if there is none.
answers(Kind, Goal, Form) :-
    (   Kind == transact -> host_do(transact), begin_chance, answers(first_answer(Goal), Form)
    ;   answers(Goal, Form)
    ).

first_answer(Goal) :-
    call(Goal),
    !,
    end_chance.

answers(Goal, Form) :-
    abolish_all_tables,
    host(slice, Most),
    (   Most == 0 -> tell_answers(Goal, Form)
    ;   statistics(inferences, Before),
        call_cleanup(call_with_inference_limit(tell_answers(Goal, Form), Most, _), check_slice(Before, Most))
    ).

% The other members of its group wait for the goal. It may have caught the exception by which the limit ends it, even in a table.
check_slice(Before, Most) :-
    statistics(inferences, Now),
    ( Now-Before < Most -> true ; host_do(slow), abolish_all_tables ).

tell_answers(Goal, Form) :-
    call_cleanup(Goal, IsLast = true),
    ( IsLast == true -> IsOpen = false ; IsOpen = true ),
    \+ ( once(answer(Form, IsOpen, Word)), Word == k ),
    !.

%% limited(+Inferences, :Goal) is nondet.
limited(Inferences, Goal) :-
    (   Inferences == 0 -> call(Goal)
    ;   statistics(inferences, Before),
        Since = since(Before),
        (   call_with_inference_limit(Goal, Inferences, _) *-> check_inferences(Since, Inferences)
        ;   check_inferences(Since, Inferences),
            fail
        )
    ).

% The goal may have caught the exception by which the limit ends it.
check_inferences(Since, Most) :-
    statistics(inferences, Now),
    arg(1, Since, Before),
    ( Now-Before > Most -> host_do(inferences) ; nb_setarg(1, Since, Now) ).
