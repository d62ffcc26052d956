:- use_module(library(synod)).
:- exported(grams/2).

grams(tea, 100).
grams(cake, 250).
