/** Scheduler: a day's meetings, planned by constraints. It needs SWI-Prolog, for dicts and clpfd.

Start it in one terminal:

    $ synod run examples/scheduler.pl

and book from another. A meeting moves if that makes room for a new one:

    $ synod broadcast --wait 'book(review, _{hours: 2, people: [ann, bob]})'
    starts(9)
    $ synod broadcast --wait 'book(standup, _{people: [bob, eve], until: 10})'
    starts(9)
    $ synod query 'agenda(bob, Meetings)'
    Meetings = [9-standup,10-review].

`synod test examples/scheduler.pl` runs its tests.
*/

:- use_module(library(synod)).
:- use_module(library(clpfd)).
:- agent(record(all)).
:- agent(engine(swi)).

:- replicated(meeting/2).       % Name, meeting{people, hours, from, until}
:- replicated(starts/2).        % Name, Hour

rooms(2).

on(event(_, _, book(Name, Wishes))) :-
    (   atom(Name), wished(Wishes, Meeting) -> book(Name, Meeting)
    ;   refuse(malformed)
    ).
on(event(_, _, cancel(Name))) :-
    (   atom(Name), retract(meeting(Name, _)) -> retractall(starts(Name, _))
    ;   refuse(unknown(Name))
    ).

wished(Wishes, Meeting) :-
    is_dict(Wishes),
    Meeting = meeting{people: [], hours: 1, from: 9, until: 17}.put(Wishes),
    is_of_type(list(atom), Meeting.people),
    maplist(is_of_type(between(1, 24)), [Meeting.hours, Meeting.from, Meeting.until]).

book(Name, _) :- meeting(Name, _), !, refuse(duplicate(Name)).
book(Name, Meeting) :-
    findall(slot(N, M, _), meeting(N, M), Booked),
    append(Booked, [slot(Name, Meeting, Hour)], Slots),
    % To prove that a crowded day has no plan can take very long.
    (   call_with_inference_limit(plan(Slots), 5_000_000, Result) -> true ; Result = none ),
    (   Result == none -> refuse(no_time(Name))
    ;   Result == inference_limit_exceeded -> refuse(too_crowded(Name))
    ;   assertz(meeting(Name, Meeting)),
        maplist(keep, Slots),
        reply(starts(Hour))
    ).

keep(slot(Name, _, Hour)) :- starts(Name, Hour), !.
keep(slot(Name, _, Hour)) :-
    ( retract(starts(Name, _)) -> broadcast(moved(Name, Hour)) ; true ),
    assertz(starts(Name, Hour)).

%% plan(+Slots).
%
% Gives each meeting an hour at which a room and all its people are free.
plan(Slots) :-
    maplist(task, Slots, Tasks, Hours),
    rooms(Rooms),
    cumulative(Tasks, [limit(Rooms)]),
    no_clashes(Slots),
    labeling([ff], Hours).

task(slot(Name, Meeting, Hour), task(Hour, Meeting.hours, End, 1, Name), Hour) :-
    Hour #>= Meeting.from,
    End #= Hour + Meeting.hours,
    End #=< Meeting.until.

no_clashes([]).
no_clashes([Slot|Slots]) :- maplist(no_clash(Slot), Slots), no_clashes(Slots).

no_clash(slot(_, A, HourA), slot(_, B, HourB)) :-
    (   intersection(A.people, B.people, []) -> true
    ;   HourA + A.hours #=< HourB #\/ HourB + B.hours #=< HourA
    ).

%% agenda(+Person, -Meetings).
%
% The person's meetings in the order of the day, each as Hour-Name.
agenda(Person, Meetings) :-
    findall(Hour-Name, ( meeting(Name, M), memberchk(Person, M.people), starts(Name, Hour) ), All),
    sort(All, Meetings).
