//! The work of a subject that is not done yet. Without the key nobody could do it, or find out that it is missing, and it may be
//! owed to others. So workflows are cancelled first, which runs their compensations, and for the rest the request is refused.
//!
//! What goes with the subject all the same is what concerns no other subject and is not lost unseen: a recurring schedule, a dead
//! letter, which the answer counts, and an activity whose agent gets `error(forgotten)`.

use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use synod_agenda::workflows::Prepared;
use synod_agenda::workflows::stored::{Run, parts};
use synod_agent_core::filter::Filter;
use synod_api::workflows::WorkflowCommand;
use synod_api::{Code, ErrorBody, GoalRequest, REBUILD_SUFFIX, Solved, error, stopping};
use synod_capability::Host;
use synod_core::agenda::{self, Entry, ONCE, SCHEDULES, WORKFLOW_FACTS, workflow_about};
use synod_core::apply::{Change, Effect, State};
use synod_core::command::whole_name;
use synod_core::kb::{Indicator, Kb};
use synod_core::subject::{KeyId, Subjects, find_keys, private_keys, work_key};
use synod_core::transaction::Draft;
use synod_engines::in_flight::each_unhandled;
use synod_programs::deployment::is_retired;
use synod_space::Space;
use synod_term::Term;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep};

/// How long work that is under way may take, and how soon it is first looked at again.
const PATIENCE: Duration = Duration::from_secs(10);
const FIRST_PAUSE: Duration = Duration::from_millis(20);
/// The most pieces of work that a refusal names.
const MAX_NAMED: usize = 10;

/// What a subject has pending.
#[derive(Default)]
struct Pending {
    /// The workflows that can be cancelled, each with its agent.
    workflows: Vec<(String, Term)>,
    /// What is about to end by itself, and what is not, in words.
    under_way: Vec<String>,
    waiting: Vec<String>,
}

/// Brings the pending work of a subject to an end.
pub(crate) struct Settlement<'a> {
    host: &'a dyn Host,
    space: &'a Space,
    subjects: Arc<Subjects>,
    id: KeyId,
    /// The workflows that it has cancelled, in words.
    cancelled: BTreeSet<String>,
}

impl<'a> Settlement<'a> {
    pub(crate) fn new(host: &'a dyn Host, space: &'a Space, id: KeyId) -> Self {
        Self { host, space, subjects: space.subjects().get(), id, cancelled: BTreeSet::new() }
    }

    pub(crate) fn count_cancelled(&self) -> u64 {
        self.cancelled.len() as u64
    }

    /// Waits until nothing is pending that would be lost with the subject's key. Returns a draft that conflicts with later work.
    pub(crate) async fn settle(&mut self) -> Result<Draft, ErrorBody> {
        let Self { host, space, subjects, id, cancelled } = self;
        let (end, mut pause) = (Instant::now() + PATIENCE, FIRST_PAUSE);
        loop {
            let version = space.feed().applied();
            let Pending { workflows, under_way, mut waiting } = find(space, subjects, *id).await?;
            if workflows.is_empty() && under_way.is_empty() && waiting.is_empty() {
                return Ok(Draft { version, reads: vec![work_key(*id).0], ops: Vec::new() });
            }
            let is_late = Instant::now() >= end;
            // A request that is going to be refused cancels nothing.
            let may_cancel = waiting.is_empty() && under_way.is_empty();
            for (agent, key) in workflows {
                let name = format!("the workflow {key} of {agent}");
                if is_late {
                    waiting.push(format!("{name} has not ended"));
                } else if may_cancel && !cancelled.contains(&name) {
                    match cancel(*host, space, &agent, key).await {
                        Ok(()) => drop(cancelled.insert(name)),
                        Err(why) => {
                            waiting.push(format!("{name} cannot be cancelled ({})", why.message))
                        }
                    }
                }
            }
            if is_late || !waiting.is_empty() {
                let all = waiting.into_iter().chain(under_way).collect();
                return Err(refusal(all, cancelled.len()));
            }
            sleep(pause).await;
            pause = (pause * 2).min(PATIENCE / 10);
        }
    }
}

