:- module(synod_rpc,
          [ synod_rpc/4,        % +Agent, +Name, +Inputs, -Answers
            synod_rpc/5,        % +Agent, +Name, +Inputs, -Answers, +Options
            synod_wait_rpc/4,   % +Agent, +Name, +Inputs, -Answers
            synod_wait_rpc/5,   % +Agent, +Name, +Inputs, -Answers, +Options
            rpc_path/3          % +Agent, +Name, -Path
          ]).
:- use_module(library(crypto)).
:- use_module(library(error)).
:- use_module(library(lists)).
:- use_module(library(option)).
:- use_module(library(uri)).
:- use_module(client).

/** <module> Calls of typed exports, whose keys keep writes from being done twice
*/

%!  synod_rpc(+Agent, +Name, +Inputs:dict, -Answers:list(dict)) is det.
%!  synod_rpc(+Agent, +Name, +Inputs:dict, -Answers:list(dict), +Options) is det.
%
%   Calls a typed export. Values are those of library(http/json), with dicts and strings. Options:
%
%     - key(+Text)
%       A write happens once for its key. Default is a new one.
%     - index(-Index)
%     - node(+Alias)
%     - timeout(+Seconds)
%       As for synod_broadcast/2.
%
%   @throws error(synod(unknown, Message), Details) if it may have happened or not. Send it again with
%   key(Details.key).

synod_rpc(Agent, Name, Inputs, Answers) :- synod_rpc(Agent, Name, Inputs, Answers, []).
synod_rpc(Agent, Name, Inputs, Answers, Options) :-
    must_be(dict, Inputs),
    rpc_path(Agent, Name, Path),
    key(Options, Key),
    connection(Options, connection(URLs, Bearer, Own)),
    Connection = connection(URLs, Bearer, [key(Key)|Own]),
    deadline(Connection, End),
    send(fetch(Connection, post, Path, Inputs), Connection-Path, Key, End, Answer),
    ( option(index(Index), Options) -> Index = Answer.index ; true ),
    Answers = Answer.answers.

%!  synod_wait_rpc(+Agent, +Name, +Inputs:dict, -Answers:list(dict)) is det.
%!  synod_wait_rpc(+Agent, +Name, +Inputs:dict, -Answers:list(dict), +Options) is det.
%
%   Calls a typed export, and waits for its `result`, or for the first answers of a read. Options are
%   those of synod_rpc/5, and:
%
%     - wait(+Seconds)
%       Default is `infinite`.
%     - started(-Answer)
%       The answer of the call whose result Answers are, or `null`.
%
%   @throws error(synod(pending, Message), Details) when the time is up. Details.pending has the `name`
%   and the `inputs` with which to wait again. Any error has Details.started if the call has committed.

synod_wait_rpc(Agent, Name, Inputs, Answers) :- synod_wait_rpc(Agent, Name, Inputs, Answers, []).
synod_wait_rpc(Agent, Name, Inputs, Answers, Options) :-
    must_be(dict, Inputs),
    key(Options, Key),
    connection(Options, Connection),
    option(wait(Seconds), Options, infinite),
    ( Seconds == infinite -> End = infinite ; get_time(Now), End is Now + Seconds ),
    Ask = ask(Connection, Agent, Key, End),
    call(Ask, Name, Inputs, First),
    findall(Pair, known(First, Pair), Known),
    catch(( last_answer(First, Ask, End, 0.02, Last), result(Last, Found) ),
          error(synod(Code, Message), Details0),
          ( put_dict(Known, Details0, Details), throw(error(synod(Code, Message), Details)) )),
    ( option(index(Index), Options) -> Index = Last.index ; true ),
    ( option(started(Started), Options) -> option(started(Started), Known, null) ; true ),
    Answers = Found.

known(First, pending(Pending)) :- get_dict(pending, First, Pending).
known(First, started(Started)) :-
    ( get_dict(pending, First, _) ; get_dict(result, First, _) ),
    get_dict(answers, First, [Started]).

% For how many seconds one request waits for a result. Proxies end those that are silent for long.
max_wait(20).

seconds_to_wait(infinite, Seconds) :- !, max_wait(Seconds).
seconds_to_wait(End, Seconds) :- max_wait(Max), get_time(Now), Seconds is ceiling(max(0, min(Max, End - Now))).

