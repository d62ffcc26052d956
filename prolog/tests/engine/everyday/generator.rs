//! Generates clauses with what everyday handlers call: errors, text, aggregates, output and `library(synod)`.
//!
//! In a template, `$` and a letter stand for a value of a kind, or now and then for an odd one.

use super::Random;

/// The programs, by what they import beside `library(synod)`.
pub(super) const IMPORTS: [&str; 3] = [
    "",
    ":- use_module(library(swi)).",
    ":- use_module(library(swi)). :- use_module(library(lists)). :- use_module(library(error)).",
];

/// What the generated clauses call.
pub(super) const HELPERS: &str = r#"
price(tea, 3). price(ink, 2.5). price(pen, 3). price("jam", 10).
owns(ann, tea, 1). owns(bob, ink, 2). owns(ann, pen, 2). owns(bob, tea, 1).
add(X, S0, S) :- S is S0+X.
large(X) :- X > 1.
by_size(O, A, B) :- compare(O, A, B).
"#;

/// The values of each kind, between bars.
#[rustfmt::skip]
const VALUES: [(char, &str); 14] = [
    ('v', "X | Y | Z | X | Y | Z | _"),
    ('a', "ab | abc | a | '' | 'B c' | 'é€' | '12' | '-1.5' | tea | 'a,b' | [] | (-) | 'Tea' | '1e3'"),
    ('i', "0 | 1 | 2 | 3 | 7 | 12345 | -2 | -1234"),
    ('n', "1 | 4 | -3 | 2.5 | 0.125 | -0.004 | 1.0e10 | 1.5e-7 | 0.1 | 1.0e22 | 0.0 | 123456789012345678901"),
    ('s', r#""ab" | "12" | "" | "a" | "-7" | "1.5" | "a, b c" | "1x" | "x1" | " 1" | "1.0e3" | "0x1F" | "é" | "1,5" | "0.0" | "1.""#),
    ('c', "[49,50] | [97,98] | [] | [45,55] | [49,46,53] | [97] | [233,8364] | [49,120]"),
    ('l', "[1,2,3] | [] | [3,1,2,1] | [2.5,1] | [7] | [1,2.0,2]"),
    ('m', r#"[ab,cd,ab] | [tea,1,"ab"] | [] | [f(1),2,ink] | [[1],[2,3]] | ["b","a"]"#),
    ('p', r#"[bb-1,aa-2,bb-0] | [] | [2-x,1-y] | ["b"-1,"a"-2]"#),
    ('t', r#"tea | 12 | -1 | 2.5 | "ab" | f(x1,"y z") | [1,ab] | aa-1 | k=v-w | 'B c' | [] | aa-bb-(-1) | g('A',[]) | 1/2+ab | ab:cd | '' | mod | f(-)"#),
    ('o', r#"_ | X | a | 1 | -1 | 2.5 | [] | "ab" | f(_) | [1|_] | [a|b] | [1,f(1)] | [_] | 100000000000000000000"#),
    ('x', r#"a | -1 | 2.5 | [] | "ab" | f(_) | [a|b] | [1,f(1)] | [_]"#),
    ('k', "_ | _ | X | error(X,_) | error(X,Y) | error(_,_) | error(type_error(_,_),_) | error(syntax_error(_),_) | error(syntax_error(X),_) | up(X) | refused(X)"),
    ('w', r#""~w and ~q" | "~a:~s~n" | "~d ~2d" | "~D~i" | "~2f ~0f" | "~w~~~4f" | "~e ~w" | "~w~t~8|~w" | "~w" | "~3D ~f""#),
];

/// Goals for every program, between double semicolons. `$g` is another goal.
const GOALS: &str = r#"
    catch($g, $k, true) ;; catch($g, $k, $g) ;; catch(($g, throw(up($t))), $k, $g) ;; throw($t) ;; ( $g -> $g ; $g ) ;; ( $g ; $g ) ;;
    \+ $g ;; G = ($g, $g), call(G) ;; G = ($g ; $g), G ;; G = ($g -> $g ; $g), G ;; forall($g, $g) ;; not($g) ;; once($g) ;;
    N = $n, $v is N / $i ;; N = $n, $v is round(N * 0.029) ;; N = $t, catch($v is N + 1, $k, true) ;; N = $n, N > $i ;; G = ($v is 4 / $i), G ;;
    atom_codes($a, $v) ;; atom_codes($v, $c) ;; atom_codes($a, $c) ;; atom_codes($a, [$v|_]) ;; atom_chars($a, $v) ;; atom_chars($v, $s) ;;
    atom_chars($a, $s) ;; atom_chars($n, $v) ;; char_code(a, $v) ;; char_code($v, 233) ;; char_code($a, $i) ;; atom_length($a, $v) ;;
    atom_length($t, $v) ;; number_codes($n, $v) ;; number_codes($v, $c) ;; number_chars($n, $v) ;; number_chars($v, $s) ;;
    catch(number_chars($v, $s), $k, true) ;; number_chars($n, $s) ;; atom_concat($a, $a, $v) ;; atom_concat($v, $v, $a) ;;
    atom_concat(a, $v, $a) ;; atom_concat($v, b, $a) ;; atom_concat($a, $n, $v) ;; atom_concat(a, b, $a) ;; sub_atom($a, $v, $v, _, $v) ;;
    sub_atom($a, $i, $i, $v, $v) ;; sub_atom($a, $v, _, $i, $v) ;; sub_atom($a, $v, $v, $v, $a) ;; sub_atom($a, _, $i, $i, $v) ;;
    char_type(a, alphabetic) ;; char_type('1', decimal_digit) ;; G = maplist(atom_length), call(G, $m, $v) ;; maplist(atom_length, $m, $v) ;;
    write($t) ;; writeq($t) ;; nl ;; put_char($a) ;; F = $w, format(F, [$t, $t]) ;; F = $w, format(F, [$n, $n]) ;; F = $w, format(F, [$i, $i]) ;;
    F = $w, format(F, [$a, $s]) ;; T = $t, format("<~w>~n", [T]) ;; must_be(integer, $t) ;; must_be(atom, $t) ;; must_be(list, $t) ;;
    must_be(chars, $t) ;; must_be(boolean, $t) ;; can_be(integer, $t) ;; type_error(integer, $t) ;; domain_error(cents, $t) ;;
    findall(I, price(I, _), $v, $l) ;; bagof(I, owns($v, I, _), $v) ;; bagof(I-N, W^owns(W, I, N), $v) ;; setof(W, I^owns(W, I, $v), $v) ;;
    setof(I, member(I, $m), $v) ;; bagof($v, $g, $v) ;; setof($v, $g, $v) ;; G = I^owns($v, I, N), setof(N, G, $v) ;; countall($g, $v) ;;
    sum_list($l, $v) ;; foldl(add, $l, 0, $v) ;; list_max($l, $v) ;; keysort($p, $v) ;; sort($m, $v) ;; sort($l, $v) ;; length($v, $i) ;;
    length($m, $v) ;; nth1($v, $m, $v) ;; nth0($i, $m, $v) ;; numlist($i, 3, $v) ;; succ($i, $v) ;; succ($v, $i) ;; list_to_set($m, $v) ;;
    pairs_keys_values($p, $v, $v) ;; pairs_values($p, $v) ;; member($v, $m) ;; select($v, $l, $v) ;; between($i, 3, $v) ;; ground($t) ;;
    term_variables(f(X, $t, Y), Z) ;; float($n) ;; integer($n) ;; copy_term(X-$t, $v) ;; compare($v, $t, $t) ;; $v = [a|_] ;;
    functor($m, $v, $v) ;; functor($s, $v, $i) ;; arg($i, $s, $v) ;; arg($i, $l, $v) ;; $s =.. $v ;; $m =.. [$v, $v|$v] ;; $v =.. ['.', $t, $s] ;;
    compare($v, $n, $n) ;; setof(P-I, price(I, P), $v) ;; keysort([$n-a, $n-b, $n-c], $v) ;; list_to_set($l, $v) ;; f($n) @< f($n) ;;
    G = ($g, !, $g), call(G) ;; G = ($g, ! ; $g), G ;; G = (member(X, $l), ( $g -> ! ; $g )), G ;; G = (( $g, ! -> $g ) ; $g), G ;;
    maplist(lists:reverse, [$m], $v) ;; G = lists:append($l), call(G, $m, $v) ;; lists:length($m, $v) ;; foldl(user:add, $l, 0, $v) ;;
    G = user, G:price($v, $v) ;; G = user:(price(X, Y), large(Y), !), call(G) ;; user:( large($i) -> $v = 1 ; price($v, _) )
"#;

/// Those for programs with `library(swi)`.
const SWI_GOALS: &str = r#"
    aggregate_all(count, $g, $v) ;; aggregate_all(sum(P), price(_, P), $v) ;; aggregate_all(max(P, I), price(I, P), $v) ;;
    aggregate_all(min(P), member(P, $l), $v) ;; aggregate_all(set(W), owns(W, _, _), $v) ;; aggregate_all(bag($v), $g, $v) ;;
    aggregate(count, I^owns($v, I, _), $v) ;; aggregate_all(r(count, sum(P / 2)), member(P, $l), $v) ;; msort($l, $v) ;; msort($m, $v) ;;
    sort(0, @>=, $l, $v) ;; sort(1, @<, $p, $v) ;; predsort(by_size, $m, $v) ;; max_list($l, $v) ;; max_member($v, $m) ;; last($m, $v) ;;
    sumlist($l, $v) ;; include(large, $l, $v) ;; exclude([E]>>(E > 1, true), $l, $v) ;; partition(large, $l, $v, $v) ;; ignore($g) ;;
    maplist([E,D]>>(member(D, [E, 0]), !), $l, $v) ;; include(user:large, $l, $v) ;; $s =.. [_, _, S], write(S) ;; user:atom_length($t, $v) ;;
    maplist([E,D]>>(D is E * 2), $l, $v) ;; foldl({Z}/[E,S0,S]>>(S is S0 + E / 2), $l, 0, $v) ;; subtract($l, $l, $v) ;; flatten($m, $v) ;;
    delete($m, $t, $v) ;; distinct(W, owns(W, $v, _)) ;; order_by([desc(N)], owns($v, _, N)) ;; atom_number($a, $v) ;; atom_number($v, $n) ;;
    atom_string($a, $v) ;; atom_string($v, $s) ;; number_string($v, $s) ;; string_concat($s, $t, $v) ;; string_concat($v, $v, $s) ;;
    string_length($t, $v) ;; string_chars($s, $v) ;; string_codes($v, $c) ;; sub_string($s, $v, 1, _, $v) ;; split_string($s, ",", " ", $v) ;;
    atomic_list_concat($m, $v) ;; atomic_list_concat($m, $a, $v) ;; atomic_list_concat($v, ',', $a) ;; upcase_atom($a, $v) ;;
    string_lower($a, $v) ;; text_concat($s, $a, $v) ;; term_to_atom($t, $v) ;; term_string($t, $v) ;; string($t) ;; is_list($t) ;; is_list($s) ;;
    format(string($v), $w, [$t, $t]) ;; format(atom($v), $w, [$n, $n]) ;; format(string($v), $w, [$i, $i]) ;; format(codes($v), $w, [$a, $s]) ;;
    format(atom($v), '~w!', $t) ;; atom_chars($a, L), format(atom($v), "~w", [L]) ;; findall(S, member(S, [$s]), [T]), writeln(T) ;;
    number_chars($i, L), write(L) ;; S = $s, S = [_|T], write(T) ;; catch(throw($s), S, write(S)) ;; string_concat($s, $s, S), print(S), write(S) ;;
    must_be(positive_integer, $t) ;; must_be(list(integer), $l) ;; must_be(oneof([tea]), $t) ;; is_of_type(text, $t) ;; plus($i, $v, $i) ;;
    char_type($a, digit($v)) ;; option(k($v), [k=$t], 0) ;; C = $c, C = [a|$v] ;; $v = [a,b], string(X) ;; tab($i) ;; name($v, $c)
"#;

/// Those that call the host.
const HOST_GOALS: &str = r#"
    assertz(f($t)) ;; retract(f($v)) ;; f($v) ;; G = assertz(f($t)), G ;; transaction($g) ;; transaction(( assertz(f($t)), $g )) ;;
    catch(transaction(( retractall(f(_)), $g, throw(up(1)) )), $k, true) ;; ( transaction(( broadcast($t), $g, fail )) ; f($v) ) ;; refuse($t) ;;
    catch(refuse($t), $k, $g) ;; reply($t) ;; broadcast($t) ;; publish($a, $t) ;; send($a, $t) ;; after($n, $t) ;; every($i, $t) ;; cancel($t) ;;
    subscribe($a) ;; agent_log(info, $w, [$t, $t]) ;; agent_log($a, "x", []) ;; schedule_event(after($i), $t) ;; cancel_event($t) ;;
    start_activity($t, true, [retries($i)]) ;; self($v) ;; this_node($v) ;; caller($v) ;; event_time($v) ;; count_facts(g($v, _), $v) ;;
    count_facts($t, $v) ;; ascending(K, g(K, $v), [K >= $i]) ;; descending(K, g(K, $v), [limit($i)]) ;; retract_range(K, g(K, _), [K < $i]), g($v, _) ;;
    ascending(K, f(K)) ;; json_text($v, $s) ;; json_text(object([k=$t]), $v) ;; json_get(object([ab=array([$t])]), [$a, 0], $v) ;;
    date_format($n, iso, utc, $v) ;; date_parse($s, iso, utc, $v) ;; date_add($i, days($i), utc, $v) ;; date_parts($i, utc, [year($v)])
"#;

/// Those of Scryer's pure libraries, grammar rules and `dif/2`.
const LIBRARY_GOALS: &str = r#"
    ( $g -> $g ; $g ) ;; ( $g ; $g ) ;; \+ $g ;; $g, $g ;; $g, $g, $g ;; catch($g, $k, $g) ;; findall($v, $g, $v) ;; once($g) ;; G = $g, G ;;
    list_to_assoc($p, G), assoc_to_list(G, $v) ;; list_to_assoc([k-$t, 2-$t], G), get_assoc($t, G, $v) ;; get_assoc(k, $t, $v) ;;
    foldl(counted, $m, t, G), assoc_to_keys(G, $v), assoc_to_values(G, $v) ;; foldl(counted, $l, t, G), gen_assoc($v, G, $v) ;;
    foldl(counted, $m, t, G), del_assoc($t, G, $v, $v) ;; foldl(counted, $l, t, G), map_assoc(add(1), G, $v) ;; ord_list_to_assoc($p, $v) ;;
    foldl(counted, $s, t, G), max_assoc(G, $v, $v), is_assoc(G) ;; list_to_ord_set($m, $v) ;; ord_union($l, $l, $v) ;; ord_subtract($s, $s, $v) ;;
    ord_memberchk($t, $m) ;; ord_add_element($m, $t, $v) ;; ord_intersection([$l, $l], $v) ;; ord_subset($s, $s) ;; group_pairs_by_key($p, $v) ;;
    map_list_to_pairs(atom_length, $m, $v) ;; vertices_edges_to_ugraph($l, $p, G), reachable(2, G, $v) ;; connect_ugraph([$v-[]], $v, $v) ;;
    vertices_edges_to_ugraph([], $p, G), transitive_closure(G, $v), top_sort(G, $v) ;; list_queue($l, G), queue_last($t, G, $v) ;;
    permutation([1,2,$i], $v) ;; nth0($i, $m, $v, $v) ;; nth1($v, $l, $v, $v) ;; transpose([$l, $l], $v) ;; maplist(\E^(E > 1), $l) ;;
    maplist(\E^D^(D is E * 2), $l, $v) ;; foldl(Z+\E^S0^S^add(E, S0, S), $l, 0, $v) ;; maplist(\E^D^large(E-D), $l) ;; call(\large, $i) ;;
    dif($v, $t) ;; dif($v, $v) ;; dif(X, $i), member(X, $l) ;; dif(X, Y), owns(X, I, _), owns(Y, I, _) ;; dif(f(X, Y), f(Y, $i)), $g, X = 1 ;;
    dif([X|Y], $l), $g, [X|Y] = $l ;; dif(X, 1), memberchk(X, $l) ;; dif(X, 1), ( X = 1 -> Y = then ; Y = else ), X = 2 ;; dif(X, 1), X \= 1, X = 3 ;;
    dif(X, Y), X = Z, $g, Y = Z ;; dif(X, 2), between(1, 3, X) ;; dif(X, 2), X is $i + 1 ;; dif(X, tea), price(X, Y), ! ;; dif(X, 1), f(X) ;;
    dif(X, 1), retract(f(X)) ;; dif(X, 1), retractall(f(X)), X = 2 ;; dif(X, 1), copy_term(X, Y), X = 2, member(Y, $l) ;; dif(X, "ab"), X = $s ;;
    dif(X, 1), findall(X, true, [Y]), X = 2, member(Y, $l) ;; dif(X, 1), catch(throw(X-1), Y-_, member(Y, $l)), X = 2 ;; maplist(dif(X), $l), X = $i ;;
    dif(X, 2), length($l, X) ;; dif(X, []), length(X, $i), maplist(=(1), X) ;; dif(X-Y, 1-2), Y = 3 ;; dif(X, 1), first_of(X, Y) ;; $v = $t ;;
    tfilter(=($i), $l, $v) ;; if_(X = $i, Y = yes, large(2)), member(X, $l) ;; memberd_t($t, $m, $v) ;; tpartition(dif($i), $l, $v, $v) ;;
    phrase(digits($v), $s) ;; phrase(digits($v), $c, $v) ;; phrase(words($v), $s, $v) ;; phrase(sum(0, $v), $l) ;; phrase(peek($v), $m, $v) ;;
    phrase((seq($v), ",", seq($v)), $s) ;; phrase((..., "b", ...), $s) ;; phrase(("a" | "1" ; digits(_)), $s, $v) ;; G = $t, phrase(G, $s, $v) ;;
    phrase(twice(digits(_)), $s) ;; G = "a", phrase(twice(G), $v) ;; phrase(no_digit, $s, $v) ;; phrase(called(peek, $v), $l, _) ;; phrase("1", $c, $v)
"#;

/// What these call beside the [`HELPERS`].
pub(super) const LIBRARY_HELPERS: &str = r#"
counted(Key, Counts0, Counts) :- ( get_assoc(Key, Counts0, N0) -> N is N0+1 ; N = 1 ), put_assoc(Key, Counts0, N, Counts).
first_of(1, one) :- !.
first_of(2, two) :- !.
first_of(_, other).
digits([D|Ds]) --> digit(D), !, digits(Ds).
digits([]) --> [].
digit(1) --> "1".
digit(2) --> ['2'].
words([W|Ws]) --> seq(W), ( ", " -> words(Ws) ; { Ws = [] } ).
sum(S0, S) --> [N], { S1 is S0+N }, sum(S1, S) | { S = S0 }.
peek(X), [X] --> [X].
twice(Body) --> Body, Body.
no_digit --> \+ digit(_), [_].
called(Closure, X) --> call(Closure, X).
"#;

pub(super) struct Generator {
    random: Random,
    goals: Vec<&'static str>,
    /// The kinds of values that are never open, since a goal may have no end with an open list or length.
    closed: &'static str,
    /// Goals that bind odd values to variables. In a literal expression or format, the loader would refuse them.
    bindings: Vec<String>,
    count: u32,
}

impl Generator {
    pub(super) fn new(seed: u64, has_swi: bool) -> Self {
        Self::of(seed, &[(GOALS, true), (SWI_GOALS, has_swi), (HOST_GOALS, true)], "ilmp")
    }

    pub(super) fn of_libraries(seed: u64) -> Self {
        Self::of(seed, &[(LIBRARY_GOALS, true)], "cilmps")
    }

    fn of(seed: u64, kinds: &[(&'static str, bool)], closed: &'static str) -> Self {
        let goals = kinds.iter().filter(|it| it.1).flat_map(|it| it.0.split(";;")).map(str::trim);
        Self {
            random: Random::new(seed),
            goals: goals.collect(),
            closed,
            bindings: Vec::new(),
            count: 0,
        }
    }

    /// Returns the body of a clause with the variables X, Y and Z.
    pub(super) fn body(&mut self) -> String {
        let goals: Vec<_> = (0..=self.random.below(3) / 2).map(|_| self.goal(2)).collect();
        let all: Vec<_> = self.bindings.drain(..).chain(goals).collect();
        all.join(", ")
    }

    fn goal(&mut self, depth: u32) -> String {
        let template = loop {
            let template = self.random.pick(&self.goals);
            if depth > 0 || !template.contains("$g") {
                break template;
            }
        };
        // A goal that contains its own variable would be cyclic.
        self.count += 1;
        let template = template.replace('G', &format!("G{}", self.count));
        let mut parts = template.split('$');
        let mut text = parts.next().unwrap().to_owned();
        for part in parts {
            text += &match part.chars().next().unwrap() {
                'g' => self.goal(depth - 1),
                kind if kind != 'k' && self.random.below(12) == 0 => {
                    let value = self.value(if self.closed.contains(kind) { 'x' } else { 'o' });
                    let name = format!("Odd{}", self.bindings.len());
                    self.bindings.push(format!("{value} = {name}"));
                    name
                }
                kind => self.value(kind),
            };
            text += &part[1..];
        }
        format!("( {text} )")
    }

    fn value(&mut self, kind: char) -> String {
        let (_, values) = VALUES.iter().find(|(known, _)| *known == kind).unwrap();
        format!("({})", self.random.pick(&values.split(" | ").collect::<Vec<_>>()))
    }
}
