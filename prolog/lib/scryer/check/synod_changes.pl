/** Goals that may leave something in the machine.

Clauses of native predicates, operators, flags and open files remain when a goal has ended, but the next goal has to
find the program as it was loaded. So a goal that may leave such things is solved in a forked copy of the process.

This is decided by the text of the program and the goal, and cautiously: whatever names a predicate that changes the
machine counts, except for writes to replicated predicates.
*/

:- module(synod_changes, [changes/2, note_changes/1, may_act/1, may_change/1]).

:- dynamic(noted/1).            % What: changes, acts, or writes(Name, Arity)

%% note_changes(+Term) is det.
%
% Notes what a term of the program may change when it runs. Directives have run when the program is loaded.
note_changes(Term) :-
    (   Term = (:- _) -> true
    ;   mention(Term, What),
        note(What),
        fail
    ;   true
    ).

note(What) :-
    (   noted(What) -> true
    ;   assertz(noted(What))
    ).

%% changes(?Name, ?Arity) is nondet.
%
% The program asserts or retracts clauses of such a predicate.
changes(Name, Arity) :-
    noted(writes(Name, Arity)).

%% may_change(+Goal) is semidet.
%
% True if a goal may leave something in the machine.
may_change(Goal) :-
    (   noted(What)
    ;   mention(Goal, What)
    ),
    is_change(What),
    !.

%% may_act(+Goal) is semidet.
%
% True if a goal may change files or use sockets, where the sandbox permits that.
may_act(Goal) :-
    (   noted(What)
    ;   mention(Goal, What)
    ),
    ( What == acts ; What == changes ),
    !.

is_change(changes).
is_change(writes(Name, Arity)) :-
    \+ synod_program:replicated_pi(Name, Arity).

% Each part of a term that may change something. Strings are skipped.
mention(Term, What) :-
    nonvar(Term),
    (   atom(Term) -> closure(Term), What = changes
    ;   compound(Term),
        \+ '$is_partial_string'(Term),
        functor(Term, Name, Arity),
        (   writer(Name), Arity =:= 1 ->
            arg(1, Term, Clause),
            written(Clause, What)
        ;   changer(Name, Arity) -> What = changes
        ;   actor(Name), What = acts
        ;   arg_of(Arity, Term, Argument),
            mention(Argument, What)
        )
    ).

arg_of(N, Term, Argument) :-
    N > 0,
    (   N1 is N-1, arg_of(N1, Term, Argument)
    ;   arg(N, Term, Argument)
    ).

% What writing a clause may change, now and when its body runs.
written(Clause, What) :-
    (   var(Clause) -> What = changes
    ;   Clause = _:Clause1 -> written(Clause1, What)
    ;   Clause = (Head :- Body) ->
        (   written(Head, What)
        ;   mention(Body, What)
        )
    ;   callable(Clause),
        functor(Clause, Name, Arity),
        What = writes(Name, Arity)
    ).

writer(assertz).
writer(asserta).
writer(retract).
writer(retractall).

% Atoms may be the names of closures.
closure(Name) :-
    writer(Name).
closure(abolish).
closure(bb_put).

actor(delete_directory).
actor(delete_file).
actor(file_copy).
actor(http_listen).
actor(make_directory).
actor(make_directory_path).
actor(phrase_to_file).
actor(process_create).
actor(rename_file).
actor(shell).
actor(socket_client_open).
actor(socket_server_accept).
actor(socket_server_open).
actor(use_foreign_module).

changer(abolish, 1).
changer(bb_put, 2).
changer(consult, 1).
changer(use_module, 1).
changer(use_module, 2).
changer(op, 3).
changer(open, 3).
changer(open, 4).
changer(set_prolog_flag, 2).
changer(set_random, 1).
changer(set_input, 1).
changer(set_output, 1).
changer(with_source, 2).
