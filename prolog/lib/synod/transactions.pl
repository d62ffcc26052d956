%%%% Transactions.

%% transaction(:Goal) is semidet.
%
% Runs `once(Goal)` as one transaction, and retries it on a conflict. Goal sees its own writes, and backtracking does
% not undo them. If Goal fails or throws, all its writes are rolled back. Inside a handler or another transaction, and in a
% query that has written, this is a savepoint.
%
% ```
% ?- transaction(( retract(account(alice, X)), X >= 30, Y is X-30, assertz(account(alice, Y)) )).
%    X = 100, Y = 70.
% ?- transaction(( assertz(account(carl, 1)), fail )).
%    false.
% ?- account(carl, X).
%    false.
% ```
%
% Errors: `conflict(Keys)`, such as `conflict(["account/2 key alice"])`, after 5 s and five retries with reserved keys;
% `unknown(Id)` if the node cannot tell whether it committed (see `outcome/2`); any exception of Goal.
transaction(Goal) :-
    transaction(Goal, []).

%% transaction(:Goal, +Options) is semidet.
%
% As `transaction/1`. The option `fresh` makes reads linearizable. Without it, a Goal that fails or writes nothing may
% read slightly stale facts.
%
% ```
% ?- transaction(account(alice, X), [fresh]).
%    X = 70.
% ?- transaction(true, [stale]).
%    error(domain_error(transaction_option,stale),transaction/2).
% ```
transaction(Goal, Options) :-
    transact(Goal, Options, call).

% Around calls each run with its commit. A limit of time or inferences can throw between any two goals, so what to undo is known
% before anything begins.
transact(Goal, Options, Around) :-
    must_be(list, Options),
    has_option(Options, fresh, transaction_option, transaction/2, Fresh),
    host(nesting, Level),
    catch(synod:runs(Level, Fresh, Around, Goal), Ball, synod:undo_and_throw(Level, Ball)),
    !.

% has_option(+Options, +Only, +Domain, +Context, -Bool): for a predicate that has only one option.
has_option([], _, _, _, false).
has_option([Option|Options], Only, Domain, Context, true) :-
    (   Option == Only -> has_option(Options, Only, Domain, Context, _)
    ;   var(Option) -> instantiation_error(Context)
    ;   domain_error(Domain, Option, Context)
    ).

runs(Level, Fresh, Around, Goal) :-
    host_do(begin(Fresh)),
    repeat,
    ( Level =:= 0 -> fresh_tables ; true ),
    (   committed(Around, Level, Goal) -> true
    ;   Level =:= 0, host(has_conflicted, true) -> fail
    ;   !,
        undo_from(Level),
        fail
    ).

% Scryer would expand the goal of `call(call, Goal)` each time, which takes as long as the rest of a transaction.
committed(Around, Level, Goal) :-
    (   Around == call -> committed(Level, Goal)
    ;   call(Around, synod:committed(Level, Goal))
    ).

committed(Level, Goal) :-
    call(Goal),
    !,
    ( Level =:= 0 -> host(commit, true) ; host_do(keep(Level)) ).

undo_and_throw(Level, Ball) :-
    undo_from(Level),
    throw(Ball).

% A table may have answers from the writes that are undone.
undo_from(Level) :-
    host_do(rollback(Level)),
    fresh_tables.

% A clause of on/1 that fails leaves nothing for the next. Neither engine has a hook between clauses, so its loader puts this one
% between those whose heads overlap.
undoing_clause(Trigger, (on(Trigger) :- synod:clause_failed(Trigger), fail)).

% A handler may call on/1 as an ordinary predicate.
clause_failed(Trigger) :-
    (   is_handled_trigger(Trigger), host(clause_failed, true) -> fresh_tables
    ;   true
    ).

is_undoing(Body) :-
    nonvar(Body),
    (   Body = (A, B) -> ( is_undoing(A) -> true ; is_undoing(B) )
    ;   Body = Module:Goal -> Module == synod, nonvar(Goal), Goal = clause_failed(_)
    ).

%% linearizable(:Goal) is nondet.
%
% Solves Goal on facts that include everything committed before the call.
%
% ```
% ?- linearizable(account(alice, X)).
%    X = 70.
% ```
%
% Errors: `permission_error` inside a handler or another transaction; use `transaction/2` with `fresh` for a transaction
% that needs current facts. The goal of an activity may call it: see `start_activity/3`.
linearizable(Goal) :-
    host_do(linearizable),
    fresh_tables,
    call(Goal).

%% as_of(+Index, :Goal) is nondet.
%
% Solves Goal on the facts as they were after log entry Index. All answers are computed up front.
%
% ```
% ?- as_of(3, account(alice, X)).
%    X = 100.
% ```
%
% Errors: `permission_error` inside a transaction or if Goal writes; `existence_error(index, Index)` if the log does not
% reach back that far.
as_of(Index, Goal) :-
    must_be(integer, Index),
    host_do(as_of(Index)),
    fresh_tables,
    catch(findall(Goal, Goal, Goals), Ball, true),
    fresh_tables,
    host_do(as_of_end),
    (   nonvar(Ball) -> throw(Ball)
    ;   member(Goal, Goals)
    ).

%% outcome(+Id, -Outcome) is det.
%
% Looks up a transaction that threw `unknown(Id)`, like `synod outcome`. Id is a string `"SESSION-NUMBER"`. Outcome is
% `committed(Index)`, `refused` or `unknown`.
%
% ```
% ?- outcome("7-1", Outcome).
%    Outcome = committed(9).
% ?- outcome(seven, Outcome).
%    error(type_error(proposal_id,seven),outcome/2).
% ```
outcome(Id, Outcome) :-
    (   proposal_id(Id) -> host(fate(Id), Outcome)
    ;   type_error(proposal_id, Id, outcome/2)
    ).

proposal_id(Id) :-
    catch(atom_chars(Atom, Id), error(_, _), fail),
    atom_chars(Atom, Chars),
    append([S|Session], [-, N|Number], Chars),
    digits([S|Session]),
    digits([N|Number]).

digits([]).
digits([Digit|Digits]) :-
    atom(Digit),
    once(sub_atom('0123456789', _, 1, _, Digit)),
    digits(Digits).
