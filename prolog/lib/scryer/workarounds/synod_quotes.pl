/** The atom of two single quotes, which the machine writes as the empty atom when it quotes.

A variable whose name is the right text takes its place.
*/

:- module(synod_quotes, []).

%% quotable(+Term0, +Options0, -Term, -Options) is semidet.
%
% Fails if write_term/3 gets Term0 right, or if it refuses the options.
quotable(Term0, Options0, Term, Options) :-
    synod_terms:is_list(Options0),
    last_option(Options0, quoted(false), quoted(Quoted)),
    Quoted == true,
    is_misquoted(Term0),
    last_option(Options0, variable_names([]), variable_names(Names)),
    replaced(Term0, Variable, Term),
    lists:append(Options0, [variable_names(['\'\\\'\\\'\''=Variable|Names])], Options).

last_option([], Last, Last).
last_option([Option|Options], Last0, Last) :-
    (   compound(Option), functor(Option, Name, 1), functor(Last0, Name, 1) -> last_option(Options, Option, Last)
    ;   last_option(Options, Last0, Last)
    ).

is_misquoted(Term) :-
    synod_terms:is_acyclic(Term),
    has_quotes(Term).

% The machine writes the prepared form of this file, and so would spoil the atom itself.
is_quotes(Term) :-
    atom(Term),
    atom_length(Term, 2),
    atom_chars(Term, "''").

has_quotes(Term) :-
    (   \+ compound(Term) -> is_quotes(Term)
    ;   Term = [Item|Items] -> ( has_quotes(Item) -> true ; has_quotes(Items) )
    ;   Term =.. Parts, has_quotes(Parts)
    ).

replaced(Term0, Variable, Term) :-
    (   \+ compound(Term0) -> ( is_quotes(Term0) -> Term = Variable ; Term = Term0 )
    ;   Term0 = [Item0|Items0] ->
        Term = [Item|Items],
        replaced(Item0, Variable, Item),
        replaced(Items0, Variable, Items)
    ;   Term0 =.. [Name|Arguments0],
        % No variable can stand for the name of a compound.
        ( is_quotes(Name) -> throw(error(representation_error(quoted_name), write_term/3)) ; true ),
        replaced(Arguments0, Variable, Arguments),
        Term =.. [Name|Arguments]
    ).
