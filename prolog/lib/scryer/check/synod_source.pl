/** Reads the text of programs and goals, term by term, with the offsets of terms and of syntax errors. */

:- module(synod_source, [
    clause_in/3,            % +File, -Clause, -From
    next_term/7,            % +Stream, -Term, -VariableNames, -Singletons, -From, -To, -Error
    open_program/3,         % +File, -Stream, -IsConverted
    path_atom/2,            % +Path, -Atom
    position/2,             % +Stream, -Offset
    read_goal/3,            % +File, -Goal, -VariableNames
    read_up_to/2,           % -File, -Offset
    send_operators/0,
    skip_clause/1           % +Stream
]).

:- use_module(library(iso_ext), [setup_call_cleanup/3]).
:- use_module(library(synod_directives)).
:- use_module(library(synod_host)).

%% open_program(+File, -Stream, -IsConverted) is det.
%
% Opens a file for the machine's reader, which does not take everything that other systems do. IsConverted is true if
% the stream is that of a converted text.
open_program(File, Stream, IsConverted) :-
    host(source(File), Path0),
    (   Path0 == [] ->
        Path = File,
        IsConverted = false
    ;   atom_chars(Path, Path0),
        IsConverted = true
    ),
    open(Path, read, Stream, [reposition(true)]).

path_atom(Path, Path) :-
    atom(Path).
path_atom(Dir/File, Path) :-
    atom(File),
    path_atom(Dir, Dir1),
    atom_concat(Dir1, '/', Dir2),
    atom_concat(Dir2, File, Path).

% Fails at the end of the stream.
next_term(Stream, Term, Names, Singletons, From, To, Error) :-
    catch(synod_source:at_term(Stream, More), E1, true),
    (   nonvar(E1) ->
        position(Stream, From),
        To = From,
        error_reason(E1, Error)
    ;   More == true,
        position(Stream, From),
        catch(read_term(Stream, Term, [variable_names(Names), singletons(Singletons)]), E2, true),
        (   nonvar(E2) ->
            position(Stream, To),
            error_reason(E2, Error)
        ;   position(Stream, To)
        )
    ).

% On backtracking: the clauses of a text that has been checked. Those that cannot be read are passed over.
clause_in(File, Clause, From) :-
    setup_call_cleanup(open_program(File, Stream, _), next_clause(Stream, Clause, From), close(Stream)).

next_clause(Stream, Clause, From) :-
    repeat,
    (   next_term(Stream, Clause, _, _, From, _, Error) ->
        ( var(Error) -> nonvar(Clause) ; skip_clause(Stream), fail )
    ;   !, fail
    ).

% catch/3 cannot call the machine's built-in `'$…'` predicates.
at_term(Stream, More) :-
    (   '$devour_whitespace'(Stream) -> More = true
    ;   More = false
    ).

position(Stream, Offset) :-
    stream_property(Stream, position(position_and_lines_read(Offset, _))).

% The file that is being loaded, and how far the loader has read it.
read_up_to(File, Offset) :-
    prolog_load_context(source, File),
    prolog_load_context(stream, Stream),
    position(Stream, Offset).

error_reason(E, Reason) :-
    (   E = error(syntax_error(Reason0), _), atom(Reason0) -> Reason = Reason0
    ;   E = error(Reason, _) -> true
    ;   Reason = E
    ).

% Skips to the next full stop at the end of a line, after an error.
skip_clause(Stream) :-
    catch(skip_clause(Stream, none), _, true).

skip_clause(Stream, Last) :-
    get_char(Stream, Char),
    (   Char == end_of_file -> true
    ;   Char == '\n', Last == '.' -> true
    ;   (   Char == ' ' ; Char == '\t' ; Char == '\r' ) -> skip_clause(Stream, Last)
    ;   skip_clause(Stream, Char)
    ).

% The reader reads a whole clause before it reports an error. The host finds the place if it knows the operators.
send_operators :-
    findall(Op, current_op(_, _, Op), Ops),
    host_do(operators(Ops)).

%% read_goal(+File, -Goal, -VariableNames) is semidet.
%
% Reads the only term of File, with the operators at the program's end. Fails after reporting a problem to the host.
read_goal(File, Goal, Names) :-
    first_term(File, Goal0, Names0, _, To0, Error0),
    (   var(Error0) -> Goal = Goal0, Names = Names0, To = To0
    ;   read_with_soft_cut(File, Goal, Names, To)
    ),
    host(read_to(To), true).

% Few goals need the operator, and each would pay for its declaration.
read_with_soft_cut(File, Goal, Names, To) :-
    declare_soft_cut,
    first_term(File, Goal, Names, From, To, Error),
    (   nonvar(Error) ->
        send_operators,
        host_do(problem(error, '', From, To, Error))
    ;   true
    ),
    forget_directives,
    var(Error).

first_term(File, Term, Names, From, To, Error) :-
    open(File, read, Stream),
    (   next_term(Stream, Term, Names, _, From, To, Error) -> true
    ;   From = 0, To = 0, Error = no_goal
    ),
    close(Stream).
