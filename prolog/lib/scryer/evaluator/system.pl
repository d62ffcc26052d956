/** The evaluator's built-in predicates, those of Scryer's libraries, and its `synod_system`. The machine never loads this.

Each has the machine's solutions in the machine's order, and its errors. In other cases it calls '$beyond', which is not
defined, so that the evaluator gives up. Primitives such as '$string'/2 are in the crate synod-solver.
*/

%%%% Text.

atom_codes(Atom, Codes) :-
    (   atom(Atom), may_be_codes(Codes) -> atom_chars(Atom, Chars), '$chars_codes'(Chars, Codes)
    ;   var(Atom), '$codes_chars'(Codes, Chars) -> atom_chars(Atom, Chars)
    ;   nonvar(Codes) -> '$beyond'
    ;   var(Atom) -> instantiation_error(atom_codes/2)
    ;   type_error(atom, Atom, atom_codes/2)
    ).

may_be_codes(Codes) :-
    (   ( var(Codes) ; Codes == [] ) -> true
    ;   Codes = [Code|Rest],
        ( var(Code) -> true ; '$codes_chars'([Code], _) ),
        may_be_codes(Rest)
    ).

char_code(Char, Code) :-
    (   is_char(Char), ( var(Code) ; integer(Code) ) -> '$chars_codes'([Char], [Code])
    ;   var(Char), '$codes_chars'([Code], Chars) -> Chars = [Char]
    ;   '$beyond'
    ).

is_char(Char) :-
    atom(Char),
    atom_length(Char, 1).

number_chars(Number, Chars) :-
    (   var(Chars) -> must_be_number(Number, number_chars/2), '$number_chars'(Number, Chars)
    ;   may_be_number(Number) -> '$chars_number'(Chars, Number)
    ;   '$beyond'
    ).

number_codes(Number, Codes) :-
    (   var(Codes) ->
        must_be_number(Number, number_codes/2),
        '$number_chars'(Number, Chars),
        '$chars_codes'(Chars, Codes)
    ;   may_be_number(Number), '$codes_chars'(Codes, Chars) -> '$chars_number'(Chars, Number)
    ;   '$beyond'
    ).

may_be_number(X) :-
    ( var(X) -> true ; integer(X) -> true ; float(X) ).

must_be_number(X, Context) :-
    (   number(X) -> true
    ;   var(X) -> instantiation_error(Context)
    ;   type_error(number, X, Context)
    ).

atom_concat(A, B, AB) :-
    (   atom(A), atom(B), var(AB) -> '$atom_concat'(A, B, AB)
    ;   can_be(atom, A), can_be(atom, B), can_be(atom, AB),
        var(AB) -> instantiation_error(atom_concat/3)
    ;   atom_length(AB, Length),
        (   atom(A) -> atom_length(A, Front), Front =< Length
        ;   atom(B) -> atom_length(B, Back), Front is Length-Back, Front >= 0
        ;   between(0, Length, Front)
        ),
        Rest is Length-Front,
        part_of(AB, 0, Front, A),
        part_of(AB, Front, Rest, B)
    ).

sub_atom(Atom, Before, Length, After, Sub) :-
    must_be(atom, Atom),
    can_be(atom, Sub),
    (   may_be_size(Before), may_be_size(Length), may_be_size(After) -> true
    ;   '$beyond'
    ),
    atom_length(Atom, Whole),
    ( atom(Sub) -> atom_length(Sub, Length) ; true ),
    (   integer(Length), integer(After) -> Before is Whole-Length-After, Before >= 0
    ;   between(0, Whole, Before)
    ),
    Rest is Whole-Before,
    (   integer(After) -> Length is Rest-After, Length >= 0
    ;   between(0, Rest, Length), After is Rest-Length
    ),
    part_of(Atom, Before, Length, Sub).

may_be_size(N) :-
    ( var(N) -> true ; integer(N), N >= 0 ).

% A part that is given makes no new atom.
part_of(Atom, Before, Length, Part) :-
    '$sub_chars'(Atom, Before, Length, Chars),
    atom_chars(Part, Chars).

char_type(Char, Type) :-
    '$char_type'(Char, Type).

'$is_partial_string'(List) :-
    (   '$string'(List, _) -> true
    ;   '$skip_max_list'(_, _, List, Tail), var(Tail) -> '$beyond'
    ).

%%%% Output.

write(Term) :- ( '$written'(scryer, false, Term, Chars) -> '$print'(Chars) ; '$beyond' ).
writeq(Term) :- ( '$written'(scryer, true, Term, Chars) -> '$print'(Chars) ; '$beyond' ).
nl :- '$print'("\n").
put_char(Char) :- '$print'([Char]).

format(Format, Arguments) :-
    formatted(Format, Arguments, Chars),
    '$print'(Chars).

% This gives up unless the program has that library, and the output goes to a text.
format(Output, Format, Arguments) :- swi:format_(Output, Format, Arguments).

