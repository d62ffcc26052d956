%%%% Groups.

%% group_join(+Name, +Address) is det.
%
% Makes the agent's node a member of the [group](../guides/groups.md) Name, after the commit. Address is any text by which others
% reach the program that the group is for, or `''`. The node stays a member, through restarts, until it parts.
%
% From then on `on(group(Name, Change))` is called with joined(Node, Address) for each other member that there is or that
% comes, and with left(Node, Address) for each that goes. That ends when timers do, so join in `on(start)`.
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
% Ends the node's membership of a group, after the commit, and the triggers of all its agents, except those that wait already.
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
% Member is member(Node, Address), of the group Name, as this node knows it now: the nearest come first, and so this node
% if it is one. All three are atoms. Membership is no fact of the space: other nodes may see it change earlier or later.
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
