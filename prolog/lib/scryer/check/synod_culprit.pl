/** The clause at which the loader has stopped.

The loader compiles a predicate when it has read the next one, and does not say which clause an error is about.
*/

:- module(synod_culprit, [culprit/3, defining/3]).

:- use_module(library(synod_source)).

:- dynamic(probe/0).

%% culprit(+File, ?Formal, -From) is semidet.
%
% From is the offset of the first clause in File that cannot be compiled because of the error Formal.
culprit(File, Formal, From) :-
    catch(synod_culprit:first_clause(File, synod_culprit:fails_with(Formal), From), _, fail).

fails_with(Formal, (_ :- Body)) :-
    % An earlier clause may have another error, which only goal expansion has kept from the loader.
    catch((assertz((synod_culprit:probe :- Body)), fail), error(Found, _), true),
    Found = Formal.

%% defining(+File, +PI, -From) is semidet.
%
% From is the offset of the first clause of a predicate in File.
defining(File, PI, From) :-
    first_clause(File, synod_culprit:defines(PI), From).

defines(PI, Clause) :-
    synod_check:clause_pi(Clause, _, PI).

first_clause(File, Wanted, From) :-
    open_program(File, Stream, _),
    repeat,
    next_clause(Stream, Clause, From0, End),
    (   End == true -> true
    ;   nonvar(Clause),
        call(Wanted, Clause)
    ),
    !,
    close(Stream),
    End == false,
    From = From0.
