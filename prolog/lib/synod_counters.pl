/** Ids from counters that live in an engine: gensym/2, flag/3 and global variables.

Each engine has counters of its own, and a goal's changes to them may be discarded. So a goal can be given an id that an
earlier one has stored. Storing it again is an error. The check is narrow, since programs also count for other reasons:

- The clause that advances the counter passes its value on. A counter for statistics has no such clause.
- The goal has not set the counter first, as it would to number the lines of one order.
- The first fact with that value has it in the same argument as a fact that is there already.

Each engine adds a file that calls note_count/4 and defines put_counts/1 and get_counts/1. Counts are a list of
`goal` or `handler`, and of `count(Kind, Key, Ids)`, where Kind is `gensym`, `flag` or `global`, and Ids is `own`, `checked` or the range `From-To`.
*/

:- module(synod_counters, []).

:- use_module(library(synod_system), [append/3, fact/1, member/2, variables/2]).

:- dynamic(tally/2).            % Kind, Key: a clause advances it and keeps the value to itself

%%%% The text of the program.

%% note_counter(+Head, +Body, -PI) is nondet.
%
% The clause advances a counter with the predicate PI. If the value may be an id, the counter is noted.
note_counter(Head, Body, Name/Arity) :-
    body_goal(Body, Goal),
    advances(Goal, Body, Kind, Key, Values, Steps),
    functor(Goal, Name, Arity),
    (   ( Kind == gensym ; passes_on(Head, Body, Values, [Goal|Steps]) ) -> assertz(synod_program:counter(Kind, Key))
    ;   atomic(Key) -> assertz(synod_counters:tally(Kind, Key))
    ;   true
    ).

body_goal(Body, Goal) :-
    has_arguments(Body),
    functor(Body, Name, Arity),
    (   has_goals(Name) -> argument_of(Arity, Body, _, Part), body_goal(Part, Goal)
    ;   Goal = Body
    ).

% SWI-Prolog's functor/3 throws at a term such as f().
has_arguments(Term) :-
    compound(Term),
    arg(1, Term, _).

has_goals(',').
has_goals((;)).
has_goals((->)).
has_goals((*->)).
has_goals((\+)).
has_goals((:)).
has_goals({}).
has_goals((>>)).
has_goals(catch).
has_goals(findall).
has_goals(forall).
has_goals(ignore).
has_goals(maplist).
has_goals(once).
has_goals(transaction).
has_goals(with_mutex).

argument_of(Last, Term, Position, Argument) :-
    Last > 0,
    (   Position = Last, arg(Last, Term, Argument)
    ;   Before is Last-1, argument_of(Before, Term, Position, Argument)
    ).

% advances(+Goal, +Body, -Kind, -Key, -Values, -Steps): Values are the old and the new value, and Steps the goals that get them.
advances(gensym(Base), _, gensym, Base, [], []).
advances(gensym(Base, _), _, gensym, Base, [], []).
advances(flag(Key, Old, New), _, flag, Key, Old, []) :-
    compound(New),
    shares_variable(Old, New).
advances(set_flag(Key, New), Body, flag, Key, Values, Steps) :- follows(Body, Key, New, Values, Steps).
advances(nb_setval(Key, New), Body, global, Key, Values, Steps) :- follows(Body, Key, New, Values, Steps).
advances(bb_put(Key, New), Body, global, Key, Values, Steps) :- follows(Body, Key, New, Values, Steps).

follows(Body, Key, New, Old-New, [Read, Sum]) :-
    var(New),
    body_goal(Body, Read),
    member(Read, [get_flag(Same, Old), nb_getval(Same, Old), nb_current(Same, Old), b_getval(Same, Old), bb_get(Same, Old)]),
    Same == Key,
    body_goal(Body, Sum),
    member(Sum, [Result is From, succ(From, Result), plus(From, _, Result)]),
    Result == New,
    shares_variable(Old, From),
    !.

passes_on(Head, Body, Values, Steps) :-
    (   User = Head
    ;   body_goal(Body, User),
        \+ ( member(Step, Steps), Step == User ),
        % The first value of a counter, and a test of its limit.
        \+ ( User = (_ = Start), integer(Start) ),
        \+ ( functor(User, Name, 2), member(Name, [<, >, =<, >=, =:=, =\=]) )
    ),
    shares_variable(Values, User).

