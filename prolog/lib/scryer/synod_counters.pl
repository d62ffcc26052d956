
%%%% On Scryer. synod_repairs calls note_put/2 and note_gensym/1, and library(swi) calls note_count/4.

put_counts(Counts) :- iso_ext:bb_put(synod_counts, Counts).
get_counts(Counts) :- iso_ext:bb_get(synod_counts, Counts).

% library(gensym) has changed its variable for Base.
note_gensym(Base) :-
    atom_concat(gensym_, Base, Key),
    iso_ext:bb_get(Key, New),
    ( New > 0 -> Old is New-1 ; Old = none ),
    note_count(gensym, Base, Old, New).

% Synod's own variables are no ids, even if the program's keys are unknown.
note_put(Key, New) :-
    (   \+ atom(Key) -> true
    ;   ( atom_concat(synod_, _, Key) ; atom_concat(swi_, _, Key) ) -> true
    ;   ( iso_ext:bb_get(Key, Old) -> true ; Old = none ),
        note_count(global, Key, Old, New)
    ).
