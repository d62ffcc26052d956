%%%% Private networks.

%% net_address(?Node, -Ip) is nondet.
%
% Returns Node's address in a [private network](../guides/networks.md) of the space, as an atom such as `'10.10.10.2'`.
net_address(Node, Ip) :-
    fact('$net'(_, Node, Ip, _)).

%% net_peers(-Peers) is det.
%
% Lists the members of the space's private networks as `peer(Network, Node, Ip)`.
%
% ```
% ?- net_peers(Peers).
%    Peers = [].
% ```
net_peers(Peers) :-
    findall(peer(Network, Node, Ip), fact('$net'(Network, Node, Ip, _)), Peers).
