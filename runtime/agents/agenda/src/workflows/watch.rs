//! Waits for a workflow by following the changes of its space.

use super::stored::Run;
use super::view::{self, FULL};
use synod_api::ErrorBody;
use synod_api::stopping;
use synod_api::workflows::{WorkflowInfo, WorkflowStatus};
use synod_core::apply::Effect;
use synod_prolog::workflow::facts_of;
use synod_space::Space;
use synod_term::{Term, shape, spelling};
use tokio::time::{Instant, timeout_at};

/// Bytes of changes that are taken from the feed at a time.
const MAX_FEED_BYTES: usize = 1 << 20;

/// One workflow, from an index on.
pub(super) struct Watch<'a> {
    pub(super) space: &'a Space,
    pub(super) agent: &'a str,
    pub(super) key: &'a Term,
    pub(super) after: u64,
}

enum News {
    Nothing,
    /// Its status or its mail may have changed.
    Changed,
    Ended(Box<WorkflowInfo>),
}

impl Watch<'_> {
    /// Returns the workflow when it has ended or a condition holds, and at `end` as it is then.
    pub(super) async fn until(
        mut self,
        end: Instant,
        holds: impl Fn(&WorkflowInfo) -> bool,
    ) -> Result<Option<WorkflowInfo>, ErrorBody> {
        let mut applied = self.space.feed().follow();
        loop {
            let now = view::read(self.space, self.agent, self.key, FULL).await?;
            if now.as_ref().is_some_and(|it| it.status == WorkflowStatus::Ended) {
                return Ok(now);
            }
            let is_done = now.as_ref().is_none_or(&holds) || Instant::now() >= end;
            loop {
                match self.news() {
                    // The result may have expired already, or the key may run again.
                    News::Ended(ended) => {
                        let kept = view::read(self.space, self.agent, self.key, FULL).await?;
                        return Ok(kept.filter(|it| it.result.is_some()).or(Some(*ended)));
                    }
                    _ if is_done => return Ok(now),
                    News::Nothing if Instant::now() < end => {
                        match timeout_at(end, applied.changed()).await {
                            Ok(changed) => changed.map_err(|_| stopping())?,
                            Err(_) => break,
                        }
                    }
                    News::Nothing | News::Changed => break,
                }
            }
        }
    }

    fn news(&mut self) -> News {
        let (feed, name) = (self.space.feed(), facts_of(self.agent));
        let mail = Term::structure("-", [self.key.clone(), Term::atom("mail")]);
        let [key, mail] =
            [self.key.clone(), mail].map(|it| it.normalized().encode().unwrap_or_default());
        let (mut news, last) = (News::Nothing, feed.applied());
        while self.after < last {
            let newer = self.space.subjects().changes_after(feed, self.after, MAX_FEED_BYTES, last);
            let Some(newer) = newer.filter(|it| it.to > self.after) else {
                self.after = last;
                return News::Changed;
            };
            self.after = newer.to;
            for (_, effect) in newer.changes.iter().flat_map(|it| &it.effects) {
                let (Effect::Asserted { predicate, fact, .. }
                | Effect::Retracted { predicate, fact, .. }) = effect
                else {
                    continue;
                };
                let first = if predicate.arity == 4 { &key } else { &mail };
                if *predicate.name != *name
                    || shape::argument(fact, 1).is_none_or(|it| *spelling::normal(it) != **first)
                {
                    continue;
                }
                news = News::Changed;
                if matches!(effect, Effect::Asserted { .. })
                    && let Some(run) = Term::decode_spelled(fact).ok().as_ref().and_then(Run::read)
                    && run.status == WorkflowStatus::Ended
                {
                    return News::Ended(view::outline(self.agent, &run, self.after).into());
                }
            }
        }
        news
    }
}
