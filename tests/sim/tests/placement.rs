//! What runs where, simulated. Nodes follow the real decisions on a model of their space, with records that may be stale,
//! while an operator deploys, removes, restarts and wipes. `SEED=n` repeats a run.

use synod_agent_core::placement::{
    Chore, Host, Local, Origin, Owner, Phase, Placing, Record, Retry, Source, Step, Trust, decide,
};
use synod_api::{Deployment, Version};
use synod_core::time::Time;
use synod_sim::rng::Rng;
use synod_sim::{Seed, seeds};

const NAMES: [&str; 3] = ["a", "b", "c"];
/// The program in the owners' files, which is older than any version.
const FILE: &str = "file";

#[derive(Clone, Debug, Default)]
struct Space {
    deployment: Deployment,
    removed: Option<Version>,
    /// How many deployments were removed.
    removals: u64,
    holder: Option<&'static str>,
    placed: Vec<&'static str>,
    /// The program of the last claim.
    claimed: Option<String>,
}

#[derive(Clone, Debug, Default)]
struct Node {
    name: &'static str,
    trust: Trust,
    local: Local,
    /// The folders of versions.
    accepted: Vec<String>,
    /// The space as it has applied it.
    seen: Space,
    retry: Retry,
    is_broken: bool,
    /// How many removals it had seen when it last loaded a program.
    removals_seen: u64,
}

impl Space {
    fn record(&self, node: &str) -> Record<'_> {
        Record {
            deployment: &self.deployment,
            removed: self.removed.as_ref(),
            holder: self.holder,
            is_unsettled: false,
            is_placed: self.placed.contains(&node),
        }
    }
}

impl Node {
    fn host(&self) -> Host<'_> {
        let accepted = self.accepted.iter().map(String::as_str).collect();
        Host { node: self.name, trust: self.trust, accepted, ..Host::default() }
    }

    /// Returns the program of its next engine.
    fn load(&mut self) -> Option<String> {
        self.removals_seen = self.seen.removals;
        let program = match self.seen.record(self.name).source(&self.host()) {
            _ if self.is_broken => return None,
            Source::File => return Some(FILE.to_owned()),
            Source::Deployed(version) => version.hash.clone(),
            Source::Removed(last) => self.accepted.iter().find(|it| **it == last.hash)?.clone(),
        };
        self.accepted.push(program.clone());
        Some(program)
    }

    /// A claim names the epoch before it, so one that was decided on a stale state is refused.
    fn claim(&mut self, space: &mut Space, program: &str) -> bool {
        self.seen = space.clone();
        let origin = match (self.local.owner, program) {
            (Owner::Space, _) => Origin::Space,
            (_, FILE) => Origin::File,
            _ => Origin::Version,
        };
        if space.holder.is_some_and(|it| it != self.name)
            || !space.record(self.name).admits(&self.host(), program, origin)
        {
            return false;
        }
        let was_deployed = space.claimed.as_deref().is_some_and(|it| it != FILE);
        assert!(program != FILE || !was_deployed, "the old file has come back on {}", self.name);
        space.deployment.settle(program, Ok(1));
        let current = space.deployment.current().or(space.removed.as_ref());
        assert!(current.is_none_or(|it| it.hash == program), "{program} is not the last version");
        (space.holder, space.claimed) = (Some(self.name), Some(program.to_owned()));
        true
    }

    fn tick(&mut self, space: &mut Space, now: Time) {
        let seen = self.seen.clone();
        self.local.has_version = self.local.program.as_ref().is_some_and(|it| it != FILE);
        let decision = decide(&seen.record(self.name), &self.host(), &self.local, &self.retry, now);
        match (decision.step, decision.chore) {
            (Some(step), _) => {
                let has_succeeded = self.take(space, step);
                self.retry.note(&step, has_succeeded, now);
                if let Some(version) = step.version()
                    && !has_succeeded
                    && (seen.holder == Some(self.name) || version.author == self.name)
                {
                    space.deployment.settle(&version.hash, Err("failed".to_owned()));
                }
            }
            (_, Some(Chore::Release)) => self.release(space),
            (_, Some(Chore::Enlist)) => space.placed.push(self.name),
            (_, Some(Chore::Withdraw)) => space.placed.retain(|it| *it != self.name),
            (_, Some(Chore::Settle) | None) => {}
        }
        if let (Phase::Alive, None, Some(own)) =
            (self.local.phase, space.holder, self.local.program.clone())
        {
            self.claim(space, &own);
        }
    }

    fn take(&mut self, space: &mut Space, step: Step<'_>) -> bool {
        match step {
            Step::Start(_) => {
                self.local.program = self.load();
                let has_loaded = self.local.program.is_some();
                self.local.phase = if has_loaded { Phase::Alive } else { Phase::Failed };
                // A node takes back what it held before its restart, or finds that it may not.
                if let Some(own) = self.local.program.clone()
                    && !self.claim(space, &own)
                {
                    self.release(space);
                }
                has_loaded
            }
            Step::Reload(_) | Step::Revert => {
                let holds = space.holder == Some(self.name);
                let next = self.load().filter(|it| !holds || self.claim(space, it));
                next.map(|it| self.local.program = Some(it)).is_some()
            }
            Step::Resume => unreachable!("no agent is stopped"),
            Step::Decline(_) => false,
            Step::Adopt => {
                let (phase, owner, placing) = (Phase::Queued, Owner::Node, Placing::Kept);
                self.local = Local { phase, owner, placing, ..Local::default() };
                true
            }
            Step::Remove => {
                assert_eq!(self.local.owner, Owner::Space, "its owner's agent is removed");
                self.release(space);
                self.local = Local { placing: self.local.placing, ..Local::default() };
                true
            }
        }
    }

    fn release(&self, space: &mut Space) {
        space.holder.take_if(|it| *it == self.name);
    }

    /// So quickly that the log still names it as the holder.
    fn restart(&mut self) {
        let is_kept = self.local.owner == Owner::Node;
        self.local.phase = if is_kept { Phase::Queued } else { Phase::Absent };
        (self.local.program, self.retry) = (None, Retry::default());
    }
}

