%%%% The machine keeps no static clauses, so a library that interprets them reads the program's text again.

% Passes each clause to keep/4 of that library. Fails if the file cannot be read to its end.
read_file(File) :-
    file_module(File, M),
    synod_operators:operators(Operators),
    current_prolog_flag(double_quotes, Quotes),
    (   synod_program:directive(File, _, _, set_prolog_flag(double_quotes, _)) -> set_prolog_flag(double_quotes, chars) ; true ),
    synod_directives:declare_directives,
    (   synod_program:file_ends(File, Own) -> synod_operators:set_operators(Own) ; true ),
    synod_source:open_program(File, Stream, _),
    (   catch(read_terms(Stream, File, M), _, fail) -> IsRead = true ; IsRead = false ),
    close(Stream),
    set_prolog_flag(double_quotes, Quotes),
    synod_operators:set_operators(Operators),
    IsRead == true.

file_module(File, M) :-
    (   synod_calls:module_of(File, M0) -> M = M0 ; M = user ).

read_terms(Stream, File, M) :-
    repeat,
    (   synod_source:next_term(Stream, Term, _, _, From, _, Error) ->
        (   nonvar(Error) -> throw(Error)
        ;   Term = (:- Directive), follow(Directive), fail
        ;   synod_calls:is_expanded(term, Term) -> expand_term(Term, Terms), ( is_list(Terms) -> member(Clause, Terms) ; Clause = Terms )
        ;   Term = (_ --> _) -> expand_term(Term, Clause)
        ;   Clause = Term
        ),
        keep(Clause, M, File, From),
        fail
    ;   !
    ).

follow(op(Priority, Type, Names)) :- op(Priority, Type, Names).
follow(set_prolog_flag(double_quotes, Quotes)) :- set_prolog_flag(double_quotes, Quotes).

