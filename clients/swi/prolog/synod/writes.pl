:- module(synod_writes,
          [ synod_broadcast/1,          % +Term
            synod_broadcast/2,          % +Term, +Options
            synod_transaction/1,        % +Goal
            synod_transaction/2,        % +Goal, +Options
            synod_number/2,             % -Number, +Options
            synod_outcome/2,            % +Number, -Outcome
            synod_outcome/3             % +Number, -Outcome, +Options
          ]).
:- use_module(library(error)).
:- use_module(library(lists)).
:- use_module(library(option)).
:- use_module(client).
:- use_module(identity).
:- use_module(nodes).
:- use_module(terms).

/** <module> Writes that happen once, however often they are sent

Each has a number in a session of its space. After a broken connection it is sent again under the
same number, and the node answers with the outcome if it has been committed before. A session
numbers one write at a time, so threads that write at once have one each.
*/

:- dynamic free/5.              % URLs, Identity, Space, Session, Last: a session that no write uses

%!  synod_broadcast(+Term) is det.
%!  synod_broadcast(+Term, +Options) is det.
%
%   Appends an event to a space, once. Options:
%
%     - index(-Index)
%       Where it was committed. Reads with min_index(Index) wait for it.
%     - reply(-Term)
%       Wait for the handler. Term is its reply, or `true` if it has succeeded without one.
%     - wait(+Seconds)
%       Wait for the handler, this long at most. The default with reply(Term) is 30.
%     - agent(+Name)
%       Wait only for the handler of this agent.
%     - space(+Name)
%     - once(+Number)
%       Write under a number of synod_number/2, to send it again after a restart.
%     - node(+Alias)
%     - timeout(+Seconds)
%       As for synod_connect/3.
%
%   @throws error(synod(unknown, Message), Details) if it may have happened or not. Details.id is
%   for synod_outcome/2.
%   @throws error(synod(event, Message), Details) if it was waited for, and no handler is known to have
%   committed. Details has `status` and `index`, and as `term` the reason of a refusal.

synod_broadcast(Term) :- synod_broadcast(Term, []).
synod_broadcast(Term, Options) :-
    must_be(nonvar, Term),
    term_text(Term, Text, Names),
    ( Names == [] -> true ; instantiation_error(Term) ),
    connection(Options, Connection),
    (   option(space(Space), Options) -> true
    ;   option(once(_), Options) -> true        % the node finds the write, whatever its default is by now
    ;   default_space(Connection, Space)
    ),
    (   ( option(reply(_), Options) ; option(wait(_), Options) )
    ->  waiting(Options, Connection, Patient, Wait),
        write_once(Patient, '/v1/broadcast', _{term:Text, wait:Wait}, Space, Options, Answer),
        reply_in(Answer, Reply),
        ( option(reply(Wanted), Options) -> Wanted = Reply ; true )
    ;   write_once(Connection, '/v1/broadcast', _{term:Text}, Space, Options, Answer)
    ),
    index(Answer, Options).

% The connection has to outlast the wait.
waiting(Options, connection(URL, Bearer, Own0), connection(URL, Bearer, Own), Wait) :-
    option(wait(Seconds), Options, 30),
    must_be(number, Seconds),
    Milliseconds is ceiling(Seconds * 1000),
    body([timeout_ms-Milliseconds], [agent], Options, Wait),
    option(timeout(Timeout0), Own0, 60),
    ( Timeout0 == infinite -> Timeout = infinite ; Timeout is Timeout0 + Seconds ),
    merge_options([timeout(Timeout)], Own0, Own).

reply_in(Answer, Term) :-
    (   get_dict(reply, Answer, Reply) -> true
    ;   Reply = _{status:"unknown", text:"the event is committed, and its reply got lost"}
    ),
    _{status:Status, text:Text} :< Reply,
    ( get_dict(value, Reply, _) -> read_text(Text, Term) ; Term = true ),
    (   memberchk(Status, ["replied", "handled"]) -> true
    ;   format(string(Message), "~w: ~w", [Status, Text]),
        throw(error(synod(event, Message), Reply.put(_{index:Answer.index, term:Term})))
    ).

