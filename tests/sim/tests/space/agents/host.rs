//! The driver of an agent on a simulated node, as `runtime/agents/supervisor/src/task` is on a real one.

use super::engine::{Engine, is_picky, picky_heads, position_of};
use super::oracle::Oracle;
use super::partitions::{Partitions, layout};
use crate::space::clients::Requester;
use crate::space::node::Running;
use crate::space::shell::Completion;
use crate::space::world::{LAST, World};
use bytes::Bytes;
use std::collections::VecDeque;
use std::ops::DerefMut;
use std::rc::Rc;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use synod_agent_core::partitions::Seat;
use synod_agent_core::{
    Action, Agent, Answer, Input, Mailbox, Note, Order, Program, Question, Settings, Standing,
    Tenure, Unread, Verdict, View, letters_of,
};
use synod_api::{AgentOptions, Code, error};
use synod_core::apply::Outcome;
use synod_core::command::{Command, Mode, partition_name};
use synod_core::kb::Position;
use synod_core::subject::Subjects;
use synod_core::time::Time;
use synod_engine_api::Death;
use synod_engine_api::frame::{self, Trigger};

pub(super) const AGENT: &str = "counter";
/// An engine whose replica is so many commands behind is ageing.
const MAX_AGE: u64 = 200;
const READ_TIMEOUT: Duration = Duration::from_secs(1);

pub(super) struct Host {
    agent: Agent<Rc<()>>,
    pub(super) shell: Shell,
    pub(super) agenda: super::agenda::Driver,
    pub(super) partitions: Partitions,
}

#[derive(Default)]
pub(super) struct Shell {
    m: u64,
    /// That of the agent or the partition.
    name: String,
    /// The programs of its engine and of the fresh one.
    pub(super) program: Option<Program>,
    loaded: Option<Program>,
    /// The last epoch in which it was held, and the last in which it has got to the log.
    pub(super) epoch: u64,
    pub(super) begun: u64,
    pub(super) boot: u64,
    /// Each open request has a copy.
    pub(super) client: Rc<()>,
    pub(super) inputs: VecDeque<Input<Rc<()>>>,
    mailbox: Mutex<Mailbox>,
    pub(super) engine: Option<Engine>,
    pub(super) is_killed: Option<Death>,
    fresh: Option<Engine>,
    loading: Option<(Time, Program)>,
    /// The number of the open proposal, and whether it is a `Question::Claim`.
    proposal: Option<(u64, bool)>,
    /// The time for which the log's end is wanted, the number of the read, and when that is given up.
    log_end: Option<(Time, u64, Time)>,
    /// The last index of which the agent was told.
    told: u64,
    /// The cursor at its last claim.
    claimed_at: Position,
    /// The first index that retention has kept.
    pub(super) first_kept: u64,
    pub(super) disk_low_until: Time,
    pub(super) is_paused: bool,
}

pub(super) fn program(world: &World) -> Program {
    let version = world.agents.version;
    let declared = if is_picky(version) { picky_heads() } else { Vec::new() };
    let (hash, mode) = ([version; 32], Mode::One);
    let (records, letters) = (version % 3 == 2, version.is_multiple_of(2));
    Program {
        invariants: [].into(),
        migrations: Vec::new(),
        hash,
        files: Arc::default(),
        mode,
        declared,
        layout: world.agents.oracle.router.as_ref().map(|_| layout(version)).unwrap_or_default(),
        records,
        letters,
        events: true,
        datagrams: false,
        start: None,
    }
}

impl Host {
    pub(super) fn new(
        m: u64,
        run: &Running,
        program: Program,
        shared: Option<[u8; 32]>,
        seat: Option<(u32, &Seat)>,
        now: Time,
    ) -> Self {
        let options = AgentOptions { max_time_ms: 10, pause_after: Some(3), ..Default::default() };
        let settings = Settings { name: AGENT.to_owned(), options, shared, ..Settings::default() };
        let (n, epoch, module) =
            seat.map_or((0, 0, run.state().index()), |(n, it)| (n, it.epoch, it.cursor.index - 1));
        let name = partition_name(AGENT, n);
        let tenure =
            Tenure { agent: name.clone(), epoch, node: format!("node {m}"), ..Tenure::default() };
        let engine = Some(Engine::new(run.state().index(), module));
        let mut shell = Shell { m, name, boot: run.shell.boot, engine, ..Shell::default() };
        shell.program = Some(program.clone());
        // A partition has its claim to make, and waits for nothing.
        shell.inputs.extend(seat.map(|_| Input::Changed));
        Self {
            agent: Agent::new(settings, program, tenure, now),
            shell,
            agenda: Default::default(),
            partitions: Partitions::default(),
        }
    }

