:- module(synod_live,
          [ synod_live/2,       % +Goal, :OnChange
            synod_live/3,       % +Goal, :OnChange, +Options
            synod_live_rpc/4,   % +Agent, +Name, +Inputs, :OnChange
            synod_live_rpc/5,   % +Agent, +Name, +Inputs, :OnChange, +Options
            synod_publish/2,    % +Topic, +Term
            synod_publish/3,    % +Topic, +Term, +Options
            synod_subscribe/2,  % +Topic, :OnMessage
            synod_subscribe/3,  % +Topic, :OnMessage, +Options
            synod_stop/1        % +Thread
          ]).
:- use_module(library(error)).
:- use_module(library(http/json)).
:- use_module(library(lists)).
:- use_module(library(option)).
:- use_module(client).
:- use_module(follow).
:- use_module(nodes).
:- use_module(rpc).
:- use_module(terms).

/** <module> Threads that tell what happens on a node
*/

:- meta_predicate
    synod_live(+, 1), synod_live(+, 1, +),
    synod_live_rpc(+, +, +, 1), synod_live_rpc(+, +, +, 1, +),
    synod_subscribe(+, 1), synod_subscribe(+, 1, +).

%!  synod_live(+Goal, :OnChange) is det.
%!  synod_live(+Goal, :OnChange, +Options) is det.
%
%   Calls OnChange in a thread with `added(Answer)` for each answer of a goal, and from then on with
%   `removed(Answer)` and `added(Answer)` as they change. Answer is an instance of Goal. After the
%   node was away, only the difference is told. If OnChange fails or throws, a warning is printed.
%   Options:
%
%     - thread(-Id)
%       The thread, for synod_stop/1.
%     - agent(+Name)
%     - space(+Name)
%     - node(+Alias)
%       As for synod_query/2.

synod_live(Goal, OnChange) :- synod_live(Goal, OnChange, []).
synod_live(Goal, OnChange, Options) :-
    must_be(callable, Goal),
    connection(Options, Connection),
    term_text(Goal, Text, Names),
    body([goal-Text], [agent, space], Options, Asked),
    put_dict(Asked, _{agent:null}, Body),
    Tell = tell(Connection, known([], 0), Body, Goal-Names, OnChange),
    background(Connection, post, '/v1/live', Body, Tell, Options).

%!  synod_live_rpc(+Agent, +Name, +Inputs:dict, :OnChange) is det.
%!  synod_live_rpc(+Agent, +Name, +Inputs:dict, :OnChange, +Options) is det.
%
%   Like synod_live/3, for a typed export that only reads. Its answers are dicts, as for synod_rpc/4.

synod_live_rpc(Agent, Name, Inputs, OnChange) :- synod_live_rpc(Agent, Name, Inputs, OnChange, []).
synod_live_rpc(Agent, Name, Inputs, OnChange, Options) :-
    must_be(dict, Inputs),
    connection(Options, Connection),
    rpc_path(Agent, Name, Route),
    atom_concat(Route, '/live', Path),
    Tell = tell(Connection, known([], 0), Inputs, typed, OnChange),
    background(Connection, post, Path, Inputs, Tell, Options).

% The first connection is made here, so that what is wrong with the request is thrown here.
background(Connection, Method, Path, Body, Take, Options) :-
    open_events(Connection, Method, Path, Body, In),
    Follow = synod_follow:follow(In, Connection, Method, Path, Body, synod_live:Take),
    catch(thread_create(catch(Follow, Error, synod_live:ended(Error)), Id, [detached(true)]),
          Failure, ( close_events(In), throw(Failure) )),
    ( option(thread(Thread), Options) -> Thread = Id ; true ).

%!  synod_stop(+Thread) is det.
%
%   Ends what synod_live/3 or synod_subscribe/3 has begun, or a thread of synod_run/2.

synod_stop(Thread) :-
    catch(thread_signal(Thread, throw(synod_stop)), error(existence_error(thread, _), _), true).

ended(synod_stop) :- !.
ended(Error) :- print_message(error, Error).

