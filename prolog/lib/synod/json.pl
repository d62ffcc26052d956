%%%% JSON.

%% json_text(?Json, ?Text) is semidet.
%
% Parses Text if it is bound, and otherwise writes Json on one line.
%
% | JSON | term |
% |---|---|
% | `{"id": 7}` | `object([id=7])`; keys are atoms, with order and duplicates preserved |
% | `["a", "b"]`, `[]` | `array(["a", "b"])`, `array([])` |
% | `"ab"`, `""` | `"ab"`, `""` (printed as `[]`) |
% | `1`, `1.0` | the exact integer, the nearest float |
% | `true`, `false`, `null` | these atoms; other atoms are written as strings |
%
% ```
% ?- json_text(Json, "{\"id\": 7, \"tags\": [\"new\"]}").
%    Json = object([id=7,tags=array(["new"])]).
% ?- json_text(array([paid, 2.0, null]), Text).
%    Text = "[\"paid\",2.0,null]".
% ```
%
% Errors: `syntax_error(json(Why))` for invalid text; a type error for a list without `array/1`, unless it is a list of
% characters.
json_text(Json, Text) :-
    host(json_text(Json, Text), Json-Text).

%% json_get(+Json, +Path, ?Value) is semidet.
%
% Gets the value at Path, or fails. Path is an atom key, a zero-based index, or a list of these. The last of duplicate
% keys wins. Do not use strings as keys: `"id"` is the path `[i,d]`. Each call reads all of Json, so iterate over long
% arrays with `member/2`.
%
% ```
% ?- json_get(object([items=array([object([sku="tea"])])]), [items, 0, sku], Sku).
%    Sku = "tea".
% ?- json_get(object([id=7]), name, Name).
%    false.
% ```
json_get(Json, Path, Value) :-
    host(json_get(Json, Path), found(Value)).
