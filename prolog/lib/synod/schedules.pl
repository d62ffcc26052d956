%%%% Event time and schedules.

%% event_time(-Time) is det.
%
% Time is when the current trigger was committed, as a float of seconds since 1970. Use it instead of the clock: it
% stays the same across retries, failovers, replays and rebuilds.
%
% ```
% ?- \+ \+ ( event_time(Time), float(Time) ).
%    true.
% ```
%
% Triggers outside the log (`start`, timers, messages) get their delivery time, also in a replay. So do dead letters
% written while the space had 0.2.0 members. A query or client transaction gets the
% [space's time](../concepts/spaces.md#time) as of its first call of `event_time/1`.
event_time(Time) :- host(event_time, Time).

%% :- schedule(+When, +Term).
%
% Declares [recurring work](../guides/services.md#recurring-work): `:- schedule(cron("0 2 * * *"), report).` When is
% `every(Seconds)`, `cron(Pattern)` or `cron(Pattern, Zone)`, and Term is ground, as for `schedule_event/2`. The space's
% schedules follow the declarations of the agent's program through deployments, rollbacks and reloads. An unchanged
% schedule keeps its next time.
%
% A program can declare at most 256 schedules of 1,024 bytes each, and no two with the same Term. In a program that has
% a `schedule/2` of its own, the directive calls that predicate.

declare_schedule(When, Term) :- host_do(declare_schedule(When, Term)).

%% schedule_event(+When, +Term) is det.
%
% Schedules the ground Term as an event from `schedule`, if the transaction commits. The schedule belongs to the space:
% it survives restarts, failovers and the agent's removal, and is included in backups. `synod pending` lists and cancels
% schedules.
%
% | When | fires |
% |---|---|
% | `after(Seconds)` | Seconds after `event_time/1` |
% | `at(Time)` | at seconds since 1970, or a text such as `"2030-01-31T09:00:00+01:00"`; immediately if that is past |
% | `every(Seconds)` | at each multiple of Seconds after `event_time/1` |
% | `cron(Pattern, Zone)` | as in a crontab: `cron("0 2 * * *", "Europe/Berlin")`; `cron(Pattern)` uses UTC |
%
% ```
% ?- schedule_event(after(3600), expired(17)).
%    true.
% ?- schedule_event(after(3600), expired(_)).
%    error(instantiation_error,schedule_event/2).
% ```
%
% - A Pattern has five fields: minute, hour, day, month and weekday. With six, the **first** field gives the seconds, so
%   `"0 9 * * * *"` fires hourly. Synod warns of six fields when it loads the program, or in the agent's log and in
%   `synod test` if the pattern is computed.
% - An agent has one schedule for each Term, so a new one moves it. Repeating the same `every` or `cron` is idempotent.
% - The schedules of other agents stay. Every agent gets the events of all of them, as it gets a broadcast, so use a Term
%   of your own for work of your own. Schedules of one Term with the same rule or time give one event.
% - A schedule stays when a new version no longer sets it, so declare a program's recurring work with `:- schedule/2`.
% - After downtime of the space, overdue events fire in time order. Missed occurrences of a recurring schedule become
%   **one** event. If only the agent is stopped, each occurrence is logged and handled later.
% - A time that daylight saving skips fires at the end of the gap, and a time that occurs twice fires only the first
%   time. Patterns with `*` in the minute or hour keep firing by the local clock through both changes, as in cron(8).
% - Only scheduled events have `schedule` as their From. Clients cannot use that name, and the events of an agent with
%   that name come from `'agent:schedule'`.
% - A rebuild handles past scheduled events. The schedules that it sets take effect only when it is swapped in.
schedule_event(When, Term) :- host_do(schedule_event(When, Term)).

%% cancel_event(+Term) is det.
%
% Cancels this agent's schedule for the ground Term, if the transaction commits. Those of other agents stay. An event that is
% already in the log is still handled, also when a schedule is replaced. So a deadline's handler should check that the
% deadline still applies.
%
% ```
% ?- cancel_event(expired(17)).
%    true.
% ```
cancel_event(Term) :- host_do(cancel_event(Term)).

%% cancel_event(+Term, +Agent) is det.
%
% As `cancel_event/1`, for the schedule that Agent has set.
%
% ```
% ?- cancel_event(expired(17), orders).
%    true.
% ```
cancel_event(Term, Agent) :- host_do(cancel_event(Term, Agent)).
