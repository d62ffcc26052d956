/** The machine's operators while programs are read.

The machine has one table of operators for all that it reads. Both the check pass and the loader go through a program,
and each of them must read every clause with exactly those operators that are declared before it. So the table is saved
where a text begins and restored where it ends: completely for the loader, and with the exported operators of a module
for its users.

Goals are read as if they were at the end of the program.
*/

:- module(synod_operators, [
    operators/1,            % -Operators
    set_operators/1,        % +Operators
    declare_operators/1,    % +Operators
    new_operators/3,        % +Operators, +Before, -New
    end_operators/2         % +Before, +End
]).

:- use_module(library(lists), [member/2]).

%% operators(-Operators) is det.
%
% Operators is the current table: a sorted list of op(Priority, Type, Name).
operators(Operators) :-
    findall(op(P, T, O), current_op(P, T, O), Operators0),
    sort(Operators0, Operators).

%% set_operators(+Operators) is det.
%
% Restores a table that operators/1 has returned.
set_operators(Operators) :-
    operators(Operators0),
    new_operators(Operators0, Operators, Gone),
    new_operators(Operators, Operators0, New),
    % Removed first, because no name can be infix and postfix at once.
    removed(Gone),
    declare_operators(New).

%% declare_operators(+Operators) is det.
declare_operators([]).
declare_operators([op(P, T, O)|Operators]) :-
    op(P, T, O),
    declare_operators(Operators).

removed([]).
removed([op(_, T, O)|Operators]) :-
    op(0, T, O),
    removed(Operators).

%% end_operators(+Before, +End) is det.
%
% Restores the operators at a program's end for the goals that follow. Before and End are the tables before and at the
% end of its text. The loader has removed what a module declares for itself. Changes that the program's own goals have
% made to the table remain.
end_operators(Before, End) :-
    operators(Loaded),
    new_operators(Loaded, Before, Changed),
    new_operators(Before, End, Gone),
    new_operators(End, Before, New0),
    findall(Op, ( member(Op, Gone), member(Op1, Loaded), Op == Op1 ), Gone1),
    findall(Op, ( member(Op, New0), \+ ( member(Op1, Changed), same_place(Op, Op1) ) ), New),
    removed(Gone1),
    declare_operators(New).

% Whether one operator replaces the other.
same_place(op(_, T1, O1), op(_, T2, O2)) :-
    O1 == O2,
    place(T1, Place),
    place(T2, Place).

place(xfx, infix).
place(xfy, infix).
place(yfx, infix).
place(fy, prefix).
place(fx, prefix).
place(xf, postfix).
place(yf, postfix).

%% new_operators(+As, +Bs, -Cs) is det.
%
% Cs are the members of As that are not in Bs. All three are sorted.
new_operators([], _, []).
new_operators([A|As], Bs, Cs) :-
    only(Bs, A, As, Cs).

only([], A, As, [A|As]).
only([B|Bs], A, As, Cs) :-
    compare(Order, A, B),
    only(Order, A, As, B, Bs, Cs).

only(=, _, As, _, Bs, Cs) :-
    new_operators(As, Bs, Cs).
only(<, A, As, B, Bs, [A|Cs]) :-
    new_operators(As, [B|Bs], Cs).
only(>, A, As, _, Bs, Cs) :-
    only(Bs, A, As, Cs).
