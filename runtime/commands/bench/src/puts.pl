% The agent of `synod bench cluster`: a value for each key, as in etcd.

:- use_module(library(synod)).

:- replicated(value/2).
:- exported(put(+key:integer, +value:string), [writes]).

put(Key, Value) :-
    retractall(value(Key, _)),
    assertz(value(Key, Value)).
