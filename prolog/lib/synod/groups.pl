%%%% Groups.

%% group_join(+Name, +Address) is det.
%
% Adds this node to the [group](../guides/groups.md) Name, after the commit. Address is any text that tells others how
% to reach your service, or `''`. Membership survives restarts.
%
% `on(group(Name, Change))` then receives `joined(Node, Address)` for every other existing or new member, and
% `left(Node, Address)` when one leaves. Notifications end at a restart, so join in `on(start)`.
%
% Any node can join a group, under any name. So Node is an atom only for this node and the members of the agent's space.
% Otherwise it is `stranger(Peer, Name)`, where Peer is the node's proven id.
%
% ```
% on(start) :- group_join(chat, 'tcp://10.1.2.3:4000').
% on(group(chat, joined(Node, Address))) :- write(Node-Address), nl.
% ```
%
% ```
% ?- group_join(chat, _).
%    error(instantiation_error,group_join/2).
% ```
group_join(Name, Address) :-
    must_be(atom, Name),
    must_be_text(Address, group_join/2),
    host_do(capability_later(group_join(Name, Address))).

%% group_part(+Name) is det.
%
% Removes this node from a group, after the commit. The node's agents then receive only the notifications that are
% already queued.
%
% ```
% on(start) :- group_join(chat, '').
% on(event(_, _, enough)) :- group_part(chat).
% ```
group_part(Name) :-
    must_be(atom, Name),
    host_do(capability_later(group_part(Name))).

%% group_member(?Name, ?Member) is nondet.
%
% Enumerates a group's members as `member(Node, Address)`, nearest first, including this node if it has joined. Name and
% Address are atoms, and Node is as for `group_join/2`. This is the local view: other nodes may see changes earlier or later.
%
% ```
% on(start) :- every(10, tick).
% on(timer(tick)) :- forall(group_member(chat, member(Node, _)), (write(Node), nl)).
% ```
group_member(Name, Member) :-
    (   var(Name) -> Request = group_members
    ;   must_be(atom, Name),
        Request = group_members(Name)
    ),
    host(capability(Request), Members),
    member(Name-Member, Members).

must_be_text(Text, Context) :-
    (   var(Text) -> instantiation_error(Context)
    ;   atom(Text) -> true
    ;   must_be(chars, Text)
    ).
