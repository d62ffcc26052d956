%%%% Timers and watches.

%% after(+Seconds, +Term) is det.
%
% Triggers `on(timer(Term))` once, Seconds after the commit. Timers are lost at a restart; use `schedule_event/2` for
% durable deadlines.
%
% ```
% on(start) :- after(0.05, tick).
% on(timer(tick)) :- write(tick), nl.
% ```
%
% - Each call sets a new timer. A due timer is dropped if an equal Term is still waiting to be handled.
% - Events committed before a timer is due are handled first, and can cancel it. So timers wait for a quorum, unless the
%   program handles no events or datagrams and watches no predicate.
% - Only handlers can set timers, watches and subscriptions. Queries and other goals get a `permission_error`.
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
% Triggers `on(timer(Term))` every Seconds seconds. Replaces any periodic timer with an equal Term.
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
% Watches a replicated predicate. Each change triggers `on(changed(What))` in log order, where What is `assertz(Fact)`,
% `asserta(Fact)` or `retract(Fact)`.
%
% ```
% on(start) :- watch(account/2).
% on(changed(assertz(account(Who, Sum)))) :- write(Who-Sum), nl.
% ```
%
% - A fact added and removed within one commit is not reported, and a commit can span several handlers. A rebuild swap
%   is not reported either.
% - A watch that an event's handler sets or ends takes effect at that event's position in the log. A handler's writes
%   are reported at the position of their commit, so after all events that were already waiting.
%
% `watch(live(Goal))` watches the answers of a read-only goal. `on(live(Goal, Change))` receives `added(Answer)` for
% each existing or new answer, and `removed(Answer)` when one disappears. Answer is Goal with its bindings. Rapid
% changes may be merged.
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
% As `watch/1`. The option `others` omits the agent's own changes.
%
% ```
% on(start) :- watch(account/2, [others]).
% on(changed(What)) :- write(What), nl.
% ```
%
% Errors: `domain_error(watch_option, Option)`, and if PI is not replicated:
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
