/** Library: an agent whose predicates others call as if they were their own.

Start it in one terminal:

    $ synod run examples/library/library.pl

and from another a reader, which may as well run on another node of the space:

    $ synod run --detach examples/library/reader.pl
    agent reader runs in space local
    $ synod agent exports library
    PREDICATE  TO       ABOUT
    book/3     members  The books, with author and year.
    lend/2     members  Lends a book that is there. False if somebody has it.
    $ synod query --agent reader 'newest("Austen", Title)'
    Title = "Persuasion".
    $ synod query --agent reader 'take("Emma")'
    true.
    $ synod query --agent reader 'take("Emma")'
    false.
    $ synod query --agent library 'lent(Title, To)'
    Title = "Emma", To = reader.

What is not exported, such as `shelf/2`, is a permission_error for others.
*/

:- use_module(library(synod)).

:- exported([book/3, lend/2]).
:- agent(record(all)).
:- replicated(lent/2).          % Title, Agent

% The books, with author and year.
book("Emma", "Austen", 1815).
book("Persuasion", "Austen", 1817).
book("Middlemarch", "Eliot", 1871).

% Lends a book that is there. False if somebody has it.
lend(Title, To) :-
    transaction((
        book(Title, _, _),
        \+ lent(Title, _),
        assertz(lent(Title, To))
    )).

shelf("Emma", 3).
