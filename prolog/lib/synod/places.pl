%%%% Who and where.

%% self(-Agent) is det.
%
% The name under which the agent was started, as in the From of its events. With `agent(each)` that From is Name@Node
% instead; this_node/1 gives the node.
%
% ```
% ?- self(Agent).
%    Agent = anna.
% ```
self(Agent) :-
    host(self, Agent0),
    Agent = Agent0.

%% this_node(-Node) is det.
%
% The name of the node that the engine runs on.
%
% ```
% ?- this_node(Node).
%    Node = n1.
% ```
this_node(Node) :-
    host(node, Node0),
    Node = Node0.

%% space_members(-Members) is det.
%
% The nodes that take part in the space, as a list of member(Node, Role). Role is voter, learner or observer.
%
% ```
% ?- space_members(Members).
%    Members = [member(n1,voter)].
% ```
space_members(Members) :-
    host(about(members), Members0),
    Members = Members0.

%% agent_log(+Level, +Format, +Arguments) is det.
%
% Writes a line to the agent's log. Level is debug, info, warning or error; Format and Arguments are those of format/2
% in library(format). Errors: domain_error(log_level, Level) and those of format/2.
%
% ```
% ?- agent_log(info, "~w has ~d", [alice, 70]).
%    true.
% ```
agent_log(Level, Format, Arguments) :-
    must_be(atom, Level),
    (   member(Level, [debug, info, warning, error]) -> true
    ;   domain_error(log_level, Level, agent_log/3)
    ),
    must_be(list, Arguments),
    formatted(Format, Arguments, Chars),
    host_do(log(Level, Chars)).