%!  synod_transaction(+Goal) is semidet.
%!  synod_transaction(+Goal, +Options) is semidet.
%
%   Runs a goal once with an agent's program, as one transaction: all that it writes happens, or
%   nothing if it fails or throws. Options are those of synod_broadcast/2 that do not wait, and agent(+Name) and
%   min_index(+Index) as for synod_query/2.
%
%   @throws error(synod(answer_lost, Message), _) if it has happened, the connection broke before
%   the values of its variables arrived, and the space has not kept them.

synod_transaction(Goal) :- synod_transaction(Goal, []).
synod_transaction(Goal, Options) :-
    must_be(callable, Goal),
    term_text(Goal, Text, Names),
    connection(Options, Connection),
    ( option(space(Space), Options) -> true ; agent_space(Connection, Options, Space) ),
    body([goal-Text], [agent, min_index], Options, Body),
    write_once(Connection, '/v1/transact', Body, Space, Options, Answer),
    warn_of(Answer, told([])),
    Answer.succeeded == true,
    index(Answer, Options),
    (   Answer.answers = [First|_]
    ->  ( get_dict(output, Answer, Output) -> write(Output) ; true ),
        bind_answer(First, Names)
    ;   Names == []
    ->  true
    ;   format(string(Message), "it was committed at ~w, but its answer got lost", [Answer.index]),
        throw(error(synod(answer_lost, Message), Answer))
    ).

index(Answer, Options) :- ( option(index(Index), Options) -> Index = Answer.index ; true ).

%!  synod_number(-Number, +Options) is det.
%
%   A number for the option once(Number) of one write. Who keeps it, in a file for example, can send
%   the write again after a restart, and it happens once. Options: space(+Name), agent(+Name) for a
%   transaction, node(+Alias).

synod_number(Number, Options) :-
    connection(Options, Connection),
    (   option(space(Space), Options) -> true
    ;   option(agent(_), Options) -> agent_space(Connection, Options, Space)
    ;   default_space(Connection, Space)
    ),
    open_session(Connection, Space, Session),
    once_of(Session, 1, Once),
    number_text(Once, Number).

once_of(session(Id, Proof), Seq, _{session:Id, seq:Seq, proof:Proof}).

number_text(Once, Number) :-
    Once.proof == null, !,
    atomic_list_concat([Once.session, Once.seq], -, Number).
number_text(Once, Number) :- atomic_list_concat([Once.session, Once.seq, Once.proof], -, Number).

% The ids that others print have no proof.
text_number(Number, Once) :-
    atomic_list_concat([Session, Seq|Rest], -, Number),
    atom_number(Session, Id), atom_number(Seq, N),
    ( Rest = [Text] -> atom_string(Text, Proof) ; Proof = null ),
    once_of(session(Id, Proof), N, Once).

% Fails if the node has not seen the write.
fetch_outcome(Connection, Once, Query0, Answer) :-
    ( Once.proof == null -> Query = Query0 ; Query = [proof=Once.proof|Query0] ),
    format(atom(Path0), "/v1/outcome/~w-~w", [Once.session, Once.seq]),
    path_query(Path0, Query, Path),
    catch(fetch(Connection, get, Path, null, Answer), error(synod(not_found, _), _), fail).

%!  synod_outcome(+Number, -Outcome) is det.
%!  synod_outcome(+Number, -Outcome, +Options) is det.
%
%   What became of a write: `committed(Index)`, `refused(Why)`, `unknown`, or `none` if the node has
%   not seen it. Options: space(+Name), node(+Alias).

