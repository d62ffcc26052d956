/** Imports from other agents. They are planned when all files are checked, since an import of all exports leaves out what
the program defines, wherever that stands. To the rest of the check each then looks like a plain list of Name/Arity.
*/

:- module(synod_remote, [note_remote/4, plan_remote/0]).

:- use_module(library(lists), [member/2]).
:- use_module(library(synod_host)).
:- use_module(library(synod_imports)).
:- use_module(library(synod_own)).

:- dynamic(wanted/4).           % `all` or only(List), Agent, File, From

%% note_remote(+Which, +Agent, +File, +From) is det.
note_remote(Which, Agent, File, From) :-
    assertz(wanted(Which, Agent, File, From)).

%% plan_remote is det.
plan_remote :-
    (   member(Which, [only(_), all]),
        wanted(Which, Agent, File, From),
        catch(synod_remote:stubs(Which, Agent, File, From, Stubs), Error, synod_remote:refuse(Error, File, From)),
        note_stubs(Stubs, Agent, File, From),
        fail
    ;   true
    ).

stubs(only(List), Agent, File, From, Stubs) :-
    host(remote_imports(Agent, List), Stubs),
    (   catch(synod_host:host(exports_of(Agent), [Known|Others]), _, fail),
        member(stub(_, Arity, Name), Stubs),
        \+ member(Name/Arity, [Known|Others]),
        host_do(problem(warning, File, From, From, not_exported(Agent, Name/Arity, [Known|Others]))),
        fail
    ;   true
    ).
stubs(all, Agent, File, From, Stubs) :-
    % No other agent runs in a test, whose file defines what stands in for the exports.
    (   synod_imports:imported(_, library(synod_test), _), host(self, test) -> All = []
    ;   host(remote_imports(Agent), All)
    ),
    findall(Stub, ( member(Stub, All), \+ is_taken(Stub, Agent, File, From) ), Stubs).

is_taken(stub(Name, Arity, _), _, _, _) :-
    ( '$built_in_property'(Name, Arity) ; synod_program:replicates(Name/Arity) ).
is_taken(stub(Name, Arity, _), Agent, File, From) :-
    synod_program:stub(Name, Arity, First, _, Other-At),
    First \== Agent,
    wanted(all, First, Other, At),
    same_module(File, Other),
    host_do(problem(warning, File, From, From, exported_twice(Name/Arity, First, Agent))).
is_taken(stub(Name, Arity, _), _, File, _) :-
    synod_program:checked(Other),
    same_module(File, Other),
    synod_own:has(Other, Name/Arity).

same_module(File, Other) :-
    ( File == Other -> true ; \+ synod_calls:module_of(File, _), \+ synod_calls:module_of(Other, _) ).

note_stubs(Stubs, Agent, File, From) :-
    (   member(stub(Name, Arity, Remote), Stubs), assertz(synod_program:stub(Name, Arity, Agent, Remote, File-From)), fail
    ;   findall(Name/Arity, member(stub(Name, Arity, _), Stubs), PIs)
    ),
    note_import(File, remote(Agent), PIs),
    note_used(File, remote(Agent), PIs, _),
    once(synod_program:directive(File, From, To, _)),
    retractall(synod_program:directive(File, From, To, use_module(remote(Agent)))),
    retractall(synod_program:directive(File, From, To, use_module(remote(Agent), _))),
    assertz(synod_program:directive(File, From, To, use_module(remote(Agent), PIs))).

% Fails.
refuse(Error, File, From) :-
    (   Error = error(existence_error(exports, _), synod(Why)) -> What = no_exports(Why)
    ;   '$write_term_to_chars'(Chars, Error, false, true, true, [], 0, true), What = thrown(Chars)
    ),
    host_do(problem(error, File, From, From, What)),
    fail.