tell(Connection, State, Body, Template, OnChange, IsFirst, Event) :-
    % After a break other agents may run, too.
    ( get_dict(agent, Event, Agent) -> nb_set_dict(agent, Body, Agent) ; true ),
    (   Event.event == "error"
    ->  atom_string(Code, Event.code),
        print_message(warning, error(synod(Code, Event.message), Event)),
        ( Code == no_quorum, has_several(Connection) -> turn_away(Event.message) ; true )
    ;   % A single node goes back only by a restore, which its readers are to see.
        has_several(Connection), arg(2, State, Seen), Event.index < Seen
    ->  print_message(warning, error(synod(behind, "the node has older answers than were told"), _{})),
        turn_away("the node is behind")
    ;   nb_setarg(2, State, Event.index),
        arg(1, State, Known),
        keyed(Template, Event.added, Added0),
        keyed(Template, Event.removed, Removed0),
        (   IsFirst == true     % the event has all answers
        ->  difference(Added0, Known, Added),
            difference(Known, Added0, Removed),
            Now = Added0
        ;   Added = Added0,
            Removed = Removed0,
            difference(Known, Removed, Left),
            append(Left, Added, Now0),
            keysort(Now0, Now)
        ),
        nb_setarg(1, State, Now),
        forall(member(_-Answer, Removed), report(removed, Answer, Template, OnChange)),
        forall(member(_-Answer, Added), report(added, Answer, Template, OnChange))
    ).

keyed(Template, Answers, Sorted) :-
    findall(Text-Answer, ( member(Answer, Answers), text(Template, Answer, Text) ), Pairs),
    keysort(Pairs, Sorted).

text(typed, Answer, Text) :- atom_json_dict(Text, Answer, [as(string), width(0)]).
text(_-_, Answer, Text) :- get_dict(text, Answer, Text).

% The first answers without the second, each as often as it is there. Both are sorted.
difference([], _, []) :- !.
difference(Answers, [], Answers) :- !.
difference([A-X|As], [B-Y|Bs], Left) :-
    compare(Order, A, B),
    (   Order = (=) -> difference(As, Bs, Left)
    ;   Order = (<) -> Left = [A-X|Left1], difference(As, [B-Y|Bs], Left1)
    ;   difference([A-X|As], Bs, Left)
    ).

report(Kind, Answer, typed, OnChange) :-
    Change =.. [Kind, Answer],
    notify(OnChange, Change).
report(Kind, Answer, Goal-Names, OnChange) :-
    bind_answer(Answer, Names),
    Change =.. [Kind, Goal],
    notify(OnChange, Change).

notify(Goal, Term) :-
    catch(( call(Goal, Term) -> true ; print_message(warning, goal_failed(synod, Goal)) ),
          error(Formal, Context),
          print_message(error, error(Formal, Context))).

%!  synod_publish(+Topic, +Term) is det.
%!  synod_publish(+Topic, +Term, +Options) is det.
%
%   Sends a term to the subscribers of a topic, at most once. Options: node(+Alias).

synod_publish(Topic, Term) :- synod_publish(Topic, Term, []).
synod_publish(Topic, Term, Options) :-
    connection(Options, Connection),
    Connection = connection(_, _, NodeOptions),
    option(label(Label), NodeOptions, swipl),
    term_text(Term, Text, _),
    fetch(Connection, post, '/v1/publish', _{topic:Topic, term:Text, from:Label}, _).

%!  synod_subscribe(+Topic, :OnMessage) is det.
%!  synod_subscribe(+Topic, :OnMessage, +Options) is det.
%
%   Calls OnMessage in a thread with `message(Topic, From, Term)` for each message, as a node calls
%   `on/1` of its agents. Messages are lost while the node is away. Options: thread(-Id),
%   node(+Alias), and from(anyone), with which peers outside of the node's default space are heard,
%   too. Their From is `stranger(Peer, Label)`.

synod_subscribe(Topic, OnMessage) :- synod_subscribe(Topic, OnMessage, []).
synod_subscribe(Topic, OnMessage, Options) :-
    connection(Options, Connection),
    option(from(Publishers), Options, members),
    must_be(oneof([members, anyone]), Publishers),
    path_query('/v1/subscribe', [topic=Topic], Path),
    background(Connection, get, Path, null, message(Publishers, OnMessage), Options).

message(Publishers, OnMessage, _, Event) :-
    Event.event == "message",
    atom_string(Topic, Event.topic),
    atom_string(Label, Event.from),
    (   get_dict(stranger, Event, Id)
    ->  Publishers == anyone,
        atom_string(Peer, Id),
        From = stranger(Peer, Label)
    ;   From = Label
    ),
    read_text(Event.term, Term),
    notify(OnMessage, message(Topic, From, Term)).
