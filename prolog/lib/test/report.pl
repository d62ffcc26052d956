%%%% What explore/2 says: how much it has tried, or a failing order as a test.

say(Words) :-
    sentence(Words, Text),
    atom_text(Line, Text),
    write(Line),
    nl.

% A search must not pass for having tried nothing.
report(Counts, Sequences, Options) :-
    findall(Word, cut_word(Counts, Word), Words),
    ( Words = [_|Bounds] -> Cuts = ["; cut by "|Bounds] ; Cuts = [] ),
    member(state-States, Counts),
    ( member(step-Steps, Counts) -> true ; Steps = 0 ),
    ( member(end-Ends, Counts) -> true ; sentence(Cuts, Text), throw(failed([no_end(Text)])) ),
    (   member(_-Inputs, Sequences), member(_-Input, Inputs), \+ member(done(Input)-_, Counts), \+ may_fail(Input, Options) ->
        throw(failed([never_done(Input)]))
    ;   Steps =:= 0, conditions(Options, []) -> throw(failed([nothing_to_try]))
    ;   true
    ),
    ( Cuts == [] -> Reach = ["; every order"] ; Reach = Cuts ),
    say(["explore: steps ", q(Steps), ", states ", q(States), ", ends ", q(Ends)|Reach]),
    forall(
        ( Sequences \== [], nth1(N, Options, Option), functor(Option, result, _), \+ member(result(N)-_, Counts) ),
        say(["explore: no activity has matched ", q(Option)])
    ).

cut_word(Counts, Word) :-
    member(Cut-_, Counts),
    (   Cut = cut(Bound), member(Word, [", ", q(Bound)])
    ;   Cut = cut(Bound, Name), member(Word, [", ", q(Bound), " of ", q(Name)])
    ).

search_words(in_order(Steps, Why), [paste(Test)], Words) :-
    failure_text(Why, Text),
    ( Steps == [] -> Words = [Text] ; Words = [Text, "\nAn order that fails, as a test:\n\n", Test] ).
search_words(unmet(Condition, Ball), _, Words) :-
    (   var(Ball) -> Words = [q(Condition), " does not hold"]
    ;   failure_text(Ball, Text), Words = [q(Condition), " does not hold: ", Text]
    ).
search_words(step_threw(Step, Ball), _, ["the step ", q(Step), " threw ", q(Ball)]).
search_words(no_result(Key, Work), _,
    ["explore/2 has no result for ", q(activity(Key, Work)), ": add an option such as result(", q(Key), ", ok(Value))"]).
search_words(no_end(Cuts), _,
    ["no order has reached an end", Cuts, ": give an input or a result that ends the loop, or raise a bound that has cut it"]).
search_words(never_done(Input), _,
    [q(Input), " fails or is refused in every order: if that is meant, add the option ", q(may_fail(Input))]).
search_words(nothing_to_try, _, ["explore/2 has no input and no condition, and nothing is pending"]).
search_words(local_change(PI), _,
    ["a step has changed the dynamic predicate ", q(PI), ", which explore/2 cannot undo: declare it with replicated/1"]).
search_words(bad_option(Option), _,
    [q(Option), " is no option of explore/2: use result/2,3, always(Goal), finally(Goal), may_fail(Step), or a positive integer in ",
     "repeats/1, steps/1, states/1 or seconds/1"]).
search_words(bad_input(Input), _,
    [q(Input), " is no input: use event(Term), a goal, or a list of these, in which called_by/1 precedes its goals"]).

running_case(Name, Goal, Written) :-
    get_value(synod_test_case, N),
    findall(case(A, B, C), case(A, B, C), Cases),
    nth1(N, Cases, case(Name, Goal, Written)).

count_search :-
    get_value(synod_test_searches, Before-Last),
    N is Before+1,
    set_value(synod_test_searches, N-Last),
    ( N == Last -> throw('$search_reached') ; true ).

% Runs Goal up to the test's Nth call of explore/2. A printed test begins so if that call is within another goal.
up_to_explore(N, Goal) :-
    test_goal(Goal, Callable),
    set_value(synod_test_searches, 0-N),
    catch(Callable, '$search_reached', true),
    !.

% A fixed program may have more to do after these steps, so another search checks a condition.
throw_order(Path, Why, Call) :-
    findall(Step, member(Step-_, Path), Backwards),
    reverse(Backwards, Steps),
    Call = explore(_, Options),
    (   Why = failed([unmet(Condition, _)]) ->
        findall(Option, ( member(Option, Options), Option-Condition \= finally(_)-always(_) ), Kept),
        Last = [explore([], Kept)]
    ;   Last = []
    ),
    running_case(Name, _, Body),
    get_value(synod_test_searches, N-_),
    conjuncts(Body, Goals, []),
    ( goals_before(Goals, N, Call, First) -> true ; First = [synod_test:up_to_explore(N, Body)] ),
    append(First, [in_order(Steps)|Last], All),
    ( atom(Name) -> atom_concat(Name, '_in_order', New) ; New = in_order(Name) ),
    test_text(New, All, Text),
    throw(failed([in_order(Steps, Why), paste(Text)])).

conjuncts(Body, Goals, Rest) :-
    (   nonvar(Body), Body = (A, B) -> conjuncts(A, Goals, Middle), conjuncts(B, Middle, Rest)
    ;   Goals = [Body|Rest]
    ).

goals_before([Goal|Goals], N, Call, Before) :-
    (   nonvar(Goal), Goal = explore(_, _) ->
        ( N =:= 1 -> \+ Goal \= Call, Before = [] ; Fewer is N-1, goals_before(Goals, Fewer, Call, Before) )
    ;   Before = [Goal|More],
        goals_before(Goals, N, Call, More)
    ).

test_text(Name, Goals, Text) :-
    variables(Goals, Variables),
    variable_names(Variables, Goals, 1, Names),
    lines(Goals, Names, "    ", Body),
    sentence([q(test(Name)), " :-\n", Body, ".\n"], Text).

% The printed test has to load without a warning.
variable_names([], _, _, []).
variable_names([Variable|Variables], Term, N, [Name=Variable|Names]) :-
    (   findall(x, occurs_in(Variable, Term), [_]) -> Name = '_', Next = N
    ;   number_codes(N, Digits), atom_codes(Name, [0'V|Digits]), Next is N+1
    ),
    variable_names(Variables, Term, Next, Names).

occurs_in(Variable, Term) :-
    (   compound(Term), arg(1, Term, _) -> Term =.. [_|Arguments], member(Argument, Arguments), occurs_in(Variable, Argument)
    ;   Term == Variable
    ).

lines(Terms, Names, Indent, Text) :-
    findall(Part, ( member(Term, Terms), line(Term, Names, Line), member(Part, [",\n", Indent, Line]) ), Parts),
    ( Parts = [_|Rest] -> joined(Rest, Text) ; Text = "" ).

line(Term, Names, Text) :-
    (   nonvar(Term), ( Term = in_order(List), Head = "in_order(" ; Term = explore(None, List), None == [], Head = "explore([], " ),
        is_list(List) ->
        lines(List, Names, "        ", Inner),
        joined([Head, "[\n", Inner, "\n    ])"], Text)
    ;   source_text(Term, Names, Bare),
        ( \+ \+ member(Term, [(_, _), (_ ; _), (_ -> _), '*->'(_, _)]) -> joined(["(", Bare, ")"], Text) ; Text = Bare )
    ).
