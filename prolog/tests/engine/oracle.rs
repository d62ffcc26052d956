//! Generated programs, whose answers must be those of plain Scryer and of SWI-Prolog.
//!
//! `SEEDS=N` sets the number of programs, and `SEED` the first one. A failure names its seed.

mod constraints;

use super::node::{Node, Options, either, is_swi};
use super::support::{installed, skip};
use scryer_prolog::{LeafAnswer, MachineBuilder, OutputStreamConfig, StreamConfig};
use std::fmt::Write;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

crate::tests! {
    answers_are_those_of_scryer_alone
    answers_are_those_of_swi_prolog
    constraints_hold_as_in_swi_prolog
}

/// The number of programs by default.
const SEEDS: u64 = 3;
/// Goals of one program.
const GOALS: usize = 30;

/// The common part of all programs: it runs a goal to its last answer and shows its facts, in a form that does not
/// depend on how a system writes terms.
const COMMON: &str = r"
:- discontiguous([term/2, goal/4]).
on(event(_, _, run(N))) :- run(N).
run(N) :-
    write(N), write(':'), reset,
    catch(( goal(N, X, Y, Z), write(' '), show(X), show(Y), show(Z), fail ; true ), E, thrown(E)),
    write(' f'), findall(X, f(X), Xs), show(Xs),
    write(' g'), findall(X-Y, g(X, Y), XYs), show(XYs), nl.
reset :-
    retractall(f(_)), retractall(g(_, _)),
    assertz(f(1)), assertz(f(a)), assertz(f([])),
    assertz(g(1, a)), assertz(g(2, b)), assertz(g(1, c)).
thrown(E) :- ( nonvar(E), E = error(F, _) -> true ; F = E ), write(' threw '), show(F).
show(X) :- var(X), !, write('_').
show(X) :- number(X), !, write(X).
show(X) :- atomic(X), !, write('`'), write(X), write('`').
show([X|Xs]) :- !, write('['), show(X), write('|'), show(Xs), write(']').
show(X) :- X =.. [F|Xs], write(F), write('('), each(Xs), write(')').
pair(2, a). pair(1, b). pair(2, c).
each([]).
each([X|Xs]) :- show(X), write(' '), each(Xs).
";

/// Random numbers that depend on nothing but a seed.
pub(crate) struct Random(u64);

impl Random {
    pub(crate) fn new(seed: u64) -> Self {
        Self(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) ^ 0x5eed)
    }

    pub(crate) fn below(&mut self, n: u64) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut z = self.0;
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        (z ^ (z >> 31)) % n
    }

    pub(crate) fn pick<'a>(&mut self, among: &[&'a str]) -> &'a str {
        among[self.below(among.len() as u64) as usize]
    }
}

/// Generates a program.
struct Program {
    random: Random,
    /// The infix operators that were declared so far.
    operators: Vec<String>,
    text: String,
    system: System,
}

/// The system to compare with. Only Scryer gets programs whose behaviour the standard leaves open.
#[derive(Clone, Copy, PartialEq)]
enum System {
    Scryer,
    Any,
}

impl Program {
    fn generate(seed: u64, system: System) -> String {
        let mut program = Self {
            random: Random::new(seed),
            operators: ["+", "*", "-"].map(String::from).into(),
            text: String::new(),
            system,
        };
        for n in 0..GOALS {
            if program.below(3) == 0 {
                program.declare();
            }
            let (one, two) = (program.expression(), program.expression());
            writeln!(program.text, "term({n}, {one}).\nterm({n}, [{two}]).").unwrap();
            let goal = program.goals(4);
            writeln!(program.text, "goal({n}, X, Y, Z) :- {goal}.").unwrap();
        }
        program.text
    }

    fn below(&mut self, n: u64) -> u64 {
        self.random.below(n)
    }

