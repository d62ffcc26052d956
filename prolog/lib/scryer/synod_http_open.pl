/** library(http/http_open), with the options of Scryer Prolog and the common ones of SWI-Prolog. The node makes the request,
as for http_request/3, and the stream reads a file in memory.
*/

:- module(synod_http_open, [http_open/3]).

:- use_module(library(error), [instantiation_error/1, must_be/2]).
:- use_module(library(lists), [append/2, maplist/2, maplist/3, member/2]).
:- use_module(library(synod_host), [host/2]).

http_open(Url, Stream, Options) :-
    open_body(Url, Stream, Options).

% Scryer's own http_open/3 calls this one. Under the same name, that call never ends.
open_body(Url, Stream, Options) :-
    (   var(Stream) -> true
    ;   throw(error(uninstantiation_error(Stream), http_open/3))
    ),
    must_be(list, Options),
    maplist(request_options, Options, Lists),
    append(Lists, Request),
    ( member(final_url(_), Options) -> Call = http(Url, [as(text)|Request], final_url) ; Call = http(Url, [as(text)|Request]) ),
    host(Call, response(Status, Headers, Body)-Final),
    check_status(Status, Url, Options),
    maplist(result(Status, Headers, Final), Options),
    (   Body = bytes(_) -> Type = binary, host(Body, Path)
    ;   Type = text, host(text(Body), Path)
    ),
    atom_chars(File, Path),
    open(File, read, Stream, [type(Type), eof_action(eof_code)]).

request_options(Option, Options) :-
    (   nonvar(Option), is_result(Option) -> Options = []
    ;   \+ ground(Option) -> instantiation_error(http_open/3)
    ;   translated(Option, Options) -> true
    ;   throw(error(domain_error(http_option, Option), http_open/3))
    ).

translated(data(Text), [body([], Text)]).
translated(request_headers(Headers), Options) :- maplist(request_header, Headers, Options).
translated(request_header(Name=Value), [header(Name, Value)]).
translated(user_agent(Name), [header('user-agent', Name)]).
translated(authorization(Credentials), [header(authorization, Credentials)]).
translated(post(Data), [Option]) :- posted(Data, Option).
translated(redirect(false), [max_redirects(0)]).
translated(redirect(true), []).
translated(max_redirect(N), [max_redirects(Max)]) :- ( N == infinite -> Max = 255 ; Max = N ).
translated(timeout(infinite), [timeout(1000000000)]).
translated(connection(_), []).
translated(type(binary), [as(bytes)]).
translated(type(text), []).
translated(Option, [Option]) :- Option \= as(_).

request_header(Header, header(Name, Value)) :-
    Header =.. [Name, Value].

posted(json(Json), json(Json)).
posted(form(Pairs), form(Pairs)).
posted([Pair|Pairs], form([Pair|Pairs])).
posted(bytes(Type, Bytes), body(Type, bytes(Bytes))).
posted(atom(Type, Text), body(Type, Text)).
posted(string(Type, Text), body(Type, Text)).
posted(codes(Type, Codes), body(Type, Text)) :- maplist(char, Codes, Text).
posted(Data, Option) :-
    Data =.. [Kind, Text],
    Typed =.. [Kind, 'text/plain; charset=UTF-8', Text],
    posted(Typed, Option).

char(Code, Char) :-
    ( integer(Code) -> char_code(Char, Code) ; Char = Code ).

% A caller that does not ask for the status would take an error page for the answer.
check_status(Status, Url, Options) :-
    (   ( Status < 300 ; member(status_code(_), Options) ; Status < 400, member(redirect(false), Options) ) -> true
    ;   (   member(Status, [401, 403, 405]) -> Formal = permission_error(url, Url)
        ;   Formal = existence_error(url, Url)
        ),
        throw(error(Formal, context(http_open/3, status(Status, ''))))
    ).

is_result(status_code(_)).
is_result(headers(_)).
is_result(header(_, Value)) :- \+ compound(Value).
is_result(size(_)).
is_result(final_url(_)).

result(Status, Headers, Final, Option) :-
    (   Option = status_code(Code) -> Code = Status
    ;   Option = headers(Terms) -> maplist(response_header, Headers, Terms)
    ;   Option = final_url(Url) -> atom_chars(Url, Final)
    ;   Option = size(Size), member('content-length'=Digits, Headers) -> number_chars(Size, Digits)
    ;   Option = header(Name, Value), is_result(Option) ->
        atom_chars(Name, Chars0),
        maplist(name_char, Chars0, Chars),
        atom_chars(Key, Chars),
        ( member(Key=Text, Headers) -> atom_chars(Value, Text) ; Value = '' )
    ;   true
    ).

response_header(Name=Value, Header) :-
    Header =.. [Name, Value].

name_char(Char, Plain) :-
    (   Char == '_' -> Plain = (-)
    ;   Char @>= 'A', Char @=< 'Z' -> char_code(Char, Upper), Lower is Upper+32, char_code(Plain, Lower)
    ;   Plain = Char
    ).
