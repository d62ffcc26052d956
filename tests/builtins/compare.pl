% Solves recorded goals in swipl, and prints each whose outcome differs, with what swipl makes of it.
%
%     swipl -g "compare_record(scryer)" -t halt compare.pl < RECORD
%
% A line of the record has a goal and its outcome, separated by a tab. Errors count as equal whatever their terms are.

:- set_prolog_flag(debug_on_error, false).
:- include(swi).
:- include(sweep).

compare_record(Engine) :-
    read_line_to_string(user_input, Line),
    (   Line == end_of_file -> true
    ;   ( difference(Engine, Line, Wanted) -> format("~s\t~W~n", [Line, Wanted, [quoted(true), max_depth(20)]]) ; true ),
        compare_record(Engine)
    ).

difference(Engine, Line, Wanted) :-
    split_string(Line, "\t", "", [CaseText, OutcomeText]),
    term_string(Case, CaseText),
    % Some builds lack text_concat/3.
    predicate_property(Case, defined),
    (   sub_string(OutcomeText, 0, _, _, "threw(") -> Found = threw(_)
    ;   catch(term_string(Found, OutcomeText), error(syntax_error(_), _), Found = unreadable)
    ),
    \+ ( outcome(Engine, Case, Outcome), agrees(Engine, Found, Outcome) ),
    once(outcome(Engine, Case, Wanted)).

outcome(Engine, Case, Outcome) :-
    ( Engine == scryer -> reading(Case, Read) ; Read = Case ),
    sweep_filled(Read, Goal),
    sweep_outcome(Goal, Full),
    ( Full = threw(error(Formal, _)) -> Outcome = threw(Formal) ; Outcome = Full ).

% Scryer has one term for "ab" and [a,b], and one for "" and []. It may take either meaning.
reading(Term, Read) :-
    (   Term == [] -> member(Read, [[], ""])
    ;   is_text(Term) -> ( string_chars(Read, Term) ; Read = Term )
    ;   is_list(Term) -> maplist(reading, Term, Read)
    ;   compound(Term), Term \= [_|_] -> mapargs(reading, Term, Read)
    ;   Read = Term
    ).

is_text(Term) :-
    is_list(Term),
    forall(member(Char, Term), ( atom(Char), atom_length(Char, 1) )).

agrees(_, threw(_), threw(_)).
agrees(_, false, false).
agrees(Engine, true(Found), true(Wanted)) :-
    copy_term_nat(Wanted, Plain),
    ( Engine == scryer -> as_in_scryer(Plain, Same) ; Same = Plain ),
    Found =@= Same.
% The systems count inferences differently, so the limit says nothing about the answer.
agrees(_, Found, Wanted) :-
    ( member(Limit, [endless, deep]), ( Found == Limit ; Wanted == Limit ) -> true ).

as_in_scryer(Term, Same) :-
    (   string(Term) -> string_chars(Term, Same)
    ;   Term == '[]' -> Same = []
    ;   compound(Term) -> mapargs(as_in_scryer, Term, Same)
    ;   Same = Term
    ).