    fn pick<'a>(&mut self, among: &[&'a str]) -> &'a str {
        self.random.pick(among)
    }

    /// Declares an operator, perhaps for the second time. Left- and right-associative ones never share a priority, so
    /// that every sequence can be read.
    fn declare(&mut self) {
        let name = self.pick(&["+", "*", "-", "has", "likes", "~>", "&"]);
        let (kind, half) = if self.below(2) == 0 { ("yfx", 0) } else { ("xfy", 50) };
        let priority = 200 + 100 * self.below(5) + half;
        writeln!(self.text, ":- op({priority}, {kind}, {name}).").unwrap();
        if !self.operators.iter().any(|known| known == name) {
            self.operators.push(name.into());
        }
    }

    fn expression(&mut self) -> String {
        let mut text = self.pick(&["a", "1", "x"]).to_owned();
        for _ in 0..self.below(4) {
            let at = self.below(self.operators.len() as u64) as usize;
            let (operator, operand) =
                (self.operators[at].clone(), self.pick(&["b", "2", "f(3)", "(c,d)"]));
            write!(text, " {operator} {operand}").unwrap();
        }
        text
    }

    fn term(&mut self) -> String {
        const ANY: &[&str] = &[
            "1",
            "2",
            "0",
            "-1",
            "100000000000000000000",
            "1.0",
            "0.5",
            "a",
            "b",
            "'b c'",
            "[]",
            "\"ab\"",
            "\"\"",
            "f(_)",
            "[1,_]",
            "[a|_]",
            "'\\t'",
            "\"é\\\\\"",
            "f(a,\"b\")",
            "{a}",
            "X",
            "Y",
            "Z",
            "X",
            "Y",
            "Z",
        ];
        const SCRYERS: &[&str] =
            &["- 1", "-(1)", "1 rdiv 3", "1.0e100", "'\\x0\\'", "\"a\\x0\\b\"", "'...'"];
        const SWIS: &[&str] = &[
            "[a,b]",
            "\"ab\"",
            "'[]'",
            "\"\"",
            "[]",
            "1r3",
            "rdiv(1,3)",
            "0.0",
            "-0.0",
            "t{a:[b]}",
            "_{a:_}",
        ];
        if is_swi() && self.below(2) == 0 {
            return self.pick(SWIS).to_owned();
        }
        let is_any = self.system == System::Any || self.below(4) > 0;
        self.pick(if is_any { ANY } else { SCRYERS }).to_owned()
    }

    fn goals(&mut self, most: u64) -> String {
        let goals: Vec<String> = (0..=self.below(most)).map(|_| self.goal()).collect();
        goals.join(", ")
    }

    fn goal(&mut self) -> String {
        let (a, b) = (self.term(), self.term());
        let (x, y) = (self.pick(&["X", "Y", "Z"]), self.pick(&["X", "Y", "Z"]));
        match self.below(31) {
            0 | 1 => format!("f({x})"),
            2 => format!("g({a}, {x})"),
            3 => format!("f({a})"),
            4..=6 => format!("retract(f({x}))"),
            7 => format!("retract(g({a}, {x}))"),
            8 => format!("retract(( g({x}, {y}) :- true ))"),
            // Plain Scryer does not always find facts with a variable as first argument.
            9..=11 if self.system == System::Scryer => {
                let write =
                    self.pick(&["assertz(f({a}))", "asserta(f({a}))", "assertz(g({a}, {b}))"]);
                let write = write.replace("{a}", &a).replace("{b}", &b);
                format!("( nonvar({a}) -> {write} ; true )")
            }
            9 => format!("assertz(f({a}))"),
            10 => format!("assertz(g({a}, {b}))"),
            11 => format!("asserta(f({a}))"),
            12 => format!("retractall(f({a}))"),
            13 => format!("retractall(g({a}, _))"),
            14 => format!("\\+ f({a})"),
            // Its clause/2 does not always have the logical update view.
            15 if self.system == System::Any => format!("clause(f({x}), true)"),
            16 => format!("( f({a}) -> {} ; {} )", self.goals(2), self.goals(2)),
            17 => format!("once({})", self.goal()),
            18 => {
                let (goals, all) = (self.goals(2), format!("All{}", self.below(1_000_000)));
                format!("findall({x}, ( {goals} ), {all}), {y} = {all}")
            }
            19 => format!("term({}, {x})", self.below(GOALS as u64)),
            20 => format!("catch({x} is {} + {}, error(_, _), true)", self.simple(), self.simple()),
            21 => format!("{x} = {a}"),
            22 => format!("( {} ; {} )", self.goal(), self.goal()),
            23 => format!("\\+ \\+ ( {} )", self.goals(2)),
            24 => format!("{} @< {}", self.simple(), self.simple()),
            25 => format!("catch(( {}, throw(up({a})) ), up({b}), {})", self.goal(), self.goal()),
            26 => format!("( atom_concat(Front, Back, abc), {x} = Front-Back )"),
            27 => format!("( sub_atom(abc, At, 2, _, Part), {x} = At-Part )"),
            28 => {
                format!("( number_codes({}, Codes), {x} = Codes )", self.pick(&["12", "-1", "0.5"]))
            }
            29 => format!("( bagof(Value, pair(Key, Value), Bag), {x} = Key-Bag )"),
            _ => {
                let (atom, length) = (self.pick(&["a", "'b c'", "é"]), self.below(1_000_000));
                format!("atom_length({atom}, Length{length}), {x} = Length{length}")
            }
        }
    }

    /// Returns a term that all systems compare and compute alike.
    fn simple(&mut self) -> String {
        if self.system == System::Any {
            self.pick(&["1", "2", "-1", "a", "b", "f(1)"]).into()
        } else {
            self.term()
        }
    }
}

/// The timeout for all goals of a program, which take far less time.
const ALONE: Duration = Duration::from_secs(15);

pub(crate) fn seeds() -> impl Iterator<Item = u64> {
    let number = |name: &str| std::env::var(name).ok().map(|text| text.parse::<u64>().unwrap());
    let first = number("SEED").unwrap_or(0);
    first..first + number("SEEDS").unwrap_or(SEEDS * either(1, 4))
}

