/** Terms as text, for answers and messages. */

:- module(synod_printing, [ball_chars/2, fabricate/4, term_chars/3, variables/2]).

:- use_module(library(lists), [append/3, member/2]).
:- use_module(library(synod_host), [acyclic/1]).

% Names other variables _A, _B, …, as the toplevel does.
fabricate([], _, Names, Names).
fabricate([Var|Vars], N, Names0, Names) :-
    (   member(_=V, Names0), V == Var -> fabricate(Vars, N, Names0, Names)
    ;   charsio:fabricate_var_name(fabricated, Name, N),
        N1 is N + 1,
        (   member(Name0=_, Names0), Name0 == Name -> fabricate([Var|Vars], N1, Names0, Names)
        ;   append(Names0, [Name=Var], Names1),
            fabricate(Vars, N1, Names1, Names)
        )
    ).

% The variables of a term that can be written.
variables(Term, Vars) :-
    (   acyclic(Term) -> term_variables(Term, Vars)
    ;   Vars = []
    ).

% '$VAR'(0) stays a term: who reads the text again would take A for a variable.
term_chars(Term, Names, Chars) :-
    '$write_term_to_chars'(Chars, Term, false, false, true, Names, 0, true).

ball_chars(Ball, Chars) :-
    variables(Ball, Vars),
    fabricate(Vars, 0, [], Names),
    term_chars(Ball, Names, Chars).
