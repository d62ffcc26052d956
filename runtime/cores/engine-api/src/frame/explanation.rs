//! Proofs of goals and traces of handlers. An [`Explanation`] also goes from node to node, so a change of its bytes needs
//! another version of their calls.

use super::wire::{Wire, wire_enum, wire_struct};
use std::collections::BTreeSet;
use std::path::Path;
use synod_term::cbor::{Error, Reader, Writer};

wire_struct! {
    /// The answer to a goal of [`super::GoalKind::Why`] or [`super::GoalKind::Trace`].
    pub struct Explanation {
        /// How the goal or the handler has ended.
        pub verdict: Verdict,
        /// A forest, each step before those below it.
        pub steps: Vec<Step>,
        /// Why steps are missing, if some are.
        pub incomplete: Option<String>,
    }
}

wire_enum! {
    /// Who has asked for a proof, which decides how much a called agent shows of its part.
    pub enum ProofReader {
        /// The administrator of this node, who can read its programs.
        0 => Owner,
        /// The administrator of another member, who can read all facts of the space.
        1 => Member,
        /// Anybody else.
        2 => Visitor,
    }
}

wire_enum! {
    /// How a goal or a handler has ended.
    pub enum Verdict {
        /// It has succeeded.
        0 => True,
        /// It has failed.
        1 => False,
        /// It has thrown, or broken an invariant.
        2 => Threw {
            /// The error.
            text: String,
        },
        /// The handler has refused.
        3 => Refused {
            /// Its reason.
            text: String,
        },
        /// The handler was not run to its end.
        4 => Stopped {
            /// Why not.
            why: String,
        },
    }
}

wire_struct! {
    /// A line of a proof or a trace.
    pub struct Step {
        /// 0 for a root.
        pub depth: u32,
        /// What the goal is.
        pub kind: StepKind,
        /// What has come of it.
        pub port: Port,
        /// The goal with its values, shortened if it is long.
        pub goal: String,
        /// `name/arity`.
        pub predicate: String,
        /// The absolute path of the clause's file, its short one in the part of another agent, or empty.
        pub file: String,
        /// The line at which the clause begins, or 0.
        pub line: u32,
        /// The fact of the space that the goal has matched.
        pub fact: Option<StoredFact>,
        /// Whether steps below this one are left out.
        pub is_cut: bool,
    }
}

wire_struct! {
    /// A fact of the space, by the place in the log at which it was written.
    pub struct StoredFact {
        /// The index of the command.
        pub index: u64,
        /// The number of the operation in it.
        pub n: u32,
        /// Whether the goal shows just the fact. Otherwise the call may have bound variables of it.
        pub is_as_stored: bool,
    }
}

wire_enum! {
    /// What the goal of a step is.
    pub enum StepKind {
        /// A call of one of the program's predicates. Below one that holds is the body of its clause; below one that does not
        /// are the clauses whose heads match.
        0 => Rule,
        /// Such a clause. Below it are the goals of its furthest attempt, and last the one that has failed or thrown.
        1 => Clause,
        /// A call of a replicated predicate.
        2 => Fact,
        /// A call of the system or a library. Below `findall/3` and its like are the proofs of their answers.
        3 => Builtin,
        /// `\+ Goal`, or a condition that was false. Below it is why Goal fails, or holds.
        4 => Negation,
        /// A tabled goal that another step explains.
        5 => Repeated,
        /// A change of facts.
        6 => Write,
        /// Another effect, such as an event, a message, a timer or output.
        7 => Effect,
    }
}

wire_enum! {
    /// What has come of a goal.
    pub enum Port {
        /// It is called. Only traces have such steps.
        0 => Call,
        /// It holds.
        1 => Exit,
        /// It has failed.
        2 => Fail,
        /// It has thrown.
        3 => Throw,
    }
}

wire_struct! {
    /// Where a handler has failed, thrown or passed a limit.
    pub struct Place {
        /// The goal with its values, if these are known.
        pub goal: Option<String>,
        /// Its `name/arity`.
        pub predicate: String,
        /// The clauses that have led to it, the innermost first, each as `name/arity (file:line)`.
        pub clauses: Vec<String>,
    }
}

wire_enum! {
    /// What a copy of an engine tells that engine. It may end at any moment, so it tells what it knows so far.
    pub enum Finding {
        /// The goal or the handler has ended.
        0 => Ended {
            /// How.
            verdict: Verdict,
            /// The goal with its answer.
            goal: String,
            /// What is equal in runs that end in the same way.
            essence: String,
        },
        /// A trace goes on.
        1 => Step {
            /// Its next step.
            step: Step,
        },
        /// A trace lacks steps.
        2 => Omitted {
            /// The reason.
            why: String,
        },
        /// A proof, in the place of earlier ones.
        3 => Proof {
            /// As in [`Explanation`].
            steps: Vec<Step>,
            /// As there.
            incomplete: Option<String>,
        },
        /// Where the handler is.
        4 => At {
            /// None if it is in no clause.
            place: Option<Place>,
        },
        /// The run has too many steps, and another one is to leave a call to the machine.
        5 => Heavy {
            /// The call's number.
            call: u64,
            /// Where the run was in it.
            place: Option<Place>,
        },
        /// The handler reads what may have been different in its first run.
        6 => Unsure,
        /// A traced run differs from the past one, or may.
        7 => Difference {
            /// How.
            text: String,
        },
    }
}

impl std::fmt::Display for Place {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(
            f,
            "{} in {}",
            self.goal.as_ref().unwrap_or(&self.predicate),
            self.clauses.join(", from ")
        )
    }
}

impl Step {
    /// Returns a step at the top, without a place.
    pub fn new(kind: StepKind, port: Port, goal: String) -> Self {
        let (predicate, file) = Default::default();
        Self { depth: 0, kind, port, goal, predicate, file, line: 0, fact: None, is_cut: false }
    }

    /// Leaves the goals that were asked, and below each the facts that it has found. That is for one who can read all facts,
    /// but no clause: any other step may show a constant of one, as `Pin == 1234` does.
    pub fn hide_rules(steps: &mut Vec<Self>) {
        let mut seen = BTreeSet::new();
        steps.retain_mut(|step| {
            (step.file, step.line, step.depth) = (String::new(), 0, step.depth.min(1));
            if step.depth == 0 {
                seen.clear();
            }
            let is_new = |it: &StoredFact| it.is_as_stored && seen.insert((it.index, it.n));
            step.depth == 0 || step.fact.as_ref().is_some_and(is_new)
        });
    }

    /// Returns its file as people know it, in a program whose published modules are in the folder `modules`.
    pub fn short_file(&self, program: &Path, modules: &Path) -> String {
        let path = Path::new(&self.file);
        let folder = if path.starts_with(modules) { path.parent() } else { program.parent() };
        folder.and_then(|it| path.strip_prefix(it).ok()).unwrap_or(path).display().to_string()
    }
}

impl Explanation {
    /// The most steps that can be asked for.
    pub const MAX_STEPS: u32 = 10_000;

    /// Returns the bytes for [`super::Answer::term`].
    pub fn encode(&self) -> Vec<u8> {
        let mut w = Writer::new();
        self.write(&mut w);
        w.into_vec()
    }

    /// Reads these bytes.
    pub fn decode(bytes: &[u8]) -> Result<Self, Error> {
        Self::read(&mut Reader::new(bytes))
    }
}
