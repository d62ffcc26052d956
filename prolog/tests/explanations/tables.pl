:- use_module(library(synod)).
:- replicated(edge/2).
:- table((left/2, right/2, even/1, odd/1)).
left(X, Z) :- left(X, Y), edge(Y, Z).
left(X, Y) :- edge(X, Y).
right(X, Z) :- edge(X, Y), right(Y, Z).
right(X, Y) :- edge(X, Y).
even(Y) :- odd(X), edge(X, Y).
even(a).
odd(Y) :- even(X), edge(X, Y).

%? why left(2, 55)
%  True
%  Rule Exit left(2,55) program.pl:4
%    Rule Exit left(2,54) program.pl:4
%      Rule Exit left(2,18) program.pl:4
%        Rule Exit left(2,6) program.pl:5
%          Fact Exit edge(2,6) @2.8
%        Fact Exit edge(6,18) @2.16
%      Fact Exit edge(18,54) @2.40
%    Fact Exit edge(54,55) @2.111
%? why right(2, 55)
%  True
%  Rule Exit right(2,55) program.pl:6
%    Fact Exit edge(2,6) @2.8
%    Rule Exit right(6,55) program.pl:6
%      Fact Exit edge(6,18) @2.16
%      Rule Exit right(18,55) program.pl:6
%        Fact Exit edge(18,54) @2.40
%        Rule Exit right(54,55) program.pl:7
%          Fact Exit edge(54,55) @2.111
%? why even(c), odd(b), \+ right(a, d)
%  True
%  Rule Exit even(c) program.pl:8
%    Repeated Exit odd(b)
%    Fact Exit edge(b,c) @2.2
%  Rule Exit odd(b) program.pl:10
%    Rule Exit even(a) program.pl:9
%    Fact Exit edge(a,b) @2.0
%  Negation Exit \+right(a,d)
%    Rule Fail right(a,d)
%      Clause Fail right(a,d) program.pl:6
%        Fact Exit edge(a,b) @2.0
%        Rule Fail right(b,d)
%          Clause Fail right(b,d) program.pl:6
%            Fact Exit edge(b,a) @2.1
%            Repeated Fail right(a,d)
%          Clause Fail right(b,d) program.pl:7
%            Fact Fail edge(b,d)
%      Clause Fail right(a,d) program.pl:7
%        Fact Fail edge(a,d)
