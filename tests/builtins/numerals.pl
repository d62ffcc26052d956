% Numeric directives with numbers at the edges of signs, groups and rounding. It runs in SWI-Prolog, too.

numeral(Format, Arguments) :-
    (   member(Format, ["~d", "~0d", "~1d", "~2d", "~7d", "~D", "~2D", "~I", "~2I", "~r", "~2r", "~36r", "~16R"]),
        whole(X),
        Arguments = [X]
    ;   member(Format, ["~f", "~0f", "~1f", "~2f", "~20f", "~e", "~0e", "~1e", "~3E", "~g", "~2g", "~12G"]),
        ( whole(X) ; fraction(X) ),
        Arguments = [X]
    ;   member(Format-Arguments, [
            "~*d ~*f"-[2, -5, 1, 0.25], "~a~i ~~d ~w ~2d~q"-[abc, 1, 2, -5, 'A b'], "~|~`dt~2d~9+~t~1f~*+"-[-5, -0.26, 7],
            "~d ~2f"-[1+2, 1/4]
        ])
    ).

whole(X) :-
    member(E, [0, 5, 12, 96, 123, 1000, 12345, 123456, 99999999, 2^55, 10^20+1]),
    ( X is E ; E \== 0, X is -E ).

fraction(X) :-
    member(E, [
        0.5, 1.5, 2.5, 0.125, 0.001, 0.005, 0.1, 0.96, 0.995, 1.005, 2.675, 9.96, 99.999, 0.00001234, 999999.7, 36028797018963968.0,
        1.0e23, 1.0e300, 1.0e-300, 1 rdiv 8, 5 rdiv 2, 2 rdiv 3, 1 rdiv 300
    ]),
    ( X is E ; X is -E ).

printed :-
    forall(numeral(Format, Arguments), ( format("~s ", [Format]), format(Format, Arguments), nl )),
    % library(format) takes such a format apart when the clause is loaded.
    forall(whole(X), format("~2d ~D ~1f~n", [X, X, X])).
