/** The normal form of clauses: what the machine's compiler translates rightly.

The compiler loses track of where a variable lives. Each clause that it gets is first given a form with the same meaning, in which:

1. A cut stands in no condition and no negation, no module stands before a control construct, and is/2 has a variable on
   its left. The compiler cuts too much or too little there, and writes the number over an argument.
2. Each variable is made by a goal that runs before all its other uses, and that is no test or expression. The compiler
   leaves it out of some branches, and makes it in the register of another.
3. A variable that may live on the stack leaves its frame at one place only: into a term, or with the last call. The compiler
   guards the first such place, and takes later ones for safe.
4. The first call does not share registers with the tests before it, where one would be written over.
5. Of a list that begins with a character, a head has only that character, and only as the key of an index. The machine takes
   any compound for such a list there: "ab" matches f(X, Y) and [a|f(X, Y)].
6. An atom reaches a meta-predicate of the program in a variable. The compiler would make it a compound without arguments.

Most clauses have that form already. This file is loaded first, and so has to be in normal form as it is written.
*/

:- module(synod_normal, []).

:- dynamic(own_meta_predicate/2). % Name, Arity: the program may look into the goals that it gets

%% normal_clause(+Clause0, -Clause) is det.
%
% What is no clause stays as it is, for the compiler to refuse.
normal_clause((Head0 :- Body0), Clause) :-
    !,
    normal(Head0, Body0, Head, Body),
    Clause = (Head :- Body).
normal_clause(Head0, Clause) :-
    normal(Head0, true, Head, Body),
    Body \== true,
    !,
    Clause = (Head :- Body).
normal_clause(Fact, Fact).

%% normal(+Head0, +Body0, -Head, -Body) is det.
normal(Head0, Body0, Head, Body) :-
    (   var(Head0) -> Head = Head0, Body = Body0
    ;   Head0 = Module:Plain0 -> Head = Module:Plain, normal(Plain0, Body0, Plain, Body)
    ;   Head0 =.. [Name|Arguments0],
        without_text(Arguments0, Arguments, Body0, Body1),
        Parts = [Name|Arguments],
        (   Body0 == true, '$term_variables_under_max_depth'(Arguments0, 0x7fffffffffff, []) -> Head =.. Parts, Body = Body1
        ;   normal_rule(Parts, Body1, Head, Body)
        )
    ).

normal_rule([Name|Arguments0], Body0, Head, Body) :-
    steps(Body0, [], !, Steps, []),
    Neck = at(0, Copies, Whole),
    Whole = arm(End, none),
    Parts = [Name|Arguments],
    parameters(Arguments0, Neck, Arguments, Uses0, Uses1),
    inner_uses(Arguments0, Neck, Uses1, Uses2),
    uses(Steps, Whole, last, 0, End, Uses2, []),
    keysort(Uses0, Uses),
    place_variables(Uses),
    added(Copies, Body1, Body2),
    body(Steps, Body2),
    Head =.. Parts,
    with_own_registers(Body1, Arguments, [], Body).

%%%% Text in heads. The key of a clause is its first argument that is no variable.

% without_text(+Arguments0, -Arguments, +Body0, -Body): Body unifies what Arguments lack.
without_text([], [], Body, Body).
without_text([A0|As0], [A|As], Body0, Body) :-
    (   nonvar(A0) -> parts_without_text(As0, As, Body0, Body1), key_without_text(A0, A, Body1, Body)
    ;   repeats_before_text(As0, A0, false) -> both(A = A0, Body0, Body1), without_text(As0, As, Body1, Body)
    ;   A = A0, without_text(As0, As, Body0, Body)
    ).

% That could bind the key after the index has seen it.
repeats_before_text([A|As], Var, Repeats) :-
    (   nonvar(A) -> Repeats == true, is_text(A)
    ;   A == Var -> repeats_before_text(As, Var, true)
    ;   repeats_before_text(As, Var, Repeats)
    ).

% With library(swi) a string stays whole, at the price of the index: it would take the first character and the rest for a list.
key_without_text(Key0, Key, Body0, Body) :-
    is_string(Key0),
    '$module_exists'(swi),
    !,
    both(Key = Key0, Body0, Body).
