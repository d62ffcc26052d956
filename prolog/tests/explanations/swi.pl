:- use_module(library(synod)).
:- use_module(library(clpfd)).
:- table path(_, _, min).
path(X, Y, 1) :- edge(X, Y).
path(X, Z, N) :- path(X, Y, M), edge(Y, Z), N is M+1.
edge(a, b).
edge(b, a).
edge(b, c).
sign(N, Sign), N < 0 => Sign = minus.
sign(0, Sign) => Sign = zero.
adult(Person) :- Person.age >= 18.
above(X) :- X #>= 4.

%? why undefined
%  error(permission_error(explain,goal,"it would be neither true nor false, but undefined"),synod)
%? why path(a, c, N), sign(0, S), aggregate_all(count, edge(b, _), C), maplist(adult, [p{age:20}]), above(X), sign(1, _)
%  Threw error(existence_error(matching_rule
%  Rule Exit path(a,c,2) program.pl:5
%    Rule Exit path(a,b,1) program.pl:4
%      Rule Exit edge(a,b) program.pl:6
%    Rule Exit edge(b,c) program.pl:8
%    Builtin Exit 2 is 1+1
%  Rule Exit sign(0,zero) program.pl:10
%  Builtin Exit aggregate_all(count,edge(b,_),2)
%    Rule Exit edge(b,a) program.pl:7
%    Rule Exit edge(b,c) program.pl:8
%  Rule Exit adult(p{age:20}) program.pl:11
%    Builtin Exit '.'(p{age:20},age,20)
%    Builtin Exit 20>=18
%  Rule Exit above(_) program.pl:12
%    Builtin Exit _#>=4
%  Rule Throw sign(1,_)
%    Clause Throw sign(1,_) program.pl:9
%      Builtin Throw throw(error(existence_error(matching_rule,sign(1,_)),_))
