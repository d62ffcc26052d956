/** The first module of an engine. It makes Synod's libraries, whose texts the host has, look like files. */

:- module(synod_boot, []).

:- set_module(class(library)).
:- set_module(base(system)).

:- register_iri_scheme(synod, library_file, []).

:- dynamic(text/2).             % File, Text

:- asserta(user:file_search_path(library, 'synod://lib')).

library_file(open(read, _), Name, Stream) :-
    atom_string(File, Name),
    text(File, Text),
    open_string(Text, Stream),
    set_stream(Stream, file_name(File)).
library_file(access(Mode), Name, Has) :-
    atom_string(File, Name),
    (   memberchk(Mode, [read, exist, exists, file]), text(File, _) -> Has = true
    ;   Has = false
    ).
library_file(time, _, 1.0).
library_file(size, _, 0).

% Whatever a program defines or sets in `user` does not reach these libraries.
system:term_expansion((:- module(Name, Exports0)), [
    (:- module(Name, Exports)),
    (:- set_module(class(library))),
    (:- set_module(base(system))),
    (:- set_prolog_flag(double_quotes, string)),
    (:- set_prolog_flag(optimise, true))
]) :-
    prolog_load_context(file, File),
    text(File, _),
    own_exports(Exports0, Exports).

% An import would hide a built-in predicate. synod_builtins joins the two meanings of transaction/1,2.
own_exports([], []).
own_exports([Export|Exports0], Exports) :-
    (   memberchk(Export, [blob/2, transaction/1, transaction/2]) -> Exports = Exports1
    ;   Exports = [Export|Exports1]
    ),
    own_exports(Exports0, Exports1).

main(ended) :-
    % A fork would not have that thread, and collect nothing.
    set_prolog_gc_thread(false),
    set_prolog_flag(debug_on_error, false),
    set_prolog_flag(color_term, false),
    set_prolog_flag(encoding, utf8),
    set_stream(user_output, encoding(utf8)),
    set_stream(user_output, buffer(full)),
    set_stream(user_error, encoding(utf8)),
    prompt(_, ''),
    synod_foreign:host(libraries, Libraries),
    add_libraries(Libraries),
    use_module(library(synod_engine), []),
    synod_engine:main.

add_libraries([]).
add_libraries([Name-Text|Libraries]) :-
    atomic_list_concat(['synod://lib/', Name, '.pl'], File),
    assertz(text(File, Text)),
    add_libraries(Libraries).
