//! Goals with a result `R` in which Prolog systems tend to differ: a list, and a generator.

use crate::oracle::Random;

/// Each dialect has to decide these, unless its engine throws.
pub(super) const AWKWARD: &str = r#"
R is 4/2
R is 7/2
R is -7 // 2
R is -7 mod 2 + 7 rem -2
R is 2**3
R is 2** -1
A is 0.0, R is \(A) + A
R is 2^3
R is 2.0^0
R is 9007199254740993/3
R is 10^30/10^10
R is max(1, 1.0)
R is min(1.0, 1)
R is 0 * -1.0
R is round(2.5) + round(-0.5) + truncate(-1.5) + ceiling(1.0e20)
R is rdiv(1, 3) + rdiv(1, 6)
R is rdiv(1, 2) / 2
R is (rdiv(1, 2) + rdiv(1, 2)) * 1.5
R is 1 << 70 >> 3
X is 4/2, integer(X), R = X
X is -(0.0), X == 0.0, R = same
1 =:= 1.0, R = equal
1 == 1.0, R = same
9007199254740993 =:= 9007199254740992.0, R = equal
compare(R, 1, 1.0)
compare(R, 1, 2.5)
compare(R, 100000000000000000000, 1.0e30)
compare(R, "b", a)
compare(R, "ab", [a, b])
compare(R, [], '[]')
compare(R, [], 'A')
compare(R, [x], 'A'(1, 2))
compare(R, _, 1)
sort([2.5, 1, 1.0, 0, -1.5, 1], R)
sort([b, "a", f(x), [], 1, "ab", [a, b]], R)
"ab" = [R|_]
"" = [], R = same
atomic("ab"), R = atomic
compound("ab"), R = compound
atom([]), R = atom
callable([]), R = callable
[a] =.. R
functor("ab", R, _)
length("ab", R)
member(R, "ab")
sum_list([1, 2.5, 4/2], R)
atom_length(abc, R)
"#;

/// The same for what plain Scryer does not have.
pub(super) const AWKWARD_WITH_SWI: &str = r#"
msort([2.5, 1, 1.0, 1], R)
max_list([1, 1.0], R)
min_list([1+2], R)
R is integer(2.5)
aggregate_all(max(X), member(X, [1, 2.5, 3]), R)
aggregate_all(sum(X/2), member(X, [2, 4]), R)
aggregate_all(set(X), member(X, [2.5, 1]), R)
aggregate_all(min(X), member(X, []), R)
between(1, inf, 3), R = within
"#;

/// Expressions, so that a number can be a rational or a zero with a sign.
const NUMBERS: &str = "0 1 -1 2 3 -7 10 63 64 0.0 -(0.0) 1.0 -1.0 2.0 2.5 -2.5 0.5 0.1 1.0e20 1.0e308 5.0e-324 \
    9007199254740992.0 9007199254740993 9007199254740995 36028797018963968 36028797018963968.0 9223372036854775807 \
    -9223372036854775808 18446744073709551617 -100000000000000000000 3^90 10^400 rdiv(1,2) rdiv(-7,3) rdiv(1,3)";
const TERMS: &str = r#"a b 'A' é [] '[]' "" "a" "ab" [a] [a,b] [1,2] [a|b] [a|_] [2.5,1] f(a) f(1.0) f(1) g(a,b) 1-2 _ rdiv(1,3) inf"#;
const UNARY: &str = r"- + abs sign float sqrt floor ceiling round truncate \ float_integer_part float_fractional_part";
const BINARY: &str = r"+ - * / + - * / // mod rem div min max ** ^ rdiv >> << /\ \/ xor gcd";
const TESTS: &str = "var atom atomic compound callable number integer float ground";
const RELATIONS: &str = r"= \= == \== @< @> @=< @>=";
/// Calls with the result, a list `L`, and any terms `A` and `B`.
const CALLS: &str = "compare(R,A,B) compare(R,A,B) compare(R,f(A,1),f(B,2)) compare(A,1,2) sort(L,R) sort(L,R) sort([b,a],A) \
    length(L,R) length([a],A) member(R,L) memberchk(A,L) append(L,[A],R) select(A,L,R) reverse(L,R) nth0(A,L,R) nth1(A,L,R) \
    nth1(R,L,A) sum_list(L,R) A=..R f(a)=..A functor(A,R,_) functor(A,_,R) arg(1,A,R) arg(A,f(a,b),R) atom_chars(A,R) \
    atom_chars(a,A) atom_length(A,R) atom_length(a,A) between(A,3,R) between(1,3,A) between(0,A,1) maplist(==(A),L) \
    maplist(<(0),L) findall(X,member(X,L),R)";
const CALLS_WITH_SWI: &str = "msort(L,R) msort(L,R) last(L,R) max_list(L,R) min_list(L,R) is_list(A) \
    aggregate_all(max(X),member(X,L),R) aggregate_all(min(X+0),member(X,L),R) aggregate_all(sum(X),member(X,L),R) \
    aggregate_all(set(X),member(X,L),R) aggregate_all(count,member(A,L),R)";
const CALLS_WITHOUT_SWI: &str = "list_max(L,R) list_min(L,R)";

fn pick<'a>(random: &mut Random, words: &'a str) -> &'a str {
    random.pick(&words.split_whitespace().collect::<Vec<_>>())
}

fn expression(random: &mut Random, depth: u32) -> String {
    match random.below(5) {
        _ if depth == 0 => pick(random, "A B C").to_owned(),
        0 => format!("{}({})", pick(random, UNARY), expression(random, depth - 1)),
        _ => {
            let (name, first) = (pick(random, BINARY), expression(random, depth - 1));
            // No engine should have to compute a number that fills its memory.
            let second = match name {
                "**" | "^" | "<<" | ">>" => pick(random, "0 1 2 3 -1 -2 65 0.0 2.0 0.5").to_owned(),
                _ => expression(random, 0),
            };
            format!("{name}({first}, {second})")
        }
    }
}

/// Returns a goal that binds `A`, `B` and `C`, and then calls something with them.
pub(super) fn generated(random: &mut Random, has_swi: bool) -> String {
    let (kind, depth) = (random.below(8), 1 + random.below(3) as u32 / 2);
    let values = ["A", "B", "C"].map(|name| match kind < 4 || random.below(2) == 0 {
        true => format!("{name} is {}", pick(random, NUMBERS)),
        false => format!("{name} = {}", pick(random, TERMS)),
    });
    let call = match kind {
        0..3 => format!("R is {}", expression(random, depth)),
        3 => {
            format!("{}({}, C)", pick(random, r"< =< > >= =:= =\="), expression(random, depth - 1))
        }
        4 if random.below(2) == 0 => format!("{}(A)", pick(random, TESTS)),
        4 => format!("{}(A, B)", pick(random, RELATIONS)),
        _ => {
            let calls =
                format!("{CALLS} {}", if has_swi { CALLS_WITH_SWI } else { CALLS_WITHOUT_SWI });
            let list = pick(random, r#"[A,B,C] [A,B,C] [A,B,C] [A,B,C] [B,C] [B] [] [B|a] "ab""#);
            let call = pick(random, &calls);
            // It would count for ever.
            let guard =
                if call.starts_with("between(A") { r"\+ ( integer(A), A < -9 ), " } else { "" };
            format!("L = {list}, {guard}{call}")
        }
    };
    format!("{}, {call}", values.join(", "))
}
