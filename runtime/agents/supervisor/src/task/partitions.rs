//! Starts the partitions of an agent that [`Placement`] gives to this node, and follows how far all of them have come.

use super::Task;
use std::sync::Arc;
use std::time::Duration;
use synod_agent_core::partitions::{Placement, Progress, Seat};
use synod_agent_core::{Agent, Note, Program, Release, Request, Settings, Tenure, Unread};
use synod_context::agent::partitions::Partition;
use synod_context::agent::request::{TaskRequest, tell};
use synod_context::change_reader::Reader;
use synod_context::{AgentHandle, AgentParts, Context};
use synod_core::command::partition_name;
use synod_core::time::Time;
use synod_engines::load::{fitness, load};
use synod_programs::Loaded;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

/// How often the holders are looked at.
const PLACE_INTERVAL: Duration = Duration::from_millis(100);
/// The least time between two looks at the cursors: the state is not read for each command.
const FOLLOW_INTERVAL: Duration = Duration::from_millis(2);
/// Delay before a partition is started again that could not be, or the log is read again.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);
const MAX_REQUESTS: usize = 16;

/// What the main engine's task runs beside itself, if its program has partitions.
#[derive(Default)]
pub(super) struct Tending {
    placing: JoinSet<()>,
    following: JoinSet<()>,
}

impl Tending {
    /// Has partitions started with the present program. Those that run go on with theirs until they lose their epochs.
    pub(super) fn start(&mut self, context: &Arc<Context>, agent: &AgentHandle, loaded: &Loaded) {
        let Self { placing, following } = self;
        if agent.partition.is_some() || loaded.layout.count == 0 && following.is_empty() {
            return;
        }
        *placing = JoinSet::new();
        placing.spawn(place(Arc::clone(context), agent.clone(), loaded.for_core()));
        if following.is_empty() {
            following.spawn(follow(Arc::clone(context), agent.clone()));
        }
    }

    pub(super) async fn end(&mut self, context: &Context, agent: &AgentHandle) {
        self.placing.shutdown().await;
        self.following.shutdown().await;
        let stays = context.is_stopping() && agent.space.membership().members().len() < 2;
        let release = || if stays { Release::No } else { Release::ToAny };
        agent.partitions.ask_all(|| Request::Stop(release())).await;
    }

    /// Takes a note that means something else with partitions, and returns any other.
    pub(super) fn take(&self, agent: &AgentHandle, name: &str, note: Note) -> Option<Note> {
        let AgentParts { status, partitions, partition, .. } = &**agent;
        match (note, partition) {
            (Note::Reached(index), None) if !self.following.is_empty() => {
                let epoch = status.held().map_or(0, |(_, epoch)| epoch);
                if std::mem::replace(&mut partitions.known().main, (epoch, index)).0 != epoch {
                    partitions.changed.notify_one();
                }
                partitions.show_progress(status);
            }
            (Note::Held(epoch), Some((_, whole))) => {
                status.set_held(name, epoch);
                whole.partitions.changed.notify_one();
            }
            (Note::Halted, Some((_, whole))) => {
                tell(&whole.requests, Request::Stop(Release::ToAny));
                return Some(Note::Halted);
            }
            (Note::Stopped(why), Some(_)) => {
                agent.log_line("info", &why);
                status.set_stopped(&why);
            }
            // The agent's folder and its warnings are the main engine's.
            (Note::Shared(_) | Note::LettersFirst(_) | Note::Takeover(..), Some(_)) => {}
            (note, _) => return Some(note),
        }
        None
    }
}

