//! The evaluator's built-in predicates with ill-typed, unbound and shared arguments: each does what the machine does.

use super::node::{Node, Options};
use synod_prolog::frame::End;
use synod_sim::rng::Rng;

crate::tests! {
    the_evaluator_takes_odd_arguments_as_the_machine_does
}

const GOALS: &str = r"functor(A,B,C) arg(A,B,C) A=..B copy_term(A,B) length([A|B],2) atom_length(A,B) atom_chars(A,B) sort(A,B)
    compare(A,B,C) A@<B A==B A\=B A=:=B A<B is(A,B) is(C,A//B) is(C,mod(A,B)) is(C,A/B) is(C,max(A,B)) callable(A) atomic(A)
    nth0(1,A,B) nth1(A,[1,2],B) sum_list([A],B) list_max([A,B],C) between(A,B,C) findall(A,true,B) atom_chars(ab,[A,B])";
const VALUES: &str = r#"X X Y Y a 1 2 0 -1 1.5 [] "ab" ab f(Z) f(1,2) [Z] [1,2] [a|Z] [a|b] [a,1] [f(1)] 100000000000000000000"#;

/// `CASES` is the number of calls for each goal.
fn the_evaluator_takes_odd_arguments_as_the_machine_does() {
    let cases = std::env::var("CASES").map_or(20, |cases| cases.parse().unwrap());
    let values: Vec<&str> = VALUES.split_whitespace().collect();
    let mut program = ":- use_module(library(synod)).\n".to_owned();
    for (n, goal) in GOALS.split_whitespace().enumerate() {
        program += &format!("g{n}(A, B, C) :- {goal}, !.\n");
    }
    let mut nodes = [true, false]
        .map(|evaluates| Node::start(&program, Options { evaluates, ..Options::side() }));
    let mut rng = Rng::new(1);
    let mut wrong = Vec::new();
    for (n, goal) in GOALS.split_whitespace().enumerate() {
        for _ in 0..cases {
            let arguments = [(); 3].map(|()| values[rng.below(values.len() as u64) as usize]);
            let call = format!("g{n}({})", arguments.join(", "));
            let [evaluated, solved] = nodes.each_mut().map(|node| {
                let (answers, end) = node.query(&call);
                (answers, matches!(end, End::Error { .. }))
            });
            if evaluated != solved {
                wrong.push(format!(
                    "{goal} with {arguments:?}: {evaluated:?}, and the machine {solved:?}"
                ));
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}
