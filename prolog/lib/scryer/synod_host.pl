/** The host call.

A request is one term, written to `user_error` in one go. The engine's process receives it there, carries it out on the
same thread, and leaves the reply in an environment variable before the write returns. Nothing is queued or kept, so
the cost of a call does not grow. (The machine's input channel would keep every byte that was ever sent through it.)

`@KEY@` is replaced by a random name before the process loads this file. What a program writes to `user_error` does not
contain it, and goes to the agent's log. (`user_output` is not suitable, because `set_output/1` moves that name to
another stream.)
*/

:- module(synod_host, [host/2, host_do/1, host_do/2, host_text/2, replied/3, acyclic/1]).

:- dynamic(before_reply/1).     % +Updates: a hook, by which the host has the machine change its copies of facts

%% host(+Request, -Answer).
%
% Answer is the host's reply to Request. If that is an error, it is thrown. `is det`.
host(Request, Answer) :-
    host_text(Request, Chars),
    '$read_from_chars'(Chars, Answer0),     % its second argument must be a variable
    answer(Answer0, Request, Answer).

%% host_do(+Request).
%
% For requests without a result. An error is thrown.
host_do(Request) :-
    host_text(Request, Chars),
    (   Chars = [k] -> true
    ;   '$read_from_chars'(Chars, Answer),
        answer(Answer, Request, _)
    ).

%% host_do(+Request, -Word).
%
% The same for requests whose result may be a word. Otherwise Word is k.
host_do(Request, Word) :-
    host_text(Request, Chars),
    replied(Chars, Request, Word).

%% replied(+Chars, +Request, -Word).
%
% Word is what Chars say, the text of the reply to Request.
replied(Chars, Request, Word) :-
    (   Chars = [k] -> Word = k
    ;   '$read_from_chars'(Chars, Answer),
        answer(Answer, Request, Word)
    ).

host_text(Request, Chars) :-
    '$write_term'(user_error, '@KEY@'(Request), true, false, true, [], 0, false),
    '$getenv'('@KEY@', Chars).

answer(Answer0, Request, Answer) :-
    (   Answer0 = '@error'(Error) -> throw(Error)
    ;   Answer0 == '@again' -> again(Answer)
    ;   Answer0 == '@unsure' -> sure(Request, Answer)
    ;   Answer0 = '@first'(Updates) ->
        before_reply(Updates),
        host('@resume', Answer)
    ;   Answer = Answer0
    ).

% The program reads "..." as something other than characters. The reply follows this first term, and is read with
% characters.
again(Answer) :-
    '$getenv'('@KEY@', ['\'', '@', a, g, a, i, n, '\'', '.', ' '|Chars]),
    current_prolog_flag(double_quotes, Flag),
    set_prolog_flag(double_quotes, chars),
    catch(synod_host:read_chars(Chars, Answer0), Error, true),
    set_prolog_flag(double_quotes, Flag),
    (   nonvar(Error) -> throw(Error)
    ;   answer(Answer0, again, Answer)
    ).

% catch/3 cannot call the machine's built-in `'$…'` predicates.
read_chars(Chars, Answer) :-
    '$read_from_chars'(Chars, Answer).

% The text of the request may stand for two terms. The machine writes a cycle as the atom `...`, a rational as the compound
% rdiv/2, and the atom of two quotes as the empty atom.
sure(Request, Answer) :-
    (   \+ acyclic(Request) -> throw(error(representation_error(cyclic_term), synod))
    ;   \+ is_miswritten(Request) -> host_text('@sure'(Request), Chars)
    ;   rewritten(Request, Rewritten, Kind),
        ( var(Kind) -> Kind = plain ; true ),
        host_text('@sure'(Rewritten, Kind), Chars)
    ),
    replied(Chars, again, Answer).

is_miswritten(Term) :-
    (   compound(Term) ->
        (   Term = [Item|Items] -> ( is_miswritten(Item) -> true ; is_miswritten(Items) )
        ;   Term =.. Parts, is_miswritten(Parts)
        )
    ;   is_two_quotes(Term) -> true
    ;   rational(Term), \+ integer(Term)
    ).

% The machine writes the prepared form of this file, too, so the atom itself cannot stand here.
is_two_quotes(Term) :-
    atom(Term),
    '$atom_length'(Term, 2),
    '$atom_codes'(Term, Codes),
    Codes == [39,39].

% rewritten(+Term0, -Term, -Kind): Term has a name that the host knows for two quotes. Kind is bound if it has a rational.
rewritten(Term0, Term, Kind) :-
    (   compound(Term0) ->
        (   Term0 = [Item0|Items0] -> Term = [Item|Items], rewritten(Item0, Item, Kind), rewritten(Items0, Items, Kind)
        ;   Term0 =.. Parts0, rewritten(Parts0, Parts, Kind), Term =.. Parts
        )
    ;   is_two_quotes(Term0) -> Term = '@KEY@_quotes'
    ;   Term = Term0,
        ( rational(Term), \+ integer(Term) -> Kind = rational ; true )
    ).

% Loads a library whose text the host has, unless the machine has loaded it.
fetch_library(Library) :-
    (   '$module_exists'(Library) -> true
    ;   host(library(Library), Path0),
        Path0 \== [] ->
        atom_chars(Path, Path0),
        open(Path, read, Stream),
        loader:file_load(Stream, Library)
    ;   true
    ).

%% acyclic(@Term) is semidet.
%
% True unless Term is cyclic, or nested deeper than any term that can be stored. It is slow, but acyclic_term/1 damages
% terms such as f([a,Y]).
acyclic(Term) :-
    synod_terms:is_acyclic(Term, 5000, refused).