formatted(Format, Arguments, Chars) :-
    (   '$format'(scryer, Format, Arguments, Chars0) -> Chars = Chars0
    ;   '$beyond'
    ).

%%%% Errors.

must_be(Type, X) :-
    (   atom(Type), has_type(Type, X) -> true
    ;   \+ is_plain_type(Type) -> '$beyond'
    ;   var(X) -> instantiation_error(must_be/2)
    ;   Type == list, '$skip_max_list'(_, _, X, Tail), var(Tail) -> instantiation_error(must_be/2)
    ;   type_error(Type, X, must_be/2)
    ).

can_be(Type, X) :-
    (   atom(Type), has_type(Type, X) -> true
    ;   \+ is_plain_type(Type) -> '$beyond'
    ;   var(X) -> true
    ;   Type == list, '$skip_max_list'(_, _, X, Tail), var(Tail) -> true
    ;   type_error(Type, X, can_be/2)
    ).

has_type(atom, X) :- atom(X).
has_type(boolean, X) :- ( X == true -> true ; X == false ).
has_type(character, X) :- is_char(X).
has_type(chars, X) :- '$string'(X, _).
has_type(integer, X) :- integer(X).
has_type(list, X) :- is_list(X).
has_type(not_less_than_zero, X) :- integer(X), X >= 0.
has_type(pair, X) :- nonvar(X), X = _-_.

% What lacks such a type is a type error.
is_plain_type(Type) :-
    atom(Type),
    memberchk(Type, [atom, boolean, character, integer, list, pair]).

can_be_list(List, Context) :-
    '$skip_max_list'(_, _, List, Tail),
    ( ( var(Tail) ; Tail == [] ) -> true ; type_error(list, List, Context) ).

instantiation_error(Context) :- throw(error(instantiation_error, Context)).
type_error(Type, X) :- type_error(Type, X, []).
type_error(Type, X, Context) :- throw(error(type_error(Type, X), Context)).
domain_error(Domain, X) :- domain_error(Domain, X, []).
domain_error(Domain, X, Context) :- throw(error(domain_error(Domain, X), Context)).

%%%% Control, and all solutions.

repeat.
repeat :- repeat.

not(Goal) :- \+ Goal.

findall(Template, Goal, All, Tail) :-
    can_be(list, All),
    can_be(list, Tail),
    findall(Template, Goal, Found),
    append(Found, Tail, All).

bagof(Template, Goal, Bag) :- all_of(bag, Template, Goal, Bag).
setof(Template, Goal, Set) :- all_of(set, Template, Goal, Set).

% What goal expansion puts in their place.
all_of(Kind, Template, Goal, Solutions) :-
    synod_terms:witness(Template, Goal, Solutions, Witness, Inner),
    findall(Witness-Template, Inner, Pairs),
    synod_terms:solutions(Kind, Pairs, Witness, Solutions).

countall(Goal, Count) :-
    ( may_be_size(Count) -> true ; '$beyond' ),
    findall(x, Goal, All),
    length(All, Count).

dif(A, B) :- '$dif'(A, B).

%%%% Grammar bodies that are arguments. The machine looks at a whole body before it calls any part.

phrase(Body, List) :- phrase(Body, List, []).

% The machine takes a `[]` that it meets only at run time for a nonterminal.
phrase(Body, List, Rest) :-
    ( Body \== [], is_plain_body(Body) -> describes(Body, List, Rest) ; '$beyond' ).

% The library's rule has an operator that the host does not read.
'...'(List, Rest) :-
    (   List == [] -> Rest = []
    ;   Rest = List
    ;   List = [_|Tail], '...'(Tail, Rest)
    ).

% What stands for `\+` in a rule.
-(Body, List, Rest) :-
    \+ phrase(Body, List, _),
    List = Rest.

is_plain_body(Body) :-
    nonvar(Body),
    (   is_list(Body) -> true
    ;   body_parts(Body, _, First, Second) -> is_plain_body(First), is_plain_body(Second)
    ;   callable(Body),
        \+ member(Body, [[_|_], !, {_}, _:_, \+ _, (_ -> _)])
    ).

body_parts((First, Second), both, First, Second).
body_parts((First ; Second), either, First, Second).
body_parts('|'(First, Second), either, First, Second).

describes(Body, List, Rest) :-
    (   is_list(Body) -> append(Body, Tail, Items), '$no_terminal'(Items), Tail = Rest, List = Items
    ;   body_parts(Body, How, First, Second) ->
        (   How == both -> describes(First, List, Between), describes(Second, Between, Rest)
        ;   ( describes(First, List, Rest) ; describes(Second, List, Rest) )
        )
    ;   call(Body, List, Rest)
    ).

%%%% Numbers, lists and terms.

