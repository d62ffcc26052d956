/** Reports each term of the libraries that are loaded after this one, and what the compiler gets for it. */

:- module(synod_preparing, []).

:- use_module(library(lists), [append/3, length/2]).

report(Original, Term) :-
    '$prolog_lc_source'(Library),
    '$prolog_lc_stream'(Stream),
    stream_property(Stream, position(position_and_lines_read(At, _))),
    arg(1, Original, Source),
    (   Term = '$prepared'(Items) -> report_all(Items, Library)
    ;   Term = (:- _) -> say(source(Library, At, Source)), say(compiled(Library, Term))
    ;   synod_normal:normal_clause(Term, Clause),
        (   Original = term(_), \+ is_dynamic(Clause), item(Clause, Item) -> say(prepared(Library, At, Item))
        ;   say(source(Library, At, Source))
        ),
        report_compiled(Clause, Library)
    ).

report_all([], _).
report_all([Clause-Goals|Items], Library) :-
    \+ \+ ( synod_normal:with_addresses(Goals), report_compiled(Clause, Library) ),
    report_all(Items, Library).

% The item shows which goals have an address.
report_compiled(Clause, Library) :-
    (   item(Clause, Item) -> say(compiled(Library, Item))
    ;   say(compiled(Library, Clause))
    ).

% Its expansion leaves a note for later.
is_dynamic(Clause) :-
    ( Clause = (Head :- _) -> true ; Head = Clause ),
    functor(Head, Name, Arity),
    '$prolog_lc_module'(Module),
    '$dynamic_property'(Module, Name, Arity).

% item(+Clause, -Item): fails if the loader has compiled one of its goals to a predicate of its own.
item(Clause0, Clause-Goals) :-
    '$prolog_lc_module'(Module),
    plain(Clause0, Module, none, Clause, Goals, []).

% plain(+Term0, +Module, +Missing, -Term, -Goals, ?Tail): Term has a variable for each goal with an address, and Goals
% say how to make these again, the innermost first. Missing is the number of arguments that Term0 lacks as a goal.
plain(Term0, Module, Missing, Term, Goals0, Goals) :-
    (   var(Term0) -> Term = Term0, Goals0 = Goals
    ;   Term0 = Other:Inner0, atom(Other) ->
        Term = Other:Inner,
        plain(Inner0, Other, Missing, Inner, Goals0, Goals)
    ;   Term0 =.. [Name|Arguments0],
        % The machine hides the address of '$call'/N.
        \+ ( Name == '$call', integer(Missing) ),
        Name \== '$aux',
        kinds(Term0, Module, Missing, Kinds),
        arguments(Arguments0, Kinds, Module, Arguments, Goals0, Goals1),
        (   '$is_expanded_or_inlined'(Term0) ->
            integer(Missing),
            length(Added, Missing),
            append(Arguments, Added, All),
            Goal =.. [Name|All],
            Goals1 = [goal(Term, Goal, Added, Module)|Goals]
        ;   Term =.. [Name|Arguments],
            Goals1 = Goals
        )
    ).

kinds(Term, Module, Missing, Kinds) :-
    Term =.. [Name|Arguments],
    length(Arguments, Given),
    ( integer(Missing) -> Arity is Given+Missing ; Arity = Given ),
    (   atom(Name), '$meta_predicate_property'(Module, Name, Arity, meta_predicate(Spec)) -> Spec =.. [_|Kinds]
    ;   Kinds = []
    ).

arguments([], _, _, [], Goals, Goals).
arguments([Term0|Terms0], Kinds0, Module, [Term|Terms], Goals0, Goals) :-
    ( Kinds0 = [Kind|Kinds] -> true ; Kind = none, Kinds = [] ),
    plain(Term0, Module, Kind, Term, Goals0, Goals1),
    arguments(Terms0, Kinds, Module, Terms, Goals1, Goals).

say(Term) :-
    '$write_term'(user_error, Term, true, false, true, [], 0, false),
    write(user_error, ' .\n'),
    flush_output(user_error).

loader:compile_dispatch_or_clause(Original, Term, Load) :-
    \+ \+ synod_preparing:report(Original, Term),
    synod_normal:compile_at_boot(Term, Load).