key_without_text(Key0, Key, Body0, Body) :-
    (   is_text(Key0) -> Key0 = [Char|Rest0], Key = [Char|Rest], parts_without_text([Rest0], [Rest], Body0, Body)
    ;   parts_without_text([Key0], [Key], Body0, Body)
    ).

parts_without_text([], [], Body, Body).
parts_without_text([A|As0], [A|As], Body0, Body) :-
    \+ compound(A),
    !,
    parts_without_text(As0, As, Body0, Body).
parts_without_text([A0|As0], [A|As], Body0, Body) :-
    (   is_text(A0) -> both(A = A0, Body0, Body1), parts_without_text(As0, As, Body1, Body)
    ;   A0 =.. [Name|Parts0],
        parts_without_text(Parts0, Parts, Body0, Body1),
        A =.. [Name|Parts],
        parts_without_text(As0, As, Body1, Body)
    ).

both(Goal, Body0, Body) :-
    (   Body0 == true -> Body = Goal
    ;   Body = (Goal, Body0)
    ).

is_text(Term) :-
    nonvar(Term),
    Term = [Char|_],
    atom(Char),
    '$atom_length'(Char, 1).

is_string(Term) :-
    is_text(Term),
    Term = [_|Rest],
    is_text(Rest),
    '$partial_string_tail'(Term, Tail),
    Tail == [].

% companion(+Clause, -Head): for a clause whose key is text. Head has a key that is none, at the same place.
companion(Clause, Head) :-
    compound(Clause),
    (   Clause = (Head0 :- _) -> companion(Head0, Head)
    ;   Clause = Module:Head0 -> Head = Module:Plain, companion(Head0, Plain)
    ;   text_key(1, Clause, N),
        functor(Clause, Name, Arity),
        functor(Head, Name, Arity),
        arg(N, Head, '$none')
    ).

text_key(N0, Head, N) :-
    arg(N0, Head, Argument),
    (   var(Argument) -> N1 is N0+1, text_key(N1, Head, N)
    ;   is_text(Argument), N = N0
    ).

%%%% Control. A body becomes a list of step(What, Added). What is goal(Goal), not(Steps) or or(Arms), and an arm is a list of
%%%% steps, in which `then` may follow a condition. Added is an open list of goals to be put before the step.

% steps(+Body, +Module, +Cut, -Steps, ?Tail): Module is [] for the clause's own, and Cut is what a cut becomes.
steps(Body, Module, Cut, Steps, Tail) :-
    (   nonvar(Body), control(Body, Module, Cut, Steps, Tail) -> true
    ;   with_atom_apart(Body, Apart) -> steps(Apart, Module, Cut, Steps, Tail)
    ;   Module == [] -> Steps = [step(goal(Body), _)|Tail]
    ;   Steps = [step(goal(Module:Body), _)|Tail]
    ).

control((A, B), Module, Cut, Steps, Tail) :-
    steps(A, Module, Cut, Steps, Rest),
    steps(B, Module, Cut, Rest, Tail).
control((A ; B), Module, Cut, [step(or(Arms), _)|Tail], Tail) :-
    arms((A ; B), Module, Cut, Arms).
control((A -> B), Module, Cut, [step(or(Arms), _)|Tail], Tail) :-
    arms((A -> B ; '$fail'), Module, Cut, Arms).
control(\+ A, Module, _, [step(not(Steps), _)|Tail], Tail) :-
    condition(A, Module, Steps, []).
control(!, _, Cut, [step(goal(Cut), _)|Tail], Tail).
control(Module:Goal, _, Cut, Steps, Tail) :-
    steps_in(Module, Goal, Cut, Steps, Tail).
control(Left is Right, _, _, [step(goal(Value is Right), _),step(goal(Value == Left), _)|Tail], Tail) :-
    nonvar(Left).

with_atom_apart(Goal0, (Binding, Goal)) :-
    compound(Goal0),
    functor(Goal0, Name, Arity),
    own_meta_predicate(Name, Arity),
    Goal0 =.. [_|Arguments0],
    atom_apart(Arguments0, Arguments, Binding),
    Goal =.. [Name|Arguments].

atom_apart([Closure|As], [Var|As], Var = Closure) :- is_atom_closure(Closure), !.
atom_apart([A|As0], [A|As], Binding) :- atom_apart(As0, As, Binding).

