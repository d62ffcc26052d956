%%%% Changes to the stored rest of a branch.

% focus(+Rest, -Inner, ?New, -Whole): Inner is the part that has the wait, and Whole has New in its place.
focus((A, B), A, New, (New, B)).
focus(( A -> B ; C ), A, New, ( New -> B ; C )).
focus(( A ; '$lost'(Choice, Place) ), A, New, ( New ; '$lost'(Choice, Place) )).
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
% program, wherever the clause is the same up to its wait. The reasons say where no fix can have reached it.
renewed(Rest, Renewed, Reasons, Tail) :-
    (   Rest = '$in'(Env, Marked) ->
        ( Marked = ( Goal ; Lost ), Lost = '$lost'(_, _) -> Kept = ( Today ; Lost ) ; Goal = Marked, Kept = Today ),
        (   waits_at(Goal, Site, Inner), todays_rest(Env, Site, New, '$in'(Env1, Today)) -> Reasons = Others
        ;   Inner = Goal, Env1 = Env, Today = New, ( why_kept(Env, Goal, Why) -> Reasons = [Why|Others] ; Reasons = Others )
        ),
        Renewed = '$in'(Env1, Kept),
        renewed(Inner, New, Others, Tail)
    ;   focus(Rest, Inner, New, Renewed) -> renewed(Inner, New, Reasons, Tail)
    ;   Renewed = Rest, Reasons = Tail
    ).

% Fails for a frame that has nothing but a call.
why_kept(env(_, Predicate, _, _), Goal, Why) :-
    (   Predicate \== none -> waits_at(Goal, _, _), Why = clause(Predicate)
    ;   ( Goal = call(Called) -> true ; Called = Goal ),
        nonvar(Called),
        ( focus(Called, _, _, _) ; Called = (_ ; _) ; Called = (_ -> _) ; Called = (_ is _) ) -> Why = inline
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
    variables(Rest, Needed),
    shared(New, Old, Needed).

% Fails if the new rest needs a large value that was dropped since the old one did not.
shared([], _, _).
shared([Name=Variable|Bindings], Old, Needed) :-
    (   member(Name=Value, Old) ->
        \+ ( nonvar(Value), Value = '$omitted'(_), member(Other, Needed), Other == Variable ),
        Variable = Value
    ;   true
    ),
    shared(Bindings, Old, Needed).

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