fn answers_are_those_of_scryer_alone() {
    for seed in seeds() {
        let program = Program::generate(seed, System::Scryer);
        let text = format!(":- dynamic([f/1, g/2]).\n{COMMON}{program}");
        let wanted = alone(&text, |path, first| {
            let mut scryer = Command::new(std::env::current_exe().unwrap());
            scryer.arg("scryer").arg(path).arg(first.to_string());
            scryer
        });
        hold(seed, &program, &wanted);
    }
}

fn answers_are_those_of_swi_prolog() {
    if !installed("swipl") {
        return skip("answers_are_those_of_swi_prolog", "`swipl` is not installed");
    }
    for seed in seeds() {
        let program = Program::generate(seed, System::Any);
        hold(seed, &program, &in_swipl(&program));
    }
}

fn constraints_hold_as_in_swi_prolog() {
    if !installed("swipl") {
        return skip("constraints_hold_as_in_swi_prolog", "`swipl` is not installed");
    }
    for seed in seeds() {
        let program = constraints::program(seed, GOALS);
        hold(seed, &program, &in_swipl(&program.replace("library(clpz)", "library(clpfd)")));
    }
}

fn in_swipl(program: &str) -> Vec<Option<String>> {
    let flag = either(":- set_prolog_flag(double_quotes, chars).", "");
    alone(&format!("{flag}\n:- dynamic([f/1, g/2]).\n{COMMON}{program}"), |path, first| {
        let mut swipl = Command::new("swipl");
        let goal = format!("forall(between({first}, {}, N), run(N))", GOALS - 1);
        swipl.args(["-q", "-g", &goal, "-t", "halt"]).arg(path);
        swipl
    })
}

/// Returns what each goal prints in another system; none for a goal that crashes the system or does not end.
fn alone(program: &str, system: impl Fn(&Path, usize) -> Command) -> Vec<Option<String>> {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("program.pl");
    std::fs::write(&path, program).unwrap();
    let mut goals = Vec::new();
    while goals.len() < GOALS {
        let first = goals.len();
        let system = system(&path, first);
        let mut limited = Command::new("timeout");
        // SWI-Prolog reads files in the encoding of the locale.
        limited.env("LC_ALL", "C.UTF-8");
        limited.arg(ALONE.as_secs().to_string()).arg(system.get_program()).args(system.get_args());
        let output = limited.stdin(Stdio::null()).output().unwrap();
        let text = String::from_utf8_lossy(&output.stdout).into_owned();
        let whole = text.split_inclusive('\n').filter(|line| line.ends_with('\n'));
        goals.extend(
            whole
                .skip_while(|line| !line.starts_with(&format!("{first}:")))
                .map(|line| Some(line.to_owned())),
        );
        assert!(goals.len() >= GOALS || !output.status.success(), "{text}\n{program}");
        goals.extend((goals.len() < GOALS).then_some(None));
    }
    goals
}

/// Compares the output of an agent's handlers, which are transactions, and of queries, whose writes are transactions.
fn hold(seed: u64, program: &str, wanted: &[Option<String>]) {
    let text =
        format!(":- use_module(library(synod)).\n:- replicated([f/1, g/2]).\n{COMMON}{program}");
    let goals: Vec<String> = (0..GOALS).map(|n| format!("run({n})")).collect();
    let mut agent = Node::start(&text, Options::agent());
    agent.events(&goals.iter().map(String::as_str).collect::<Vec<_>>());
    let mut side = Node::start(&text, Options::side());
    for goal in &goals {
        side.query(goal);
    }
    for (what, found) in [("a handler", agent.printed()), ("a query", side.printed())] {
        let found: Vec<&str> = found.split_inclusive('\n').collect();
        assert_eq!(found.len(), GOALS, "SEED={seed}, in {what}:\n{program}");
        for (n, (wanted, found)) in wanted.iter().zip(found).enumerate() {
            let goal = program.lines().find(|line| line.starts_with(&format!("goal({n},")));
            let Some(wanted) = wanted else { continue };
            assert_eq!(found, wanted, "SEED={seed}, in {what}: {}", goal.unwrap());
        }
    }
    let decided = wanted.iter().flatten().count();
    assert!(decided > GOALS / 2, "SEED={seed}: only {decided} goals were decided");
}

/// Loads a program in plain Scryer, and runs its goals from the given one on.
pub(crate) fn scryer(path: &str, first: &str) {
    let streams = StreamConfig::default().with_user_output(OutputStreamConfig::stdout());
    let mut machine = MachineBuilder::default().with_streams(streams).build();
    let last = GOALS - 1;
    let query = format!(
        "assertz('$toplevel':started), use_module('{path}'), use_module(library(between)), \
         ( between({first}, {last}, N), run(N), fail ; true )."
    );
    for answer in machine.run_query(&query) {
        let is_true = matches!(answer, Ok(LeafAnswer::True | LeafAnswer::LeafAnswer { .. }));
        assert!(is_true, "{answer:?}");
    }
}
