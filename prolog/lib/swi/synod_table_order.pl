/** Gives the answers of a complete table in standard order.

The machine's own order follows the addresses of atoms, and so depends on all that the process has done before. A replay
would then take another first answer than the handler did. A table that still grows gives its answers as they are found.
*/

:- module(synod_table_order, [has_met_cycle/1, in_order/2, sorted_answers/2]).

:- use_module(library(lists), [append/3, member/2]).

:- thread_local(met_cycle/1).   % Component

%% in_order(+Component, +Wrapped) is nondet.
%
% Calls the machine's tabling to fill the table, and again to collect it if it is complete. The delays say on what an
% undefined answer depends.
in_order(Component, Wrapped) :-
    State = state(_),
    (   while_growing(Component, Wrapped, State)
    ;   State == state(complete),
        term_variables(Wrapped, Values),
        findall(Values-Delays, answer(Wrapped, Delays), Answers),
        sorted_answers(Answers, Sorted),
        member(Values-Delays, Sorted),
        add_delays(Delays)
    ).

% The machine shifts to wait for the answers of a table that grows. Only a complete table answers at once.
while_growing(Component, Wrapped, State) :-
    reset(Wrapped, Ball, Rest),
    (   Rest == 0 -> !, nb_setarg(1, State, complete), fail
    ;   ( met_cycle(Component) -> true ; assertz(met_cycle(Component)) ),
        shift_for_copy(Ball),
        call(Rest)
    ).

answer(Wrapped, Delays) :-
    '$tbl_set_delay_list'([]),
    call(Wrapped),
    '$tbl_delay_list'(Delays).

add_delays([]).
add_delays([Delay|Delays]) :-
    '$tbl_delay_list'(Earlier),
    append([Delay|Delays], Earlier, All),
    '$tbl_set_delay_list'(All).

%% has_met_cycle(+Component) is semidet.
%
% A call has waited for a table of Component since this was last asked.
has_met_cycle(Component) :-
    retract(met_cycle(Component)).

%% sorted_answers(+Answers, -Sorted) is det.
%
% Variables compare by their addresses. So in the keys, the first variables of all answers are one, and so on.
sorted_answers(Answers, Sorted) :-
    (   ( Answers = [_] ; ground(Answers) ) -> msort(Answers, Sorted)
    ;   term_variables(Answers, All),
        length(All, Count),
        length(Shared, Count),
        keyed(Answers, Shared, Pairs),
        keysort(Pairs, ByKey),
        findall(Answer, member(_-Answer, ByKey), Sorted)
    ).

keyed([], _, []).
keyed([Answer|Answers], Shared, [Key-Answer|Pairs]) :-
    copy_term_nat(Answer, Key),
    term_variables(Key, Variables),
    append(Variables, _, Shared),
    keyed(Answers, Shared, Pairs).
