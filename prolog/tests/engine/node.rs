//! A node with one engine, and with one space in memory.

mod options;

pub(crate) use options::{COPY_AFTER, Options};

use bytes::Bytes;
use std::collections::VecDeque;
use std::fs::File;
use std::io::{Read, Seek};
use std::path::{Path, PathBuf};
use std::sync::LazyLock;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use synod_core::apply::{self, Change, Refusal, State};
use synod_core::command::{Claim, Command, Declaration, Mode, Op, Origin, Transaction};
use synod_core::kb::{End as ClauseEnd, Indicator};
use synod_core::replies::Report;
use synod_core::runs::RunNote;
use synod_core::snapshot::{Meta, Writer as SnapshotWriter};
use synod_core::transaction::Draft;
use synod_prolog::frame::*;
use synod_prolog::{Death, Spawned, Template};
use synod_sim::disk::SimDisk;
use synod_term::Term;
use synod_term::cbor::Writer;
use synod_term::text::{self, Dialect};

/// The longest wait for a frame.
const FRAME_TIMEOUT: Duration = Duration::from_secs(60);

/// As in a real node, one machine boots and engines are its copies. It ends when this process does.
static TEMPLATE: LazyLock<Template> =
    LazyLock::new(|| Template::new(std::env::current_exe().unwrap()));

pub(crate) struct Node {
    pub(crate) engine: Spawned,
    pub(crate) state: State,
    changes: Vec<Change>,
    session: u64,
    seq: u64,
    folder: tempfile::TempDir,
    stderr: File,
    batch: u64,
    goal: u64,
    /// The time of the commands from now on.
    pub(crate) time: u64,
    /// Whether the engine is to find where handlers fail.
    pub(crate) locates: bool,
    /// Whether triggers are those of a replay.
    pub(crate) is_fixed: bool,
    /// Whether goals are from elsewhere.
    pub(crate) is_restricted: bool,
    /// The role of whoever asks them.
    pub(crate) role: &'static str,
    /// How many further proposals end as conflicts.
    pub(crate) conflicts: u32,
    /// Until when proposals with writes end as conflicts.
    pub(crate) conflicts_until: Option<Instant>,
    /// The id with which the next proposal ends as unknown.
    pub(crate) unknown: Option<String>,
    /// The replies to `Ask`, in order.
    pub(crate) replies: VecDeque<Result<Term, Term>>,
    /// The replies to `Call` and `CallMore`, in order.
    pub(crate) calls: VecDeque<ToEngine>,
    /// Other frames that the engine has sent, in order.
    pub(crate) frames: Vec<FromEngine>,
    /// What has sent handlers and goals to Scryer, in order.
    pub(crate) fallbacks: Vec<String>,
    /// The notes with replies and refusals. As a node does if nobody waits for them, it keeps them out of the space.
    pub(crate) reports: Vec<Op>,
    pub(crate) proposals: Vec<(Run, Vec<Effect>)>,
    /// The operations of the proposals. As a node below the third level does, it keeps the notes of runs out of the space.
    pub(crate) drafts: Vec<Vec<Op>>,
    /// How many keys the last proposal had read.
    pub(crate) reads: usize,
    /// The predicates that count as watched.
    pub(crate) watched: Vec<Predicate>,
}

/// Whether the running test is for SWI-Prolog.
pub(crate) static IS_SWI: AtomicBool = AtomicBool::new(false);

pub(crate) fn is_swi() -> bool {
    IS_SWI.load(Ordering::Relaxed)
}

/// Returns what holds for the machine of the running test.
pub(crate) fn either<T>(scryer: T, swi: T) -> T {
    if is_swi() { swi } else { scryer }
}

/// Returns a program whose strings are lists of characters on both machines.
pub(crate) fn with_chars(program: &str) -> String {
    format!("{}{program}", either("", ":- set_prolog_flag(double_quotes, chars). "))
}

pub(crate) fn term(text: &str) -> Term {
    text::read(text, Dialect::Scryer).unwrap()
}

pub(crate) fn encoded(text: &str) -> Vec<u8> {
    term(text).encode().unwrap()
}

impl Node {
    /// Starts an engine with a program and waits until it is loaded.
    pub(crate) fn start(program: &str, options: Options) -> Self {
        let mut node = Self::launch(program, options);
        match node.next_frame() {
            FromEngine::Loaded { .. } => node,
            other => panic!("not loaded: {other:?}"),
        }
    }

