:- use_module(library(synod)).
:- use_module(library(dif)).
:- use_module(fees).
:- include(included).
:- replicated(stock/2).
:- dynamic(banned/1).
banned(kiwi).
sells(Item) :- stock(Item, N), N > 0, \+ banned(Item), fee(Item, _).
sells(Item) :- sweet(Item), !, banned(Item).
sells(Item) :- ( Item == air ; stock(Item, 9) ).
size(N, Size) :- ( N > 9 -> Size = large ; N > 1 -> Size = some ; Size = few ).
first(X) :- ( member(X, [1,2]), ! ; X = 3 ).
soft(X) :- ( member(X, [1,2]) *-> true ; X = 3 ).
safe(X) :- catch(throw(oops), oops, half(0, X)).
half(N, X) :- X is N//2.
greeting --> [hello], name.
name --> [world].
count(0) :- !.
count(N) :- M is N-1, count(M).

%? why sells(X), twice(sweet(X)), size(3, _), safe(_), phrase(greeting, [hello,world]), dif(Y, 1), Y = 2
%  True
%  Rule Exit sells(fig) program.pl:8
%    Fact Exit stock(fig,3) @2.0
%    Builtin Exit 3>0
%    Negation Exit \+banned(fig)
%      Rule Fail banned(fig)
%    Rule Exit fee(fig,2) fees.pl:6
%      Rule Exit costs(fig,2) fees.pl:5
%  Rule Exit twice(user:sweet(fig)) fees.pl:7
%    Rule Exit sweet(fig) included.pl:2
%    Rule Exit sweet(fig) included.pl:2
%  Rule Exit size(3,some) program.pl:11
%    Negation Exit \+3>9
%    Builtin Exit 3>1
%  Rule Exit safe(0) program.pl:14
%    Builtin Exit catch(throw(oops),oops,half(0,0))
%      Rule Exit half(0,0) program.pl:15
%        Builtin Exit 0 is 0//2
%  Rule Exit greeting([hello,world],[]) program.pl:16
%    Rule Exit name([world],[]) program.pl:17
%  Builtin Exit dif(_,1)
%  Builtin Exit 2=2
%? why sells(plum)
%  False
%  Rule Fail sells(plum)
%    Clause Fail sells(plum) program.pl:8
%      Fact Exit stock(plum,0) @2.1
%      Builtin Fail 0>0
%    Clause Fail sells(plum) program.pl:9
%      Rule Fail sweet(plum)
%    Clause Fail sells(plum) program.pl:10
%      Builtin Fail plum==air;stock(plum,9)
%        Builtin Fail plum==air
%        Fact Fail stock(plum,9)
%? why \+ (first(X), X > 1), \+ (soft(Y), Y > 2), soft(Z), Z > 1, \+ \+ banned(kiwi)
%  True
%  Negation Exit \+ (first(_A),_A>1)
%    Rule Exit first(1) program.pl:12
%      Builtin Exit member(1,[1,2])
%    Builtin Fail 1>1
%  Negation Exit \+ (soft(_A),_A>2)
%    Rule Exit soft(1) program.pl:13
%      Builtin Exit member(1,[1,2])
%    Builtin Fail 1>2
%  Rule Exit soft(2) program.pl:13
%    Builtin Exit member(2,[1,2])
%  Builtin Exit 2>1
%  Negation Exit \+ \+banned(kiwi)
%    Negation Fail \+banned(kiwi)
%      Rule Exit banned(kiwi) program.pl:7
%? why findall(I, stock(I, _), L), setof(J, N^stock(J, N), L), maplist(sweet, [fig]), forall(stock(_, M), M > 0)
%  False
%  Builtin Exit findall(_A,stock(_A,_),[fig,plum])
%    Fact Exit stock(fig,3) @2.0
%    Fact Exit stock(plum,0) @2.1
%  Builtin Exit setof(_A,_B^stock(_A,_B),[fig,plum])
%    Fact Exit stock(fig,3) @2.0
%    Fact Exit stock(plum,0) @2.1
%  Rule Exit sweet(fig) included.pl:2
%  Builtin Fail forall(stock(_,_A),_A>0)
%    Fact Exit stock(plum,0) @2.1
%    Builtin Fail 0>0
%? why assertz(stock(nut, _)), write(x), stock(nut, N), findall(N, half(N, _), _)
%  Threw error(instantiation_error
%  Builtin Exit assertz(stock(nut,_))
%  Builtin Exit write(x)
%  Fact Exit stock(nut,_)
%  Builtin Throw findall(_A,half(_A,_),_)
%    Rule Throw half(_,_)
%      Clause Throw half(_,_) program.pl:15
%        Builtin Throw _ is _//2
%? why forall(between(1, 30000, N), N > 0), sweet(X)
%  True
%  Builtin Exit forall(between(1,30000,_A),_A>0) ...
%  Rule Exit sweet(fig) included.pl:2
%  some goals were solved without following their steps
%? why once_outside(key, true)
%  error(permission_error(explain,goal,"it would call once_outside/2"),synod)
