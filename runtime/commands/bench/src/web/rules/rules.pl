% The rules of `synod bench rules`. They follow the declarations in `agent.pl`, or those in `swipl.pl`.

% A user belongs to the groups that they have joined, and to all groups around these.
belongs(User, Group) :- joined(User, Group).
belongs(User, Outer) :- belongs(User, Group), inside(Group, Outer).

readable(User, Document) :- belongs(User, Group), grant(Group, Document).

may(User, Document) :- belongs(User, Group), grant(Group, Document), !.

documents(User, Count) :- aggregate_all(count, readable(User, _), Count).

regrant(Document, From, To) :- once(retract(grant(From, Document))), assertz(grant(To, Document)).

rows(User, Row, Version) :- shared(User, Row), row(Row, Version).

edit(Row, Version) :- retractall(row(Row, _)), assertz(row(Row, Version)).