fn refusal(mut all: Vec<String>, cancelled: usize) -> ErrorBody {
    if all.len() > MAX_NAMED {
        let more = all.len() - MAX_NAMED;
        all.splice(MAX_NAMED.., [format!("and {more} more")]);
    }
    let done = match cancelled {
        0 => String::new(),
        count => format!(" {count} of its workflows are being cancelled."),
    };
    let text = format!(
        "nothing was forgotten, since work of the subject would be lost: {}.{done} Let that work finish, or end it with \
         `synod pending`, `synod workflow` or `synod agent letters`, and forget again. To lose it, add --abandon",
        all.join("; ")
    );
    error(Code::Refused, text)
}

/// Does what `synod workflow cancel` does, without waiting.
async fn cancel(host: &dyn Host, space: &Space, agent: &str, key: Term) -> Result<(), ErrorBody> {
    let command = match Prepared::new(space, Some(agent), key, WorkflowCommand::Cancel, None).await
    {
        // It has ended meanwhile, or is about to.
        Err(why) if matches!(why.code, Code::Refused | Code::NotFound) => return Ok(()),
        command => command?,
    };
    let request = GoalRequest {
        goal: format!("synod:transaction(({}))", command.goal),
        agent: Some(command.agent),
        space: Some(space.name().to_owned()),
        ..GoalRequest::default()
    };
    let mut goal = host.solve(request, u32::MAX).await?;
    loop {
        match goal.next().await.ok_or_else(stopping)? {
            Solved::End => return Ok(()),
            Solved::Threw { text, .. } => return Err(error(Code::Refused, text)),
            Solved::Failed(why) => return Err(why),
            Solved::Answer(_) | Solved::Output(_) | Solved::More => {}
        }
    }
}

async fn find(space: &Space, subjects: &Arc<Subjects>, id: KeyId) -> Result<Pending, ErrorBody> {
    let look = space.read_state(|state| (state.kb().clone(), agents_of(state), state.index()));
    let (kb, agents, index) = look.await.ok_or_else(stopping)?;
    let mut search = Search { subjects: Arc::clone(subjects), id, kb, found: Pending::default() };
    for (name, agent) in &agents {
        let mut count = 0;
        let visit = |change: &Change, _, effect: &Effect| {
            let Effect::Emitted { event } = effect else { return };
            let is_its = workflow_about(event).is_none() && agent.filter.takes(change, event);
            count += usize::from(is_its && search.named_in(event).contains(&id));
        };
        each_unhandled(space, name, index, visit).await?;
        let Pending { under_way, waiting, .. } = &mut search.found;
        let (list, how) =
            if agent.runs { (under_way, "") } else { (waiting, ", which does not run,") };
        list.extend((count > 0).then(|| format!("{name}{how} has not handled {count} events")));
    }
    // An event that was handled meanwhile may have become a letter or a workflow.
    let look = space.read_state(|state| (state.kb().clone(), agents_of(state)));
    let agents;
    (search.kb, agents) = look.await.ok_or_else(stopping)?;
    // Opening takes too long for the thread that applies commands.
    let rest = spawn_blocking(move || {
        search.add_workflows(&agents);
        search.add_agenda();
        search.add_letters(&agents);
        search.found
    });
    rest.await.map_err(|_| stopping())
}

struct Agent {
    runs: bool,
    filter: Filter,
    letters: Vec<(String, Bytes)>,
}

/// Returns the agents that may yet handle something.
fn agents_of(state: &State) -> BTreeMap<String, Agent> {
    let all = state.agents().iter().filter(|(name, it)| {
        whole_name(name) == *name && !name.ends_with(REBUILD_SUFFIX) && !is_retired(state, name, it)
    });
    let described = all.map(|(name, it)| {
        let letters = it.letters.iter().map(|(at, it)| (at.to_string(), it.event.clone()));
        let (runs, filter) = (it.holder.is_some(), Filter::of_claim(name, &it.declared));
        (name.clone(), Agent { runs, filter, letters: letters.collect() })
    });
    described.collect()
}

struct Search {
    subjects: Arc<Subjects>,
    /// The subject's key.
    id: KeyId,
    kb: Kb,
    found: Pending,
}

