% The agent of `synod bench partitions`, which adds the directive for them.

:- use_module(library(synod)).

:- replicated(done/2).

partition_key(work(Key, _), Key).

on(event(_, _, work(Key, Steps))) :-
    spin(Steps),
    ( retract(done(Key, Before)) -> true ; Before = 0 ),
    Count is Before + 1,
    assertz(done(Key, Count)).

spin(N) :- ( N > 0 -> M is N - 1, spin(M) ; true ).

total(Total) :- findall(Count, done(_, Count), Counts), sum(Counts, 0, Total).

sum([], Sum, Sum).
sum([N|Ns], Sum0, Sum) :- Sum1 is Sum0 + N, sum(Ns, Sum1, Sum).
