%%%% Clauses that come with a goal, as SWI-Prolog's clients of pengines send them.

% with_source(+Text, :Goal): solves Goal with further clauses. Its engine is a copy that is thrown away afterwards.
with_source(Text, Goal) :-
    ( sources_allowed -> true ; throw(error(permission_error(load, source, src_text), synod)) ),
    synod_program:program_module(Module),
    host(line_feeds(Text), Lines),
    setup_call_cleanup(open_string(Lines, Stream), add_clauses(Stream, Module), close(Stream)),
    call(Module:Goal).

add_clauses(Stream, Module) :-
    read_term(Stream, Term, [module(Module)]),
    (   Term == end_of_file -> true
    ;   add_clause(Term, Module),
        add_clauses(Stream, Module)
    ).

add_clause(Term, Module) :-
    (   Term = (:- dynamic(PIs)) -> dynamic(Module:PIs)
    ;   Term = (:- _) -> throw(error(permission_error(execute, directive, Term), synod))
    ;   expand_term(Term, Expanded),
        ( is_list(Expanded) -> Clauses = Expanded ; Clauses = [Expanded] ),
        forall(( member(Clause, Clauses), Clause \= (:- _) ), assertz(Module:Clause))
    ).
