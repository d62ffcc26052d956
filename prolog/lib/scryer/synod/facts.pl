%%%% What goal expansion puts in the place of built-in predicates.

% What a call of assertz/1, asserta/1 or retract/1 becomes when it is loaded. If its text shows that it is about a fact,
% nothing is left to find out when it runs.
adding(End, Module, Clause, Goal) :-
    (   is_fact(Clause) -> Goal = synod:add_fact(End, Clause)
    ;   Goal = synod:add(End, Module, Clause)
    ).

taking(Module, Clause, Goal) :-
    (   is_fact(Clause) -> Goal = synod:take_fact(Clause)
    ;   Goal = synod:take(Module, Clause)
    ).

is_fact(Clause) :-
    callable(Clause),
    Clause \= (_ :- _),
    Clause \= _:_,
    replicated_head(Clause).

add_fact(End, Fact) :-
    ( synod_program:counter(_, _) -> synod_counters:check_ids(Fact) ; true ),
    host_do(add(End, Fact)).

% add(+End, +Module, +Clause): assertz/1 (z) and asserta/1 (a).
add(End, Module, Clause) :-
    clause_parts(Module, Clause, M, Head, Body0, assertz/1),
    (   Body0 \== true, callable(Body0) -> synod_rules:asserted_body(Body0, M, Body)
    ;   Body = Body0
    ),
    (   replicated_head(Head) ->
        (   Body == true -> add_fact(End, Head)
        ;   functor(Head, Name, Arity),
            must_be_body(Body),
            throw(error(permission_error(modify, replicated_procedure, Name/Arity), assertz/1))
        )
    ;   synod_dynamic:add(End, M, (Head :- Body))
    ).

must_be_body(Body) :-
    (   var(Body) -> throw(error(instantiation_error, assertz/1))
    ;   callable(Body) -> true
    ;   throw(error(type_error(callable, Body), assertz/1))
    ).

replicated_head(Head) :-
    functor(Head, Name, Arity),
    synod_program:replicated_pi(Name, Arity).

% take(+Module, ?Clause): retract/1. The host retracts the first fact that matches, and replies as to fact/1. It does
% not know constraints on variables. If there are any, each candidate is tried here.
take(Module, Clause) :-
    clause_parts(Module, Clause, M, Head, Body, retract/1),
    (   replicated_head(Head) ->
        Body = true,
        take_fact(Head)
    ;   synod_dynamic:take(M, Head, Body)
    ).

take_fact(Head) :-
    (   '$term_attributed_variables'(Head, []) ->
        host(take(Head), Facts),
        taken(Facts, Head)
    ;   host(handles(Head), Handles),
        take_one(Handles, Head)
    ).

taken([Fact|Rest], Head) :-
    (   Rest == [] -> Head = Fact
    ;   Head = Fact
    ;   host(take_more(Rest), Facts),
        taken(Facts, Head)
    ).

take_one(Handles, Head) :-
    (   Handles = [h(Handle, Fact)|Handles1] ->
        (   Head = Fact,
            host(take_handle(h(Head, Handle)), true)
        ;   take_one(Handles1, Head)
        )
    ;   integer(Handles),
        host(more(Handles), Handles1),
        take_one(Handles1, Head)
    ).

% Splits a clause as in ISO/IEC 13211-1, 8.9.1.
clause_parts(Module0, Clause, Module, Head, Body, Context) :-
    (   var(Clause) -> throw(error(instantiation_error, Context))
    ;   Clause = M:Clause1, atom(M) -> clause_parts(M, Clause1, Module, Head, Body, Context)
    ;   Clause = (Head0 :- Body) -> head_pattern(Module0, Head0, Module, Head, Context)
    ;   Body = true,
        head_pattern(Module0, Clause, Module, Head, Context)
    ).

head_pattern(Module0, Head0, Module, Head, Context) :-
    (   var(Head0) -> throw(error(instantiation_error, Context))
    ;   Head0 = M:Head1, atom(M) -> head_pattern(M, Head1, Module, Head, Context)
    ;   callable(Head0) -> Module = Module0, Head = Head0
    ;   throw(error(type_error(callable, Head0), Context))
    ).

