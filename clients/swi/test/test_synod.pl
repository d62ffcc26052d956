:- use_module(library(debug)).
:- use_module(library(plunit)).
:- use_module('../prolog/synod').
:- use_module(canned).
:- use_module(proxy).

/** <module> Tests against a node that runs clients/bank.pl

`SYNOD_URL` and `SYNOD_TOKEN`, an admin's, name it. See README.md.
*/

:- synod_facts([account/2]).
:- dynamic seen/1, is_broken/0.

% Each test has a customer of its own, with 100.
customer(Name) :- customer(Name, 100).
customer(Name, Sum) :-
    gensym(customer, Symbol), get_time(Now), format(atom(Name), "~w ~w", [Symbol, Now]),
    synod_broadcast(open(Name)),
    synod_broadcast(deposit(Name, Sum)),
    until(account(Name, Sum)).

:- meta_predicate until(0).

until(Goal) :- get_time(Now), End is Now + 10, until(Goal, End).
until(Goal, _) :- call(Goal), !.
until(Goal, End) :-
    get_time(Now),
    ( Now < End -> sleep(0.02), until(Goal, End) ; throw(never(Goal)) ).

note(Term) :- assertz(seen(Term)).
all_seen(Terms) :- findall(Term, seen(Term), Terms).
clear :- retractall(seen(_)).

via_proxy :-
    getenv('SYNOD_URL', URL), getenv('SYNOD_TOKEN', Token),
    proxy(URL, Proxy),
    synod_connect(Proxy, Token, [alias(proxy), timeout(10)]).

:- begin_tests(goals).

test(fact, X == 100) :- customer(Name), once(account(Name, X)).
test(no_fact, fail) :- account(nobody_at_all, _).
test(all_facts) :-
    customer(A), customer(B),
    findall(Name, account(Name, _), Names),
    assertion(memberchk(A, Names)), assertion(memberchk(B, Names)).
test(more_facts_than_one_answer_has, Counts == [10050, 10010]) :-
    synod_transaction(fill),
    findall(Count, ( member(Options, [[], [limit(10010)]]),
                     findall(N, synod_fact(row(N), Options), All), length(All, Count) ), Counts).
test(answers, all(X-Y == [1-a, 2-a])) :- synod_query((member(X, [1, 2]), Y = a)).
test(agent, all(X == [1])) :- synod_query(X = 1, [agent(bank)]).
test(come_as_they_are_found, X == 1) :-
    once(synod_query(( X = 1 ; repeat, fail ))).
test(limit, all(X == [1, 2])) :- synod_query(( member(X, [1, 2]) ; repeat, X = 3 ), [limit(2)]).
test(shared_variables) :-
    synod_query(X = f(Y, _, Y)), !,
    X = f(A, B, C), assertion(A == C), assertion(A \== B), assertion(Y == A).
test(constraint, fail) :- synod_query(dif(X, a)), X = a.
test(output, Text == "hello") :- with_output_to(string(Text), once(synod_query(write(hello)))).
test(terms, [forall(member(Term,
        [ 'it''s', "it's \"so\" \\ \n \t \x1\ é €", '', 'A b', '\n', [], [a1, b1], [x1, 'Y'|z1], f(g(1.5), -3),
          -(3), -(-(3)), - a, 1-2-3, (a:-b, c;d->e), {x, y}, [(a, b)], f(:-), f((:-), ','), \+a, 1.0e100, -0.5,
          123456789012345678901234567890, 'hello'("World"), '\u00a0', "😀", 'X', '_',
          '\u0141ukasz', '\u65e5\u672c'('\U0001f600') ])),
        X == Term]) :-
    once(synod_query(X = Term)).
test(unknown_procedure, throws(error(synod(threw, _), _))) :- synod_query(nope(_)).
test(unknown_agent, throws(error(synod(not_found, _), _))) :- synod_query(true, [agent(nobody)]).
test(stream, throws(error(type_error(synod_term, _), _))) :-
    current_output(Out), synod_query(X = Out), X = 1.
test(unauthorized, throws(error(synod(unauthorized, _), _))) :-
    getenv('SYNOD_URL', URL), synod_connect(URL, wrong, [alias(wrong)]),
    synod_query(true, [node(wrong)]).
test(unreachable, throws(error(synod(disconnected, _), _))) :-
    synod_connect('http://127.0.0.1:1', token, [alias(away)]),
    synod_query(true, [node(away)]).
test(message) :-
    catch(synod_query(nope(_)), Error, true),
    message_to_codes(Error, Text),
    assertion(sub_string(Text, _, _, _, "nope")), assertion(sub_string(Text, _, _, _, "[threw]")).

message_to_codes(Error, Text) :-
    phrase(prolog:message(Error), Lines),
    with_output_to(string(Text), print_message_lines(current_output, '', Lines)).