succ(X, Y) :-
    (   integer(Y), Y >= 0, may_be_size(X) -> Y > 0, X is Y-1
    ;   integer(X), X >= 0, var(Y) -> Y is X+1
    ;   '$beyond'
    ).

numlist(First, Last, Numbers) :-
    ( integer(First), integer(Last) -> true ; '$beyond' ),
    First =< Last,
    findall(N, between(First, Last, N), Numbers).

is_list(List) :-
    '$skip_max_list'(_, _, List, Tail),
    Tail == [].

list_to_set(List, Set) :-
    ( is_list(List), ground(List) -> true ; '$beyond' ),
    findall(X-N, nth1(N, List, X), Numbered),
    '$grouped'(Numbered, Sorted),
    first_places(Sorted, Firsts),
    keysort(Firsts, InOrder),
    pairs_values(InOrder, Set).

first_places([], []).
first_places([X-N|Pairs], Firsts) :-
    (   Pairs = [X-_|Rest] -> first_places([X-N|Rest], Firsts)
    ;   Firsts = [N-X|Others], first_places(Pairs, Others)
    ).

maplist(_, [], [], [], []).
maplist(G, [A|As], [B|Bs], [C|Cs], [D|Ds]) :- call(G, A, B, C, D), maplist(G, As, Bs, Cs, Ds).

foldl(_, [], [], S, S).
foldl(G, [A|As], [B|Bs], S0, S) :- call(G, A, B, S0, S1), foldl(G, As, Bs, S1, S).

pairs_keys_values([], [], []).
pairs_keys_values([K-V|Pairs], [K|Ks], [V|Vs]) :- pairs_keys_values(Pairs, Ks, Vs).

pairs_keys(Pairs, Keys) :- pairs_keys_values(Pairs, Keys, _).
pairs_values(Pairs, Values) :- pairs_keys_values(Pairs, _, Values).

copy_term_nat(Term, Copy) :- copy_term(Term, Copy).
'$copy_term_without_attr_vars'(Term, Copy) :- copy_term(Term, Copy).

%%%% What Synod's other modules correct in the machine, and what library(synod) needs of an engine.

argument(N, Term, Argument) :- arg(N, Term, Argument).
code_of(Char, Code) :- char_code(Char, Code).
exact(Function, X) :- X is Function.
exact_value(Expression, X) :- X is Expression.
numeral_chars(Number, Chars) :- number_chars(Number, Chars).
numeral_codes(Number, Codes) :- number_codes(Number, Codes).
unbox(X, X).

% The library also reads facts that the program has not declared.
fact(Head) :-
    host(find(Head), Page),
    fact_of_page(Page, Head).

fact_of_page([Fact|Rest], Head) :-
    (   Rest == [] -> Head = Fact
    ;   Head = Fact
    ;   integer(Rest) -> host(more(Rest), Page), fact_of_page(Page, Head)
    ;   fact_of_page(Rest, Head)
    ).

is_matched_by_host(_).
workflows(Request) :- synod_workflow:request(Request).
take_range(_, Request) :- host_do(Request).

% The evaluator has only kept tables, which follow the goal's writes by themselves.
fresh_tables.

%%%% Pure tabled predicates, as in synod_tables. A call of a table that grows cannot be resumed here, so the host has
%%%% the clauses around it run again. It replies `machine` if that takes too long, or if it cannot keep the table.

'$tabled'(Goal, Clauses) :-
    term_variables(Goal, Variables),
    ( Variables = [Only] -> Values = Only ; Values = Variables ),
    host(table(solver_call(Goal)), Found),
    (   Found = fill(Id) ->
        catch(fill_table(again, Id, Values-Clauses, Table), _, '$beyond')
    ;   Table = Found
    ),
    table_answer(Table, Values).

fill_table(Task, Id, Free, Table) :-
    (   Task = done(Done) -> Table = Done
    ;   \+ table_work(Task, Id, Free),
        host(table(solver_next), Next),
        fill_table(Next, Id, Free, Table)
    ).

table_work(again, Id, Free) :- table_work(run(Id, Free), Id, Free).
table_work(clauses, Id, Free) :- host(table(clauses(Id, Free)), _), fail.
table_work(machine, _, _) :- '$beyond'.
table_work(run(Id, Values-Clauses), _, _) :-
    % After host_do/1 the evaluator looks all facts up again, so the host sees each that the table reads.
    host_do(table(run)),
    call(Clauses),
    host(table(answer(Id, Values)), _),
    fail.

table_answer(complete(Answers), Values) :- member(Values, Answers).
table_answer(growing(Id), Values) :- growing_answer(Id, 0, Values).
table_answer(machine, _) :- '$beyond'.

growing_answer(Id, From, Values) :-
    host(table(answers(Id, From)), Next-Answers),
    (   Answers == [] -> host(table(wait(Id)), _), fail
    ;   member(Values, Answers)
    ;   growing_answer(Id, Next, Values)
    ).
