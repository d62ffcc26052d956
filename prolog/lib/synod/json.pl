%%%% JSON.

%% json_text(?Json, ?Text) is semidet.
%
% Text is the JSON text of the term Json. If Text is given, it is parsed; otherwise Json is written on one line.
%
% | JSON | term |
% |---|---|
% | `{"id": 7}` | `object([id=7])`: keys are atoms, and keep their order and their duplicates |
% | `["a", "b"]`, `[]` | `array(["a", "b"])`, `array([])` |
% | `"ab"`, `""` | `"ab"`, `""` (which Prolog prints as `[]`) |
% | `1`, `1.0` | the exact integer, the nearest float |
% | `true`, `false`, `null` | these atoms; any other atom is written as a string |
%
% Invalid text throws `syntax_error(json(Why))`. A list without `array/1` is a string if it consists of characters, as
% `[a,b]` does, and otherwise a type error.
%
% ```
% ?- json_text(Json, "{\"id\": 7, \"tags\": [\"new\"]}").
%    Json = object([id=7,tags=array(["new"])]).
% ?- json_text(array([paid, 2.0, null]), Text).
%    Text = "[\"paid\",2.0,null]".
% ```
json_text(Json, Text) :-
    host(json_text(Json, Text), Json-Text).

%% json_get(+Json, +Path, ?Value) is semidet.
%
% Value is the part of Json at Path, which is a key, an index from 0, or a list of these. Fails if there is none. Of
% equal keys the last one counts. Keys are atoms: the string `"id"` is the list `[i,d]`, a path of two keys.
% Each call reads all of Json, so go through a long array with `member/2`, not by index.
%
% ```
% ?- json_get(object([items=array([object([sku="tea"])])]), [items, 0, sku], Sku).
%    Sku = "tea".
% ?- json_get(object([id=7]), name, Name).
%    false.
% ```
json_get(Json, Path, Value) :-
    host(json_get(Json, Path), found(Value)).