    /// Gives the agent one input, if there is one that it waits for. Returns `None` if it or its node has ended.
    pub(super) fn step(&mut self, world: &mut World) -> Option<()> {
        let Self { agent, shell, .. } = self;
        // A node lets no agent begin below this level.
        if shell.view(world)?.run.state().level() < synod_core::level::Level::WRITABLE {
            return Some(());
        }
        shell.find_log_end(world);
        let applied = shell.view(world)?.applied();
        let (interest, now) = (agent.interest(), world.now);
        let input = shell.background(world).or_else(|| match () {
            () if interest.engine
                && let Some(input) = shell.hear_engine(world) =>
            {
                Some(input)
            }
            () if interest.timeout.is_some_and(|at| at <= now) => Some(Input::Timeout),
            () if interest.changes && std::mem::replace(&mut shell.told, applied) != applied => {
                Some(Input::Changed)
            }
            () => None,
        });
        let Some(input) = input else { return Some(()) };
        world.note(|| format!("agent {} hears {:.200}", shell.m, format!("{input:?}")));
        agent.handle(now, &shell.view(world)?, input);
        while let Some(action) = agent.poll(now, &shell.view(world)?) {
            world.note(|| format!("agent {} does {:.200}", shell.m, format!("{action:?}")));
            shell.act(world, action)?;
        }
        Some(())
    }
}

impl Shell {
    fn view<'a>(&'a self, world: &'a World) -> Option<Sight<'a>> {
        let run = world.machines[&self.m].run.as_ref().filter(|run| run.shell.boot == self.boot)?;
        Some(Sight { shell: self, run, oracle: &world.agents.oracle })
    }

    fn background(&mut self, world: &mut World) -> Option<Input<Rc<()>>> {
        if let Some((_, program)) = self.loading.take_if(|(at, _)| *at <= world.now) {
            self.loaded = Some(program.clone());
            let broken = error(Code::Program, "it does not load");
            return Some(Input::Loaded(if world.by_chance(8) { Err(broken) } else { Ok(program) }));
        }
        if let Some((request, is_claim)) = self.proposal
            && let Some(completion) = world.agents.completed.remove(&request)
        {
            let completion = if world.by_chance(25) { Completion::Unknown } else { completion };
            return Some(Input::Answer(self.decided(world, completion, is_claim)?));
        }
        self.inputs.pop_front()
    }

    fn decided(&mut self, world: &World, completion: Completion, is_claim: bool) -> Option<Answer> {
        Some(match completion {
            Completion::Applied(Outcome::Committed(epoch)) if is_claim => {
                let known = self.view(world)?.run.state().agents().get(&self.name);
                self.claimed_at = known.map(|it| it.cursor).unwrap_or_default();
                Answer::Claim(Ok((epoch, self.claimed_at)))
            }
            why if is_claim => {
                let is_low = world.now < self.disk_low_until;
                Answer::Claim(Err((error(Code::NotClaimed, format!("{why:?}")), is_low)))
            }
            Completion::Applied(outcome) => Answer::Propose(Verdict::Applied(outcome)),
            Completion::NotProposed("disk full") => {
                Answer::Propose(Verdict::DiskFull(String::new()))
            }
            Completion::NotProposed("rebuilding") => Answer::Propose(Verdict::Rebuilding),
            Completion::NotProposed("removed") => Answer::Propose(Verdict::Removed(String::new())),
            why => Answer::Propose(Verdict::Again(format!("{why:?}"))),
        })
    }

    fn find_log_end(&mut self, world: &mut World) {
        let Some((at, request, timeout)) = self.log_end else { return };
        if let Some(Completion::Readable(_)) = world.agents.completed.remove(&request) {
            self.inputs.extend(self.view(world).map(|view| Input::LogEnd(at, view.applied())));
            self.log_end = None;
        } else if timeout <= world.now {
            let request = world.request(self.m, Requester::Agent);
            self.log_end = Some((at, request, world.now + READ_TIMEOUT));
            world.step(self.m, |run| run.read(request));
        }
    }

