%%%% Timers and watches.

%% after(+Seconds, +Term) is det.
%
% Sets a timer: `on(timer(Term))` is called once, Seconds after the commit. A timer outlives the engine, but not the
% node: use `schedule_event/2` for what must not be lost. Each call sets one of its own; what is due while the agent still has to handle an equal Term is dropped. Only the
% agent itself can set timers, watches and subscriptions. A goal that is solved beside it (a query, a transaction from
% outside, `Agent::Goal`) throws a permission_error.
%
% The events that were committed before a timer is due are handled first, and can still cancel it. So without a quorum
% timers wait, unless the program has no clause for events or datagrams and watches no predicate.
%
% ```
% on(start) :- after(0.05, tick).
% on(timer(tick)) :- write(tick), nl.
% ```
%
% ```
% ?- after(-1, tick).
%    error(domain_error(seconds,-1),after/2).
% ```
after(Seconds, Term) :-
    seconds_micros(Seconds, after/2, Micros),
    must_be_bound(Term, after/2),
    host_do(after(Micros, Term)).

%% every(+Seconds, +Term) is det.
%
% Sets a periodic timer: `on(timer(Term))` is called every Seconds seconds. It replaces a periodic timer with an equal
% Term.
%
% ```
% on(start) :- every(1.0, tick).
% on(timer(tick)) :- write(tick), nl.
% ```
every(Seconds, Term) :-
    seconds_micros(Seconds, every/2, Micros),
    (   Micros >= 1000 -> true
    ;   domain_error(timer_period, Seconds, every/2)
    ),
    must_be_bound(Term, every/2),
    host_do(every(Micros, Term)).

%% cancel(+Term) is det.
%
% Cancels all timers with an equal Term.
%
% ```
% on(start) :- every(1.0, tick), after(10, enough).
% on(timer(tick)) :- write(tick), nl.
% on(timer(enough)) :- cancel(tick).
% ```
cancel(Term) :-
    must_be_bound(Term, cancel/1),
    host_do(cancel(Term)).

seconds_micros(Seconds, PI, Micros) :-
    (   var(Seconds) -> instantiation_error(PI)
    ;   number(Seconds) -> true
    ;   type_error(number, Seconds, PI)
    ),
    (   Seconds >= 0, Seconds =< 1000000000 -> Micros is round(Seconds * 1000000)
    ;   domain_error(seconds, Seconds, PI)
    ).

%% watch(+PI) is det.
%
% Watches a replicated predicate: `on(changed(What))` is called for each change of its facts, in the order of the log.
% The exchange of an agent and its rebuild is no such change.
% What is assertz(Fact), asserta(Fact) or retract(Fact). A fact that one handler adds and removes again is not a
% change. The same holds for a fact that successive handlers of an agent on another node add and remove, as they may
% be committed together. A watch that an event's handler sets or ends does so at that event's place in the log.
% The writes of handlers stand where they are committed, which for an agent that is behind is after all events that wait.
%
% ```
% on(start) :- watch(account/2).
% on(changed(assertz(account(Who, Sum)))) :- write(Who-Sum), nl.
% ```
%
% `watch(live(Goal))` watches the answers of a goal, by whatever rules they follow from the facts: `on(live(Goal, Change))`
% is called for each answer that there is, and for each that comes or goes later. Change is added(Answer) or
% removed(Answer), where Answer is Goal with its values. Changes that follow each other quickly may be told as one. The
% goal may write nothing.
%
% ```
% on(start) :- watch(live(account(_, _))).
% on(live(account(_, _), added(account(Who, Sum)))) :- write(Who-Sum), nl.
% ```
watch(PI) :-
    (   nonvar(PI), PI = live(Goal) ->
        must_be_bound(Goal, watch/1),
        host_do(watch_goal(Goal))
    ;   watch(PI, [])
    ).

%% watch(+PI, +Options) is det.
%
% As watch/1. The option `others` leaves out the agent's own changes. Errors: domain_error(watch_option, Option),
% existence_error(replicated_procedure, PI).
%
% ```
% on(start) :- watch(account/2, [others]).
% on(changed(What)) :- write(What), nl.
% ```
%
% ```
% ?- watch(nothing/0, []).
%    error(existence_error(replicated_procedure,nothing/0),watch/1).
% ```
watch(PI, Options) :-
    must_be_replicated(PI, Name, Arity),
    must_be(list, Options),
    has_option(Options, others, watch_option, watch/2, Others),
    host_do(watch(Name, Arity, Others)).

%% unwatch(+PI) is det.
%
% Ends a watch.
%
% ```
% on(start) :- watch(account/2).
% on(changed(What)) :- write(What), nl, unwatch(account/2).
% ```
unwatch(PI) :-
    (   nonvar(PI), PI = live(Goal) ->
        must_be_bound(Goal, unwatch/1),
        host_do(unwatch_goal(Goal))
    ;   must_be_pi(PI, Name, Arity),
        host_do(unwatch(Name, Arity))
    ).

must_be_replicated(PI, Name, Arity) :-
    must_be_pi(PI, Name, Arity),
    (   is_replicated(Name, Arity) -> true
    ;   throw(error(existence_error(replicated_procedure, Name/Arity), watch/1))
    ).
