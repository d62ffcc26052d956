%%%% Time in the log.

%% event_time(-Time) is det.
%
% Time is when the trigger of the running handler was committed, as a float of seconds since 1970. It is the same when the
% handler runs again: after a conflict, on another node, as a dead letter, in a replay and in a rebuild. So use it in the
% place of a clock.
%
% A trigger that is not in the log, such as `start`, a timer or a message, has the time at which it is handed to the
% engine; a replay gets that, too. So has a letter that was written while the space had members of version 0.2. In a query or a
% transaction from outside, Time is the space's at its first call.
%
% ```
% ?- \+ \+ ( event_time(Time), float(Time) ).
%    true.
% ```
event_time(Time) :- host(event_time, Time).

%% schedule_event(+When, +Term) is det.
%
% Has the ground Term broadcast later, if the running transaction commits. It is then an ordinary event, from `schedule`:
% every agent of the space gets it, in order and exactly once. The space keeps the schedule, so it outlasts restarts,
% failovers and the agent itself, and is part of backups. `synod pending` lists and cancels schedules.
%
% | When | the event comes |
% |---|---|
% | `after(Seconds)` | so long after `event_time/1` |
% | `at(Time)` | at a time in seconds since 1970, or such as `"2030-01-31T09:00:00+01:00"`; at once if that has passed |
% | `every(Seconds)` | at each multiple of Seconds after `event_time/1` |
% | `cron(Pattern, Zone)` | as in a crontab: `cron("0 2 * * *", "Europe/Berlin")`. `cron(Pattern)` is for UTC |
%
% - A space has one schedule for each Term: a new one replaces it. Only the same `every` or `cron` changes nothing, so
%   `on(start)` can state it at each start.
% - What became due while the space was down comes when it is back, in the order of the times. The missed occurrences of a
%   schedule that repeats are **one** event. An agent that is stopped misses none, since they are in the log.
% - A time of day that daylight saving skips comes at the end of the gap. One that occurs twice comes the first time.
%   A pattern with `*` in its minute or hour goes on through both, as in cron(8).
% - Whoever may write can broadcast the same Term, under any name.
% - A rebuild handles the events that were scheduled before, and changes no schedule.
%
% ```
% ?- schedule_event(after(3600), expired(17)).
%    true.
% ?- schedule_event(after(3600), expired(_)).
%    error(instantiation_error,schedule_event/2).
% ```
schedule_event(When, Term) :- host_do(schedule_event(When, Term)).

%% cancel_event(+Term) is det.
%
% Removes the schedule of the ground Term, if there is one and the running transaction commits. The order of the log decides
% a race: no event follows that commit, and one that is in the log before it is still handled. The same holds when a schedule
% is replaced. This happens whenever an agent is behind, so have the handler of a deadline check by the facts that it still applies.
%
% ```
% ?- cancel_event(expired(17)).
%    true.
% ```
cancel_event(Term) :- host_do(cancel_event(Term)).
