%%%% Agent and node information.

%% self(-Agent) is det.
%
% Returns the agent's name, which is also the From of its events. With `agent(each)`, From is `Name@Node` instead.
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
% Returns the name of this node.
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
% Lists the space's nodes as `member(Node, Role)`. Role is `voter`, `learner` or `observer`.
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
% Writes a line to the agent's log, formatted as by `format/2`. Level is `debug`, `info`, `warning` or `error`.
%
% ```
% ?- agent_log(info, "~w has ~d", [alice, 70]).
%    true.
% ```
%
% Errors: `domain_error(log_level, Level)`, and those of `format/2`.
agent_log(Level, Format, Arguments) :-
    must_be(atom, Level),
    (   member(Level, [debug, info, warning, error]) -> true
    ;   domain_error(log_level, Level, agent_log/3)
    ),
    must_be(list, Arguments),
    formatted(Format, Arguments, Chars),
    host_do(log(Level, Chars)).
