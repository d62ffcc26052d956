//! What makes a transaction or a handler commit although others write what it reads.
//!
//! A run that has lost reserves its keys, waits for its turn, and runs again. A run that would write reserved keys queues
//! behind their holder. Without reservations nothing is added to a commit.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};
use synod_core::apply::MAX_CONFLICT_KEYS;
use synod_core::command::{Draft, MAX_RESERVED_KEYS, RangeRead, Wanted};
use synod_core::kb::{Indicator, key};
use synod_prolog::frame::{FromEngine, MAX_RESERVED_RUNS, Outcome, ToEngine};
use synod_space::{Reserved, Space};

/// Others wait for a run for so many times the duration of the one before, and for [`GRACE`].
const TIME_FACTOR: u32 = 4;
const GRACE: Duration = Duration::from_secs(1);
/// After so many runs in vain, its keys are taken to differ each time, and all predicates of the program are reserved.
const MAX_NARROW_RUNS: u32 = 3;
/// A run that is worth another round through the log, in which writes arrive that were proposed before the reservation.
const LONG_RUN: Duration = Duration::from_millis(50);

/// What is known of the conflicts of the transaction that an engine runs.
pub struct Contention {
    space: Space,
    /// The keys of the program's whole predicates.
    predicates: BTreeSet<u64>,
    began: Instant,
    attempts: Attempts,
}

#[derive(Default)]
struct Attempts {
    reserved: Option<Reserved>,
    wanted: Wanted,
    /// The runs under this reservation.
    runs: u32,
    duration: Option<Duration>,
    /// Whether it calls agents. These may wait for its own reservation, which must not grow from that.
    has_called: bool,
}

impl Contention {
    pub(crate) fn new(space: Space) -> Self {
        Self {
            space,
            predicates: BTreeSet::new(),
            began: Instant::now(),
            attempts: Attempts::default(),
        }
    }

    pub(crate) fn set_predicates(&mut self, predicates: impl Iterator<Item = Indicator>) {
        self.predicates = predicates.map(|it| key::whole(&it).0).take(MAX_RESERVED_KEYS).collect();
    }

    /// Follows what the engine is sent.
    pub(crate) fn sent(&mut self, frame: &ToEngine) {
        use ToEngine::{Group, More, Triggers};
        match frame {
            ToEngine::Outcome { outcome: Outcome::Reserved { .. }, .. } => {
                self.began = Instant::now()
            }
            ToEngine::Outcome { .. } | Triggers { .. } | Group { .. } | More { .. } => self.end(),
            _ => {}
        }
    }

    /// Follows what the engine sends. A run that fails or writes nothing ends without a proposal.
    pub(crate) fn received(&mut self, frame: &FromEngine) {
        use FromEngine::{Answers, Call, CallAll, Effects, Group, Http, Next, Propose};
        let attempts = &mut self.attempts;
        match frame {
            Propose { .. } if !attempts.has_called || attempts.duration.is_none() => {
                attempts.duration = Some(self.began.elapsed());
            }
            Call { .. } | CallAll { .. } | Http { .. } => attempts.has_called = true,
            Next | Effects { .. } | Answers { .. } | Group { .. } => self.end(),
            _ => {}
        }
    }

    fn end(&mut self) {
        (self.began, self.attempts) = (Instant::now(), Attempts::default());
    }

    /// The reservation that the commit ends.
    pub fn reservation(&self) -> Option<u64> {
        self.attempts.reserved.as_ref().map(Reserved::id)
    }

    /// Whether a draft writes what others have reserved before.
    pub async fn has_to_wait(&self, draft: &Draft) -> bool {
        let (space, own) = (&self.space, self.reservation());
        space.reservations().may_have_to_wait(own, draft)
            && space
                .reservations()
                .has_to_wait(own, &space.writes_of(Arc::new(draft.clone())).await)
    }

    /// Waits until a draft may be proposed. Returns what the engine is told instead, if it is out of date by then.
    pub async fn queue(&mut self, draft: Draft) -> Option<Outcome> {
        let draft = Arc::new(draft);
        if !self.wait_for_turn(&draft).await {
            return None;
        }
        let look = self
            .space
            .read_state_mut(move |state| state.stale_keys(draft.version, &draft.reads, &draft.ops));
        let stale = look.await.filter(|stale| !stale.is_empty())?;
        Some(self.run_again(stale.iter().take(MAX_CONFLICT_KEYS).map(u64::to_string).collect()))
    }

    /// Waits until a draft that has met a conflict may run again. Returns what the engine is told.
    pub async fn after_conflict(&mut self, draft: Draft, keys: &[u64]) -> Outcome {
        let keys = keys.iter().map(u64::to_string).collect();
        match self.wait_for_turn(&Arc::new(draft)).await {
            true => self.run_again(keys),
            false => Outcome::Conflict { keys },
        }
    }

    fn run_again(&mut self, keys: Vec<String>) -> Outcome {
        let Attempts { reserved, runs, duration, .. } = &mut self.attempts;
        *runs += 1;
        if let Some(reserved) = reserved {
            reserved.end_after(Some(duration.unwrap_or_default() * TIME_FACTOR + GRACE));
        }
        Outcome::Reserved { keys }
    }

    /// Returns false if the space takes no reservation.
    async fn wait_for_turn(&mut self, draft: &Arc<Draft>) -> bool {
        let Attempts { reserved, wanted, runs, duration, has_called } = &mut self.attempts;
        if reserved.is_none() || *runs >= MAX_RESERVED_RUNS {
            (*reserved, *wanted, *runs) =
                (Some(self.space.reservations().reservation()), Wanted::default(), 0);
        }
        let Some(reserved) = reserved else { return false };
        wanted.reads.extend(&draft.reads);
        wanted.reads.extend(RangeRead::all_in(&draft.ops).map(|it| it.covering_key().0));
        wanted.writes.extend(self.space.writes_of(Arc::clone(draft)).await.writes);
        if wanted.reads.len() > MAX_RESERVED_KEYS || *runs >= MAX_NARROW_RUNS && !*has_called {
            wanted.reads.clone_from(&self.predicates);
        }
        // Of too many writes, those matter that others read.
        if wanted.writes.len() > MAX_RESERVED_KEYS {
            let contended = self.space.reservations().reserved_reads();
            let (first, rest): (Vec<u64>, Vec<u64>) = wanted
                .writes
                .iter()
                .partition(|key| contended.contains(key) || self.predicates.contains(key));
            wanted.writes = first.into_iter().chain(rest).take(MAX_RESERVED_KEYS).collect();
        }
        let is_long = *duration >= Some(LONG_RUN);
        reserved.wait_for_turn(wanted).await && (!is_long || reserved.wait_for_turn(wanted).await)
    }
}
