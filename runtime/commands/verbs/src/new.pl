/** @NAME@: a room that remembers what was said in it.

    $ synod run @NAME@.pl

and from another terminal:

    $ synod broadcast 'said("Ada", "hello")'
    $ synod query 'message(Id, Who, Text)' --agent @NAME@
*/

:- use_module(library(synod)).

:- agent(record(all)).          % replays and rebuilds repeat everything exactly
:- replicated(message(id:integer, who:string, text:string) + unique(id)).

% Somebody has broadcast said(Who, Text). Each event is handled once, and all nodes see the same messages.
on(event(_Position, _From, said(Who, Text))) :-
    new_id(Id),
    assertz(message(Id, Who, Text)),
    portray_clause(message(Id, Who, Text)).
