:- module(synod, []).
:- reexport([ synod/live,
              synod/reads,
              synod/run,
              synod/writes
            ]).
:- reexport(synod/rpc, [synod_rpc/4, synod_rpc/5, synod_wait_rpc/4, synod_wait_rpc/5]).
:- reexport(synod/client, [synod_connect/3, synod_request/4, synod_request/5]).

/** <module> Ask Synod nodes, follow what changes there, and write

```
:- use_module(library(synod)).
:- synod_facts([account/2]).

?- synod_broadcast(deposit(alice, 100)).
?- account(alice, X).
```

The node is that of synod_connect/3, or of the environment variables `SYNOD_URL` and `SYNOD_TOKEN`.
*/
