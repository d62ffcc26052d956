%%%% What other transactions ask of a workflow, and the order in which the agent reads that.

/* A piece of mail is `start`, or m(Stamp, Item). The stamp follows from the cause of its transaction, and is also in its event.
A signal is signal(Term, Start), where Start is `none`, start(Goal, Keep), `next` if it is for the run in the slot of that name,
or `late` if the run had ended when it was sent.
Version 0.4.0 has bare items, and signal(Term).
*/

% The caller does not ask whether the workflow starts. So its goal has to run, unless it is the one that has the key already.
start_or_refuse(Key, Goal, Keep, Reuse, Child) :-
    (   first(Key, run, Status-run(Known, _, _, State)), ( Status \== ended ; Reuse == false ), is_fifth ->
        (   first(Key, next, start(Next, _)) -> must_be_same_goal(Key, Goal, Next)
        ;   Reuse == true, is_being_cancelled(Key, State) ->
            ( Child == true -> refuse_key(Key) ; add(Key, next, start(Goal, Keep)) )
        ;   ( Status == ended -> copy_term(Goal, Copy), host(workflow(shown(Copy)), Given) ; Given = Goal ),
            must_be_same_goal(Key, Given, Known),
            start(Key, Goal, Keep, Reuse, Child, _)
        )
    ;   start(Key, Goal, Keep, Reuse, Child, _)
    ).

is_being_cancelled(Key, State) :-
    ( State == cancelling -> true ; State == compensating(cancelled) -> true ; first(Key, stop, _) ).

must_be_same_goal(Key, Goal, Known) :-
    host(workflow(long_digest(Goal)), Digest),
    ( host(workflow(long_digest(Known)), Digest) -> true ; refuse_key(Key) ).

refuse_key(Key) :-
    throw(error(permission_error(start, workflow, Key),
                'another workflow has this key: choose another key, call cancel_workflow/1 first, or ask with the option started(Is)')).

start(Key, Goal, Keep, Reuse, Child, Started) :-
    ( first(Key, run, Status-run(_, _, N, _)) -> true ; Status = unused, N = 0 ),
    (   Status == unused -> Is = true
    ;   Reuse == false -> Is = false
    ;   bind_signals(Key, start(Goal, Keep), Status),
        ( Status == ended -> Is = true ; Is = false )
    ),
    Started = Is,
    ( Child == true -> host(workflow(running_key), Parent), host_do(workflow(may_link(Parent, Key))) ; true ),
    (   Is == true -> create(Key, Goal, Keep, Status, N), ( Child == true -> adopt(Parent, Key) ; true )
    ;   true
    ).

% The numbers of waits go on, since the log may still have results of the earlier run.
create(Key, Goal, Keep, Status, N) :-
    ( Status == ended -> clear(Key, run), unschedule(Key, expire) ; true ),
    add(Key, run, running-run(Goal, Keep, N, running)),
    add(Key, mail, start),
    emit(Key, wake).

% The signals of a transaction carry its start, if that has found the key used. The run that is there may end without them.
% So may a new one, if an older signal is still owed a run.
bind_signals(Key, Start, Status) :-
    (   host(workflow(recall(Key, start)), []) ->
        (   Status == ended, \+ ( member(Slot, [kept, mail]), first(Key, Slot, m(_, signal(_, start(_, _))), _) ) -> true
        ;   host_do(workflow(remember(Key, start, Start)))
        ),
        host(workflow(recall(Key, signal)), Earlier),
        forall(( member(Mail, Earlier), take(Key, mail, Mail, m(Stamp, signal(Term, _))) ), add(Key, mail, m(Stamp, signal(Term, Start))))
    ;   true
    ).

signal(Key, Term) :-
    (   host(workflow(stamp(Key)), Stamp), Stamp \== none ->
        (   first(Key, next, _) -> post(Key, Stamp, signal(Term, next))
        ;   host(workflow(recall(Key, start)), [Start|_]) -> post(Key, Stamp, signal(Term, Start))
        ;   ( first(Key, run, ended-_), is_fifth, host(workflow(has_holder), true) -> Start = late ; Start = none ),
            post(Key, Stamp, signal(Term, Start)),
            host_do(workflow(remember(Key, signal, m(Stamp, signal(Term, Start)))))
        )
    ;   first(Key, run, ended-_) -> true
    ;   post(Key, none, signal(Term))
    ).

