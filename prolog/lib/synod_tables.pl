/** The tables of library(tabling).

A table does not follow the facts that it was computed from, and whoever takes answers from it has read none of them, as
far as the check for conflicts knows. So tables are dropped wherever the facts may be others than before.
*/

:- module(synod_tables, [fresh_tables/0]).

:- use_module(library(iso_ext), [bb_get/2, bb_put/2]).

%% fresh_tables is det.
%
% Drops all tables, unless one is being filled.
fresh_tables :-
    (   bb_get(trie_table_link_initialized, _), bb_get(table_leader, []) -> drop_tables(trie, table_link_manager)
    ;   true
    ).

% The names of the modules before a colon here would make the machine believe that they are there.
drop_tables(Tries, Links) :-
    call(Tries:trie_new(Trie)),
    call(Links:put_atts(Link, trie_table_link(Trie))),
    bb_put(trie_table_link, Link),
    % New tables take the names of the old ones, and with them their memory.
    bb_put(gensym_table, 0).

% The library's own makes each later call of a tabled predicate throw.
user:goal_expansion(abolish_all_tables, synod_tables:fresh_tables).
