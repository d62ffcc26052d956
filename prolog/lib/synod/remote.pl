%%%% Calling another agent.

%% +Agent :: ?Goal is nondet.
%
% Short for `remote(Agent, Goal, [])`. `Agent::Closure` takes up to three extra arguments, as in
% `maplist(bert::stock, [apple, pear], Ns)`.
%
% ```
% ?- bert::stock(apple, N).
%    N = 3
% ;  N = 4.
% ```
Agent::Goal :-
    remote(Agent, Goal, []).

'::'(Agent, Closure, A) :- remote_closure(Agent, Closure, [A]).
'::'(Agent, Closure, A, B) :- remote_closure(Agent, Closure, [A,B]).
'::'(Agent, Closure, A, B, C) :- remote_closure(Agent, Closure, [A,B,C]).

remote_closure(Agent, Closure, Arguments) :-
    with_arguments(Closure, Arguments, Goal),
    remote(Agent, Goal, []).

%% remote(+Agent, ?Goal, +Options) is nondet.
%
% Solves Goal with the program and facts of Agent, on that agent's node. Output appears at the caller. Goal is sent
% without expansion or module qualification. Answers are prefetched in growing chunks, but side effects wait until the
% caller backtracks to them, so a cut works as it does locally.
%
% - `timeout(Seconds)`: how long to wait for the next answer. The default is 10.
% - `chunk(N)`: fetch N answers at a time, without prefetching.
%
% ```
% ?- remote(bert, stock(pear, N), [timeout(2.5)]).
%    N = 7.
% ?- remote(nobody, stock(pear, N), []).
%    error(existence_error(agent,nobody),synod).
% ```
%
% **The call is not part of the caller's transaction.** A retried handler calls again, so wrap calls that write in
% `once_outside/2`. If Goal writes facts that the handler read, the handler conflicts with its own call, and its event
% becomes a dead letter after 5 s. Unless the program sets `batch(N)`, a handler that calls another agent runs in a
% transaction of its own: its first call may throw `resource_error(batch)`, which discards that run and restarts the
% handler alone.
%
% Errors: `existence_error(agent, Agent)`; `resource_error(call_time)` on timeout; `system_error(Why)` if the connection
% breaks; any exception of Goal.
remote(Agent, Goal, Options) :-
    must_be(atom, Agent),
    must_be_bound(Goal, remote/3),
    must_be(list, Options),
    remote_options(Options, 0, Chunk, 0, Timeout),
    host(call(Agent, Goal, Chunk, Timeout), call(Call, Answers, More)),
    (   Answers == [v] -> Values = v
    ;   variables(Goal, Vars),
        Values =.. [v|Vars]
    ),
    (   More == false -> remote_answer(Answers, Goal, Values)
    ;   setup_call_cleanup(true, remote_answers(Answers, Call, Goal, Values), host_do(call_close(Call)))
    ).

remote_options([], Chunk, Chunk, Timeout, Timeout).
remote_options([Option|Options], Chunk0, Chunk, Timeout0, Timeout) :-
    (   var(Option) -> instantiation_error(remote/3)
    ;   Option = timeout(Seconds) ->
        seconds_micros(Seconds, remote/3, Micros),
        Timeout1 is Micros // 1000,
        remote_options(Options, Chunk0, Chunk, Timeout1, Timeout)
    ;   Option = chunk(N) ->
        must_be(integer, N),
        (   N >= 1, N =< 1000 -> true
        ;   domain_error(chunk, N, remote/3)
        ),
        remote_options(Options, N, Chunk, Timeout0, Timeout)
    ;   domain_error(remote_option, Option, remote/3)
    ).

remote_answers(Answers, _, Goal, Values) :-
    remote_answer(Answers, Goal, Values).
remote_answers(_, Call, Goal, Values) :-
    host(call_more(Call), call(Call, Answers, More)),
    (   More == false -> remote_answer(Answers, Goal, Values)
    ;   remote_answers(Answers, Call, Goal, Values)
    ).

remote_answer([Answer|Answers], Goal, Values) :-
    (   Answers == [] -> remote_solution(Answer, Goal, Values)
    ;   remote_solution(Answer, Goal, Values)
    ;   remote_answer(Answers, Goal, Values)
    ).

% An answer has the values of the goal's variables, or the whole goal with its constraints. The error that ended the
% answers stands last among them.
remote_solution(Answer, Goal, Values) :-
    (   Answer = '@error'(Error) -> throw(Error)
    ;   Answer = answer(Goal0, Residuals) ->
        Goal = Goal0,
        maplist(post_residual, Residuals)
    ;   Values = Answer
    ).

%%%% Calling several agents.

%% remote_all(+Agents, ?Goal, -Answers).
%
% Solves Goal in several agents in parallel. Agents is a list of names, or the name of an `agent(each)` for all its
% instances. Answers has one `Agent-Solutions` pair per agent, in order, or `Agent-partial(Solutions, Error)` if the
% agent throws, is unreachable or times out. `remote_all/4` takes `[timeout(Seconds)]` for the whole call; the default
% is 10.
%
% ```
% ?- remote_all([ann, bert], stock(apple, N), As).
%    As = [ann-[stock(apple,3),stock(apple,4)],bert-partial([],resource_error(call_time))].
% ```
remote_all(Agents, Goal, Answers) :-
    remote_all(Agents, Goal, Answers, []).

remote_all(Agents, Goal, Answers, Options) :-
    must_be_bound(Goal, remote_all/3),
    ask_all(Agents, Goal, all, Options, Names, Results),
    all_answers(Names, Results, Answers).