impl Search {
    fn facts(&self, of: &Indicator) -> impl Iterator<Item = Bytes> + use<'_> {
        self.kb
            .predicate(of)
            .into_iter()
            .flat_map(|it| it.facts_after(None))
            .map(|(_, it)| it.bytes)
    }

    /// Returns the keys of the subjects that an opened term names.
    fn named_in(&self, term: &[u8]) -> BTreeSet<KeyId> {
        let mut ids = BTreeSet::new();
        self.subjects.find_subjects(term, &mut ids);
        ids
    }

    /// Whether a part of a term is another subject that has facts, also in an argument that is not declared to name one.
    fn has_other_subject(&self, term: &Term) -> bool {
        let (mut ids, mut open) = (BTreeSet::new(), vec![term]);
        self.subjects.declared.each_subject(term, |it| ids.extend(self.id_of(it)));
        if ids.iter().any(|it| *it != self.id) {
            return true;
        }
        while let Some(part) = open.pop() {
            if part.parts().all(|it| it.parts().next().is_none()) {
                ids.extend(self.id_of(part));
            }
            if self.id_of(part) != Some(self.id) {
                open.extend(part.parts());
            }
        }
        ids.remove(&self.id);
        let of_programs =
            self.subjects.declared.all().filter(|it| !it.0.name.starts_with(WORKFLOW_FACTS));
        of_programs.flat_map(|(of, _)| self.facts(of)).any(|fact| !ids.is_disjoint(&keys_of(&fact)))
    }

    fn id_of(&self, subject: &Term) -> Option<KeyId> {
        Some(self.subjects.keys.id_of(&subject.clone().normalized().encode().ok()?))
    }

    fn add_workflows(&mut self, agents: &BTreeMap<String, Agent>) {
        let mut found = std::mem::take(&mut self.found);
        for (name, agent) in agents {
            let of = Indicator::new(&format!("{WORKFLOW_FACTS}{name}"), 4);
            let own = self.facts(&of).filter(|it| keys_of(it).contains(&self.id));
            let opened =
                own.filter_map(|it| Term::decode_spelled(&self.subjects.open(&it).of(&it)?).ok());
            let running =
                opened.filter(|it| it.parts().nth(2).is_some_and(|it| parts(it).0 != "ended"));
            for Run { key, goal, .. } in running.filter_map(|it| Run::read(&it)) {
                let why = match agent.runs {
                    false => "waits for its agent to run",
                    true if self.has_other_subject(&goal) => "is about another subject, too",
                    true => {
                        found.workflows.push((name.clone(), key));
                        continue;
                    }
                };
                found.waiting.push(format!("the workflow {key} of {name} {why}"));
            }
        }
        self.found = found;
    }

    fn add_agenda(&mut self) {
        let mut found = std::mem::take(&mut self.found);
        for stored in self.facts(&agenda::predicate()) {
            let Some(opened) = self.subjects.open(&stored).of(&stored) else { continue };
            let Some(Entry { owner, key, due, rule, work, .. }) = Entry::decode(&opened) else {
                continue;
            };
            let is_private = private_keys(&work).is_some_and(|it| it.contains(&self.id));
            if opened == stored && !is_private
                || agenda::is_held(&owner)
                || workflow_about(&opened).is_some()
            {
                continue;
            }
            let is_in_key = key.encode().is_ok_and(|it| self.named_in(&it).contains(&self.id));
            if !is_private && !self.named_in(&opened).contains(&self.id) {
                continue;
            }
            if owner == SCHEDULES {
                if rule == Term::atom(ONCE) || self.has_other_subject(&key) {
                    found.waiting.push(format!("the event {key} is scheduled"));
                }
                continue;
            }
            // The key of a private one tends to have numbers, such as that of an order, which need not mean a subject.
            let work = self.subjects.keys.open_private(&work).unwrap_or(work);
            if is_in_key || self.has_other_subject(&work) {
                // It has ended, or no attempt has failed.
                let list = if due == 0 { &mut found.under_way } else { &mut found.waiting };
                list.push(format!("the activity {key} of {owner} is pending"));
            }
        }
        self.found = found;
    }

    fn add_letters(&mut self, agents: &BTreeMap<String, Agent>) {
        for (name, agent) in agents {
            for (at, event) in &agent.letters {
                let ids = self.subjects.open(event).of(event).map(|it| self.named_in(&it));
                if ids.is_some_and(|it| it.contains(&self.id)) {
                    self.found.waiting.push(format!("the event {at} is a dead letter of {name}"));
                }
            }
        }
    }
}

fn keys_of(fact: &[u8]) -> BTreeSet<KeyId> {
    let mut ids = BTreeSet::new();
    find_keys(fact, &mut ids);
    ids
}
