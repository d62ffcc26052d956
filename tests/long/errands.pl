% Workflows for the upgrade's check, which may use only what the last release has. Those of a batch wait, each in its own
% way, until release/1 is called and supplier.py opens the batch's gate. Each step leaves a fact did/2.
:- use_module(library(lists)).
:- use_module(library(synod)).

:- agent(record(all)).
:- replicated([did/2, napped/2, released/1, ended/3]).
:- workflow(errand/3).

% begin(+Batch, +Nap): Nap is the number of seconds that the batch's timers run.
begin(Batch, Nap) :-
    maplist(start(Batch), [signal, time(Nap), activity, all, cancelled, undoing]),
    signal_workflow(Batch-signal, early(Batch)).

start(Batch, Kind) :- functor(Kind, Name, _), start_workflow(Batch-Name, errand(Kind, Batch, _)).

release(Batch) :-
    assertz(released(Batch)),
    signal_workflow(Batch-signal, go(1)),
    signal_workflow(Batch-all, go(2)),
    cancel_workflow(Batch-cancelled).

errand(signal, Batch, Go-Early) :-
    assertz(did(Batch, asked)),
    await_signal(go(Go), [timeout(3600)]),
    await_signal(early(Early), []),
    assertz(did(Batch, signalled)).
errand(time(Nap), Batch, Naps) :-
    nap(Batch, Nap, 1, Naps).
errand(activity, Batch, done) :-
    ask(Batch, Batch, pay),
    ask(open, Batch, receipt).
errand(all, Batch, Go) :-
    await_all([ask(open, Batch, early), ask(Batch, Batch, left), ask(Batch, Batch, right), await_signal(go(Go), [])]),
    assertz(did(Batch, joined)).
errand(cancelled, Batch, _) :-
    ask(open, Batch, book),
    compensate(ask(open, Batch, unbook)),
    assertz(did(Batch, booked)),
    await_signal(never, []).
errand(undoing, Batch, _) :-
    compensate(assertz(did(Batch, undone))),
    compensate(ask(Batch, Batch, refund)),
    throw(sold_out).

nap(Batch, Nap, N, Naps) :-
    event_time(Before),
    await_time(after(Nap)),
    event_time(After),
    ( After - Before > Nap - 0.01 -> true ; throw(woke_early(Before, After)) ),
    assertz(napped(Batch, N)),
    ( released(Batch) -> Naps = N ; Next is N + 1, nap(Batch, Nap, Next, Naps) ).

% The supplier's answer must be that to this request.
ask(Gate, Batch, Name) :-
    await_activity(http("http://127.0.0.1:8099", [method(post), path([Gate, Batch, Name])]), [retries(inf), backoff(0.1, 1)],
                   response(_, _, Text)),
    atom_chars(Answer, Text),
    ( sub_atom(Answer, _, _, _, Batch), atom_concat(_, Name, Answer) -> true ; throw(wrong_answer(Answer)) ),
    assertz(did(Batch, Name)).

on(workflow(Batch-Name, ok(errand(_, _, Result)))) :- assertz(ended(Batch, Name, ok(Result))).
on(workflow(Batch-Name, error(Why))) :- assertz(ended(Batch, Name, error(Why))).

% is_waiting(+Batch): all workflows have come to the wait at which they stay, and have done nothing else.
is_waiting(Batch) :-
    are(Step, did(Batch, Step), [asked, early, book, booked]),
    forall(member(Name, [signal, time, activity, all, cancelled]), workflow_status(Batch-Name, running)),
    workflow_status(Batch-undoing, compensating).

% has_ended(+Batch): each workflow has ended once and with its result, and has taken each step once.
has_ended(Batch) :-
    ended(Batch, time, ok(Naps)),
    findall(N, napped(Batch, N), Ns), sort(Ns, Set), length(Ns, Naps), length(Set, Naps),
    are(Name-Result, ended(Batch, Name, Result),
        [signal-ok(1-Batch), time-ok(Naps), activity-ok(done), all-ok(2), cancelled-error(cancelled), undoing-error(sold_out)]),
    are(Step, did(Batch, Step),
        [asked, signalled, pay, receipt, early, left, right, joined, book, booked, unbook, refund, undone]).

% The goal has just these answers, each once.
are(Template, Goal, Expected) :-
    findall(Template, Goal, Found),
    length(Expected, Length), length(Found, Length),
    sort(Expected, Set), sort(Found, Set).
