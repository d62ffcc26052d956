//! One round: a new cluster with a shop under load, and the operator's steps on it.

use super::backups::Backup;
use super::clients::Clients;
use super::derived::Follower;
use super::operations::Operation;
use super::oracle::{self, Promised};
use super::replicas::{LISTED, MAX_REPLICAS, Replicas, name};
use super::shop::{self, SHOP, Version};
use super::tills::{self, Till};
use super::trips::{self, Trips};
use super::violation::{Checked, Rule, eventually};
use super::{history, meters, versions};
use crate::provider::Provider;
use crate::support::setting;
use crate::world::{RunOutput, SetOnDrop};
use std::cell::RefCell;
use std::sync::atomic::AtomicBool;
use std::time::Instant;
use synod_sim::rng::Rng;

/// How many lines of a command's output the journal has.
const OUTPUT_LINES: usize = 12;

#[derive(Clone)]
pub(super) struct Plan {
    pub(super) number: u16,
    pub(super) seed: u64,
    pub(super) steps: Vec<Operation>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    Done,
    Refused,
}

pub(super) struct Report {
    pub(super) outcomes: Vec<(Operation, Outcome)>,
    pub(super) failure: Option<String>,
}

/// All that the operator has and knows.
pub(super) struct Round<'a> {
    pub(super) replicas: &'a Replicas,
    pub(super) clients: &'a Clients<'a>,
    pub(super) followers: RefCell<[Follower; MAX_REPLICAS]>,
    pub(super) provider: Provider,
    pub(super) engine: String,
    pub(super) rng: Rng,
    pub(super) promised: Promised,
    /// The highest edition that was written, whether it was deployed or not.
    pub(super) editions: u64,
    pub(super) backup: Option<Backup>,
    /// What `synod rebuild back` returns to.
    pub(super) before_swap: Option<Promised>,
    pub(super) tills: Vec<Till>,
    pub(super) agency: Provider,
    pub(super) trips: Trips,
    started: Instant,
    /// The steps so far, with their commands and what these have printed.
    journal: Vec<String>,
    steps: Vec<Operation>,
    outcomes: Vec<(Operation, Outcome)>,
}

pub(super) fn run(plan: &Plan) -> Report {
    let replicas = Replicas::new(plan.number);
    let mut round = Round {
        replicas: &replicas,
        clients: &Clients::new(&replicas),
        followers: RefCell::default(),
        provider: Provider::new(shop::answer),
        engine: setting("OPERATOR_ENGINE", "scryer".to_owned()),
        rng: Rng::new(plan.seed),
        promised: Promised::first(),
        editions: Version::first().edition,
        backup: None,
        before_swap: None,
        tills: Vec::new(),
        agency: Provider::new(trips::answer),
        trips: Trips::default(),
        started: Instant::now(),
        journal: Vec::new(),
        steps: Vec::new(),
        outcomes: Vec::new(),
    };
    let result = round.open_shop().and_then(|()| round.work(plan));
    let failure = result.err().map(|violation| {
        let (engine, steps) = (&round.engine, Operation::list(&round.steps));
        let repeat =
            format!("OPERATOR_ENGINE={engine} OPERATOR_SEED={} OPERATOR_STEPS={steps}", plan.seed);
        let (journal, replicas) = (round.journal.join("\n"), replicas.describe());
        eprintln!("=== round {} has failed: {violation}\n{journal}\n{replicas}", plan.number);
        format!("round {}: {repeat}\n{violation}", plan.number)
    });
    Report { outcomes: round.outcomes, failure }
}