%% first_answer(+Agents, ?Goal) is semidet.
%
% As `remote_all/3`, but takes the first answer of any agent and stops the others. Without an answer, it throws one
% agent's error, or fails if there was no error. `first_answer/3` takes `[timeout(Seconds)]`; the default is 10.
first_answer(Agents, Goal) :-
    first_answer(Agents, Goal, []).

first_answer(Agents, Goal, Options) :-
    must_be_bound(Goal, first_answer/2),
    ask_all(Agents, Goal, first, Options, _, Results),
    (   member(r([Answer|_], _), Results) -> remote_solution(Answer, Goal, v)
    ;   member(r(_, End), Results), End \== end -> arg(1, End, Error), throw(Error)
    ).

%% remote_maplist(+Agents, +Closure, ?Xs, ?Ys) is semidet.
%
% Like `maplist/3` (without Ys, `maplist/2`), with the calls spread over Agents in parallel. Each call gives its first
% answer. If an agent is unreachable, another agent takes its calls. Fails or throws if any call does.
%
% ```
% ?- remote_maplist(worker, square, [1,2,3], Ys).
%    Ys = [1,4,9].
% ```
remote_maplist(Agents, Closure, Xs) :-
    must_be(list, Xs),
    mapped(Xs, Closure, Goals),
    solve_all(Agents, Goals).

remote_maplist(Agents, Closure, Xs, Ys) :-
    must_be(list, Xs),
    mapped(Xs, Ys, Closure, Goals),
    solve_all(Agents, Goals).

mapped([], _, []).
mapped([X|Xs], Closure, [Goal|Goals]) :-
    with_arguments(Closure, [X], Goal),
    mapped(Xs, Closure, Goals).

mapped([], [], _, []).
mapped([X|Xs], [Y|Ys], Closure, [Goal|Goals]) :-
    with_arguments(Closure, [X,Y], Goal),
    mapped(Xs, Ys, Closure, Goals).

with_arguments(Closure, More, Goal) :-
    must_be_bound(Closure, remote_maplist/3),
    (   callable(Closure) -> true
    ;   type_error(callable, Closure, remote_maplist/3)
    ),
    Closure =.. [Name|Arguments0],
    append(Arguments0, More, Arguments),
    Goal =.. [Name|Arguments].

solve_all(Agents, Goals) :-
    agent_names(Agents, Names),
    solve_rounds(Goals, Names, Names).

% What an agent could not solve is for the next one, until each had its turn.
solve_rounds([], _, _).
solve_rounds([Goal|Goals], Names, Rounds) :-
    spread([Goal|Goals], Names, Names, Calls),
    host(call_all(Calls, one, 0), Results),
    settled(Results, [Goal|Goals], Lost, Error),
    (   Lost == [] -> true
    ;   Rounds = [_|Rounds1], Rounds1 \== [] ->
        Names = [First|Others],
        append(Others, [First], Names1),
        solve_rounds(Lost, Names1, Rounds1)
    ;   throw(Error)
    ).

spread([], _, _, []).
spread([Goal|Goals], Names0, All, [c(Name, Goal)|Calls]) :-
    (   Names0 = [Name|Names] -> true
    ;   All = [Name|Names]
    ),
    spread(Goals, Names, All, Calls).

settled([], [], [], _).
settled([r(Answers, End)|Results], [Goal|Goals], Lost, Error) :-
    (   Answers = [Answer|_] -> remote_solution(Answer, Goal, v), Lost = Lost1
    ;   End = threw(Ball) -> throw(Ball)
    ;   End = lost(Error0) ->
        Lost = [Goal|Lost1],
        ( var(Error) -> Error = Error0 ; true )
    ),
    settled(Results, Goals, Lost1, Error).

agent_names(Agents, Names) :-
    (   atom(Agents), Agents \== [] ->
        host(about(instances(Agents)), Names0),
        (   Names0 == [] -> throw(error(existence_error(agent, Agents), synod))
        ;   Names = Names0
        )
    ;   must_be(list, Agents),
        (   Agents == [] -> domain_error(non_empty_list, Agents, remote_all/3)
        ;   maplist(must_be(atom), Agents)
        ),
        Names = Agents
    ).

ask_all(Agents, Goal, Wanted, Options, Names, Results) :-
    agent_names(Agents, Names),
    must_be(list, Options),
    time_option(Options, remote_option, remote_all/4, 0, Timeout),
    same_goal(Names, Goal, Calls),
    host(call_all(Calls, Wanted, Timeout), Results).

same_goal([], _, []).
same_goal([Name|Names], Goal, [c(Name, Goal)|Calls]) :-
    same_goal(Names, Goal, Calls).

% time_option(+Options, +Domain, +Context, +Default, -Milliseconds)
time_option([], _, _, Timeout, Timeout).
time_option([Option|Options], Domain, Context, _, Timeout) :-
    (   var(Option) -> instantiation_error(Context)
    ;   Option = timeout(Seconds) -> seconds_micros(Seconds, Context, Micros)
    ;   domain_error(Domain, Option, Context)
    ),
    Millis is max(1, Micros // 1000),
    time_option(Options, Domain, Context, Millis, Timeout).

all_answers([], [], []).
all_answers([Name|Names], [r(Answers0, End)|Results], [Name-Answers|Pairs]) :-
    solutions(Answers0, Solutions),
    (   End == end -> Answers = Solutions
    ;   arg(1, End, Error),
        Answers = partial(Solutions, Error)
    ),
    all_answers(Names, Results, Pairs).

solutions([], []).
solutions([Answer|Answers], [Goal|Goals]) :-
    remote_solution(Answer, Goal, v),
    solutions(Answers, Goals).
