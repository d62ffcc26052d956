:- module(synod_client,
          [ synod_connect/3,    % +URL, +Token, +Options
            synod_request/4,    % +Method, +Path, +Body, -Answer
            synod_request/5,    % +Method, +Path, +Body, -Answer, +Options
            connection/2,       % +Options, -Connection
            fetch/5,            % +Connection, +Method, +Path, +Body, -Answer
            with_events/5,      % +Connection, +Method, +Path, +Body, :Goal
            open_events/5,      % +Connection, +Method, +Path, +Body, -Stream
            close_events/1,     % +Stream
            wait_for_events/1,  % +Stream
            warn_of/2,          % +Answer, !Told
            next_event/2,       % +Stream, -Event
            path_query/3,       % +Path, +Query, -PathAndQuery
            api_error/1,        % +Answer
            body/4,             % +Pairs, +Names, +Options, -Body
            leave_node_of/1,    % +Stream
            turn_away/1,        % +Why
            deadline/2,         % +Connection, -End
            pause/3,            % +End, +Seconds, -Next
            is_unbegun/1,       % +Error
            is_passing/1        % +Error
          ]).
:- use_module(library(debug)).
:- use_module(library(error)).
:- use_module(library(http/http_open)).
:- use_module(library(http/http_ssl_plugin)).
:- use_module(library(http/json)).
:- use_module(library(lists)).
:- use_module(library(option)).
:- use_module(library(readutil)).
:- use_module(library(uri)).
:- use_module(identity).
:- use_module(nodes).

/** <module> Requests to a node

What goes wrong is thrown as `error(synod(Code, Message), Details)`. Code is that of the API, or
`disconnected` if the node cannot be reached. Details is the API's JSON, as a dict.
*/

:- meta_predicate synod_connect(+, :, +), with_events(+, +, +, +, 1).
:- dynamic node/4.              % Alias, URLs, Token, Options
:- dynamic source/3.            % Stream, Connection, URL
:- dynamic awaits_end/1.        % Stream: its node has promised marks

%!  synod_connect(+URL, +Token, +Options) is det.
%
%   Names the node that is asked from now on, by all threads. Without it this is the one of the
%   environment variables `SYNOD_URL` and `SYNOD_TOKEN`. Nothing is sent yet.
%
%   URL may name several members, as a list or with commas: when one fails, the next is asked. Token
%   is text, or call(:Goal), which is called with one more argument for each request. A call or stream
%   stays with the user who began it. Options:
%
%     - alias(+Name)
%       Another name than `default`. Predicates with options ask this node by `node(Name)`.
%     - timeout(+Seconds)
%       How long an answer may take, and for how long a write is tried. Default is 60;
%       `infinite` waits for ever.
%     - label(+Text)
%       Whom the log names for writes. Default is `swipl`.
%     - ca(+File)
%       The certificates that have signed the node's, if the host does not trust them anyway.

synod_connect(Given, Module:Token0, Options) :-
    node_urls(Given, URLs),
    (   nonvar(Token0), Token0 = call(Goal) -> Token = call(Module:Goal)
    ;   text_to_string(Token0, Token)
    ),
    option(alias(Alias), Options, default),
    with_mutex(synod_connect,
               ( retractall(node(Alias, _, _, _)), assertz(node(Alias, URLs, Token, Options)) )).

%!  connection(+Options, -Connection) is det.
%
%   The node that the option node(Alias) names, for one call or stream.

connection(Options, connection(URL, Bearer, NodeOptions)) :-
    option(node(Alias), Options, default),
    (   node(Alias, URL, Token, NodeOptions0)
    ->  true
    ;   Alias == default, getenv('SYNOD_URL', URL0), getenv('SYNOD_TOKEN', Token0)
    ->  synod_connect(URL0, Token0, []),
        node(default, URL, Token, NodeOptions0)
    ;   existence_error(synod_node, Alias)
    ),
    bearer(Token, Bearer),
    (   option(timeout(Timeout), Options)
    ->  merge_options([timeout(Timeout)], NodeOptions0, NodeOptions)
    ;   NodeOptions = NodeOptions0
    ).