synod_outcome(Number, Outcome) :- synod_outcome(Number, Outcome, []).
synod_outcome(Number, Outcome, Options) :-
    connection(Options, Connection),
    (   option(space(Space), Options), nonvar(Space) -> Query = [space=Space] ; Query = [] ),
    ( text_number(Number, Once) -> true ; domain_error(synod_number, Number) ),
    ignore(fetch_outcome(Connection, Once, Query, Answer)),
    (   var(Answer) -> Outcome = none
    ;   Answer.outcome == "committed" -> Outcome = committed(Answer.index)
    ;   Answer.outcome == "refused" -> Outcome = refused(Answer.why)
    ;   Outcome = unknown
    ).

% Sends a write until its outcome is known, or the time is up.
write_once(Connection, Path, Body0, Space, Options, Answer) :-
    ( var(Space) -> Body = Body0 ; Body = Body0.put(space, Space) ),
    Connection = connection(_, _, NodeOptions),
    option(timeout(Timeout), NodeOptions, 60),
    get_time(Now),
    ( Timeout == infinite -> End = infinite ; End is Now + Timeout ),
    (   option(once(Number), Options)
    ->  text_number(Number, Once),
        send(numbered, Connection, Path, Body, Once, End, 0.02, Answer)
    ;   take(Connection, Space, Session, Last),
        N is Last + 1,
        once_of(Session, N, Bare),
        Once = Bare.put(acked, Last),
        catch(send(sure, Connection, Path, Body, Once, End, 0.02, Answer0), Error, true),
        (   var(Error)
        ->  release(Connection, Space, Session, N),
            Answer = Answer0
        ;   is_over(Error)
        ->  write_once(Connection, Path, Body0, Space, Options, Answer)
        ;   % A session whose last write is in doubt is left alone: its outcome can be asked for.
            ( Error = error(synod(Code, _), _), Code \== unknown
            ->  release(Connection, Space, Session, N) ; true ),
            throw(Error)
        )
    ).

send(Doubt0, Connection, Path, Body, Once, End, Pause, Answer) :-
    catch(attempt(Doubt0, Connection, Path, Body, Once, Answer0), Error, true),
    (   var(Error)
    ->  Answer = Answer0
    ;   Error = error(synod(Code, Message), Details)
    ->  (   maybe_sent(Code, Details) -> Doubt = in_doubt
        ;   has_several(Connection), is_passing(Error), \+ is_unbegun(Error)
        ->  Doubt = in_doubt            % another member may take it
        ;   Doubt = Doubt0
        ),
        get_time(Now),
        (   Doubt \== in_doubt
        ->  throw(Error)
        ;   ( is_over(Error) ; is_turned_away(Code) ; End \== infinite, Now + Pause > End )
        ->  number_text(Once, Id),
            format(string(Why), "the outcome of ~w-~w is unknown: ~w",
                   [Once.session, Once.seq, Message]),
            throw(error(synod(unknown, Why), _{id:Id}))
        ;   is_passing(Error)
        ->  sleep(Pause),
            Next is min(2, Pause * 2),
            send(Doubt, Connection, Path, Body, Once, End, Next, Answer)
        ;   throw(Error)
        )
    ;   throw(Error)
    ).

% Refusals that come before the node looks at the number: those of a proxy, and of the token.
is_turned_away(Code) :- memberchk(Code, [http, unauthorized, other_user]).

maybe_sent(unknown, _).
maybe_sent(disconnected, Details) :- Details.sent == true.

attempt(sure, Connection, Path, Body, Once, Answer) :-
    fetch(Connection, post, Path, Body.put(once, Once), Answer),
    (   get_dict(outcome, Answer, "unknown")
    ->  throw(error(synod(unknown, "the node has not seen the outcome in time"), Answer))
    ;   get_dict(outcome, Answer, "refused")
    ->  throw(error(synod(refused, Answer.why), Answer))
    ;   true
    ).
attempt(in_doubt, Connection, Path, Body, Once, Answer) :-
    catch(attempt(sure, Connection, Path, Body, Once, Answer0), Error, true),
    (   nonvar(Error), ( is_passing(Error) ; is_over(Error) ; Error \= error(synod(_, _), _) )
    ->  throw(Error)
    ;   final(Connection, Body, Once, Error, Answer0, Answer)
    ).
