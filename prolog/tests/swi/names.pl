% Prints the names for which Scryer's messages suggest the other engine:
%
%     swipl prolog/tests/swi/names.pl | fmt -w 200 > prolog/lib/scryer/swi_names.txt

:- initialization(main, main).

main :-
    set_prolog_flag(access_level, system),
    forall(order_by([asc(Name)], distinct(Name, known(Name))), writeln(Name)).

known(library(Name)) :- library_name(Name).
known(Text) :-
    (   current_predicate(system:Name/Arity), Form = '~w/~w'
    ;   '$in_library'(Name, Arity, _), Form = '~w/~w'
    ;   current_arithmetic_function(Head), functor(Head, Name, Arity), Form = 'is(~w/~w)'
    ),
    atom(Name),
    sub_atom(Name, 0, 1, _, First),
    char_type(First, lower),
    format(atom(Text), Form, [Name, Arity]).

library_name(Name) :-
    absolute_file_name(library(.), Folder, [file_type(directory), solutions(all)]),
    directory_member(Folder, File, [recursive(true), extensions([pl]), exclude('*INDEX.pl')]),
    directory_file_path(Folder, Relative, File),
    file_name_extension(Name, pl, Relative).