ask(connection(URLs, Bearer, Own), Agent, Key, End, Name, Inputs, Answer) :-
    rpc_path(Agent, Name, Path),
    seconds_to_wait(End, Seconds),
    deadline(connection(URLs, Bearer, Own), Deadline0),
    ( Deadline0 =:= inf -> Deadline = Deadline0 ; Deadline is Deadline0 + Seconds ),
    Connection = connection(URLs, Bearer, [key(Key)|Own]),
    send(fetch_waiting(Connection, End, Path, Inputs), Connection-Path, Key, Deadline, Answer).

fetch_waiting(connection(URLs, Bearer, Own), End, Path, Inputs, Answer) :-
    seconds_to_wait(End, Left),
    fetch(connection(URLs, Bearer, [prefer_wait(Left)|Own]), post, Path, Inputs, Answer).

last_answer(Answer, Ask, End, Pause, Last) :-
    get_dict(pending, Answer, Pending), !,
    _{name:Name, inputs:Inputs} :< Pending,
    (   seconds_to_wait(End, 0)
    ->  format(string(Why), "~w has no answer yet: wait again", [Name]),
        throw(error(synod(pending, Why), _{}))
    ;   true
    ),
    get_time(Asked),
    (   catch(call(Ask, Name, Inputs, Next), Error, ( \+ is_passing(Error), throw(Error) )),
        get_dict(answers, Next, [_|_])
    ->  Last = Next
    ;   % A node that stops, or has too many waiters, answers at once.
        get_time(Now), Rest is Asked + Pause - Now, sleep(Rest),
        Longer is min(1, Pause * 2),
        last_answer(Answer, Ask, End, Longer, Last)
    ).
last_answer(Answer, _, _, _, Answer).

result(Answer, Answers) :-
    ( get_dict(result, Answer, Result) -> true ; Result = Answer ),
    ( get_dict(error, Result, Error) -> api_error(Error) ; get_dict(answers, Result, Answers) ).

rpc_path(Agent, Name, Path) :-
    uri_encoded(segment, Agent, First),
    uri_encoded(segment, Name, Second),
    atomic_list_concat(['/v1/rpc', First, Second], /, Path).

key(Options, Key) :-
    option(key(Key), Options), !,
    atom_codes(Key, Codes),
    (   Codes \== [], forall(member(Code, Codes), between(32, 126, Code)) -> true
    ;   domain_error(printable_ascii, Key)
    ).
% Those of library(random) would repeat in programs that set a seed.
key(_, Key) :- crypto_n_random_bytes(16, Bytes), hex_bytes(Key, Bytes).

% Callers send a call again whose outcome was reported as unknown.
:- dynamic unknown_key/1.

send(Fetch, Route, Key, End, Answer) :-
    atom_string(Known, Key),
    ( retract(unknown_key(Known)) -> Doubt = in_doubt ; Doubt = sure ),
    send(Fetch, Route, Key, Doubt, End, 0.02, Answer).

send(Fetch, Route, Key, Doubt0, End, Pause, Answer) :-
    Error = error(synod(Code, Message), _),
    catch(attempt(Doubt0, Fetch, Route, Answer), Error, true),
    (   var(Code)
    ->  true
    ;   ( is_passing(Error), \+ is_unbegun(Error) -> Doubt = in_doubt ; Doubt = Doubt0 ),
        (   is_passing(Error), pause(End, Pause, Next)
        ->  send(Fetch, Route, Key, Doubt, End, Next, Answer)
        ;   ( Doubt == sure ; is_verdict(Code) )
        ->  throw(Error)
        ;   format(string(Why), "the outcome for the key ~w is unknown: ~w", [Key, Message]),
            atom_string(Known, Key),
            assertz(unknown_key(Known)),
            throw(error(synod(unknown, Why), _{key:Key}))
        )
    ).

% After a no, an earlier copy that may be on its way is aborted.
attempt(sure, Fetch, _, Answer) :-
    call(Fetch, Answer).
attempt(in_doubt, Fetch, Connection-Path, Answer) :-
    Error = error(synod(Code, _), _),
    catch(call(Fetch, First), Error, ( is_verdict(Code) -> true ; throw(Error) )),
    (   var(Code), ( get_dict(answers, First, [_|_]) ; get_dict(pending, First, _) )
    ->  Answer = First
    ;   atom_concat(Path, '/abort', Abort),
        fetch(Connection, post, Abort, _{}, Final),
        get_dict(outcome, Final, "committed")
    ->  call(Fetch, Answer)
    ;   var(Code)
    ->  Answer = First
    ;   throw(Error)
    ).

% It settles a call, whatever has become of earlier attempts.
is_verdict(Code) :- memberchk(Code, [refused, threw, exists, bad_request]).