% take_all(+Module, +Head): retractall/1.
take_all(Module, Head0) :-
    head_pattern(Module, Head0, M, Head, retractall/1),
    (   replicated_head(Head) ->
        (   '$term_attributed_variables'(Head, []) -> host_do(take_all(Head))
        ;   (   take(M, Head), fail
            ;   true
            )
        )
    ;   builtins:retractall(M:Head)
    ).

% clause(+Module, +Head, ?Body): clause/2.
clause(Module, Head0, Body) :-
    head_pattern(Module, Head0, M, Head, clause/2),
    (   replicated_head(Head) ->
        (   var(Body) -> true
        ;   callable(Body) -> true
        ;   throw(error(type_error(callable, Body), clause/2))
        ),
        Body = true,
        fact(Head)
    ;   synod_dynamic:look(Module, M:Head, Body)
    ).

% A goal that names a module would create it, and the library would pass for loaded.
is_left_to_swi :-
    '$module_exists'(swi),
    '$predicate_defined'(swi, active_alone, 0),
    '$module_call'(swi, active_alone).

% property(+Head, ?Property): predicate_property/2. What clause/2 can read is dynamic, for a meta-interpreter, and
% what the program calls without an import is built in.
property(Head0, Property) :-
    (   ( nonvar(Head0), Head0 = _:Head -> true ; Head = Head0 ),
        callable(Head),
        replicated_head(Head) ->
        fact_property(Property, Head)
    ;   Property == built_in, synod_imports:is_provided(Head0) -> true
    ;   predicate_property(Head0, Property)
    ).

fact_property(Property, Head) :-
    nonvar(Property),
    Property = number_of_clauses(Count),
    !,
    functor(Head, Name, Arity),
    functor(Any, Name, Arity),
    findall(x, fact(Any), All),
    lists:length(All, Count).
fact_property((dynamic), _).

% abolish(+Module, @PI): abolish/1.
abolish(Module, PI0) :-
    (   nonvar(PI0), PI0 = M:PI, atom(M) -> true
    ;   M = Module, PI = PI0
    ),
    (   nonvar(PI), PI = Name/Arity, atom(Name), integer(Arity), synod_program:replicated_pi(Name, Arity) ->
        throw(error(permission_error(modify, replicated_procedure, PI), abolish/1))
    ;   builtins:abolish(M:PI)
    ).

quit(Status) :-
    (   integer(Status), Status >= 0, Status =< 255 ->
        report_script,
        host_do(halt(Status))
    ;   true
    ),
    builtins:halt(Status).

% A script halts in a directive, when its file has been read. A file that it uses may halt before.
report_script :-
    (   synod_program:loading(File, Module), synod_check:loading_place(File, _) ->
        assertz(synod_program:program_module(Module)),
        synod_warnings:report_surprises(Module)
    ;   true
    ).

set_flag(Flag, Value) :-
    builtins:set_prolog_flag(Flag, Value),
    (   Flag == double_quotes -> host_do(quotes(Value))
    ;   host_do(table(changed))
    ).

% consult(+Module, +File): consult/1, which also accepts net(Name) and remote(Agent).
consult(Module, What) :-
    nonvar(What),
    What = remote(Agent),
    !,
    undefined_stubs(Module, Agent, Stubs),
    forall(( member(Stub, Stubs), stub_clause(Agent, Stub, Clause) ), add(z, Module, Clause)).
consult(Module, File0) :-
    (   nonvar(File0), File0 = net(Name) -> module_file(Name, File)
    ;   File = File0
    ),
    bb_put(synod_left_out, none),
    call(Module:use_module(File)),
    bb_get(synod_left_out, PI),
    (   PI == none -> true
    ;   throw(error(permission_error(modify, replicated_procedure, PI), consult/1))
    ).

% The loader goes on whatever a hook throws, so consult/2 throws afterwards.
refuse_clause(PI, Nothing) :-
    bb_put(synod_left_out, PI),
    refuse(error(permission_error(modify, replicated_procedure, PI), load/1), Nothing).

module_file(Name, File) :-
    must_be(atom, Name),
    host(module(Name), File).
