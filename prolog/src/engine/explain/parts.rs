//! The parts that other agents have in a proof. The interpreted run calls these agents as any run does. Afterwards they are
//! asked to prove only those of their answers that the proof shows.

use crate::frame::{CallResult, Called, Explanation, Step, Verdict};
use crate::terms::arguments::{arguments, chars, decoded, renumber_variables};
use std::collections::BTreeMap;
use synod_term::Term;

/// The most parts of a proof, and how many are asked for at once. Each keeps an engine of its agent busy.
const MAX_PARTS: usize = 64;
const MAX_AT_ONCE: usize = 4;
/// Where the numbers of an answer's variables begin, beyond those of its goal.
const ANSWER_VARIABLES: u32 = 1 << 20;

/// What an agent has said of an encoded goal: this encoded answer, or that it has none.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Claim {
    agent: String,
    goal: Vec<u8>,
    answer: Option<Vec<u8>>,
}

/// An agent's proof of a claim.
pub(crate) struct Part {
    pub(crate) steps: Vec<Step>,
    pub(crate) incomplete: Option<String>,
}

/// What one call of the interpreter has asked of other agents.
#[derive(Default)]
struct Made {
    /// Each goal with its answers.
    goals: Vec<(Called, Vec<Vec<u8>>)>,
    /// Whether the call has one goal, and gives its answers one at a time.
    is_single: bool,
    /// How many answers the call has given.
    taken: usize,
}

/// The calls of a run, and the parts that are known. Outside of a proof it stays empty.
#[derive(Default)]
pub(crate) struct Parts {
    /// The interpreter's call to other agents that has just begun.
    calling: Option<usize>,
    made: BTreeMap<usize, Made>,
    /// The interpreter's call for each number by which the node knows one.
    numbers: BTreeMap<u64, usize>,
    proofs: BTreeMap<Claim, Part>,
}

impl Parts {
    pub(crate) fn set_calling(&mut self, call: Option<usize>) {
        self.calling = call;
    }

    pub(crate) fn is_calling(&self) -> bool {
        self.calling.is_some()
    }

    /// Notes a call to one agent.
    pub(crate) fn open(&mut self, number: u64, agent: &str, goal: &[u8]) {
        let Some(call) = self.calling else { return };
        let goals = vec![(Called { agent: agent.to_owned(), goal: goal.to_vec() }, Vec::new())];
        self.made.insert(call, Made { goals, is_single: true, taken: 0 });
        self.numbers.insert(number, call);
    }

    /// Notes further answers of such a call.
    pub(crate) fn add_answers(&mut self, number: u64, answers: &[Vec<u8>]) {
        let made = self.numbers.get(&number).and_then(|call| self.made.get_mut(call));
        if let Some((_, known)) = made.and_then(|it| it.goals.first_mut()) {
            known.extend_from_slice(answers);
        }
    }

    /// Notes calls that were made at once. One that was lost or stopped without an answer has claimed nothing.
    pub(crate) fn add_results(&mut self, calls: Vec<Called>, results: &[CallResult]) {
        let Some(call) = self.calling else { return };
        let ended = calls
            .into_iter()
            .zip(results)
            .filter(|(_, it)| it.lost.is_none() || !it.answers.is_empty());
        self.made
            .entry(call)
            .or_default()
            .goals
            .extend(ended.map(|(goal, it)| (goal, it.answers.clone())));
    }

    /// Notes that a call has given its next answer, which the caller's constraints may yet reject.
    pub(crate) fn take(&mut self, call: usize) {
        self.made.entry(call).or_default().taken += 1;
    }

    pub(crate) fn last_taken(&self, call: usize) -> usize {
        self.made.get(&call).map_or(0, |it| it.taken.saturating_sub(1))
    }

    pub(super) fn is_single(&self, call: usize) -> bool {
        self.made.get(&call).is_some_and(|it| it.is_single)
    }