is_atom_closure(Closure) :- atom(Closure).
is_atom_closure(Closure) :- nonvar(Closure), Closure = _:Goal, atom(Goal).

steps_in(Module, Goal, Cut, Steps, Tail) :-
    atom(Module),
    steps(Goal, Module, Cut, Steps, Tail).

arms(Body, Module, Cut, [Arm|Arms]) :-
    (   nonvar(Body), Body = (A ; B) -> arm(A, Module, Cut, Arm), arms(B, Module, Cut, Arms)
    ;   Arms = [], arm(Body, Module, Cut, Arm)
    ).

arm(Body, Module, Cut, Steps) :-
    (   nonvar(Body), Body = (If -> Then) ->
        condition(If, Module, Steps, [then|Rest]),
        steps(Then, Module, Cut, Rest, [])
    ;   steps(Body, Module, Cut, Steps, [])
    ).

condition(Body, Module, Steps, Tail) :-
    (   has_cut(Body) ->
        Steps = [step(goal('$get_b_value'(Choice)), _)|Rest],
        steps(Body, Module, '$set_cp'(Choice), Rest, Tail)
    ;   steps(Body, Module, !, Steps, Tail)
    ).

%% has_cut(@Goal) is semidet.
%
% Whether a goal has a cut that would reach beyond it.
has_cut(Goal) :-
    nonvar(Goal),
    cuts(Goal),
    !.

cuts(!).
cuts((A, B)) :- ( has_cut(A) ; has_cut(B) ).
cuts((A ; B)) :- ( has_cut(A) ; has_cut(B) ).
cuts((_ -> B)) :- has_cut(B).
cuts('*->'(_, B)) :- has_cut(B).
cuts(_:B) :- has_cut(B).

body(Steps, Body) :-
    conjunction(Steps, First, Rest),
    (   Rest = [then|Then0] -> Body = (First -> Then), body(Then0, Then)
    ;   Body = First
    ).

conjunction([step(What, Added)|Steps], Body, Rest) :-
    added(Added, Body, Body1),
    (   Steps = [step(_, _)|_] -> Body1 = (Goal, Body2), goal(What, Goal), conjunction(Steps, Body2, Rest)
    ;   Rest = Steps, goal(What, Body1)
    ).

goal(goal(Goal), Goal).
goal(not(Steps), \+ Goal) :- body(Steps, Goal).
goal(or([Arm|Arms]), Goal) :- disjunction(Arms, Arm, Goal).

disjunction([], Arm, Goal) :- body(Arm, Goal).
disjunction([Next|Arms], Arm, (A ; B)) :- body(Arm, A), disjunction(Arms, Next, B).

added([], Body, Body) :- !.
added([Goal|Goals], (Goal, Body), Rest) :- added(Goals, Body, Rest).

add(Added, Goal) :-
    (   var(Added) -> Added = [Goal|_]
    ;   Added = [_|Rest], add(Rest, Goal)
    ).

%%%% The uses of variables, each as Variable-use(How, Place), in the order of the text. Goals are numbered. A place is
%%%% at(Last, Added, Arm), and an arm is arm(Last, Place of its construct); Last is the number of the last goal in them.

parameters([], _, [], Uses, Uses).
parameters([A0|As0], Neck, [A|As], Uses0, Uses) :-
    (   var(A0) -> Uses0 = [A0-use(parameter(A), Neck)|Uses1], parameters(As0, Neck, As, Uses1, Uses)
    ;   A = A0, parameters(As0, Neck, As, Uses0, Uses)
    ).

inner_uses([], _, Uses, Uses).
inner_uses([A|As], Place, Uses0, Uses) :-
    part_uses(A, Place, Uses0, Uses1),
    inner_uses(As, Place, Uses1, Uses).

% Data and text without variables may be long, and are not walked.
part_uses(Term, Place, Uses0, Uses) :-
    (   compound(Term), '$term_variables_under_max_depth'(Term, 0x7fffffffffff, [_|_]) ->
        Term =.. [_|Parts],
        all_uses(Parts, use(inner, Place), Uses0, Uses)
    ;   Uses0 = Uses
    ).