    /// Starts an engine without waiting.
    pub(crate) fn launch(program: &str, options: Options) -> Self {
        if options.kernel.is_none() && !is_swi() {
            return Self::copy(&TEMPLATE, program, options);
        }
        let args = ["engine"].into_iter().chain(options.kernel);
        let spawn = |stderr| synod_prolog::spawn(TEMPLATE.executable(), args, stderr);
        Self::launch_by(spawn, program, options)
    }

    /// The same, as a copy of this template.
    pub(crate) fn copy(template: &Template, program: &str, options: Options) -> Self {
        Self::launch_by(|stderr| template.spawn(stderr.into()), program, options)
    }

    fn launch_by(
        spawn: impl FnOnce(File) -> std::io::Result<Spawned>,
        program: &str,
        options: Options,
    ) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("program.pl");
        std::fs::write(&path, program).unwrap();
        for (name, text) in &options.files {
            std::fs::write(folder.path().join(name), text).unwrap();
        }
        let stderr = tempfile::tempfile().unwrap();
        let engine = spawn(stderr.try_clone().unwrap()).unwrap();
        engine.socket.set_read_timeout(Some(FRAME_TIMEOUT)).unwrap();
        let mut node = Self {
            engine,
            state: State::new([7; 32]),
            changes: vec![],
            session: 0,
            seq: 0,
            folder,
            stderr,
            batch: 0,
            goal: 0,
            time: 1,
            locates: false,
            is_fixed: false,
            is_restricted: false,
            role: "voter",
            conflicts: 0,
            conflicts_until: None,
            unknown: None,
            replies: options.replies.into(),
            calls: VecDeque::new(),
            frames: vec![],
            fallbacks: vec![],
            reports: vec![],
            proposals: vec![],
            drafts: vec![],
            reads: 0,
            watched: vec![],
        };
        let open = Command::OpenSession { label: "anna".into(), nonce: [1; 16] };
        node.state.apply(1, &open.encode());
        node.session = node.state.index();
        for facts in options.facts.chunks(1000) {
            let ops = facts.iter().map(|fact| Op::Assert {
                end: ClauseEnd::Last,
                fact: fact.encode().unwrap().into(),
            });
            node.commit(node.state.index(), vec![], ops.collect());
        }
        if let Some(file) = options.module {
            let path = node.folder.path().join(file);
            node.replies.push_back(Ok(Term::string(path.to_string_lossy())));
        }
        let base = (!options.facts.is_empty()).then(|| node.write_base());
        if base.is_some() {
            node.changes.clear();
        }
        let start = Start {
            version: VERSION,
            role: options.role,
            node: "n1".into(),
            space: "local".into(),
            program: path.to_string_lossy().into_owned(),
            files: Vec::new(),
            modules: node.folder.path().join("modules").to_string_lossy().into_owned(),
            base: base.map(|path| path.to_string_lossy().into_owned()),
            at: node.state.index(),
            limits: options.limits,
            copy_after: options.copy_after,
            evaluates: options.evaluates,
            letters: options.letters,
            alias: options.alias,
            subjects: None,
            swi: is_swi().then(|| synod_prolog::installation::find().unwrap()),
            sandbox: options.sandbox,
        };
        node.send(&ToEngine::Start { start: Box::new(start) });
        node
    }

    /// Replaces the engine by one with another program, as a deployment does.
    pub(crate) fn reload(&mut self, program: &str, options: Options) {
        let new = Self::launch(program, options);
        (self.engine, self.folder, self.stderr) = (new.engine, new.folder, new.stderr);
        self.frames.clear();
        assert!(matches!(self.next_frame(), FromEngine::Loaded { .. }), "{}", self.stderr());
    }

    pub(crate) fn changes_after(&self, index: u64) -> &[Change] {
        &self.changes[self.changes.partition_point(|change| change.index <= index)..]
    }

    pub(crate) fn folder(&self) -> PathBuf {
        self.folder.path().to_path_buf()
    }

    /// Writes a base file of the current state.
    pub(crate) fn write_base(&mut self) -> PathBuf {
        let path = self.folder.path().join(format!("base-{}", self.state.index()));
        let (disk, dir) = (SimDisk::new(0), Path::new(""));
        let meta = Meta {
            space: [0; 32],
            index: self.state.index(),
            chain: self.state.chain(),
            at: Default::default(),
            members: Default::default(),
        };
        let mut writer = SnapshotWriter::create(&disk, dir, &meta).unwrap();
        self.state.begin_snapshot();
        while let Some(item) = self.state.next_snapshot_item() {
            writer.chunk(0, &item).unwrap();
        }
        let name = writer.finish().unwrap();
        std::fs::write(&path, disk.contents(name).unwrap()).unwrap();
        path
    }

    pub(crate) fn send(&mut self, frame: &ToEngine) {
        frame.write_to(&mut self.engine.socket).unwrap();
    }

    /// Returns the next frame that the test has to handle. Replies to the others as a node does.
    pub(crate) fn next_frame(&mut self) -> FromEngine {
        match self.next_or_death() {
            Ok(frame) => frame,
            Err(death) => panic!("{death}: {}", self.stderr()),
        }
    }

    /// As [`Node::next_frame`], or returns how the engine died.
    pub(crate) fn next_or_death(&mut self) -> Result<FromEngine, Death> {
        loop {
            let frame = match FromEngine::read_from(&mut self.engine.socket) {
                Ok(Some(frame)) => frame,
                Ok(None) => return Err(self.death()),
                Err(FrameError::Io(e)) if e.kind() == std::io::ErrorKind::ConnectionReset => {
                    return Err(self.death());
                }
                Err(error) => panic!("{error}: {}", self.stderr()),
            };
            match frame {
                FromEngine::Pull { since } => {
                    let changes = self.changes_since(since);
                    self.send(&ToEngine::Changes { changes });
                }
                FromEngine::Wants { .. } => {}
                FromEngine::Fallback { reason } => self.fallbacks.push(reason),
                FromEngine::Propose { proposal, run, draft, effects, .. } => {
                    let draft = Draft::read(&Bytes::from(draft)).unwrap();
                    let since = draft.version;
                    self.reads = draft.reads.len();
                    let outcome = self.decide(draft);
                    if matches!(outcome, Outcome::Committed { .. }) {
                        self.proposals.push((run, effects));
                    }
                    let changes = self.changes_since(since);
                    self.send(&ToEngine::Outcome { proposal, outcome, changes });
                }
                // No other agent says what it exports.
                FromEngine::Ask { ask: Ask::Exports { .. } } => {
                    let answer = Term::EMPTY.encode().ok();
                    self.send(&ToEngine::Reply { answer, error: None });
                }
                FromEngine::Ask { ask } => {
                    let reply = self.replies.pop_front();
                    let reply = reply.unwrap_or_else(|| panic!("asked {ask:?}"));
                    let bytes = |term: Term| Some(term.encode().unwrap());
                    let (answer, error) = match reply {
                        Ok(term) => (bytes(term), None),
                        Err(term) => (None, bytes(term)),
                    };
                    self.send(&ToEngine::Reply { answer, error });
                }
                FromEngine::Call { .. }
                | FromEngine::CallAll { .. }
                | FromEngine::UdpRequest { .. }
                | FromEngine::CallMore { .. } => {
                    self.frames.push(frame.clone());
                    let answer = self.calls.pop_front();
                    let answer = answer.unwrap_or_else(|| panic!("called {frame:?}"));
                    self.send(&answer);
                }
                FromEngine::CallClose { .. } => self.frames.push(frame),
                other => return Ok(other),
            }
        }
    }

    fn death(&mut self) -> Death {
        self.engine.child.wait().unwrap().into()
    }

    pub(crate) fn changes_since(&self, since: u64) -> Changes {
        let mut w = Writer::new();
        self.changes_after(since).iter().for_each(|change| change.write(&mut w));
        Changes {
            to: self.state.index(),
            more: false,
            base: None,
            sequence: w.into_vec(),
            time: 0,
            level: self.state.level().0.max(4),
        }
    }

    fn decide(&mut self, mut draft: Draft) -> Outcome {
        if let Some(id) = self.unknown.take() {
            return Outcome::Unknown { id };
        }
        let others_write = self.conflicts_until.is_some_and(|until| Instant::now() < until);
        if self.conflicts > 0 || (others_write && !draft.ops.is_empty()) {
            self.conflicts = self.conflicts.saturating_sub(1);
            return Outcome::Conflict { keys: vec!["a key".into()] };
        }
        // The space of these tests has the first level, and so takes no notes.
        draft.ops.retain(|op| !matches!(op, Op::Note { note } if synod_core::causes::is_one(note)));
        self.drafts.push(draft.ops.clone());
        draft.ops.retain(|op| !matches!(op, Op::Note { note } if RunNote::is_one(note)));
        let is_report =
            |op: &Op| matches!(op, Op::Note { note } if Report::event_in(note).is_some());
        let (reports, ops): (Vec<Op>, Vec<Op>) = draft.ops.into_iter().partition(is_report);
        self.reports.extend(reports);
        match self.commit(draft.version, draft.reads, ops) {
            apply::Outcome::Committed(index) => Outcome::Committed { index },
            apply::Outcome::Refused(_, Refusal::Conflict(keys)) => {
                Outcome::Conflict { keys: keys.iter().map(u64::to_string).collect() }
            }
            apply::Outcome::Refused(_, why) => panic!("{why}"),
        }
    }

    /// Commits a transaction of the engine or of another client.
    pub(crate) fn commit(&mut self, version: u64, reads: Vec<u64>, ops: Vec<Op>) -> apply::Outcome {
        self.seq += 1;
        let origin = Origin::Session { id: self.session, seq: self.seq, acked: self.seq - 1 };
        let transaction = Transaction::new(origin, version, reads, ops);
        let applied = self.state.apply(self.time, &Command::Transact(transaction).encode());
        self.changes.extend(applied.change);
        applied.outcome
    }

    /// Declares further keys of a predicate, as an agent's claim does.
    pub(crate) fn claim(&mut self, name: &str, arity: u32, keys: &[u32]) {
        let predicate = Indicator::new(name, arity);
        let claim = Claim {
            layout: Default::default(),
            agent: name.into(),
            node: "n1".into(),
            program: [1; 32],
            mode: Mode::One,
            after: 0,
            declared: vec![Declaration { predicate, keys: keys.to_vec() }],
        };
        let applied = self.state.apply(1, &Command::Claim(claim).encode());
        assert!(matches!(applied.outcome, apply::Outcome::Committed(_)), "{:?}", applied.outcome);
        self.changes.extend(applied.change);
    }

    /// Writes a fact as another client.
    pub(crate) fn assert(&mut self, fact: &str) {
        let fact = encoded(fact).into();
        self.commit(self.state.index(), vec![], vec![Op::Assert { end: ClauseEnd::Last, fact }]);
    }

    /// Returns the facts of a predicate as text.
    pub(crate) fn facts(&self, name: &str, arity: u32) -> Vec<String> {
        let predicate = self.state.kb().predicate(&Indicator::new(name, arity));
        let text = |bytes: &[u8]| Term::decode(bytes).unwrap().to_string();
        predicate
            .map(|p| p.facts_after(None).map(|(_, f)| text(&f.bytes)).collect())
            .unwrap_or_default()
    }

    /// Sends triggers when the engine requests them, and waits until it requests the next ones. The other frames are
    /// then in `proposals` and `frames`.
    pub(crate) fn handle(&mut self, items: Vec<Trigger>) {
        self.expect_next();
        self.send_triggers(items);
        self.wait_for_next();
    }

    /// Returns an event with this term.
    pub(crate) fn event(&self, text: &str) -> Trigger {
        let position = Position::new(self.state.index(), 0, 0);
        Trigger::Event { position, from: "bert".into(), term: encoded(text) }
    }

    /// Handles events with these terms.
    pub(crate) fn events(&mut self, texts: &[&str]) {
        let items = texts.iter().map(|text| self.event(text)).collect();
        self.handle(items);
    }

    pub(crate) fn send_triggers(&mut self, items: Vec<Trigger>) {
        self.send_batch(self.changes_since(0), items);
    }

    fn send_batch(&mut self, changes: Changes, items: Vec<Trigger>) {
        self.batch += 1;
        let Self { batch, is_fixed, locates, .. } = *self;
        let watched = self.watched.clone();
        self.send(&ToEngine::Triggers { batch, changes, items, watched, is_fixed, locates });
    }

    /// Handles events after a frame that had no room for any change.
    pub(crate) fn events_before_changes(&mut self, texts: &[&str]) {
        self.expect_next();
        let changes =
            Changes { to: 0, more: true, base: None, sequence: Vec::new(), time: 0, level: 4 };
        let items = texts.iter().map(|text| self.event(text)).collect();
        self.send_batch(changes, items);
        self.wait_for_next();
    }

    pub(crate) fn expect_next(&mut self) {
        if self.frames.last() == Some(&FromEngine::Next) {
            self.frames.pop();
            return;
        }
        self.wait_for_next();
        self.frames.pop();
    }

    fn wait_for_next(&mut self) {
        loop {
            match self.next_frame() {
                FromEngine::Next => {
                    self.frames.push(FromEngine::Next);
                    return;
                }
                FromEngine::Effects { run, effects } => self.proposals.push((run, effects)),
                other => self.frames.push(other),
            }
        }
    }

    /// Returns what the committed runs have printed.
    pub(crate) fn printed(&self) -> String {
        let effects = self.proposals.iter().flat_map(|(_, effects)| effects);
        let bytes = effects.filter_map(|effect| match effect {
            Effect::Output { bytes } => Some(bytes.as_slice()),
            _ => None,
        });
        String::from_utf8(bytes.collect::<Vec<_>>().concat()).unwrap()
    }

    /// Returns the messages about failed handlers.
    pub(crate) fn failures(&self) -> Vec<String> {
        let failed = |run: &Run| match run {
            Run::Batch { failed, .. } => failed.clone(),
            Run::Transaction | Run::Group { .. } => vec![],
        };
        self.proposals.iter().flat_map(|(run, _)| failed(run)).map(|f| f.text).collect()
    }

    /// Sends a goal.
    pub(crate) fn ask(&mut self, text: &str, kind: GoalKind, chunk: u32) {
        self.goal += 1;
        let goal = GoalText::Text { text: text.into() };
        let at_least = self.state.index();
        let caller = self.is_restricted.then(|| Caller {
            is_acted: false,
            claims: String::new(),
            agent: "shop".to_owned(),
            node: "beta".to_owned(),
            role: self.role.to_owned(),
        });
        let context = GoalContext { caller, ..GoalContext::at(at_least) };
        self.send(&ToEngine::alone(Member { id: self.goal, goal, kind, chunk, context }));
    }

    /// Returns all answers of a query as text, and how it ended.
    pub(crate) fn query(&mut self, text: &str) -> (Vec<String>, End) {
        self.solve(text, GoalKind::Query)
    }

    pub(crate) fn transact(&mut self, text: &str) -> (Vec<String>, End) {
        // The read index, which a fresh transaction requests.
        let index = Term::integer(self.state.index());
        self.replies.push_back(Ok(index));
        let solved = self.solve(text, GoalKind::Transact);
        self.replies.clear();
        solved
    }

    fn solve(&mut self, text: &str, kind: GoalKind) -> (Vec<String>, End) {
        let (answers, end) = self.answers(text, kind);
        (answers.into_iter().map(|answer| answer.text).collect(), end)
    }

    /// Returns all answers of a goal, and how it ended.
    pub(crate) fn answers(&mut self, text: &str, kind: GoalKind) -> (Vec<Answer>, End) {
        self.ask(text, kind, 10);
        self.last_answers()
    }

    /// The same for the goal that was sent last.
    pub(crate) fn last_answers(&mut self) -> (Vec<Answer>, End) {
        let mut all = vec![];
        loop {
            match self.next_frame() {
                FromEngine::Answers { id, answers, end, output, .. } if id == self.goal => {
                    all.extend(answers);
                    if !output.is_empty() {
                        self.proposals
                            .push((Run::Transaction, vec![Effect::Output { bytes: output }]));
                    }
                    match end {
                        End::Running => {}
                        End::More => self.send(&ToEngine::More { id, chunk: 1 }),
                        end => return (all, end),
                    }
                }
                FromEngine::Effects { run, effects } => self.proposals.push((run, effects)),
                other => panic!("{other:?}"),
            }
        }
    }

    /// Returns the id of the last goal.
    pub(crate) fn goal(&self) -> u64 {
        self.goal
    }

    /// Returns what the engine has written to standard error.
    pub(crate) fn stderr(&mut self) -> String {
        let mut text = String::new();
        self.stderr.rewind().unwrap();
        self.stderr.read_to_string(&mut text).unwrap();
        text
    }

    /// Returns the resident bytes of the engine, without mapped files.
    pub(crate) fn resident(&self) -> u64 {
        let statm = format!("/proc/{}/statm", self.engine.child.id());
        let text = std::fs::read_to_string(statm).unwrap();
        let pages = |n| text.split(' ').nth(n).unwrap().parse::<u64>().unwrap();
        (pages(1) - pages(2)) * 4096
    }
}

/// Returns the text of the error that a goal has ended with.
pub(crate) fn error_of(end: &End) -> &str {
    match end {
        End::Error { text, .. } => text,
        other => panic!("no error: {other:?}"),
    }
}