%!  synod_request(+Method, +Path, +Body, -Answer) is det.
%!  synod_request(+Method, +Path, +Body, -Answer, +Options) is det.
%
%   Sends any request of the API. Method is `get` or `post`, Body a dict, or `null` for none, and
%   Answer what library(http/json) makes of the answer, with dicts.

synod_request(Method, Path, Body, Answer) :-
    synod_request(Method, Path, Body, Answer, []).
synod_request(Method, Path, Body, Answer, Options) :-
    connection(Options, Connection),
    fetch(Connection, Method, Path, Body, Answer).

fetch(Connection, Method, Path, Body, Answer) :-
    anywhere(Connection, request(Method, Path, Body), fetch_at(Answer0)),
    saw(Connection, Answer0),
    Answer = Answer0.

fetch_at(Answer, Connection, Request, URL) :-
    setup_call_cleanup(
        open_at('application/json', In, Index, Connection, Request, URL),
        catch(json_read_dict(In, Read), Error, broken(Error)),
        close_events(In)),
    (   is_keyed(Connection), atom_number(Index, Number) -> put_dict(index, Read, Number, Answer)
    ;   Answer = Read
    ).

% Asks the nodes in turn, as long as that cannot make anything happen twice.
anywhere(Connection, Request, Ask) :-
    deadline(Connection, End),
    anywhere(Connection, Request, Ask, End, 0.02).

anywhere(Connection, Request, Ask, End, Pause) :-
    Connection = connection(URLs, _, _),
    current_url(URLs, URL),
    catch(call(Ask, Connection, Request, URL), Error, true),
    (   var(Error)
    ->  true
    ;   has_several(Connection), is_passing(Error),
        leave(URLs, URL),
        once(( is_repeatable(Request) ; is_unbegun(Error) )),
        pause(End, Pause, Next)
    ->  anywhere(Connection, Request, Ask, End, Next)
    ;   throw(Error)
    ).

is_repeatable(request(get, _, _)).
is_repeatable(request(post, Path, _)) :- memberchk(Path, ['/v1/facts', '/v1/session', '/v1/live']).
is_repeatable(request(post, Path, _)) :- split_string(Path, "/", "", ["", "v1", "rpc", _, _, "live"]).

is_keyed(connection(_, _, Options)) :- option(key(_), Options).

% What can be sent again leaves time for the other nodes, in case this one hangs.
attempt_time(Connection, Request, Seconds) :-
    Connection = connection(URLs, _, Options),
    option(timeout(Timeout), Options, 60),
    (   has_several(Connection), Timeout \== infinite,
        (   is_repeatable(Request) ; is_keyed(Connection)
        ;   Request = request(_, _, Body), is_dict(Body), get_dict(once, Body, _), \+ get_dict(wait, Body, _)
        )
    ->  length(URLs, Count), Seconds is Timeout / Count
    ;   Seconds = Timeout
    ).

%!  deadline(+Connection, -End) is det.
%!  pause(+End, +Seconds, -Next) is semidet.
%
%   Waits before another attempt. Fails if there is no time for one.

deadline(connection(_, _, Options), End) :-
    option(timeout(Timeout), Options, 60),
    ( Timeout == infinite -> End is inf ; get_time(Now), End is Now + Timeout ).

pause(End, Seconds, Next) :-
    get_time(Now), Now + Seconds < End,
    sleep(Seconds),
    Next is min(1, Seconds * 2).

%!  leave_node_of(+Stream) is det.

leave_node_of(In) :- forall(source(In, connection(URLs, _, _), URL), leave(URLs, URL)).

%!  with_events(+Connection, +Method, +Path, +Body, :Goal) is nondet.
%
%   Calls Goal with a stream of events, for next_event/2. It has no marks, whose heartbeats would put
%   off the time-out, so its events have to say where they end.

with_events(Connection, Method, Path, Body, Goal) :-
    setup_call_cleanup(
        open_request(Connection, Method, Path, Body, 'text/event-stream', In),
        call(Goal, In),
        close_events(In)).

open_events(Connection, Method, Path, Body, In) :-
    open_request(Connection, Method, Path, Body, 'text/event-stream; marks=1', In).

close_events(In) :- retractall(awaits_end(In)), retractall(source(In, _, _)), close(In, [force(true)]).

