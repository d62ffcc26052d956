/** Terms as text, for answers and messages. */

:- module(synod_printing, [all_names/3, ball_chars/2, term_text/4]).

:- use_module(library(lists), [append/3]).
:- use_module(library(synod_program)).

%% all_names(@Term, +Given, -Names) is det.
%
% Names are the Given ones, and _A, _B, … for the other variables of Term.
all_names(Term, Given, Names) :-
    term_variables(Given, Named),
    term_variables(Named+Term, All),
    append(Named, Others, All),
    invented(Others, 0, Given, More),
    append(Given, More, Names).

invented([], _, _, []).
invented([Variable|Variables], N, Given, Names) :-
    format(atom(Name), '_~W', ['$VAR'(N), [numbervars(true)]]),
    Next is N+1,
    (   memberchk(Name=_, Given) -> invented([Variable|Variables], Next, Given, Names)
    ;   Names = [Name=Variable|More],
        invented(Variables, Next, Given, More)
    ).

term_text(Term, Priority, Names, Text) :-
    ( program_module(Module) -> true ; Module = user ),
    format(string(Text), '~W', [Term, [quoted(true), cycles(true), priority(Priority), module(Module), variable_names(Names)]]).

ball_chars(Ball, Text) :-
    copy_term_nat(Ball, Plain),
    all_names(Plain, [], Names),
    term_text(Plain, 1200, Names, Text).
