%%%% Activities.

%% start_activity(+Key, +Work, +Options) is det.
%
% Runs Work in the background on the agent's node, with retries, if the transaction commits. It continues after a
% failover. Only this agent receives the result, exactly once, as `on(activity(Key, ok(Value)))` or
% `on(activity(Key, error(Why)))`. Replays and rebuilds use the logged results.
%
% ```
% ?- start_activity(charge(17), http("https://pay.example/charges", [json(object([cents=250]))]), [timeout(5)]).
%    true.
% ?- start_activity(sum, true, [retry(3)]).
%    error(domain_error(activity_option,retry(3)),start_activity/3).
% ```
%
% | Work | Value | retried after |
% |---|---|---|
% | `http(Url, HttpOptions)`, as for `http_request/3` | `response(Status, Headers, Body)` with status 2xx | a timeout, a network error, a host or secret that is not granted, status 408, 425, 429 or 5xx, or 403 or 409 with `Retry-After`. `Stripe-Should-Retry` overrides the status |
% | a goal, which can call only agents of its space | the goal with its first answer | a timeout, an exception or an engine crash |
%
% Why comes from the last attempt: `response(Status, Headers, Body)`, `timeout`, the thrown term, or `failed`. It is
% `cancelled` after `synod pending --cancel`, and `too_large` for an oversized result. An `error(Why)` that matches no
% clause of `on/1` becomes a [dead letter](#dead-letters).
%
% | option | default | meaning |
% |---|---|---|
% | `timeout(Seconds)` | 30, or a longer one in HttpOptions | per attempt; `--max-time` also limits a goal |
% | `retries(N)` | 10 | attempts after the first, or `inf` |
% | `backoff(First, Max)` | 1, 60 | delay in seconds, doubling up to Max; jitter subtracts up to half. A longer `Retry-After` wins, up to a day |
% | `concurrency(N)` | 100; goals 8 | how many activities run at once among those whose keys have the same name and arity; keys that are atoms, numbers or strings all count together |
% | `rate(N)` | none | attempts a second, evenly spaced; 0.5 is one in 2 s. On a node, requests with the same host and N share the rate. Goals share it if their keys have the same name and arity |
% | `retry_on(Statuses)` | see above | the HTTP statuses to retry, such as `[409, 429, 503]` |
% | `commit(When)` | `result` | with `result`, a goal is one transaction, which commits with its result. With `each`, its writes commit one by one, and stay if the attempt fails. Use `each` for a goal that writes too much for one transaction |
% | `replace(true)` | `false` | cancels other Work under this Key, as `cancel_activity/1` does. Use it where only the newest counts |
%
% - **Work runs at least once, so make it idempotent.** A timed-out attempt may have taken effect, and a node crash
%   repeats the attempt even with `retries(0)`. All attempts of an HTTP activity send the same `Idempotency-Key`.
% - After a conflict, a goal runs again without repeating its calls to other agents and systems: it gets their earlier
%   replies, of which 4,096 are kept. If it would now send another HTTP request in place of one with an effect, such as a
%   POST, the attempt fails. Without `commit(each)`, it can call `linearizable/1` only before its first write.
% - Key is ground, and belongs to the agent. Starting pending Work under its Key again does nothing, even with other
%   Options. Different Work waits until the earlier activities with that Key have ended, and gets a result of its own.
% - An activity stays pending until its result is handled, and the result's handler can start it again. It also stays
%   pending while an `ok` result is a dead letter.
% - After a 429, the node pauses all requests to that host for the `Retry-After`, up to a minute. If two different
%   requests get a 429 within 5 s, it also lowers the rate of requests until the host accepts them.
% - After an attempt without a response, a restart or a failover, a 409 may mean that the server is still working on the
%   earlier attempt. The request is then repeated for two minutes, within its `retries`, unless it has `retry_on` or the
%   response has `Stripe-Should-Retry: false`. If the server also uses 409 for errors of its own, tell them apart by the
%   body in your handler.
% - Work and the result are encrypted if the call has a [secret input](../concepts/recording.md#secrets), or if Key or the
%   run is about a [subject](../guides/erasure.md). `synod pending` then shows only the kind of the last error.
start_activity(Key, Work, Options) :- host_do(start_activity(Key, Work, Options)).

%% cancel_activity(+Key) is det.
%
% Cancels all activities with this Key, if the transaction commits. A running attempt is aborted, but may have taken
% effect. A result that is already in the log is still handled.
%
% ```
% ?- cancel_activity(charge(17)).
%    true.
% ```
cancel_activity(Key) :- host_do(cancel_activity(Key)).
