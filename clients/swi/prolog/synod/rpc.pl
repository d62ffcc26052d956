:- module(synod_rpc,
          [ synod_rpc/4,        % +Agent, +Name, +Inputs, -Answers
            synod_rpc/5,        % +Agent, +Name, +Inputs, -Answers, +Options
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
    send(fetch(Connection, post, Path, Inputs, Answer), Key, sure, End, 0.02),
    ( option(index(Index), Options) -> Index = Answer.index ; true ),
    Answers = Answer.answers.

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

send(Fetch, Key, Doubt0, End, Pause) :-
    Error = error(synod(Code, Message), _),
    catch(Fetch, Error, true),
    (   var(Code)
    ->  true
    ;   ( is_passing(Error), \+ is_unbegun(Error) -> Doubt = in_doubt ; Doubt = Doubt0 ),
        (   is_passing(Error), pause(End, Pause, Next)
        ->  send(Fetch, Key, Doubt, End, Next)
        ;   ( Doubt == sure ; is_verdict(Code) )
        ->  throw(Error)
        ;   format(string(Why), "the outcome for the key ~w is unknown: ~w", [Key, Message]),
            throw(error(synod(unknown, Why), _{key:Key}))
        )
    ).

% It settles a call, whatever has become of earlier attempts.
is_verdict(Code) :- memberchk(Code, [refused, threw, exists, bad_request]).