    fn hear_engine(&mut self, world: &mut World) -> Option<Input<Rc<()>>> {
        let plans = world.now < LAST;
        let may_queue = self.view(world)?.has_fifth_level();
        let engine = self.engine.as_mut().expect("it listens to no engine");
        engine.may_queue = may_queue;
        (engine.plans, engine.is_plain) = (plans, world.agents.oracle.router.is_some());
        let step = || engine.step(world.now.as_micros(), &mut world.rng);
        Some(self.is_killed.take().map(Err).or_else(step)?.map_or_else(Input::Died, Input::Frame))
    }

    fn act(&mut self, world: &mut World, action: Action<Rc<()>>) -> Option<()> {
        let applied = self.view(world)?.applied();
        match action {
            Action::Ask(question) => {
                let answer = self.answer(world, question);
                self.inputs.extend(answer.map(Input::Answer));
            }
            Action::FindLogEnd(at) => self.log_end = Some((at, 0, Time::ZERO)),
            Action::Load { begins_at, .. } => {
                let ready = world.now + Duration::from_millis(world.rng.below(60));
                let kept = self.program.clone().filter(|_| self.name != AGENT);
                self.loading = Some((ready, kept.unwrap_or_else(|| program(world))));
                let module = begins_at.and_then(|first| first.checked_sub(1));
                self.fresh = Some(Engine::new(applied, module.unwrap_or(applied)));
            }
            Action::Adopt => {
                self.engine = Some(self.fresh.take().expect("no engine has loaded"));
                self.program = self.loaded.take();
            }
            Action::Discard => (self.loading, self.fresh) = (None, None),
            Action::Kill => {
                let triggers = self.engine.take().map(|engine| engine.triggers).unwrap_or_default();
                if let Some(at) = triggers.front().and_then(position_of) {
                    *world.agents.oracle.deaths.entry(at).or_default() += 1;
                }
            }
            Action::Engine(order) => self.tell_engine(world, order, applied),
            Action::Perform(effects) => {
                for effect in effects {
                    if let frame::Effect::Send { term, .. } = effect {
                        world.agents.oracle.sent(&term);
                    }
                }
            }
            Action::Reset => self.mailbox.lock().unwrap().restart(),
            Action::LastCommand(command) => world.propose_as_admin(self.m, command),
            Action::Release(epoch, claim) => {
                let release = Command::Release { agent: self.name.clone(), epoch };
                world.propose_as_admin(self.m, claim.map_or(release, Command::Claim).encode());
            }
            Action::Note(Note::Held(epoch)) => self.epoch = epoch,
            Action::Note(Note::Reached(_)) => self.begun = self.epoch,
            Action::Note(Note::Shared(hash)) if self.name == AGENT => {
                world.agents.shared.insert(self.m, hash);
            }
            Action::Note(Note::Paused(_)) => {
                self.is_paused = true;
                world.checker.count("agents paused", 1);
            }
            Action::Note(Note::Engine) => self.is_paused = false,
            Action::Note(Note::Died(_)) => world.checker.count("engines died", 1),
            Action::End => return None,
            _ => {}
        }
        Some(())
    }

    fn tell_engine(&mut self, world: &mut World, order: Order, applied: u64) {
        let Some(engine) = &mut self.engine else { return };
        engine.version = applied;
        match order {
            Order::Batch(number, triggers, _) => {
                for trigger in &triggers {
                    let is_new = position_of(trigger).is_none_or(|at| at >= self.claimed_at);
                    assert!(is_new, "{trigger:?} was handled before the claim");
                    world.agents.oracle.check_trigger(world.now, trigger, engine.module);
                    world.checker.count("timers", matches!(trigger, Trigger::Timer { .. }).into());
                }
                engine.take_batch(number, triggers);
            }
            Order::Locate(..) => engine.take_batch(0, Vec::new()),
            Order::Outcome(_, outcome) => engine.take_outcome(&outcome),
            Order::Refuse(..) => {
                engine.take_outcome(&frame::Outcome::Refused { error: Vec::new() })
            }
            Order::KeepModules => engine.module = applied,
            Order::Shutdown | Order::Serve(_) => {}
        }
    }