:- end_tests(goals).

:- begin_tests(writes).

test(reply, X == f("a b", 'C')) :- synod_broadcast(echo(f("a b", 'C')), [reply(X)]).
test(refusal, Status-Why == "refused"-no(7)) :-
    catch(synod_broadcast(deny(no(7)), [wait(20), agent(bank)]), error(synod(event, _), Details), true),
    _{status:Status, term:Why} :< Details.
test(broadcast) :-
    customer(Name), synod_broadcast(deposit(Name, 5), [index(Index)]),
    assertion(integer(Index)), until(account(Name, 105)).
test(broadcast_variable, throws(error(instantiation_error, _))) :- synod_broadcast(open(_)).
test(transaction, A-B == 70-130) :-
    customer(From), customer(To),
    synod_transaction(transfer(From, To, 30)),
    once(account(From, A)), once(account(To, B)).
test(nothing_moves, X == 100) :-
    customer(From), customer(To),
    \+ synod_transaction(transfer(From, To, 101)), once(account(From, X)).
test(binds, X == 100) :- customer(Name), synod_transaction(account(Name, X)).
test(once_after_lost_answers, X-Lost == 105-2) :-
    customer(Name), via_proxy, lose_answers(2),
    synod_broadcast(deposit(Name, 5), [node(proxy)]),
    lost_answers(Lost),
    synod_broadcast(deposit(Name, 1)), until(( account(Name, X0), X0 > 105 )),
    X is X0 - 1.
test(transaction_once_after_lost_answer, A-Lost == 40-1) :-
    customer(From), customer(To), via_proxy, lose_answers(1),
    % Sent again, it would fail for want of money if it were run again.
    synod_transaction(transfer(From, To, 60), [node(proxy)]),
    lost_answers(Lost), once(account(From, A)).
test(first_answer_after_lost_answer, A == 40) :-
    customer(From), customer(To), via_proxy, lose_answers(1),
    synod_transaction((transfer(From, To, 60), account(From, A)), [node(proxy)]).
test(answer_lost, throws(error(synod(answer_lost, _), _))) :-
    customer(From), customer(To), via_proxy, lose_answers(1),
    numlist(1, 10000, TooLarge),
    synod_transaction((transfer(From, To, 60), _ = TooLarge), [node(proxy)]).
test(once_after_refusals_of_a_proxy, A == 40) :-
    customer(From), customer(To), via_proxy, synod_number(Number, []), refuse([502, 500]),
    synod_transaction(transfer(From, To, 60), [node(proxy), space(local), once(Number)]),
    once(account(From, A)).
test(turned_away_when_sent_again, throws(error(synod(unknown, _), _))) :-
    customer(Name), via_proxy, synod_number(Number, []), refuse([502, 404, 404]),
    synod_broadcast(deposit(Name, 1), [node(proxy), once(Number)]).
test(failure_under_a_number_is_final, Outcome = refused(_)) :-
    customer(From), customer(To), synod_number(Number, []),
    \+ synod_transaction(transfer(From, To, 101), [once(Number)]),
    synod_outcome(Number, Outcome).
test(number, I == J) :-
    customer(Name), synod_number(Number, []),
    synod_broadcast(deposit(Name, 1), [once(Number), index(I)]),
    synod_broadcast(deposit(Name, 1), [once(Number), index(J)]),
    synod_outcome(Number, Outcome), assertion(Outcome == committed(I)).
test(threads, X == 120) :-
    customer(Name),
    findall(Id, ( between(1, 20, _), thread_create(synod_broadcast(deposit(Name, 1)), Id) ), Ids),
    forall(member(Id, Ids), thread_join(Id, true)),
    until(( account(Name, X), X >= 120 )).

:- end_tests(writes).

:- begin_tests(streams, [setup(clear), cleanup(clear)]).

test(live, [setup(clear), Terms == [added(Goal), removed(Goal), added(account(Name, 107))]]) :-
    customer(Name), Goal = account(Name, 100),
    synod_live(account(Name, _), user:note, [thread(Id)]),
    until(user:seen(_)),
    synod_broadcast(deposit(Name, 7)),
    until(user:seen(added(account(Name, 107)))),
    synod_stop(Id), until(\+ is_thread(Id)),
    all_seen(Terms).
test(live_goes_on, [setup(clear),
                    Terms == [added(Goal), removed(Goal), added(account(Name, 107))]]) :-
    customer(Name), Goal = account(Name, 100), via_proxy,
    synod_live(account(Name, _), user:note, [node(proxy), thread(Id)]),
    until(user:seen(_)),
    break_all,
    synod_broadcast(deposit(Name, 7)),
    until(user:seen(added(account(Name, 107)))),
    synod_stop(Id),
    all_seen(Terms).
test(live_error, throws(error(synod(_, _), _))) :- synod_live(nope(_), user:note).

