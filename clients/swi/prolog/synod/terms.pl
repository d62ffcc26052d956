:- module(synod_terms,
          [ term_text/3,        % +Term, -Text, -Names
            bind_answer/2,      % +Answer, +Names
            fact_matches/2,     % +Fact, ?Pattern
            read_text/2         % +Text, -Term
          ]).
:- autoload(library(apply)).
:- autoload(library(error)).
:- autoload(library(lists)).

/** <module> Terms as the text that nodes read and write

Terms are written in canonical form, with all text quoted, so that neither operators nor flags of
either side matter. Lists of characters come back as strings, unless the space has an agent on SWI-Prolog.
*/

%!  term_text(+Term, -Text, -Names) is det.
%
%   Writes a term. Names are its variables as Name=Var, where Name is what the text calls them.
%
%   @throws type_error(synod_term, Term) for what only this process has, such as a stream.

term_text(Term, Text, Names) :-
    must_be(acyclic, Term),
    term_variables(Term, Vars),
    copy_term_nat(Term-Vars, Copy-Marks),
    name_variables(Vars, Marks, 1, Names),
    with_output_to(string(Text), put_term(Copy)).

name_variables([], [], _, []).
name_variables([Var|Vars], ['$synod_variable'(Name)|Marks], N, [Name=Var|Names]) :-
    atom_concat('V', N, Name),
    N1 is N + 1,
    name_variables(Vars, Marks, N1, Names).

put_term('$synod_variable'(Name)) :- !, write(Name).
put_term(Term) :- integer(Term), !, write(Term).
put_term(Term) :- rational(Term, Above, Below), !, format("(~d rdiv ~d)", [Above, Below]).
put_term(Term) :- float(Term), Term =:= Term, abs(Term) =\= inf, !, print_float(Term).
put_term(Term) :-
    float(Term), !,
    ( Term > 0 -> write('1.0Inf') ; Term < 0 -> write('-1.0Inf') ; write('1.5NaN') ).