command(Key, Command) :-
    (   first(Key, run, Status-_), Status \== ended ->
        host(workflow(stamp(Key)), Stamp),
        ( is_stop(Command), first(Key, next, _) -> clear(Key, next) ; true ),
        (   Stamp \== none -> ( is_stop(Command), \+ first(Key, stop, _) -> add(Key, stop, true) ; true )
        ;   Command == drop -> clear(Key, mail)
        ;   % The event of a piece of mail may have become a dead letter.
            Command == resume -> forall(value(Key, mail, all, _), emit(Key, wake))
        ;   true
        ),
        post(Key, Stamp, Command)
    ;   Command == drop, \+ first(Key, run, _) -> clear(Key, signal), clear(Key, kept)
    ;   true
    ).

is_stop(Command) :-
    member(Command, [cancel, abort, drop]).

% No activity begins once a stop is committed. The slot saves each step a search through all mail.
has_unread_stop(Key) :-
    first(Key, stop, _),
    is_stop(Command),
    first(Key, mail, m(_, Command), _).

% A test has the stamp 0 for all mail, so that its states can be merged.
post(Key, Stamp, Item) :-
    ( Stamp == none -> add(Key, mail, Item) ; add(Key, mail, m(Stamp, Item)) ),
    ( ( Stamp == none ; Stamp == 0 ) -> emit(Key, wake) ; emit(Key, wake(Stamp)) ).

opened(Mail, Stamp, Item) :-
    ( Mail = m(Stamp, Item) -> true ; Stamp = none, Item = Mail ).

% Mail that is older than the event's own has lost its event, which has become a dead letter. Reading it would end the engine
% again. So the workflow is *held*: its signals wait for the retry of that letter, and only commands pass.
wake(Key, Stamp) :-
    (   first(Key, mail, Oldest), Oldest \= m(Stamp, _), first(Key, mail, m(Stamp, _), m(_, Item)) ->
        ( first(Key, held, _) -> true ; add(Key, held, true) ),
        ( atom(Item) -> take(Key, mail, m(Stamp, _), _), opened(Oldest, _, Stuck), overtake(Item, Stuck, Key) ; true )
    ;   wake(Key)
    ).

wake(Key) :-
    ( read_mail(Key) -> true ; true ),
    (   \+ first(Key, held, _) -> true
    ;   first(Key, mail, _) -> emit(Key, wake)
    ;   clear(Key, held)
    ).

% Fails if there is none.
read_mail(Key) :-
    take(Key, mail, Mail),
    opened(Mail, Stamp, Item),
    (   read_item(Item, Stamp, Key) -> true
    ;   throw(error(domain_error(workflow_facts, Key), 'the facts of this workflow do not fit together; end it with `synod workflow drop`'))
    ).

read_item(Item, Stamp, Key) :-
    (   Item == start -> begin_run(Key)
    ;   Item = ended(Id, N, Result) -> deliver(Key, Id, N, end(_), ok(Result), Stamp)
    ;   compound(Item) -> receive(Key, Stamp, Item)
    ;   % Version 0.4.0 has removed an unread start when it has posted a drop.
        Item-Stamp == drop-none, \+ first(Key, branch(0), _), \+ first(Key, run, ended-_) -> end_unbegun(Key, drop)
    ;   obey(Item, Key)
    ).

% A resume tries the oldest piece again. After the other commands, no wait takes it.
overtake(Command, Stuck, Key) :-
    (   Stuck == start, is_stop(Command) -> take(Key, mail, _), end_unbegun(Key, Command)
    ;   % Only the handler of the end can have kept an earlier drop from ending the workflow.
        Command-Stuck == drop-drop, first(Key, branch(0), _) -> take(Key, mail, _), drop(Key, unheard)
    ;   obey(Command, Key)
    ),
    emit(Key, wake).