    fn answer(&mut self, world: &mut World, question: Question) -> Option<Answer> {
        let most = 1 + world.rng.below(60);
        let view = self.view(world)?;
        let (applied, oracle) = (view.applied(), view.oracle);
        Some(match question {
            Question::Standing => {
                Answer::Standing(Standing::of(view.run.state(), &self.name, |at| {
                    at >= self.first_kept
                }))
            }
            Question::Letters(only) => Answer::Letters(letters_of(view.run.state(), AGENT, only)),
            Question::Changes(after, _) if after + 1 < self.first_kept => {
                Answer::Changes(Err(Unread::Gone(self.first_kept)))
            }
            Question::Changes(after, needs_facts) => {
                let to = applied.min(after + most);
                let has_facts = needs_facts || after % 2 == 0;
                let changes = oracle.changes.range(after + 1..=to).map(|(_, it)| Arc::clone(it));
                let mut changes: Vec<_> = changes.collect();
                for change in changes.iter_mut().filter(|_| !has_facts) {
                    Arc::make_mut(change).effects.retain(|(_, effect)| effect.is_trigger());
                }
                Answer::Changes(Ok(synod_agent_core::Read { changes, to, has_facts, steps: None }))
            }
            Question::NewerModule => {
                Answer::NewerModule(oracle.module_in(self.engine.as_ref()?.module, applied))
            }
            Question::FileHash => Answer::FileHash(Some(program(world).hash)),
            Question::Turn(_, conflict) => {
                world.checker.count("conflicts of handlers", conflict.is_some().into());
                Answer::Turn(Ok(None))
            }
            Question::Propose(command) => self.propose(world, command, false)?,
            Question::Claim(claim) => self.propose(world, Command::Claim(claim).encode(), true)?,
        })
    }

    /// Returns the answer if the node refuses at once.
    fn propose(&mut self, world: &mut World, command: Bytes, is_claim: bool) -> Option<Answer> {
        let obstacle = (world.now < self.disk_low_until).then_some("disk full");
        if let Some(why) = obstacle.or(world.by_chance(40).then_some("rebuilding")) {
            return self.decided(world, Completion::NotProposed(why), is_claim);
        }
        let request = world.request(self.m, Requester::Agent);
        self.proposal = Some((request, is_claim));
        world.propose(self.m, command, request);
        None
    }
}

struct Sight<'a> {
    shell: &'a Shell,
    run: &'a Running,
    oracle: &'a Oracle,
}

impl View for Sight<'_> {
    fn mailbox(&self) -> impl DerefMut<Target = Mailbox> {
        self.shell.mailbox.try_lock().expect("the agent waits for itself")
    }

    fn applied(&self) -> u64 {
        self.run.state().index()
    }

    fn has_event_from(&self, from: Position) -> bool {
        let known = self.oracle.changes.range(from.index..).map(|(_, change)| change);
        known.take_while(|change| change.index <= self.applied()).any(|change| {
            let at = |n: &u32| Position { index: change.index, n: *n };
            change.effects.iter().any(|(n, it)| it.is_trigger() && at(n) >= from)
        })
    }

    fn has_fifth_level(&self) -> bool {
        self.run.state().level() >= synod_core::level::Level::FIFTH
    }

    fn has_leader(&self) -> bool {
        self.run.shell.leader.2.is_some()
    }

    fn members_changed_in_cut_log(&self) -> Option<u64> {
        (self.run.shell.log_begins > 1).then(|| self.run.membership().changed_at())
    }

    fn is_stopping(&self) -> bool {
        false
    }

    fn subjects(&self) -> Option<Arc<Subjects>> {
        None
    }

    /// As if a subject was forgotten now and then, after which all that waits is read again.
    fn destroyed_keys(&self) -> u64 {
        self.applied() / 100
    }

    fn lacks_keys_from(&self, _: u64) -> bool {
        false
    }

    fn engine_version(&self) -> u64 {
        self.shell.engine.as_ref().map_or(0, |engine| engine.version)
    }

    fn is_engine_ageing(&self) -> bool {
        self.engine_version() + MAX_AGE < self.applied()
    }

    fn has_engine_old_subjects(&self) -> bool {
        false
    }
}
