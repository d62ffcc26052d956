/** What goals and clauses call, by their text. */

:- module(synod_calls, [calls/3, home/3, rule_of/3, written/3]).

:- use_module(library(lists), [append/3]).

%% calls(@Goal, +Module, -Called) is nondet.
%
% Called is Module:Goal for each call in Goal, also in the arguments of meta-predicates. It is `unknown` for a variable.
calls(Goal, Module, Called) :-
    (   ( var(Goal) ; \+ atom(Module) ) -> Called = unknown
    ;   Goal = Other:Plain -> calls(Plain, Other, Called)
    ;   control(Goal) -> arg(_, Goal, Part), calls(Part, Module, Called)
    ;   callable(Goal),
        (   Called = Module:Goal
        ;   compound(Goal),
            argument(Goal, Module, Argument),
            calls(Argument, Module, Called)
        )
    ).

control((_, _)).
control((_ ; _)).
control((_ -> _)).
control((_ *-> _)).
control(\+ _).

argument(Goal, Module, Argument) :-
    home(Module, Goal, Home),
    (   Home == yall, Goal =.. [>>, Parameters0, Body|Given] ->
        ( nonvar(Parameters0), Parameters0 = _/Parameters -> true ; Parameters = Parameters0 ),
        (   is_list(Parameters) -> length(Parameters, Taken), length(Given, All), Left is max(0, All-Taken), closed(Left, Body, Argument)
        ;   true
        )
    ;   ( Goal = format(Format, _) ; Goal = format(_, Format, _) ) ->
        % ~@ calls an argument.
        \+ ( atomic(Format), \+ sub_atom(Format, _, _, _, '~@') )
    ;   compound_name_arguments(Goal, '.', [_, Function, _]) ->
        % The tag of the dict says whose function it is.
        compound(Function),
        \+ memberchk(Function, [get(_), get(_, _), put(_), put(_, _)])
    ;   '$get_predicate_attribute'(Home:Goal, meta_predicate, Modes),
        arg(N, Modes, Mode),
        ( integer(Mode) -> true ; memberchk(Mode, [^, //]) ),
        arg(N, Goal, Closure),
        closed(Mode, Closure, Argument)
    ).

closed(Mode, Closure, Goal) :-
    (   ( Mode == 0 ; var(Closure) ) -> Goal = Closure
    ;   Closure = Module:Plain -> Goal = Module:Inner, closed(Mode, Plain, Inner)
    ;   Mode == ^ -> ( Closure = _^Inner -> closed(^, Inner, Goal) ; Goal = Closure )
    ;   Mode == // -> catch(dcg_translate_rule((x --> Closure), (_ :- Goal)), error(_, _), fail)
    ;   callable(Closure),
        ( atom(Closure) -> Name = Closure, Given = [] ; compound_name_arguments(Closure, Name, Given) ),
        length(More, Mode),
        append(Given, More, Arguments),
        Goal =.. [Name|Arguments]
    ).

%% home(+Module, +Goal, -Home) is semidet.
%
% Home defines what Goal means in Module. A library is loaded, so that no fork has to, but nothing is imported: the program
% may yet assert clauses of that name.
home(Module, Goal, Home) :-
    predicate_property(Module:Goal, implementation_module(Home)),
    (   '$get_predicate_attribute'(Home:Goal, defined, 1) -> true
    ;   Home \== Module,
        catch(predicate_property(synod_autoloaded:Goal, defined), _, fail) -> true
    ;   catch(predicate_property(Module:Goal, defined), _, fail)
    ).

:- set_module(synod_autoloaded:base(system)).

%% rule_of(+Predicate, -Body, -Clause) is nondet.
rule_of(Module:Head, Body, Clause) :-
    '$get_predicate_attribute'(Module:Head, number_of_rules, Rules),
    Rules > 0,
    clause(Module:Head, Body, Clause),
    Body \== true.

%% written(+Called, -Module, -Head) is semidet.
%
% The call asserts or retracts clauses of Head, which is unbound if the text does not tell.
written(Caller:Goal, Module, Head) :-
    writer(Goal, Qualified),
    strip_module(Caller:Qualified, Where, Clause),
    ( nonvar(Clause), Clause = (Left :- _) -> true ; Left = Clause ),
    strip_module(Where:Left, Module, Plain),
    ( callable(Plain), Plain \= _:_ -> Head = Plain ; true ).

writer(assert(Clause), Clause).
writer(asserta(Clause), Clause).
writer(assertz(Clause), Clause).
writer(retract(Clause), Clause).
writer(retractall(Head), Head).
