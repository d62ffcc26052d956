//! Generated goals with attributed variables: `dif/2`, `freeze/2`, `when/2` and constraints on integers.
//!
//! Systems wake goals in different orders, so delayed goals print nothing. `twice/0` shows how often one has run.
//! `retract/1` is left out: SWI-Prolog removes a clause before it finds that a constraint refuses it.

use super::Random;
use std::fmt::Write;

const HELPERS: &str = r"
:- dynamic(rule/3).
value(1). value(2). value(3).
twice. twice.
same(X, Y) :- unify_with_occurs_check(X, Y).
label_one(X) :- ( var(X) -> value(X) ; true ).
three(_, _, _).
";

const CONSTRAINTS: &str = "
dif(%t, %t)
dif(%t, %t)
dif(%v, %t)
%n = [%na,%nb], dif(%na, %v), dif(%n, %na), %na = 1, same(%nb, %v)
dif(%v, %n), %n = [%na,%nb], dif(%v, %nb), %nb = 2, same(%na, %v)
length(%n, 2), %n = [%na,%nb], dif(%v, %n), dif(%na, %nb), dif(%v, %na), %n = [1,2]
length(%n, 2), %n = [%na,%nb], same(%nb, f(%na)), dif(%v, %n), %na = 1
freeze(%v, twice)
freeze(%v, dif(%v, %t))
when(ground(%t), twice)
when(( nonvar(%v) ; nonvar(%v) ), twice)
when(( nonvar(%v), nonvar(%v) ), dif(%v, %v))";

const ON_INTEGERS: &str = r"
%v #\= %v
%v #=< %v
%v #= %v+1
%v #> 1";

const STEPS: &str = r"
value(%v)
same(%v, %v)
X-Y = 1-2
g(%v, _)
findall(%v, value(%v), %n), length(%n, _)
( %v = 1 -> write(y) ; write(n) )";

/// These bind variables to other terms than integers, or show which are unbound, which depends on how far a solver for
/// integers propagates.
const ON_TERMS: &str = r"
same(%v, %t)
freeze(%v, same(%v, %t))
f(%v)
term_variables(%t-%t, %n), show(%n)
length(%n, 2), %n = [%na,%nb], same(%nb, %na), dif(%na, %v), term_variables(%n, %ns), show(%ns)
( ground(%t) -> write(y) ; write(n) )
( subsumes_term(%t, %t) -> write(y) ; write(n) )
copy_term(%t, %n), \+ \+ same(%n, %t)
findall(%t, true, [%n]), \+ \+ same(%n, %t)
bagof(%n, g(%v, %n), %ns), show(%ns)
sort([%v,f(a),a], %n), show(%n)
retractall(rule(_, _, _)), assertz(( rule(X, Y, Z) :- var(%v), three(%v, 1, %v) )), rule(X, Y, Z)";

const TERMS: [&str; 12] =
    ["1", "2", "a", "%v", "%v", "%v", "[%v,%v]", "[a,%v]", "[a|%v]", "[a,b]", "f(%v)", "f(%v,%v)"];

/// Returns a program with `goal/4`. A third of the programs have library(clpz), which takes seconds to load.
pub(super) fn program(seed: u64, goals: usize) -> String {
    let (imports, start, more) = if seed % 3 == 2 {
        (":- use_module(library(clpz)).", "[X,Y,Z] ins 1..3", ON_INTEGERS)
    } else {
        ("", "true", ON_TERMS)
    };
    let forms = |texts: &[&'static str]| -> Vec<&'static str> {
        texts.iter().flat_map(|text| text.lines().skip(1)).collect()
    };
    let (constraints, any) = (forms(&[CONSTRAINTS]), forms(&[CONSTRAINTS, STEPS, more]));
    let mut random = Random::new(seed);
    let mut text = format!("{imports}{HELPERS}");
    for n in 0..goals {
        write!(text, "goal({n}, X, Y, Z) :- {start}").unwrap();
        for step in 0..2 + random.below(4) {
            let form = random.pick(if step == 0 { &constraints } else { &any });
            write!(text, ", {}", filled(form, step, &mut random)).unwrap();
        }
        text += ", label_one(X), label_one(Y), label_one(Z).\n";
    }
    text
}

/// Puts a term for each `%t`, a variable of the goal for each `%v`, and a new one for `%n`, `%na` and so on.
/// A variable that first occurs in a list lives in its cell, which Scryer treats in another way.
fn filled(form: &str, step: u64, random: &mut Random) -> String {
    let mut goal = form.replace("%n", &format!("New{step}"));
    for (place, among) in [("%t", &TERMS[..]), ("%v", &["X", "Y", "Z"][..])] {
        while goal.contains(place) {
            goal = goal.replacen(place, random.pick(among), 1);
        }
    }
    goal
}
