/** Reads and writes the CBOR of other programs (RFC 8949).

| CBOR | Prolog |
|---|---|
| integers, bignums (tags 2, 3) | integers |
| floats | floats; `@not_a_number`, `@infinity`, `@negative_infinity` |
| text strings | strings (lists of characters) |
| byte strings | `bytes(Cs)`: Cs a string of the characters 0 to 255 |
| arrays | lists |
| maps | `{K-V,…}`; `{}` is the empty one |
| fractions (tag 30) | rationals, in lowest terms, or integers |
| tags | `tag(N, X)` |
| false, true, null | `@false`, `@true`, `@null` |
| other simple values | `simple(N)` |

Agents do not need this library to exchange terms: Synod encodes those itself.
*/

:- module(cbor, [
    op(200, fy, @),
    cbor_term/2             % ?Bytes, ?Term
]).

:- use_module(library(synod_system)).

%% cbor_term(?Bytes, ?Term) is det.
%
% Decodes Bytes if it is bound, and otherwise encodes Term as deterministic CBOR. Bytes is a string of the characters 0
% to 255.
%
% ```
% ?- cbor_term("\x83\\x1\\x2\\x3\", T).
%    T = [1,2,3].
% ?- cbor_term(Bytes, [1,2,3]), cbor_term(Bytes, T).
%    Bytes = "\x83\\x1\\x2\\x3\", T = [1,2,3].
% ```
%
% Errors: `instantiation_error` if neither is bound; `syntax_error(cbor(Why))` unless Bytes is exactly one item;
% `domain_error(cbor, Why)` if Term has no CBOR form.
cbor_term(Bytes, Term) :-
    (   nonvar(Bytes) ->
        must_be(chars, Bytes),
        host(decode(Bytes), Term0),
        Term = Term0
    ;   var(Term) -> instantiation_error(cbor_term/2)
    ;   host(encode(Term), Bytes0),
        Bytes = Bytes0
    ).