% Handles the deposits of one customer. It throws for 3 as long as it is broken.
handle(Name, event(_-_, _, deposit(Name, Sum))) :-
    ( Sum == 3, user:is_broken -> throw(broken) ; user:note(Sum) ).

test(run, [setup(clear), cleanup(delete_file(File)), Terms == [2, 3, 4]]) :-
    customer(Name), tmp_file(cursor, File),
    Options = [cursor(File), follow(false)],
    synod_run(handle(Name), Options),               % begins now
    forall(member(Sum, [2, 3, 4]), synod_broadcast(deposit(Name, Sum))),
    assertz(user:is_broken),
    catch(synod_run(handle(Name), Options), Error, true),
    assertion(Error == broken), all_seen(First), assertion(First == [2]),
    retractall(user:is_broken),
    synod_run(handle(Name), Options),
    synod_run(handle(Name), Options),
    all_seen(Terms).
test(run_follows, [setup(clear), Terms == [2, 5]]) :-
    customer(Name), via_proxy, synod_broadcast(open(Name), [index(From)]),
    thread_create(catch(synod_run(plunit_streams:handle(Name), [node(proxy), from(From)]), _, true), Id),
    synod_broadcast(deposit(Name, 2)), until(user:seen(2)),
    break_all,
    synod_broadcast(deposit(Name, 5)), until(user:seen(5)),
    synod_stop(Id), thread_join(Id, _),
    all_seen(Terms).
test(messages, [setup(clear), Term == f("it's", a)]) :-
    synod_subscribe(news, user:note, [thread(Id)]),
    synod_publish(news, f("it's", a)),
    until(user:seen(message(news, _, _))),
    synod_stop(Id),
    all_seen([message(news, swipl, Term)]).
refuses(event(_, _, _)) :- fail.
test(handler_fails, throws(error(synod(handler, _), _))) :-
    customer(Name), synod_broadcast(open(Name), [index(From)]),
    synod_run(refuses, [from(From), follow(false)]).

:- end_tests(streams).

:- begin_tests(readme).

% The program of README.md runs as it is written there.
test(program, [setup(( working_directory(Old, Old), tmp_file(readme, Dir), make_directory(Dir) )),
               cleanup(( working_directory(_, Old), delete_directory_and_contents(Dir) ))]) :-
    module_property(synod, file(Pack)),
    file_directory_name(Pack, Prolog),
    asserta(user:file_search_path(library, Prolog)),
    atom_concat(Prolog, '/../README.md', Readme),
    read_file_to_string(Readme, Text, [encoding(utf8)]),
    sub_string(Text, Before, Length, _, "```prolog\n"), !,
    Start is Before + Length,
    sub_string(Text, Start, _, 0, Rest),
    sub_string(Rest, End, _, _, "```"), !,
    sub_string(Rest, 0, End, _, Program),
    working_directory(_, Dir),
    setup_call_cleanup(open_string(Program, In),
                       load_files(readme:'readme.pl', [stream(In), module(readme)]),
                       close(In)),
    with_output_to(string(Output), readme:main),
    assertion(sub_string(Output, _, _, _, "Ann O'Hara")),
    assertion(sub_string(Output, _, _, _, "nothing was moved")),
    thread_create(catch(with_output_to(string(_), readme:follow), synod_stop, true), Id),
    until(exists_file('deposits.cursor')),
    until(( read_file_to_terms('deposits.cursor', [synod_next(Index, _)], []), Index > 1 )),
    synod_stop(Id), thread_join(Id, Status),
    assertion(Status == true).

:- end_tests(readme).

:- begin_tests(marks).

% The events of a log of one command, which comes by these streams.
events_by(Streams, Events) :-
    clear,
    canned(['application/json'-'{"index":1}'|Streams]),
    synod_run(note, [from(beginning), follow(false), node(canned)]),
    findall(Event, seen(event(_, _, Event)), Events).

command('data: {"index":1,"by":"me","effects":[{"what":"emit","n":0,"term":"paid"}]}\n\n').

test(read_on_without_the_end, Events-Codes == [paid]-[no_quorum]) :-
    Marked = 'text/event-stream; marks=1',
    command(Command), atom_concat(Command, ': end\n\n', Whole),
    warnings(events_by([ Marked-': cut_off {"code":"no_quorum","message":"why"}\n\n',
                         Marked-': broken {"code":"stopping","message":"why"}\n\n',
                         Marked-Whole ], Events), Codes).
test(no_end_is_promised, Events == [paid]) :-
    command(Command), events_by(['text/event-stream'-Command], Events).
test(stale, Codes == [stale]) :-
    canned(['text/event-stream'-'data: {"event":"answer","text":"true","bindings":{},"stale_ms":7}\n\n']),
    warnings(synod_query(true, [node(canned)]), Codes).

:- end_tests(marks).
