%%%% Clauses that come with a goal, as SWI-Prolog's clients of pengines send them.

% with_source(+Text, :Goal): solves Goal with further clauses. Its engine is a copy that is thrown away afterwards.
with_source(Text, Goal) :-
    (   sources_allowed -> true
    ;   throw(error(permission_error(load, source, src_text), synod))
    ),
    synod_program:program_module(Module),
    host(clauses_text(Text), File0),
    (   atom(File0) -> File = File0
    ;   atom_chars(File, File0)
    ),
    open(File, read, Stream),
    add_clauses(Stream, Module),
    close(Stream),
    call(Module:Goal).

add_clauses(Stream, Module) :-
    read_term(Stream, Term, []),
    (   Term == end_of_file -> true
    ;   add_clause(Term, Module),
        add_clauses(Stream, Module)
    ).

add_clause(Term, Module) :-
    (   Term = (:- dynamic(_)) -> true
    ;   Term = (:- _) -> throw(error(permission_error(execute, directive, Term), synod))
    ;   replicated_clause(Term, PI) ->
        throw(error(permission_error(modify, replicated_procedure, PI), synod))
    ;   Term = (_ --> _) ->
        dcgs:dcg_rule(Term, Clause),
        assertz(Module:Clause)
    ;   assertz(Module:Term)
    ).
