//! Single sequences that the simulator has no check for.

use crate::*;
use std::ops::DerefMut;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use synod_api::AgentOptions;
use synod_core::apply::{Change, DeadLetter, Effect as Logged, Outcome, Refusal};
use synod_core::command::{Draft, Mode};
use synod_core::kb::Position;
use synod_core::subject::Subjects;
use synod_core::time::Time;
use synod_engine_api::frame::{Effect, FromEngine, Run, Trigger};
use synod_term::{Term, cbor::Writer};

/// A space whose log has one event.
#[derive(Default)]
pub(super) struct Space {
    pub(super) mailbox: Mutex<Mailbox>,
    pub(super) is_engine_ageing: bool,
}

const EVENT: u64 = 3;
const END: u64 = 9;

impl View for Space {
    fn mailbox(&self) -> impl DerefMut<Target = Mailbox> {
        self.mailbox.try_lock().unwrap()
    }
    fn applied(&self) -> u64 {
        END
    }
    fn has_event_from(&self, from: Position) -> bool {
        from.index <= EVENT
    }
    fn has_fifth_level(&self) -> bool {
        true
    }

    fn has_leader(&self) -> bool {
        true
    }
    fn members_changed_in_cut_log(&self) -> Option<u64> {
        None
    }
    fn is_stopping(&self) -> bool {
        false
    }
    fn subjects(&self) -> Option<Arc<Subjects>> {
        None
    }
    fn destroyed_keys(&self) -> u64 {
        0
    }
    fn lacks_keys_from(&self, _: u64) -> bool {
        false
    }
    fn engine_version(&self) -> u64 {
        END
    }
    fn is_engine_ageing(&self) -> bool {
        self.is_engine_ageing
    }
    fn has_engine_old_subjects(&self) -> bool {
        false
    }
}

pub(super) fn program() -> Program {
    Program {
        invariants: [].into(),
        migrations: Vec::new(),
        hash: [0; 32],
        files: Arc::default(),
        mode: Mode::One,
        layout: Default::default(),
        declared: Vec::new(),
        records: false,
        letters: false,
        events: true,
        datagrams: false,
        start: None,
    }
}

/// Commits all that is proposed, and takes a minute for each effect.
struct Driver {
    agent: Agent<()>,
    space: Space,
    now: Time,
}

impl Driver {
    /// Returns one whose engine has just been sent the event.
    fn at_event() -> Self {
        let options = AgentOptions { max_time_ms: 1000, ..AgentOptions::default() };
        let tenure = Tenure { epoch: 1, ..Tenure::default() };
        let agent =
            Agent::new(Settings { options, ..Settings::default() }, program(), tenure, Time::ZERO);
        let mut driver = Self { agent, space: Space::default(), now: Time::ZERO };
        for own in [Trigger::Engine, Trigger::Start] {
            assert_eq!(driver.next_batch(), [own]);
            driver.run(Vec::new());
        }
        assert!(matches!(driver.next_batch()[..], [Trigger::Event { .. }]));
        driver
    }

    fn next_batch(&mut self) -> Vec<Trigger> {
        match self.tell(Input::Frame(FromEngine::Next)).pop() {
            Some(Action::Engine(Order::Batch(_, triggers, _))) => triggers,
            other => panic!("{other:?}"),
        }
    }

    fn run(&mut self, effects: Vec<Effect>) {
        let (batch, failed, skipped) = (self.agent.batches, Vec::new(), Vec::new());
        let (run, mut w) =
            (Run::Batch { batch, first: 0, done: 1, failed, skipped }, Writer::new());
        Draft { version: END, reads: Vec::new(), ops: Vec::new() }.write(&mut w);
        let (draft, answers) = (w.into_vec(), Vec::new());
        self.tell(Input::Frame(FromEngine::Propose { proposal: 1, run, draft, effects, answers }));
    }

    fn tell(&mut self, input: Input<()>) -> Vec<Action<()>> {
        self.agent.handle(self.now, &self.space, input);
        let mut actions = Vec::new();
        while let Some(action) = self.agent.poll(self.now, &self.space) {
            match action {
                Action::Ask(it) => {
                    self.agent.handle(self.now, &self.space, Input::Answer(answer(it)))
                }
                Action::Perform(_) => self.now = self.now + Duration::from_secs(60),
                action => actions.push(action),
            }
        }
        actions
    }
}

fn answer(question: Question) -> Answer {
    match question {
        Question::NewerModule => Answer::NewerModule(None),
        Question::Standing => {
            let state = synod_core::apply::State::default();
            Answer::Standing(Standing::of(&state, "", |_| true))
        }
        Question::Turn(..) => Answer::Turn(Ok(None)),
        Question::Letters(Some(at)) => {
            let event = Term::atom("gone").encode().unwrap().into();
            Answer::Letters(
                [(at, DeadLetter { event, reason: String::new(), index: 0, time: None })].into(),
            )
        }
        Question::Propose(command) if command.windows(4).any(|it| it == b"gone") => {
            Answer::Propose(Verdict::Applied(Outcome::Refused(END, Refusal::NoLetter)))
        }
        Question::Propose(_) => Answer::Propose(Verdict::Applied(Outcome::Committed(END))),
        Question::Changes(..) => {
            let effects =
                vec![(0, Logged::Emitted { event: Term::atom("a").encode().unwrap().into() })];
            let change =
                Change { index: EVENT, by: String::new(), is_by_agent: false, effects, time: 0 };
            Answer::Changes(Ok(Read {
                changes: vec![Arc::new(change)],
                to: END,
                has_facts: true,
                steps: None,
            }))
        }
        other => panic!("{other:?}"),
    }
}

#[test]
fn the_silence_of_an_engine_counts_from_when_it_was_answered() {
    let mut driver = Driver::at_event();
    driver.run(vec![Effect::Capability { goal: Vec::new() }]);
    driver.now = driver.agent.interest().timeout.unwrap();
    assert_eq!(driver.now, Time::from_millis(71_000));
    assert!(matches!(driver.tell(Input::Timeout)[..], [Action::Kill, ..]));
}

#[test]
fn an_engine_that_may_get_the_present_batch_loads_the_modules_of_that() {
    let actions = Driver::at_event().tell(Input::Request(Request::Load(LoadReason::Restart), ()));
    assert!(matches!(actions[..], [Action::Load { begins_at: Some(EVENT), .. }]), "{actions:?}");
}

#[test]
fn no_engine_goes_on_with_a_letter_that_was_dropped_meanwhile() {
    let mut driver = Driver::at_event();
    driver.run(Vec::new());
    driver.tell(Input::Request(Request::Retry(vec![Position::default()]), ()));
    assert!(matches!(driver.next_batch()[..], [Trigger::Recorded { .. }]));
    driver.run(Vec::new());
    assert!(!driver.agent.interest().engine);
}
