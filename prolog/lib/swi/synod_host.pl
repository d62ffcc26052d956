/** The host call. It throws in any thread but the engine's own. */

:- module(synod_host, [host/2, host_do/1]).

:- export(synod_foreign:host/2), import(synod_foreign:host/2).

host_do(Request) :-
    host(Request, _).