shares_variable(Term, Other) :-
    variables(Term, Vars),
    variables(Other, Others),
    member(Var, Vars),
    member(Same, Others),
    Var == Same,
    !.

%%%% A running goal or handler.

begin_run(Kind) :-
    ( synod_program:counter(_, _) -> put_counts([Kind]) ; true ).

%% note_count(+Kind, +Key, +Old, +New) is det.
%
% The counter changes from Old to New. Old is `none` if New does not follow from it.
note_count(Kind, Key, Old, New) :-
    (   get_counts(Counts), \+ \+ gives_ids(Kind, Key, Counts) ->
        (   append(Before, [count(Kind, Key, Ids0)|After], Counts) -> append(Before, After, Others)
        ;   Ids0 = checked, Others = Counts
        ),
        (   Ids0 \== own, integer(Old), integer(New), New > Old ->
            ( Ids0 = From-_ -> Ids = From-New ; Ids = Old-New )
        ;   Ids = own
        ),
        put_counts([count(Kind, Key, Ids)|Others])
    ;   true
    ).

% A clause that takes the key as an argument may mean any counter but those that are known as tallies. Those of handlers
% go on from one event to the next, so the numbers of different keys meet.
gives_ids(Kind, Key, Counts) :-
    synod_program:counter(Kind, Noted),
    (   Noted == Key -> true
    ;   Noted = Key, \+ tally(Kind, Key), ( Kind == gensym ; member(goal, Counts) )
    ).

%% check_ids(+Fact) is det.
%
% Throws if the goal is about to store an id again.
check_ids(Fact) :-
    (   get_counts(Counts),
        append(Before, [count(Kind, Key, From-To)|After], Counts),
        findall(Position-Id, id_argument(Fact, Kind, Key, From, To, Position, Id), [First-Any|Others]) ->
        % Another argument may have the same number by chance.
        (   member(Position-Id, [First-Any|Others]), \+ is_stored(Fact, Position) -> true
        ;   arg(First, Fact, Repeated),
            repeated_id(Kind, Repeated)
        ),
        % The id is the old value or the new one, so the number after the last id is none.
        Next is Id+1,
        ( ( Next < To ; Next =:= To, Kind == gensym ) -> Ids = Next-To ; Ids = checked ),
        append(Before, [count(Kind, Key, Ids)|After], Checked),
        put_counts(Checked)
    ;   true
    ).

id_argument(Fact, Kind, Key, From, To, Position, Id) :-
    functor(Fact, _, Arity),
    argument_of(Arity, Fact, Position, Argument),
    once(id_number(Argument, Kind, Key, Id)),
    Id >= From,
    Id =< To.

% The number in 7, t7, "T-007" or id(7).
id_number(Term, Kind, Key, Id) :-
    (   number(Term) -> integer(Term), Kind \== gensym, Id = Term
    ;   has_arguments(Term), functor(Term, _, 1) -> arg(1, Term, Inner), id_number(Inner, Kind, Key, Id)
    ;   catch(( atomic(Term) -> atom_chars(Term, Chars) ; atom_chars(Atom, Term), atom_chars(Atom, Chars) ), error(_, _), fail),
        append(Prefix, [Digit|Digits], Chars),
        ( Kind == gensym -> atom_chars(Key, Base), append(_, Base, Prefix) ; true ),
        \+ ( member(Char, [Digit|Digits]), \+ sub_atom('0123456789', _, 1, _, Char) ),
        number_chars(Id, [Digit|Digits])
    ).

is_stored(Fact, Position) :-
    functor(Fact, Name, Arity),
    functor(Other, Name, Arity),
    arg(Position, Fact, Id),
    arg(Position, Other, Id),
    fact(Other).

repeated_id(Kind, Id) :-
    member(Kind-Counter, [gensym-'gensym/2', flag-'flag/3', global-'a global variable']),
    atom_concat(Counter, ' restarts its count, and a fact has this id already: use new_id/1', Advice),
    throw(error(permission_error(store, repeated_id, Id), Advice)).