fn operate(rng: &mut Rng, space: &mut Space, node: &mut Node, number: u64) {
    match rng.below(6) {
        0 | 1 if space.deployment.pending().is_none() => {
            let (hash, author) = (format!("version {number}"), node.name.to_owned());
            node.accepted.push(hash.clone());
            space.deployment.add(Version { hash, author, ..Version::default() });
        }
        2 => {
            space.removed = space.deployment.current().cloned().or(space.removed.take());
            space.deployment.versions.clear();
            space.removals += 1;
        }
        3 => {
            let had_agent = node.local.phase == Phase::Alive;
            node.restart();
            // A definition may have been saved for an agent that is only deployed.
            if had_agent && rng.one_in(4) {
                node.local.phase = Phase::Queued;
            }
        }
        // The folder of the only node that accepts a version is its only copy.
        4 if node.trust > Trust::None => {
            *node = Node { name: node.name, trust: node.trust, ..Node::default() };
            node.seen = space.clone();
        }
        5 => node.is_broken = !node.is_broken,
        _ => {}
    }
}

/// Whether it has loaded its file before the last removal. It then waits, since it may not claim the agent.
fn has_kept_file(node: &Node) -> bool {
    node.local.program.as_deref() == Some(FILE) && node.removals_seen < node.seen.removals
}

fn run(seed: u64) {
    let (mut rng, mut space) = (Rng::new(seed), Space::default());
    let mut nodes = NAMES.map(|name| {
        let trust = [Trust::None, Trust::Members, Trust::Deploys][rng.below(3) as usize];
        let mut node = Node { name, trust, ..Node::default() };
        if rng.one_in(2) {
            node.local.owner = Owner::Node;
            node.local.placing = if trust > Trust::None { Placing::Kept } else { Placing::Never };
            node.restart();
        }
        node
    });
    for tick in 0..600 {
        let is_calm = tick >= 300;
        let node = &mut nodes[if is_calm { tick % 3 } else { rng.below(3) } as usize];
        node.is_broken &= !is_calm;
        if !is_calm && rng.one_in(8) {
            operate(&mut rng, &mut space, node, tick);
        }
        if is_calm || rng.one_in(2) {
            node.seen = space.clone();
        }
        node.tick(&mut space, Time::from_millis(tick * 200));
    }
    let holder = nodes.iter().find(|it| space.holder == Some(it.name));
    assert!(holder.is_none_or(|it| it.local.phase == Phase::Alive), "{holder:?} blocks the agent");
    let current = space.deployment.current();
    for node in &nodes {
        let Local { phase, owner, program, placing, .. } = &node.local;
        assert_eq!(space.placed.contains(&node.name), *placing == Placing::Kept, "{node:?}");
        match current.filter(|it| node.host().takes(it)) {
            _ if space.deployment.pending().is_some() => {}
            Some(version) => {
                assert_eq!((*phase, program.as_ref()), (Phase::Alive, Some(&version.hash)));
                assert!(holder.is_some(), "the agent runs nowhere");
            }
            None if *owner == Owner::Space && current.is_none() => {
                assert_eq!(*phase, Phase::Absent, "{node:?}");
            }
            None if current.is_none() => {
                let last = space.removed.as_ref().map_or(FILE, |it| &it.hash);
                if last == FILE || node.accepted.iter().any(|it| it == last) {
                    assert!(program.as_deref() == Some(last) || has_kept_file(node), "{node:?}");
                }
            }
            None => {}
        }
    }
}

#[test]
fn nodes_come_to_run_what_the_record_says_and_no_old_program_returns() {
    for seed in seeds(2000) {
        let _seed = Seed(seed);
        run(seed);
    }
}
