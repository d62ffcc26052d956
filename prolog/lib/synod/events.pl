%%%% Events and messages.

%% broadcast(+Term) is det.
%
% Appends the event Term to the log when the transaction commits. Every agent of the space, including this one, receives
% `on(event(Position, From, Term))`. Term must have no variables, which a handler would match with anything.
%
% ```
% ?- broadcast(open(dora)).
%    true.
% ?- broadcast(open(Dora)).
%    error(instantiation_error,broadcast/1).
% ```
broadcast(Term) :-
    must_be_bound(Term, broadcast/1),
    host_do(emit(Term)).

%% publish(+Topic, +Term) is det.
%
% Sends Term to all subscribers of the atom Topic, on any node, after the commit. Delivery is best effort and unordered.
%
% **This is a public broadcast:** any peer that can connect may subscribe and read Term. To keep a term within the space,
% use `broadcast/1` or `send/2`.
%
% ```
% ?- publish(prices, price(eur, 108)).
%    true.
% ```
%
% Errors: `resource_error(published_term_bytes)` above 80,000 bytes.
publish(Topic, Term) :-
    must_be(atom, Topic),
    must_be_bound(Term, publish/2),
    host_do(publish(Topic, Term)).

%% subscribe(+Topic) is det.
%
% Subscribes to the atom Topic. Each message from this node or a member of the agent's space triggers
% `on(message(Topic, From, Term))`, where From is the atom that the publisher has chosen. Subscriptions end at a restart,
% so subscribe in `on(start)`.
%
% ```
% on(start) :- subscribe(prices).
% on(message(prices, From, Term)) :- write(From-Term), nl.
% ```
%
% ```
% ?- subscribe("prices").
%    error(type_error(atom,"prices"),must_be/2).
% ```
subscribe(Topic) :-
    subscribe(Topic, []).

%% subscribe(+Topic, +Options) is det.
%
% As `subscribe/1`. With the option `from(anyone)`, messages of all other peers arrive as well: of other nodes, observers
% and [libp2p peers](../guides/libp2p.md). Their From is `stranger(Peer, Label)`. The atom Peer is the id that has signed
% the message, and Label is any atom that the sender has chosen. A later call for the same topic replaces the options.
%
% ```
% on(start) :- subscribe(prices, [from(anyone)]).
% on(message(prices, stranger(Peer, _), Term)) :- write(Peer-Term), nl.
% ```
%
% ```
% ?- subscribe(prices, [anyone]).
%    error(domain_error(subscribe_option,anyone),subscribe/2).
% ```
subscribe(Topic, Options) :-
    must_be(atom, Topic),
    must_be(list, Options),
    has_option(Options, from(anyone), subscribe_option, subscribe/2, FromAnyone),
    host_do(subscribe(Topic, FromAnyone)).

%% unsubscribe(+Topic) is det.
%
% Ends a subscription.
%
% ```
% on(start) :- subscribe(prices).
% on(message(prices, _, last)) :- unsubscribe(prices).
% ```
unsubscribe(Topic) :-
    must_be(atom, Topic),
    host_do(unsubscribe(Topic)).

%% send(+Agent, +Term) is det.
%
% Sends Term to the named agent, on any node, after the commit. It triggers `on(sent(From, Term))` at most once.
%
% ```
% ?- send(bert, hello).
%    true.
% ```
send(Agent, Term) :-
    must_be(atom, Agent),
    must_be_bound(Term, send/2),
    host_do(send(Agent, Term)).

must_be_bound(Term, Context) :-
    (   var(Term) -> instantiation_error(Context)
    ;   true
    ).