async fn place(context: Arc<Context>, agent: AgentHandle, program: Program) {
    let (AgentParts { space, partitions, definition, .. }, node) = (&*agent, &*context.node);
    let (mut placement, origin) = (Placement::default(), Instant::now());
    while let Some(seats) = agent.seats(node).await.filter(|_| !context.is_stopping()) {
        let here = partitions.here();
        for (n, it) in &here {
            if it
                .status
                .held_even_if_paused()
                .is_some_and(|(_, epoch)| seats.epoch_on(node, *n) != Some(epoch))
            {
                tell(&it.requests, Request::CheckHeld);
            }
        }
        let lacks = fitness::lacks_as_claimed(&context, &agent, program.hash).await;
        let lacks = lacks.or_else(|| agent.status.lacks());
        let obstacle = match () {
            () if !seats.are_for(&program) => Some(format!(
                "its program files differ from the agent's: copy the agent's files to this node, \
                 then run `synod agent reload {}`",
                definition.name
            )),
            () if lacks.is_some() => lacks,
            () if space.proposer().why_disk_is_low().is_some() => {
                Some("its disk is full".to_owned())
            }
            () if space.subjects().lacks_keys() => Some("it lacks the keys of subjects".to_owned()),
            () => space.check_requests().err().map(|why| why.to_string()),
        };
        if obstacle.is_none() {
            let (now, begun) = (Time::ZERO + origin.elapsed(), partitions.known().main.0);
            let own = (node, &here.into_keys().collect(), begun);
            for n in placement
                .wanted(now, &seats, own, |index| space.retention().has_changes_from(index))
            {
                let (requests, receiver) = mpsc::channel(MAX_REQUESTS);
                let handle = agent.of_partition(n, requests.clone());
                if partitions.add(n, &Partition { status: Arc::clone(&handle.status), requests }) {
                    let seat = (n, seats.all[n as usize].clone());
                    tokio::spawn(run(
                        Arc::clone(&context),
                        handle,
                        receiver,
                        seat,
                        program.clone(),
                    ));
                }
            }
        }
        partitions.known().obstacle = obstacle;
        let vacant = seats.vacant(node, partitions.known().main.0);
        partitions.known().set_vacant(vacant);
        drop(timeout(PLACE_INTERVAL, partitions.changed.notified()).await);
    }
}

/// Loads the program before the partition is claimed, so that a move costs its events hardly any time.
async fn run(
    context: Arc<Context>,
    handle: AgentHandle,
    mut requests: mpsc::Receiver<TaskRequest>,
    (n, seat): (u32, Seat),
    program: Program,
) {
    let (name, options) = (handle.definition.name.clone(), handle.definition.options.clone());
    handle.side_engines.set_accepted(&program.files, program.hash);
    handle.status.set_next_index(seat.cursor.index);
    let loading = async {
        // A node that is cut off, or reads an old part of the log, would start engines in vain.
        handle.space.read_index().await?;
        handle
            .seats(&context.node)
            .await?
            .all
            .get(n as usize)
            .filter(|it| it.epoch == seat.epoch)?;
        let loaded = load(&context, &handle, 0, program.mode, None).await;
        if let Err(why) = &loaded {
            handle.log.line("error", &format!("partition {n} was not started: {why}"));
            handle.status.set_failed(&why.to_string());
            sleep(RETRY_INTERVAL).await;
        }
        loaded.ok()
    };
    let stopped =
        async { while !matches!(requests.recv().await, None | Some((Request::Stop(_), _))) {} };
    let loaded = tokio::select! {
        loaded = loading => loaded,
        () = stopped => None,
    };
    let Some(loaded) = loaded else { return };
    let tenure = Tenure {
        agent: partition_name(&name, n),
        node: context.node.clone(),
        epoch: seat.epoch,
        ..Tenure::default()
    };
    let task = Task::new(&context, &handle, &tenure, requests, loaded);
    let settings = Settings { name, options, ..Settings::default() };
    let agent = Agent::new(settings, task.loaded.for_core(), tenure, task.now());
    task.run(agent).await;
}

async fn follow(context: Arc<Context>, agent: AgentHandle) {
    let AgentParts { space, partitions, status, definition, .. } = &*agent;
    let (mut progress, mut reader, mut applied) =
        (Progress::default(), Reader::default(), space.feed().follow());
    let mut destroyed = space.subjects().destroyed();
    loop {
        let seen = *applied.borrow_and_update();
        let Some(seats) = agent.seats(&context.node).await else { return };
        // Nobody will handle the events about a subject that is forgotten.
        if std::mem::replace(&mut destroyed, space.subjects().destroyed()) != destroyed {
            progress = Progress::default();
        }
        match reader.read(space, progress.follow(&seats), false).await {
            Ok(read) => progress.read(&definition.name, &read.changes, read.to),
            Err(Unread::Gone(first)) => {
                progress.read(&definition.name, &[], first.saturating_sub(1))
            }
            Err(Unread::Sealed | Unread::Failed(_)) => sleep(RETRY_INTERVAL).await,
        }
        partitions.known().through = progress.through(&seats);
        partitions.show_progress(status);
        sleep(FOLLOW_INTERVAL).await;
        if progress.follow(&seats) >= seen {
            drop(timeout(RETRY_INTERVAL, applied.changed()).await);
        }
    }
}
