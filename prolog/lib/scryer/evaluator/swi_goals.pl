%%%% What goal expansion puts in the place of these goals, in a program with library(swi). See stand_in/2 there.

atom_chars(Atom, Chars) :- swi:atom_chars_(Atom, Chars).
atom_codes(Atom, Codes) :- swi:atom_codes_(Atom, Codes).
atom_concat(A, B, AB) :- swi:atom_concat_(A, B, AB).
atom_length(Text, Length) :- swi:atom_length_(Text, Length).
number_codes(Number, Codes) :- swi:number_codes_(Number, Codes).
sub_atom(Atom, Before, Length, After, Sub) :- swi:sub_atom_(Atom, Before, Length, After, Sub).

format(Format, Arguments) :- swi:format_(Format, Arguments).
format(Output, Format, Arguments) :- swi:format_(Output, Format, Arguments).
nl :- swi:nl_.
put_char(Char) :- swi:put_char_(Char).
write(Term) :- swi:write_(Term).
writeq(Term) :- swi:writeq_(Term).