% The caller may have sent it before, and may send it again unless its goal has said no.
attempt(numbered, Connection, Path, Body, Once, Answer) :-
    Thrown = error(synod(threw, _), _),
    catch(attempt(sure, Connection, Path, Body, Once, Answer0), Thrown, Error = Thrown),
    final(Connection, Body, Once, Error, Answer0, Answer).

% A write may fail because an earlier attempt has succeeded, which is what counts then. One that is
% still on its way is aborted.
final(Connection, Body, Once, Error, Answer0, Answer) :-
    (   var(Error), \+ get_dict(succeeded, Answer0, false)
    ->  Answer = Answer0
    ;   ( get_dict(space, Body, Space) -> true ; Space = null ),
        fetch(Connection, post, '/v1/abort', _{once:Once, space:Space}, Outcome),
        Outcome.outcome == "committed"
    ->  Answer = _{answers:[], succeeded:true, index:Outcome.index}
    ;   nonvar(Error)
    ->  throw(Error)
    ;   Answer = Answer0
    ).

% The node has closed the session. Transactions report it as the exception of their goal.
is_over(error(synod(_, _), Details)) :- is_dict(Details), get_dict(reason, Details, "no_session").

take(Connection, Space, Session, Last) :-
    arg(1, Connection, URLs),
    identity(Connection, Identity),
    with_mutex(synod_sessions, retract(free(URLs, Identity, Space, Session, Last))), !.
take(Connection, Space, Session, 0) :- open_session(Connection, Space, Session).

release(Connection, Space, Session, Last) :-
    arg(1, Connection, URLs),
    identity(Connection, Identity),
    asserta(free(URLs, Identity, Space, Session, Last)).

open_session(Connection, Space, Session) :-
    Connection = connection(_, _, Options),
    option(label(Label), Options, swipl),
    ( var(Space) -> Body = _{label:Label} ; Body = _{label:Label, space:Space} ),
    prepare(Connection, post, '/v1/session', Body, Answer),
    Session = session(Answer.session, Answer.proof).

% A session's numbers count in its space, so a write names the space that the node would choose.
default_space(Connection, Space) :-
    readable(Connection, '/v1/spaces', Spaces),
    (   Spaces == forbidden -> true
    ;   member(Chosen, Spaces), get_dict(default, Chosen, true)
    ->  get_dict(name, Chosen, Space)
    ;   member(Other, Spaces), get_dict(default, Other, false)
    ->  true                            % It has left that space, and says what to do.
    ;   findall(Name, ( member(Found, Spaces), Name = Found.name, Name \== "local" ), [Only])
    ->  Space = Only
    ;   Space = "local"
    ).

agent_space(Connection, Options, Space) :-
    readable(Connection, '/v1/agents', Agents),
    (   Agents == forbidden -> true
    ;   ( option(agent(Name), Options) -> text_to_string(Name, Wanted) ; true ),
        findall(In, ( member(Agent, Agents), Agent.state == "running", Agent.name = Wanted,
                      In = Agent.space ),
                Found),
        sort(Found, Spaces),
        (   Spaces = [Space] -> true
        ;   Spaces == [] -> default_space(Connection, Space)
        ;   throw(error(synod(ambiguous, "agents run in several spaces: name the agent and its space"),
                        _{}))
        )
    ).

readable(Connection, Path, Answer) :-
    catch(prepare(Connection, get, Path, null, Answer), error(synod(forbidden, _), _),
          Answer = forbidden).

% A request before a write. Whatever becomes of it, the write has not been sent.
prepare(Connection, Method, Path, Body, Answer) :-
    catch(fetch(Connection, Method, Path, Body, Answer), error(synod(disconnected, Message), Details),
          ( put_dict(sent, Details, false, Unsent), throw(error(synod(disconnected, Message), Unsent)) )).