all_uses([], _, Uses, Uses).
all_uses([Term|Terms], Use, Uses0, Uses) :-
    (   var(Term) -> Uses0 = [Term-Use|Uses1], all_uses(Terms, Use, Uses1, Uses)
    ;   compound(Term) -> Term =.. [_|Parts], all_uses(Parts, Use, Uses0, Uses1), all_uses(Terms, Use, Uses1, Uses)
    ;   all_uses(Terms, Use, Uses0, Uses)
    ).

% uses(+Steps, +Arm, +How, +N0, -N, -Uses, ?Tail): How is `last` if the clause ends with these steps, or else `argument`.
uses([], _, _, N, N, Uses, Uses).
uses([Step|Steps], Arm, How, N0, N, Uses0, Uses) :-
    (   Step = step(What, Added) ->
        Place = at(N1, Added, Arm),
        how(Steps, How, How1),
        step_uses(What, Place, How1, N0, N1, Uses0, Uses1),
        uses(Steps, Arm, How, N1, N, Uses1, Uses)
    ;   uses(Steps, Arm, How, N0, N, Uses0, Uses)
    ).

how([], How, How).
how([_|_], _, argument).

step_uses(goal(Goal0), Place, How, N0, N, Uses0, Uses) :-
    N is N0+1,
    compiled_goal(Goal0, Goal),
    Goal =.. [_|Arguments],
    (   is_test(Goal) -> all_uses(Arguments, use(operand, Place), Uses0, Uses)
    ;   Goal = (Left is Right) ->
        all_uses([Right], use(operand, Place), Uses0, Uses1),
        argument_uses([Left], result, Place, Uses1, Uses)
    ;   argument_uses(Arguments, How, Place, Uses0, Uses)
    ).
step_uses(not(Steps), Place, _, N0, N, Uses0, Uses) :-
    arm_uses([Steps], Place, argument, N0, N, Uses0, Uses).
step_uses(or(Arms), Place, How, N0, N, Uses0, Uses) :-
    arm_uses(Arms, Place, How, N0, N, Uses0, Uses).

arm_uses([], _, _, N, N, Uses, Uses).
arm_uses([Steps|Arms], Place, How, N0, N, Uses0, Uses) :-
    uses(Steps, arm(N1, Place), How, N0, N1, Uses0, Uses1),
    arm_uses(Arms, Place, How, N1, N, Uses1, Uses).

argument_uses([], _, _, Uses, Uses).
argument_uses([A|As], How, Place, Uses0, Uses) :-
    (   var(A) -> Uses0 = [A-use(How, Place)|Uses1], argument_uses(As, How, Place, Uses1, Uses)
    ;   part_uses(A, Place, Uses0, Uses1), argument_uses(As, How, Place, Uses1, Uses)
    ).

% The goal whose arguments the machine loads.
compiled_goal(Goal0, Goal) :-
    (   var(Goal0) -> Goal = call(Goal0)
    ;   Goal0 = Module:Plain -> qualified_goal(Module, Plain, Goal)
    ;   Goal = Goal0
    ).

qualified_goal(Module, Plain, Goal) :-
    (   atom(Module), nonvar(Plain) -> Goal = Plain
    ;   Goal = call(Module:Plain)
    ).

% These take their operands from where they are, and leave the registers to the next goal.
is_test(!).
is_test(var(_)).
is_test(nonvar(_)).
is_test(atom(_)).
is_test(atomic(_)).
is_test(compound(_)).
is_test(number(_)).
is_test(integer(_)).
is_test(rational(_)).
is_test(float(_)).
is_test(_ < _).
is_test(_ > _).
is_test(_ =< _).
is_test(_ >= _).
is_test(_ =:= _).
is_test(_ =\= _).

%%%% Where each variable is made. `var(X)` makes one on the stack, and `arg(1, v(_), X)` on the heap.

place_variables([]).
place_variables([Var-Use|Pairs0]) :-
    uses_of(Pairs0, Var, Use, Uses, Last, Pairs),
    place(Use, Uses, Last, Var),
    place_variables(Pairs).

% Last is the number of the last goal that uses Var.
uses_of([Other-Use|Pairs0], Var, _, [Use|Uses], Last, Pairs) :-
    Other == Var,
    !,
    uses_of(Pairs0, Var, Use, Uses, Last, Pairs).