put_term(Term) :- string(Term), !, put_quoted(Term, 0'").
put_term([]) :- !, write([]).
put_term(Term) :- atom(Term), !, put_atom(Term).
put_term([First|Rest]) :-
    !,
    put_char('['), put_term(First), put_rest(Rest), put_char(']').
put_term(Term) :-
    is_dict(Term), !,
    dict_pairs(Term, Tag, Pairs),
    put_term(Tag), put_char('{'), put_all(put_pair, Pairs), put_char('}').
put_term(Term) :-
    compound(Term), !,
    compound_name_arguments(Term, Name, Args),
    put_atom(Name), put_char('('), put_all(put_term, Args), put_char(')').
put_term(Term) :- type_error(synod_term, Term).

put_all(_, []) :- !.
put_all(Put, [First|Rest]) :-
    call(Put, First),
    forall(member(Next, Rest), ( put_char(','), call(Put, Next) )).

put_pair(Key-Value) :- put_term(Key), write(': '), put_term(Value).

put_rest([]) :- !.
put_rest([Next|Rest]) :- !, put_char(','), put_term(Next), put_rest(Rest).
put_rest(Tail) :- put_char('|'), put_term(Tail).

% Seventeen digits name each float exactly. Versions of SWI-Prolog differ in how they are asked for the fewest.
print_float(Float) :- format("~16e", [Float]).

put_atom(Atom) :- blob(Atom, Type), \+ memberchk(Type, [text, ucs_text]), !, type_error(synod_term, Atom).
put_atom(Atom) :- is_plain(Atom), !, write(Atom).
put_atom(Atom) :- put_quoted(Atom, 0'\').

is_plain(Atom) :-
    atom_codes(Atom, [First|Rest]),
    between(0'a, 0'z, First),
    forall(member(Code, Rest), ( Code < 128, code_type(Code, csym) )).

put_quoted(Text, Quote) :-
    string_codes(Text, Codes),
    put_code(Quote), maplist(put_escaped(Quote), Codes), put_code(Quote).

put_escaped(Quote, Quote) :- !, put_char(\), put_code(Quote).
put_escaped(_, 0'\\) :- !, write(\\).
put_escaped(_, Code) :- between(0'\s, 0'~, Code), !, put_code(Code).
put_escaped(_, Code) :- Code > 0'~, code_type(Code, alnum), !, put_code(Code).
put_escaped(_, Code) :- format("\\x~16r\\", [Code]).

%!  read_text(+Text, -Term) is det.
%
%   Reads a term that a node has written.

read_text(Text, Term) :- read_text(Text, Term, _).

read_text(Text, Term, Names) :-
    term_string(Read, Text,
                [ module(system), double_quotes(string), back_quotes(codes),
                  var_prefix(false), variable_names(Names) ]),
    with_fractions(Read, Term).

% Nodes write the fraction 1r3 as 1 rdiv 3.
with_fractions(Term, Term) :- \+ has_fraction(Term), !.
with_fractions(Term, Term) :- \+ compound(Term), !.
with_fractions(A rdiv B, Fraction) :- integer(A), integer(B), B =\= 0, !, Fraction is A rdiv B.
with_fractions(Term0, Term) :-
    compound_name_arguments(Term0, Name, Args0),
    maplist(with_fractions, Args0, Args),
    compound_name_arguments(Term, Name, Args).

has_fraction(Term) :-
    compound(Term),
    (   Term = (_ rdiv _) -> true
    ;   arg(_, Term, Arg), has_fraction(Arg) -> true
    ).

%!  bind_answer(+Answer:dict, +Names) is semidet.
%
%   Binds the variables of a goal, named as by term_text/3, to an answer of the API.

bind_answer(Answer, Names) :-
    (   catch(read_text(Answer.text, Conjunction, Read), error(syntax_error(_), _), fail)
    ->  solve(Conjunction),
        maplist(bind(Read), Names)
    ;   % The program has operators of its own. Its JSON says all but what is an atom.
        dict_pairs(Answer.bindings, _, Pairs),
        json_values(Pairs, [], Values),
        maplist(bind(Values), Names)
    ).

bind(Values, Name=Var) :- ( memberchk(Name=Value, Values) -> Var = Value ; true ).

solve(Var) :- var(Var), !, instantiation_error(Var).
solve(true) :- !.
solve((A, B)) :- !, solve(A), solve(B).
solve(A = B) :- !, A = B.
solve(dif:dif(A, B)) :- !, dif(A, B).
solve(dif(A, B)) :- !, dif(A, B).
solve(Residual) :-
    format(string(Message), "the answer depends on ~q, which only the node can solve", [Residual]),
    throw(error(synod(residual, Message), _)).

json_values([], _, []).
json_values([Name-Json|Pairs], Vars0, [Name=Value|Values]) :-
    json_term(Json, Value, Vars0, Vars),
    json_values(Pairs, Vars, Values).

json_term(Json, Term, Vars0, Vars) :-
    is_list(Json), !,
    json_terms(Json, Term, Vars0, Vars).
json_term(Json, Term, Vars0, Vars) :-
    is_dict(Json), !,
    json_object(Json, Term, Vars0, Vars).
json_term(Json, Term, Vars, Vars) :-
    string(Json), !,
    atom_string(Term, Json).
json_term(Json, Json, Vars, Vars).

json_object(_{functor:Name, args:Args0}, Term, Vars0, Vars) :- !,
    json_terms(Args0, Args, Vars0, Vars),
    atom_string(Functor, Name),
    compound_name_arguments(Term, Functor, Args).
json_object(_{variable:Name}, Var, Vars0, Vars) :- !,
    (   memberchk(Name=Known, Vars0) -> Var = Known, Vars = Vars0
    ;   Vars = [Name=Var|Vars0]
    ).
json_object(_{list:Items0, tail:Tail0}, Term, Vars0, Vars) :- !,
    json_terms(Items0, Items, Vars0, Vars1),
    json_term(Tail0, Tail, Vars1, Vars),
    append(Items, Tail, Term).
json_object(_{number:Text}, Number, Vars, Vars) :- !, read_text(Text, Number).
json_object(_{text:Text}, Term, Vars, Vars) :- read_text(Text, Term).

json_terms([], [], Vars, Vars).
json_terms([Json|Jsons], [Term|Terms], Vars0, Vars) :-
    json_term(Json, Term, Vars0, Vars1),
    json_terms(Jsons, Terms, Vars1, Vars).

%!  fact_matches(+Fact, ?Pattern) is semidet.
%
%   Unifies a pattern with a fact that a node has found for it. The fact has strings where the
%   pattern may have lists of characters.

fact_matches(Fact, Pattern) :- var(Pattern), !, Pattern = Fact.
fact_matches(Fact, Pattern) :- string(Fact), \+ string(Pattern), !, string_chars(Fact, Pattern).
fact_matches([], "") :- !.
fact_matches(Fact, Pattern) :-
    compound(Fact), compound(Pattern), !,
    compound_name_arguments(Fact, Name, Args),
    compound_name_arguments(Pattern, Name, Patterns),
    maplist(fact_matches, Args, Patterns).
fact_matches(Fact, Fact).
