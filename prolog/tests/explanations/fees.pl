:- module(fees, [fee/2, twice/1]).
:- op(700, xfx, costs).
:- meta_predicate(twice(0)).
:- use_module(library(clpb)).
fig costs 2.
fee(Item, Fee) :- Item costs Fee.
twice(Goal) :- call(Goal), call(Goal).
exclusive(A # B, A, B).