uses_of(Pairs, _, use(_, at(Last, _, _)), [], Last, Pairs).

place(use(How, Place), Uses, Last, Var) :-
    Place = at(_, Added, arm(End, Outer)),
    (   Last =< End -> made(How, Uses, Var, Added)
    ;   place_outside(Outer, End, [use(How, Place)|Uses], Last, Var)
    ).

% The first use is in an arm that ends before the last use. Arms of one construct each have a variable of their own.
place_outside(at(Own, Added, arm(End, Outer)), ArmEnd, Uses, Last, Var) :-
    (   Last =< Own ->
        up_to(Uses, ArmEnd, [First|Before], 0, LastBefore, [Next|After]),
        place(First, Before, LastBefore, Var),
        place(Next, After, Last, Var)
    ;   Last > End -> place_outside(Outer, End, Uses, Last, Var)
    ;   leaves_twice(Uses, local, none) -> on_heap(Var, Added)
    ;   add(Added, var(Var))
    ).

up_to([Use|Uses], End, [Use|Before], _, Last, After) :-
    Use = use(_, at(N, _, _)),
    N =< End,
    !,
    up_to(Uses, End, Before, N, Last, After).
up_to(After, _, [], Last, Last, After).

% made(+How, +LaterUses, +Var, +Added): for a variable whose first use runs before all others.
made(inner, _, _, _).
made(result, Uses, Var, Added) :-
    % `_ is X` would read X when its frame has ended.
    (   Uses == [] -> on_heap(Var, Added)
    ;   true
    ).
made(last, _, _, _).
made(operand, _, Var, Added) :-
    on_heap(Var, Added).
made(argument, Uses, Var, Added) :-
    (   leaves_twice(Uses, local, none) -> on_heap(Var, Added)
    ;   true
    ).
made(parameter(Parameter), Uses, Var, Added) :-
    same_parameter(Uses, Parameter),
    (   leaves_twice(Uses, parameter, none) -> add(Added, arg(1, v(Parameter), Var))
    ;   Parameter = Var
    ).

on_heap(Var, Added) :-
    add(Added, arg(1, v(_), Var)).

same_parameter([use(parameter(Parameter), _)|Uses], Parameter) :-
    !,
    same_parameter(Uses, Parameter).
same_parameter(_, _).

% leaves_twice(+Uses, +Kind, +Guarded): Guarded is the arm in which the compiler has last found the variable safe, or none.
leaves_twice([use(How, at(_, _, Arm))|Uses], Kind, Guarded) :-
    (   leaves(How, Kind) ->
        (   is_apart(Guarded, Arm) -> leaves_twice(Uses, Kind, Arm)
        ;   true
        )
    ;   How == result -> leaves_twice(Uses, Kind, Arm)
    ;   leaves_twice(Uses, Kind, Guarded)
    ).

leaves(inner, _).
leaves(last, local).

% The compiler tells an arm only from the others of its construct, and from those further out.
is_apart(none, _).
is_apart(arm(End1, at(_, Added1, _)), arm(End2, at(_, Added2, _))) :-
    End1 \== End2,
    Added1 == Added2.
is_apart(arm(_, at(_, _, Outer)), Arm) :-
    ( Outer == Arm -> true ; is_apart(Outer, Arm) ).

%%%% Registers. Behind `'$succeed'` all variables are in the frame.

% with_own_registers(+Body0, +Parameters, +Tests, -Body): Tests are those with which the clause begins.
with_own_registers(Body0, Parameters, Tests, Body) :-
    first_goal(Body0, First, Rest),
    compiled_goal(First, Goal),
    (   is_test(Goal), Body0 = (Test, More) ->
        Body = (Test, Body1),
        with_own_registers(More, Parameters, [Goal|Tests], Body1)
    ;   \+ is_test(Goal), overwrites(Goal, Rest, Parameters, Tests) -> Body = ('$succeed', Body0)
    ;   Body = Body0
    ).

first_goal(Body, First, Rest) :-
    (   nonvar(Body), Body = (First, Rest) -> true
    ;   First = Body, Rest = true
    ).