    /// Returns what an answer of a call rests on, or else its failure or error.
    pub(super) fn claims(&self, call: usize, answer: Option<usize>) -> Vec<Claim> {
        let Some(made) = self.made.get(&call) else { return Vec::new() };
        let mut claims = Vec::new();
        for (Called { agent, goal }, answers) in &made.goals {
            let claim = |answer: Option<&Vec<u8>>| Claim {
                agent: agent.clone(),
                goal: goal.clone(),
                answer: answer.cloned(),
            };
            let shown = match made.is_single {
                true => answer.and_then(|n| answers.get(n..=n)).unwrap_or_default(),
                false => answers,
            };
            // One more than can be asked for marks the step as cut.
            claims.extend(shown.iter().take(MAX_PARTS + 1).map(Some).map(claim));
            claims.extend(answers.is_empty().then(|| claim(None)));
        }
        claims
    }

    pub(super) fn proof_of(&self, claim: &Claim) -> Option<&Part> {
        self.proofs.get(claim)
    }

    /// Returns those of the claims without a proof that are to be asked for next.
    pub(crate) fn next_round(&self, mut claims: Vec<Claim>) -> Vec<Claim> {
        claims.dedup();
        claims.truncate(MAX_AT_ONCE.min(MAX_PARTS.saturating_sub(self.proofs.len())));
        claims
    }

    /// Takes what has come of their questions.
    pub(crate) fn add_proofs(&mut self, claims: Vec<Claim>, results: Vec<CallResult>) {
        for (claim, result) in claims.into_iter().zip(results) {
            let (steps, why) = match claim.proof_in(result) {
                Ok(proof) => (proof.steps, proof.incomplete),
                Err(why) => (Vec::new(), Some(why)),
            };
            let incomplete = why.map(|why| format!("steps of {} are left out: {why}", claim.agent));
            self.proofs.insert(claim, Part { steps, incomplete });
        }
    }
}

impl Claim {
    /// Returns the goal whose proof is that of the claim.
    pub(crate) fn question(&self) -> Called {
        Called {
            agent: self.agent.clone(),
            goal: self.selecting_goal().unwrap_or_else(|| self.goal.clone()),
        }
    }

    /// Returns `(Goal, Goal = Answer)`. With its arguments bound from the start, the goal might take other clauses.
    fn selecting_goal(&self) -> Option<Vec<u8>> {
        let (goal, answer) = (decoded(&self.goal).ok()?, decoded(self.answer.as_ref()?).ok()?);
        let answer = renumber_variables(arguments(&answer).first()?.clone(), ANSWER_VARIABLES);
        let test = Term::structure("=", [goal.clone(), answer]);
        Term::structure(",", [goal, test]).encode().ok()
    }

    /// Returns the proof in an agent's reply, or why there is none.
    fn proof_in(&self, reply: CallResult) -> Result<Explanation, String> {
        if let Some(error) = reply.thrown.or(reply.lost) {
            let error = decoded(&error).unwrap_or_else(|it| it);
            return Err(match arguments(&error) {
                [_, Term::Compound(_, why)] if why.len() == 1 => chars(&why[0]),
                _ => error.to_string(),
            });
        }
        let proof = reply.answers.first().and_then(|it| Explanation::decode(it).ok());
        let mut proof = proof.ok_or("its reply cannot be read")?;
        if (proof.verdict == Verdict::True) != self.answer.is_some() {
            return Err("a second call has ended otherwise".to_owned());
        }
        proof.steps.pop_if(|it| self.answer.is_some() && it.depth == 0 && it.predicate == "=/2");
        for root in proof.steps.iter_mut().filter(|it| it.depth == 0) {
            root.goal = format!("{}::{}", Term::atom(&*self.agent), root.goal);
        }
        Ok(proof)
    }
}

/// Splits a forest into its trees, none of which is empty.
pub(super) fn trees(steps: &[Step]) -> impl Iterator<Item = &[Step]> {
    let top = steps.first().map_or(0, |it| it.depth);
    steps.chunk_by(move |_, next| next.depth > top)
}
