/** Reads the text of programs and goals, term by term, with the offsets of terms and of syntax errors. */

:- module(synod_source, [
    next_clause/4,          % +Stream, -Clause, -From, -End
    next_term/7,            % +Stream, -Term, -VariableNames, -Singletons, -From, -To, -Error
    open_program/3,         % +File, -Stream, -IsConverted
    position/2,             % +Stream, -Offset
    read_goal/3,            % +File, -Goal, -VariableNames
    send_operators/0,
    skip_clause/1           % +Stream
]).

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

% As next_term/7, for a text that has been checked. Clause is unbound if it cannot be read.
next_clause(Stream, Clause, From, End) :-
    (   next_term(Stream, Term, _, _, From, _, Error) ->
        End = false,
        (   nonvar(Error) -> skip_clause(Stream)
        ;   Clause = Term
        )
    ;   End = true
    ).

% catch/3 cannot call the machine's built-in `'$…'` predicates.
at_term(Stream, More) :-
    (   '$devour_whitespace'(Stream) -> More = true
    ;   More = false
    ).

position(Stream, Offset) :-
    stream_property(Stream, position(position_and_lines_read(Offset, _))).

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
    ;   (   Char == ' ' ; Char == '\t' ; Char == '\r' ) -> skip_blank(Stream, Last)
    ;   skip_clause(Stream, Char)
    ).

skip_blank(Stream, Last) :-
    (   Last == '.' -> skip_clause(Stream, '.')
    ;   skip_clause(Stream, none)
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
