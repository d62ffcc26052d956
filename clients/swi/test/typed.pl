:- use_module(library(debug)).
:- use_module(library(plunit)).
:- use_module(library(uuid)).
:- use_module('../prolog/synod').
:- use_module(canned).
:- use_module(proxy).

/** <module> Typed exports and several nodes, against a node that runs clients/typed.pl
*/

:- begin_tests(several).

% The node `several` is these, and then the real one.
before_node(URLs) :-
    getenv('SYNOD_URL', URL), append(URLs, [URL], All),
    synod_connect(All, call(getenv('SYNOD_TOKEN')), [alias(several)]).

proxy_first :- getenv('SYNOD_URL', URL), proxy(URL, Proxy), before_node([Proxy]).

bound(Socket, URL) :-
    tcp_socket(Socket), tcp_bind(Socket, '127.0.0.1':Port), format(atom(URL), "http://127.0.0.1:~w", [Port]).

test(values_come_back, Answers = [_{same:Value}]) :-
    Value = ["", [], ["a", "b"], null, true, "true", 1.0, 123456789012345678901234567890, "\x1F600\", _{a:_{}}],
    synod_rpc(bank, same, _{value:Value}, Answers, [index(Index)]),
    assertion(integer(Index)).
test(wrong_input, throws(error(synod(bad_request, _), _))) :- synod_rpc(bank, notes, _{topic:1}, _).
test(lost_answer, Answers-Lost = [_{count:1}]-1) :-
    uuid(Topic), proxy_first, lose_answers(1),
    synod_rpc(bank, add_note, _{topic:Topic, value:1}, Answers, [node(several)]),
    lost_answers(Lost).
test(unknown_has_the_key, [Answers = [_{count:1}], cleanup(lose_answers(0))]) :-
    uuid(Topic), getenv('SYNOD_URL', URL), proxy(URL, Proxy),
    synod_connect(Proxy, call(getenv('SYNOD_TOKEN')), [alias(proxy)]), lose_answers(1000),
    Inputs = _{topic:Topic, value:1},
    catch(synod_rpc(bank, add_note, Inputs, _, [node(proxy), timeout(1)]), error(synod(unknown, _), Details), true),
    get_dict(key, Details, Key),
    synod_rpc(bank, add_note, Inputs, Answers, [key(Key)]).
test(no_copy_of_a_refused_call_commits, throws(error(synod(bad_request, _), _))) :-
    uuid(Key), proxy_first, lose_answers(1),
    catch((synod_rpc(bank, request, _{topic:""}, _, [node(several), key(Key)]), fail), error(synod(refused, _), _), true),
    synod_rpc(bank, request, _{topic:Key}, _, [key(Key)]).
test(errors_of_a_wait, [Name, Inputs, Started] = ["verdict", _{topic:_}, _{count:3}]) :-
    uuid(Topic),
    catch(synod_wait_rpc(bank, request, _{topic:""}, _), error(synod(refused, _), Unwritten), true),
    \+ get_dict(started, Unwritten, _),
    catch(synod_wait_rpc(bank, request, _{topic:Topic}, _, [wait(0)]), error(synod(pending, _), Late), true),
    get_dict(pending, Late, _{name:Name, inputs:Inputs}),
    synod_rpc(bank, add_note, _{topic:Topic, value: -1}, _),
    catch(synod_wait_rpc(bank, request, Inputs, _), error(synod(refused, _), Declined), true),
    get_dict(started, Declined, Started).
test(a_wait_starts_nothing_twice, Answers-Started = [_{value:1}]-_{count:2}) :-
    uuid(Topic), synod_rpc(bank, add_note, _{topic:Topic, value:1}, _), proxy_first, lose_answers(1),
    synod_wait_rpc(bank, request, _{topic:Topic}, Answers, [node(several), started(Started)]).
test(a_wait_goes_on_at_another_node, Answers-Started = [_{same:1}]-_{id:7}) :-
    canned(['application/json'-'{"answers":[{"id":7}],"pending":{"name":"same","inputs":{"value":1}}}',
            'application/json'-'{"answ'], Stopping),
    before_node([Stopping]),
    synod_wait_rpc(bank, request, _{}, Answers, [node(several), started(Started)]).
test(refused, all(X == [1])) :- bound(_, Dead), before_node([Dead]), synod_query(X = 1, [node(several)]).
test(hung, Answers = [_]) :-
    bound(Socket, Hung), tcp_listen(Socket, 5), before_node([Hung]),
    synod_rpc(bank, same, _{value:1}, Answers, [node(several), timeout(4)]).
test(a_query_is_not_sent_twice, throws(error(synod(disconnected, _), _))) :-
    proxy_first, refuse([502]), synod_query(true, [node(several)]).
test(reads_ask_for_what_was_seen, Body = _{seen_index:Index}) :-
    proxy_first, synod_broadcast(nothing, [node(several), index(Index)]),
    synod_client:connection([node(several)], Connection),
    synod_nodes:not_older(Connection, '/v1/query', _{}, Body).
test(live_leaves_nodes_that_are_cut_off_or_behind, Seen = [added(_{value:1}), added(_{value:2})]) :-
    uuid(Topic),
    forall(member(Value, [1, 2]), synod_rpc(bank, add_note, _{topic:Topic, value:Value}, _)),
    canned(['text/event-stream'-'data: {"event":"change","index":2,"added":[{"value":1}],"removed":[]}\n\n\c
             data: {"event":"error","code":"no_quorum","message":"as the test wants"}\n\n\c
             data: {"event":"change","index":2,"added":[{"value":0}],"removed":[]}\n\n'], CutOff),
    canned(['text/event-stream'-'data: {"event":"change","index":1,"added":[],"removed":[]}\n\n'], Behind),
    before_node([CutOff, Behind]),
    message_queue_create(Queue),
    synod_live_rpc(bank, notes, _{topic:Topic}, thread_send_message(Queue), [node(several), thread(Thread)]),
    findall(Change, ( between(1, 2, _), thread_get_message(Queue, Change, [timeout(20)]) ), Seen),
    synod_stop(Thread).

:- end_tests(several).

:- begin_tests(users).

:- dynamic next_token/1.

% The node `users` gets these tokens in turn, and then the last one for ever. `fails` stands for a renewal that throws.
with_tokens(Tokens) :-
    retractall(next_token(_)), forall(member(Token, Tokens), assertz(next_token(Token))),
    getenv('SYNOD_URL', URL), proxy(URL, Proxy),
    synod_connect(Proxy, call(given), [alias(users)]).

given(Token) :-
    findall(Any, next_token(Any), [Token|Others]),
    ( Others == [] -> true ; once(retract(next_token(Token))) ),
    ( Token == fails -> throw(issuer_is_away) ; true ).

jwt(User, Milliseconds, Token) :-
    synod_request(post, '/v1/web/jwt', _{user:User, valid_ms:Milliseconds}, Answer),
    get_dict(token, Answer, Token).

new_user(User, Token) :- uuid(User), jwt(User, 600000, Token).

call_as(Token, Name, Inputs, Answers) :-
    getenv('SYNOD_URL', URL), synod_connect(URL, Token, [alias(user)]),
    synod_rpc(bank, Name, Inputs, Answers, [node(user)]).

test(a_write_is_not_repeated_as_the_next_user, Secrets == []) :-
    new_user(_, Ada), new_user(_, Bob), with_tokens([Ada, Bob]), lose_answers(1),
    catch(synod_rpc(bank, add_secret, _{text:"of ada"}, _, [node(users)]), error(synod(Code, _), _), true),
    assertion(Code == unknown),
    synod_rpc(bank, secrets, _{}, Secrets, [node(users)]).
test(a_write_is_repeated_with_a_renewed_token, Secrets = [_]) :-
    new_user(User, Ada), jwt(User, 900000, Renewed), with_tokens([Ada, fails, Renewed]), lose_answers(1),
    synod_rpc(bank, add_secret, _{text:"of ada"}, _, [node(users)]),
    call_as(Ada, secrets, _{}, Secrets).
test(a_stream_outlasts_failed_renewals_and_ends_with_its_user) :-
    new_user(User, Ada), jwt(User, 900000, Renewed), new_user(_, Bob), string_concat(Ada, "x", Refused),
    call_as(Bob, add_secret, _{text:"of bob"}, _),
    with_tokens([Ada, fails, Refused, Renewed, Bob]),
    message_queue_create(Queue),
    Hook = (user:message_hook(error(synod(other_user, _), _), error, _) :- thread_send_message(Queue, ended)),
    setup_call_cleanup(
        asserta(Hook, Ref),
        (   synod_live_rpc(bank, secrets, _{}, thread_send_message(Queue), [node(users)]),
            break_all,
            call_as(Ada, add_secret, _{text:"of ada"}, _),
            thread_get_message(Queue, First, [timeout(20)]),
            break_all,
            thread_get_message(Queue, Second, [timeout(20)])
        ),
        erase(Ref)),
    assertion(First-Second = added(_{text:"of ada"})-ended).
test(a_session_is_for_one_token) :-
    getenv('SYNOD_URL', URL),
    forall(member(Label, [first, second]),
           (   synod_request(post, '/v1/web/tokens', _{role:write}, Made), get_dict(token, Made, Token),
               synod_connect(URL, Token, [alias(user), label(Label)]),
               synod_broadcast(nothing, [node(user), index(Index)]),
               format(atom(Path), "/v1/log?from=~w&to=~w", [Index, Index]),
               synod_request(get, Path, null, [Entry]), get_dict(by, Entry, By),
               assertion(sub_atom(By, _, _, _, Label))
           )).

:- end_tests(users).
