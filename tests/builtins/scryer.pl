% What sweep.pl needs of Scryer.

sweep_put(Key, Value) :- bb_put(Key, Value).
sweep_get(Key, Value) :- bb_get(Key, Value).

sweep_record(Record, Term) :-
    '$write_term'(Record, Term, false, false, true, [], 40, false),
    '$put_char'(Record, '\n').

sweep_is_shallow(Term) :- synod_terms:is_acyclic(Term, 12, refused).

sweep_is_long_text(Term) :- '$is_partial_string'(Term), \+ Term = [_,_].

sweep_made(rational, X) :- X is 1 rdiv 3.
sweep_made(boxed, X) :- builtins:(X is 100000000000000000002 - 100000000000000000000).
sweep_made(attributed, X) :- freeze(X, true).
sweep_made(stream, X) :- current_output(X).
sweep_made(input, X) :- sweep_file(text, X).
sweep_made(bytes, X) :- sweep_file(binary, X).
sweep_made(no_bytes, X) :- sweep_file(binary, X), get_n_chars(X, 12, _).

sweep_file(Type, Stream) :-
    ( bb_get(sweep_file, Old) -> catch(close(Old), _, true) ; true ),
    open('input.txt', read, Stream, [type(Type), reposition(true)]),
    bb_put(sweep_file, Stream).