%!  wait_for_events(+Stream) is det.
%
%   Lets a stream wait for as long as nothing happens, unless it misses its heartbeats.

wait_for_events(In) :-
    ( awaits_end(In) -> Timeout = 60 ; Timeout = infinite ),
    set_stream(In, timeout(Timeout)).

%!  next_event(+Stream, -Event) is det.
%
%   Event is a dict, or `end_of_file` after a stream that is whole.

next_event(In, Event) :-
    catch(read_line_to_string(In, Line), Error, broken(Error)),
    (   Line == end_of_file
    ->  ( awaits_end(In) -> broke_off("it lacks its end") ; Event = end_of_file )
    ;   string_concat("data: ", Json, Line)
    ->  catch(json_dict(Json, Event), Error, broken(Error)),
        forall(source(In, Connection, _), saw(Connection, Event))
    ;   catch(mark(Line, In), Error, broken(Error)),
        next_event(In, Event)
    ).

mark(": end", In) :- !, retractall(awaits_end(In)).
mark(": connected", _) :- !, warn(connected, "the node follows a leader again", _{}).
mark(Line, In) :-
    marked(": cut_off ", Line, Why), !,
    warn(no_quorum, Why.message, Why),
    ( source(In, Connection, _), has_several(Connection) -> turn_away(Why.message) ; true ).
mark(Line, _) :- marked(": broken ", Line, Why), !, broke_off(Why.message).
mark(_, _).

marked(Mark, Line, Why) :- string_concat(Mark, Json, Line), json_dict(Json, Why).

%!  turn_away(+Why)
%
%   Ends a stream whose node is cut off or behind. All may be, so the next is asked after a pause.

turn_away(Why) :- sleep(1), broke_off(Why).

broke_off(Why) :-
    format(string(Message), "the answer broke off: ~w", [Why]),
    throw(error(synod(disconnected, Message), _{sent:true})).

%!  warn_of(+Answer:dict, !Told) is det.
%
%   Prints the warnings of an answer. Told is told(Codes), with those that are not printed again.

warn_of(Answer, Told) :-
    forall(( warning(Field, Code, Message), get_dict(Field, Answer, _),
             arg(1, Told, Codes), \+ memberchk(Code, Codes) ),
           ( nb_setarg(1, Told, [Code|Codes]), warn(Code, Message, Answer) )).

warning(stale_ms, stale, "the answer may be stale: the node follows no leader").
warning(agent_behind, agent_behind, "the agent has not handled all events that the client has seen").
warning(has_written, has_written, "the goal has failed, and what its transaction/1 had committed stays").

warn(Code, Message, Details) :- print_message(warning, error(synod(Code, Message), Details)).

json_dict(Text, Dict) :-
    setup_call_cleanup(open_string(Text, In), json_read_dict(In, Dict), close(In)).

open_request(Connection, Method, Path, Body, Accept, In) :-
    anywhere(Connection, request(Method, Path, Body), open_at(Accept, In, _)).

open_at(Accept, In, Index, Connection, Request, URL) :-
    Connection = connection(_, _, Options),
    Request = request(Method, Path, Body0),
    not_older(Connection, Path, Body0, Body),
    string_concat(URL, Path, Address),
    attempt_time(Connection, Request, Attempt),
    (   option(prefer_wait(Wait), Options)
    ->  atom_concat('wait=', Wait, Preference), Prefer = [request_header('Prefer'=Preference)],
        ( Attempt == infinite -> Timeout = Attempt ; Timeout is Attempt + Wait )
    ;   Prefer = [], Timeout = Attempt
    ),
    token(Connection, Token),
    (   option(key(Key), Options) -> Keyed = [request_header('Idempotency-Key'=Key)] ; Keyed = [] ),
    (   option(ca(File), Options) -> Trust = [cacert_file(File)] ; Trust = [] ),
    (   Body == null
    ->  Content = []
    ;   with_output_to(string(Json), json_write_dict(current_output, Body, [width(0)])),
        Content = [post(string('application/json', Json))]
    ),
    append([Trust, Keyed, Prefer, Content,
            [ method(Method), status_code(Status), authorization(bearer(Token)), redirect(false),
              request_header('Accept'=Accept), header(content_type, Type), header(synod_index, Index),
              timeout(Timeout) ]],
           HttpOptions),
    debug(synod, "~w ~w ~p", [Method, Address, Body]),
    catch(http_open(Address, In, HttpOptions), Error, broken(Error)),
    set_stream(In, encoding(utf8)),
    (   memberchk(Status, [200, 202])
    ->  assertz(source(In, Connection, URL)),
        ( sub_atom(Type, _, _, _, 'marks=1') -> assertz(awaits_end(In)) ; true )
    ;   call_cleanup(refused(In, Status), close_events(In))
    ).

