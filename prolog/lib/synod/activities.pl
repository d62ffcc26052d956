%%%% Activities.

%% start_activity(+Key, +Work, +Options) is det.
%
% Has Work done beside the handlers, if the running transaction commits. The node that runs the agent does it, and after a
% failover the next one. The result enters the log exactly once, and this agent alone gets it, as
% `on(activity(Key, ok(Value)))` or `on(activity(Key, error(Why)))`. Replays and rebuilds use these results, and call nobody.
%
% | Work | Value | is tried again after |
% |---|---|---|
% | `http(Url, HttpOptions)`, as for `http_request/3` | `response(Status, Headers, Body)` with a status of 2xx | a timeout, an error of the network, a host or secret that is not granted, and the statuses 408, 425, 429 and 5xx |
% | a goal of the program; it reaches only agents of its space | the goal with its first answer | a timeout, an exception, and the end of its engine |
%
% Why is that of the last attempt: `response(Status, Headers, Body)`, `timeout`, an error or other term that was thrown, or
% `failed` for a goal without an answer. It is `cancelled` after `synod pending --cancel`, and `too_large` for a result that
% is beyond the limits of terms.
%
% | Option | default | |
% |---|---|---|
% | `timeout(Seconds)` | 30 | for each attempt. A goal runs like a query, so `synod run --max-time` limits it, too |
% | `retries(N)` | 10 | attempts after the first, or `inf` |
% | `backoff(First, Max)` | 1, 60 | the pause in seconds, which doubles up to Max. Jitter takes up to half of it off. A longer `Retry-After` wins, up to a day |
% | `concurrency(N)` | 100; for goals 8 | how many run at a time of those whose keys have the same name and arity, such as `charge(_)`. Atoms, numbers and strings count together |
%
% **Attempts are at least once**: one that has timed out may have had its effect, and one whose node has died is repeated even with
% `retries(0)`. All attempts of an HTTP activity carry the same `Idempotency-Key`, by which the server can tell.
% The writes of a goal commit one by one, as those of a query do, and outlast a failed attempt: write in the handler of the result, or in
% `transaction/1`. An error that no clause matches counts as a handler that has failed.
%
% Key is a ground term, and an agent has one activity for each. While that is pending, the same call again changes nothing, and
% one with other Work or Options cancels it first. If Key names a [subject](../guides/erasure.md), Work and the result are sealed whole.
%
% ```
% ?- start_activity(charge(17), http("https://pay.example/charges", [json(object([cents=250]))]), [timeout(5)]).
%    true.
% ?- start_activity(sum, true, [retry(3)]).
%    error(domain_error(activity_option,retry(3)),start_activity/3).
% ```
start_activity(Key, Work, Options) :- host_do(start_activity(Key, Work, Options)).

%% cancel_activity(+Key) is det.
%
% Ends the activity with this Key, if there is one and the running transaction commits. An attempt that runs is broken off, and
% may have had its effect. No result follows that commit; one that is in the log before it is still handled.
%
% ```
% ?- cancel_activity(charge(17)).
%    true.
% ```
cancel_activity(Key) :- host_do(cancel_activity(Key)).
