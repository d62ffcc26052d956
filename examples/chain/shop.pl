/** Shop: calls price/2 of the agent `rates` like a predicate of its own, on whichever node that runs.

`examples/chain/run` runs it. To start it yourself, once rates.pl is deployed:

    $ synod run --detach examples/chain/shop.pl
*/

:- use_module(library(synod)).
:- consult(remote(rates)).

cost(Amount, Currency, Cents) :- price(Currency, Price), Cents is Amount * Price.
