:- use_module(library(synod)).
:- replicated(stock/2).
:- dynamic(seen/1).
take(Item, N) :- retract(stock(Item, Old)), New is Old-N, New >= 0, assertz(stock(Item, New)).
count(0) :- !.
count(N) :- M is N-1, count(M).
spin :- spin.
on(timer(take(Item, N))) :- take(Item, N), broadcast(took(N)), after(1, tick), write(done).
on(timer(long)) :- count(20000), take(kiwi, 1).
on(timer(once)) :- \+ seen(it), assertz(seen(it)), take(kiwi, 1).
on(timer(once(N))) :- assertz(seen(N)), seen(N), take(fig, N).
on(timer(refuses)) :- \+ transaction(take(fig, 9)), refuse(no).
on(timer(calls)) :- event_time(Time), remote(bert, p(Time), []).
on(timer(sleeps)) :- sleep(60).
on(timer(spins)) :- count(9), spin.
on(timer(clears)) :- ( retract(stock(_, _)), fail ; true ).

%? trace clears
%  True
%  Rule Call on(timer(clears))
%    Clause Call on(timer(clears)) program.pl:16
%    Write Exit retract(stock(fig,3))
%    Builtin Fail fail
%    Write Exit retract(stock(plum,0))
%    Builtin Fail fail
%  Rule Exit on(timer(clears)) program.pl:16
%? where take(fig,2) then take(fig,2) then take(fig,_) then long then refuses
%  -1>=0 in take/2 (program.pl:4), from on/1 (program.pl:8)
%  _ is 1-_ in take/2 (program.pl:4), from on/1 (program.pl:8)
%  retract(stock(kiwi,_)) in take/2 (program.pl:4), from on/1 (program.pl:9)
%? where once then once(_)
%  nowhere
%  is/2 in take/2 (program.pl:4), from on/1 (program.pl:11)
%? time sleeps
%  sleep(60) in on/1 (program.pl:14)
%? inferences spins
%  spin in spin/0 (program.pl:7), from on/1 (program.pl:15)
%? trace take(fig,9) then take(fig,1) then take(fig,2)
%  True
%  Rule Call on(timer(take(fig,2)))
%    Clause Call on(timer(take(fig,2))) program.pl:8
%    Rule Call take(fig,2)
%      Clause Call take(fig,2) program.pl:4
%      Write Exit retract(stock(fig,2))
%      Builtin Exit 0 is 2-2
%      Builtin Exit 0>=0
%      Write Exit assertz(stock(fig,0))
%    Rule Exit take(fig,2) program.pl:4
%    Effect Exit broadcast(took(2))
%    Effect Exit after(1,tick)
%    Builtin Exit write(done)
%  Rule Exit on(timer(take(fig,2))) program.pl:8
%  Effect Exit output("done")
%? trace take(fig,_)
%  Threw error(instantiation_error
%  Rule Call on(timer(take(fig,_)))
%    Clause Call on(timer(take(fig,_))) program.pl:8
%    Rule Call take(fig,_)
%      Clause Call take(fig,_) program.pl:4
%      Write Exit retract(stock(fig,3))
%      Builtin Throw _ is 3-_
%    Rule Throw take(fig,_)
%  Rule Throw on(timer(take(fig,_)))
%? trace refuses
%  Refused { text: "no" }
%  Rule Call on(timer(refuses))
%    Clause Call on(timer(refuses)) program.pl:12
%    Negation Call \+transaction(take(fig,9))
%      Builtin Call transaction(take(fig,9))
%        Rule Call take(fig,9)
%          Clause Call take(fig,9) program.pl:4
%          Write Exit retract(stock(fig,3))
%          Builtin Exit -6 is 3-9
%          Builtin Fail -6>=0
%        Rule Fail take(fig,9)
%        Write Exit rollback
%      Builtin Fail transaction(take(fig,9))
%    Negation Exit \+transaction(take(fig,9))
%    Builtin Throw refuse(no)
%  Rule Throw on(timer(refuses))
%? trace calls
%  Stopped { why: "it would call another agent" }
%  Rule Call on(timer(calls))
%    Clause Call on(timer(calls)) program.pl:13
%    Builtin Exit event_time(5.0)
