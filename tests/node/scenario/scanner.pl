:- use_module(library(synod)).
:- agent(each).

scan(File) :- blob(File, Hash), broadcast(scanned(Hash)).
