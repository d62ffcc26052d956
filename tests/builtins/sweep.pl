% Calls predicates with arguments of every kind. sweep.py puts the imports and scryer.pl or swi.pl in front, and reads the record.

% sweep(+Cases, +From, +Step, +File): tries every so many cases, and records each before it runs. It has an answer now and then,
% since the time limit is for each answer.
sweep(Cases, From, Step, File) :-
    open(File, write, Record),
    sweep_put(sweep_count, 0),
    sweep_put(sweep_seed, 1),
    sweep_case(Cases, Case),
    sweep_get(sweep_count, Last),
    N is Last+1,
    sweep_put(sweep_count, N),
    N >= From,
    N mod Step =:= 0,
    sweep_record(Record, N),
    sweep_record(Record, Case),
    sweep_filled(Case, Goal),
    sweep_outcome(Goal, Outcome),
    sweep_record(Record, Outcome),
    N mod 50 =:= 0.

sweep_outcome(Goal, Outcome) :-
    catch(call_with_inference_limit(sweep_call(Goal), 2000, Result), Ball, true),
    !,
    (   \+ sweep_is_shallow(Goal-Ball) -> Outcome = deep
    ;   nonvar(Ball) -> Outcome = threw(Ball)
    ;   Result == inference_limit_exceeded -> Outcome = endless
    ;   Outcome = true(Goal)
    ).
sweep_outcome(_, false).

sweep_call(Goal) :- call(Goal).

% All combinations of two arguments, and a sample of those of more.
sweep_case(predicate(Name, Arity), Goal) :-
    functor(Goal, Name, Arity),
    Goal =.. [_|Arguments],
    sweep_values(Values),
    (   Arity =< 2 -> sweep_all(Arguments, Values)
    ;   between(1, 400, _),
        sweep_some(Arguments, Values)
    ).
sweep_case(function(Name, Arity), _ is Expression) :-
    sweep_case(predicate(Name, Arity), Expression).
% A call that is right, but for one part.
sweep_case(sample(Sample), Goal) :-
    sweep_values(Values),
    term_variables(Sample, Shared),
    ( member(Value, Values) ; member(Value, Shared) ),
    sweep_changed(Sample, Value, Goal).

sweep_all([], _).
sweep_all([Argument|Arguments], Values) :-
    member(Argument, Values),
    sweep_all(Arguments, Values).

% The plain values come more often, or the first check of a predicate would refuse nearly every case.
sweep_some([], _).
sweep_some([Argument|Arguments], Values) :-
    sweep_get(sweep_seed, Last),
    Seed is Last * 48271 mod 2147483647,
    sweep_put(sweep_seed, Seed),
    length(Values, Count),
    ( Seed mod 2 =:= 0 -> N is Seed // 2 mod 6 ; N is Seed // 2 mod Count ),
    nth0(N, Values, Argument),
    sweep_some(Arguments, Values).

sweep_changed(Term, Value, Changed) :-
    compound(Term),
    Term \= '$made'(_),
    \+ sweep_is_long_text(Term),
    Term =.. [Name|Arguments],
    append(Before, [Old|After], Arguments),
    ( New = Value ; sweep_changed(Old, Value, New) ),
    append(Before, [New|After], Others),
    Changed =.. [Name|Others].

sweep_values([
    X, _, a, 1, [], "ab", 0, -1, 300, 0xd800, 1.5, 100000000000000000000, -100000000000000000000, '', abc, f(X), a-1, a:b, X:a, 1:a,
    a/1, [X], [1,2], [-1], [a|X], [a|b], [a,X], ['1',f(x)], [a-1], [100000000000000000000], '$made'(rational), '$made'(boxed),
    '$made'(attributed), '$made'(stream)
]).

% Puts in the values that cannot be written. Arguments are bound last: some instructions forget to follow a bound variable.
sweep_filled(Term, Filled) :-
    (   \+ compound(Term) -> Filled = Term
    ;   Term = '$made'(Kind) -> sweep_made(Kind, Filled)
    ;   Term = [First|_], atom(First), \+ sweep_has_made(Term) -> Filled = Term
    ;   Term =.. [Name|Arguments],
        same_length(Arguments, Others),
        Filled =.. [Name|Others],
        maplist(sweep_filled, Arguments, Others)
    ).

sweep_has_made(Term) :-
    compound(Term),
    ( Term = '$made'(_) ; Term = [First|Rest], ( sweep_has_made(First) ; sweep_has_made(Rest) ) ),
    !.