refused(In, Status) :-
    (   catch(json_read_dict(In, Answer), error(_, _), fail), is_dict(Answer), get_dict(code, Answer, _)
    ->  api_error(Answer)
    ;   format(string(Message), "the answer has the status ~w and is not the API's", [Status]),
        (   Status >= 500       % a proxy that has lost the node may have passed the request on
        ->  throw(error(synod(disconnected, Message), _{status:Status, sent:true}))
        ;   throw(error(synod(http, Message), _{status:Status}))
        )
    ).

%!  api_error(+Answer:dict)
%
%   Throws an error of the API.

api_error(Answer) :-
    atom_string(Code, Answer.code),
    throw(error(synod(Code, Answer.message), Answer)).

broken(error(Formal, Context)) :-
    Formal \= synod(_, _), !,
    (   was_sent(Formal) -> Sent = true ; Sent = false ),
    why(Formal, Context, Why),
    format(string(Message), "the node cannot be reached: ~w", [Why]),
    throw(error(synod(disconnected, Message), _{sent:Sent})).
broken(Error) :- throw(Error).

why(socket_error(_, Why), _, Why) :- !.
why(timeout_error(_, _), _, "it has not answered in time") :- !.
why(existence_error(http_reply, _), _, "it has closed the connection") :- !.
why(_, Context, Why) :- nonvar(Context), Context = context(_, Why), nonvar(Why), !.
why(Formal, _, Why) :- format(string(Why), "~p", [Formal]).

% Whether a request may have arrived.
was_sent(socket_error(Code, _)) :-
    !,
    \+ memberchk(Code, [ econnrefused, ehostunreach, enetunreach, host_not_found, no_address,
                         no_data, try_again ]).
was_sent(ssl_error(_, _, _, _)) :- !, fail.
was_sent(_).

%!  is_unbegun(+Error) is semidet.
%
%   Whether no node has begun with the request, so that any request can be sent again.

is_unbegun(error(synod(Code, _), Details)) :-
    ( Code == disconnected -> get_dict(sent, Details, false) ; memberchk(Code, [busy, behind, no_token]) ).

%!  is_passing(+Error) is semidet.
%
%   Whether the same request may succeed later.

is_passing(error(synod(Code, _), _)) :-
    memberchk(Code, [ disconnected, unknown, behind, busy, no_quorum, rebuilding, stopping,
                      unreachable, no_token ]).

%!  path_query(+Path, +Query:list, -PathAndQuery) is det.

path_query(Path, [], Path) :- !.
path_query(Path, Query, PathAndQuery) :-
    uri_query_components(Text, Query),
    atomic_list_concat([Path, ?, Text], PathAndQuery).

%!  body(+Pairs, +Names, +Options, -Body:dict) is det.
%
%   Adds to Pairs those of the options Names that are given.

body(Pairs, Names, Options, Body) :-
    findall(Name-Value,
            ( member(Name, Names),
              Option =.. [Name, Value],
              option(Option, Options),
              nonvar(Value) ),
            More),
    append(Pairs, More, All),
    dict_pairs(Body, _, All).

:- multifile prolog:message//1.

prolog:message(error(synod(Code, Message), Details)) -->
    [ 'Synod: ~w [~w]'-[Message, Code] ],
    problems(Details).

problems(Details) -->
    { is_dict(Details), get_dict(problems, Details, Problems), is_list(Problems) }, !,
    each_problem(Problems).
problems(_) --> [].

each_problem([]) --> [].
each_problem([Problem|Problems]) -->
    [ nl, '  ~w:~w: ~w'-[Problem.line, Problem.column, Problem.text] ],
    each_problem(Problems).
