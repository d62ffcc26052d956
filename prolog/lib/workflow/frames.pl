%%%% Changes to the stored rest of a branch.

% focus(+Rest, -Inner, ?New, -Whole): Inner is the part that has the wait, and Whole has New in its place.
focus((A, B), A, New, (New, B)).
focus(( A -> B ; C ), A, New, ( New -> B ; C )).
focus(catch(A, Catcher, Recovery), A, New, catch(New, Catcher, Recovery)).
focus('$at'(Site, Line, A), A, New, '$at'(Site, Line, New)).
focus('$apart'(Variables, Copies, A), A, New, '$apart'(Variables, Copies, New)).

without_bindings(Rest, Bare) :-
    (   Rest = '$in'(env(Module, Predicate, File, _), Inner) ->
        Bare = '$in'(env(Module, Predicate, File, none), New),
        without_bindings(Inner, New)
    ;   focus(Rest, Inner, New, Bare) -> without_bindings(Inner, New)
    ;   Bare = Rest
    ).

% The bug that has parked a workflow may be in the stored rest of a clause. So a resumed branch takes that rest from today's
% program, wherever the clause is the same up to its wait.
renewed(Rest, Renewed) :-
    (   Rest = '$in'(Env, Goal) ->
        (   waits_at(Goal, Site, Inner), todays_rest(Env, Site, New, Renewed) -> true
        ;   Inner = Goal, Renewed = '$in'(Env, New)
        ),
        renewed(Inner, New)
    ;   focus(Rest, Inner, New, Renewed) -> renewed(Inner, New)
    ;   Renewed = Rest
    ).

waits_at(Goal, Site, Inner) :-
    (   Goal = '$at'(Site, _, Inner) -> true
    ;   focus(Goal, Part, _, _), waits_at(Part, Site, Inner)
    ).

todays_rest(env(Module, Name/Arity, _, Old), Site, Hole, '$in'(Env, Rest)) :-
    Old \== none,
    functor(Head, Name, Arity),
    rule(Module, Head, Env, Body),
    ( Region = Body ; apart_in(Body, Region) ),
    rest_from(Region, Site, Hole, Rest),
    Env = env(_, _, _, New),
    shared(New, Old).

shared([], _).
shared([Name=Variable|Bindings], Old) :-
    ( member(Name=Value, Old) -> Variable = Value ; true ),
    shared(Bindings, Old).

% Such a goal has a frame of its own.
apart_in(Goal, Region) :-
    nonvar(Goal),
    (   Goal = '$at'(_, _, '$apart'(Inner)) -> ( Region = Inner ; apart_in(Inner, Region) )
    ;   ( Goal = (A, B) ; Goal = (A ; B) ; Goal = (A -> B) ; Goal = catch(A, _, B) ) -> ( apart_in(A, Region) ; apart_in(B, Region) )
    ).

% The host has written each condition that may wait as an if-then-else.
rest_from(Goal, Site, Hole, Rest) :-
    (   Goal = '$at'(Other, Line, _) -> Other == Site, Rest = '$at'(Site, Line, Hole)
    ;   focus(Goal, First, New, Rest), rest_from(First, Site, Hole, New)
    ;   later(Goal, Part), rest_from(Part, Site, Hole, Rest)
    ).

later((_, Goal), Goal).
later((Goal ; _), Goal).
later((_ ; Goal), Goal).
later((_ -> Goal), Goal).
later(catch(_, _, Goal), Goal).
