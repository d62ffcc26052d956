% The interface of the portable libraries in stock SWI-Prolog, with a host that gives prepared answers.

:- module(synod_system, [
    host/2, host_do/1, fact/1, is_replicated/2, fresh_tables/0, variables/2, post_residual/1, formatted/3,
    must_be/2, domain_error/3, instantiation_error/1, type_error/3,
    append/3, forall/2, is_list/1, maplist/2, member/2, setup_call_cleanup/3
]).

:- use_module(library(apply), [maplist/2]).
:- use_module(library(error), [must_be/2]).
:- use_module(library(lists), [append/3, member/2]).

:- dynamic(expected/2).         % Request, Answer

host(Request, Answer) :-
    (   once(retract(expected(Expected, Prepared))), Request =@= Expected -> Answer = Prepared
    ;   throw(unexpected(Request))
    ).

host_do(Request) :- host(Request, _).
fact(Head) :- host(find(Head), Facts), member(Head, Facts).
is_replicated(account, 2).
fresh_tables :- abolish_all_tables.
variables(Term, Variables) :- term_variables(Term, Variables).
post_residual(Goal) :- call(Goal).
formatted(Format, Arguments, Text) :- format(string(Text), Format, Arguments).
domain_error(Domain, Term, Context) :- throw(error(domain_error(Domain, Term), Context)).
instantiation_error(Context) :- throw(error(instantiation_error, Context)).
type_error(Type, Term, Context) :- throw(error(type_error(Type, Term), Context)).