% A comparison before a branch loads its second operand in the place of the first. A call that needs the register of an
% operand moves it to the one with its number in the test, where an argument may be already.
overwrites(Goal, Rest, Parameters, [Test|Tests]) :-
    (   ( Goal = (_ ; _) ; Goal = (\+ _) ) -> Test =.. [_,A,B], var(A), var(B)
    ;   Goal = (_ is _) -> '$fail'
    ;   Test =.. [_|Operands],
        Goal =.. [_|Arguments],
        is_moved(Operands, Arguments, Parameters, Rest) -> true
    ;   overwrites(Goal, Rest, Parameters, Tests)
    ).

is_moved([Operand|_], [Argument,_|_], Parameters, Rest) :-
    Operand \== Argument,
    var(Operand),
    \+ ( Parameters = [Parameter|_], Parameter == Operand ),
    \+ occurs(Operand, Rest).
is_moved([_|Operands], [_|Arguments], [_|Parameters], Rest) :-
    is_moved(Operands, Arguments, Parameters, Rest).

% Nothing is unified: the variables of a rule that is being asserted may have constraints.
occurs(Var, Term) :-
    '$term_variables_under_max_depth'([Term], 0x7fffffffffff, Vars),
    is_among(Vars, Var).

is_among([First|Vars], Var) :-
    ( First == Var -> true ; is_among(Vars, Var) ).

%%%% Loading.

%% compile(+Original, +Term, +Load) is det.
%
% Gives the loader a term that has been expanded. Backtracking frees what the normal form has taken.
compile(Original, Term, Load) :-
    (   ( Term = (:- _) ; is_expanded_again(Original, Term, Load) ) ->
        '$store_global_var'(synod_companion, none),
        compile_as_it_is(Original, Term, Load)
    ;   \+ \+ ( normal_clause(Term, Clause), ensure_index(Clause, Load), compile_as_it_is(Original, Clause, Load) )
    ).

% No expansion in Synod's libraries needs the predicate before, so their terms are expanded only once.
compile_own(Term, Load) :-
    compile(list([]), Term, Load).

% A term of a boot library may be a list of clauses that were expanded and normalised ahead of time.
compile_at_boot(Term, Load) :-
    (   Term = '$prepared'(Items) -> compile_prepared(Items, Load)
    ;   compile_own(Term, Load)
    ).

compile_prepared([], _).
compile_prepared([Clause-Goals|Items], Load) :-
    \+ \+ ( with_addresses(Goals), ensure_index(Clause, Load), compile_as_it_is(list([]), Clause, Load) ),
    compile_prepared(Items, Load).

% An expansion gives each goal that is an argument the address of its predicate, which holds only in one machine.
with_addresses([]).
with_addresses([goal(Argument, Goal, Added, Module)|Goals]) :-
    '$compile_inline_or_expanded_goal'(Goal, Added, Argument, Module, Goal),
    with_addresses(Goals).

% Only neighbours whose keys are at the same place get an index. So a clause that fails precedes those with text.
ensure_index(Clause, Load) :-
    (   companion(Clause, Head) -> compile_companion(Head, Load)
    ;   '$store_global_var'(synod_companion, none)
    ).

compile_companion(Head, Load) :-
    (   '$fetch_global_var'(synod_companion, Last), subsumes_term(Last, Head) -> true
    ;   compile_as_it_is(list([]), (Head :- '$fail'), Load),
        '$store_global_var'(synod_companion, Head)
    ).

compile_as_it_is(Original, Term, Load) :-
    (   loader:compile_dispatch(Term, Load) -> '$flush_term_queue'(Load)
    ;   loader:compile_clause(Original, Term, Load)
    ).

% At the first clause of a predicate the loader compiles the one before, and begins anew with the original term.
is_expanded_again(term(_), Clause, Load) :-
    head(Clause, Head),
    callable(Head),
    functor(Head, Name, Arity),
    Name \== (:),
    Name \== term_expansion,
    Name \== goal_expansion,
    '$prolog_lc_module'(Module),
    \+ '$is_consistent_with_term_queue'(Module, Name, Arity, Load).

head((Head :- _), Head) :- !.
head(Head, Head).

%%%% This comes last. It serves Synod's libraries, until synod_loader takes its place.

loader:compile_dispatch_or_clause(_, Term, Load) :-
    synod_normal:compile_at_boot(Term, Load).