impl Round<'_> {
    /// Starts the cluster, and deploys the first version.
    fn open_shop(&mut self) -> Checked {
        (0..LISTED).for_each(|n| self.replicas.start(n));
        // Version 0.5.0 creates the space unasked.
        let must_ask = eventually(|| {
            let ran = self.replicas.synod(0, &["status", "--ready"]);
            let waits = format!("{ran:?}").contains("synod space create");
            Rule::ReadyServes
                .demand(waits || ran.code == 0, || format!("r0 finds no others: {ran:?}"))?;
            Ok(waits)
        })?;
        if must_ask {
            self.must(0, &["space", "create", SHOP])?;
        }
        self.wait_ready()?;
        let outcome = versions::deploy_version(self, Version::first())?;
        Rule::ReadyServes
            .demand(outcome == Outcome::Done, || "the first version is refused".to_owned())?;
        tills::open(self, "till")?;
        trips::open(self)?;
        meters::open(self)?;
        self.issue_token()?;
        oracle::check(self)
    }

    fn work(&mut self, plan: &Plan) -> Checked {
        let (clients, rng, is_over) = (self.clients, self.rng.fork(), AtomicBool::new(false));
        let (tills, replicas) = (self.tills.clone(), self.replicas);
        let readings = meters::Sent::default();
        std::thread::scope(|scope| {
            scope.spawn(|| meters::keep_busy(replicas, &readings, &is_over));
            scope.spawn(|| tills::keep_busy(&tills, replicas, clients, &is_over));
            let load = scope.spawn(|| clients.keep_busy(rng, &is_over));
            let end_load = SetOnDrop(&is_over);
            let stepped = plan
                .steps
                .iter()
                .try_for_each(|operation| self.step(plan.number, *operation, &readings));
            drop(end_load);
            stepped.and(load.join().unwrap())
        })?;
        self.note("the load has ended");
        oracle::check_settled(self)?;
        trips::check(self)?;
        history::check(self)
    }

    fn step(&mut self, number: u16, operation: Operation, readings: &meters::Sent) -> Checked {
        let begun = Instant::now();
        self.steps.push(operation);
        self.note(&format!("== {operation}"));
        tills::restock(self)?;
        trips::before(self, operation)?;
        meters::before(self)?;
        let outcome = operation.perform(self)?;
        oracle::check(self)?;
        trips::after(self, operation)?;
        meters::after(self, operation, readings)?;
        self.outcomes.push((operation, outcome));
        eprintln!("round {number}: {operation}: {outcome:?} in {:.1?}", begun.elapsed());
        Ok(())
    }

    pub(super) fn note(&mut self, text: &str) {
        let line = format!("{:6.1} {text}", self.started.elapsed().as_secs_f64());
        if setting("OPERATOR_VERBOSE", false) {
            eprintln!("{line}");
        }
        self.journal.push(line);
    }

    /// Runs a command on a replica. The command may refuse, if it says why.
    pub(super) fn command(&mut self, n: usize, args: &[&str]) -> Checked<Outcome> {
        self.output(n, args).map(|ran| if ran.code == 0 { Outcome::Done } else { Outcome::Refused })
    }

    /// Runs a command that has no reason to refuse. Returns what it has printed.
    pub(super) fn must(&mut self, n: usize, args: &[&str]) -> Checked<String> {
        let ran = self.output(n, args)?;
        Rule::ReadyServes.demand(ran.code == 0, || format!("r{n} refuses {args:?}: {ran:?}"))?;
        Ok(ran.stdout)
    }

    /// Runs a command that may refuse. Returns its status and its output.
    pub(super) fn output(&mut self, n: usize, args: &[&str]) -> Checked<RunOutput> {
        let ran = self.replicas.synod(n, args);
        self.note(&format!("r{n}$ synod {}: exit {}", args.join(" "), ran.code));
        let lines = ran.stderr.lines().chain(ran.stdout.lines()).take(OUTPUT_LINES);
        lines.for_each(|line| self.note(&format!("    {line}")));
        let is_refusal =
            matches!(ran.code, 1 | 2) && !(ran.stdout.is_empty() && ran.stderr.is_empty());
        Rule::HonestCommands.demand(ran.code == 0 || is_refusal, || {
            format!("{args:?} on r{n} neither succeeds nor refuses: {ran:?}")
        })?;
        Ok(ran)
    }

    /// Picks one of the listed replicas.
    pub(super) fn any_replica(&mut self) -> usize {
        self.rng.below(LISTED as u64) as usize
    }

    /// Returns the replica that runs the agent, on which an operator moves or rebuilds it.
    pub(super) fn holder(&self) -> Checked<usize> {
        self.holder_of(SHOP)
    }

    /// The same for any agent.
    pub(super) fn holder_of(&self, agent: &str) -> Checked<usize> {
        let holds = |n: &usize| {
            self.replicas
                .entry_in(*n, "agents", agent)
                .is_ok_and(|it| it["state"] == "running" && it["holder"] == name(*n))
        };
        eventually(|| {
            let holder = self.replicas.started().into_iter().find(holds);
            holder.ok_or_else(|| Rule::ReadyServes.violated("no replica runs the agent"))
        })
    }

    /// Waits until all started replicas are ready.
    pub(super) fn wait_ready(&self) -> Checked {
        eventually(|| oracle::ready_replicas(self, &[])).map(drop)
    }

    /// Gives the clients a token that all replicas accept.
    pub(super) fn issue_token(&mut self) -> Checked {
        let token = self.must(0, &["web", "token", "--role", "write", "--space", SHOP])?;
        self.clients.use_token(token.trim());
        Ok(())
    }

    /// Writes a version into a folder of its own. Returns the program's path.
    pub(super) fn write(&self, version: &Version) -> String {
        let folder = format!("edition{}", version.edition);
        std::fs::create_dir_all(self.replicas.file(&folder)).unwrap();
        let text = version.text(&self.provider.place);
        self.replicas.files.program(&format!("{folder}/{SHOP}.pl"), &text)
    }
}
