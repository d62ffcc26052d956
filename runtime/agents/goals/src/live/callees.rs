//! Watches the agents that live goals have called. All goals of a space share one watch of each.

use futures_util::future::select_all;
use std::collections::BTreeSet;
use std::sync::Arc;
use synod_context::Context;
use synod_context::callees::changed;
use synod_context::subscriptions::readers::SpaceGoals;
use synod_engine_client::goal::reads::Callee;
use tokio::sync::watch;

/// The watches of one goal.
#[derive(Default)]
pub(super) struct Callees(Vec<watch::Receiver<()>>);

impl Callees {
    /// Watches these callees from now on. A watch that the goal had before goes on.
    pub(super) fn set(
        &mut self,
        context: &Arc<Context>,
        goals: &Arc<SpaceGoals>,
        callees: BTreeSet<Callee>,
    ) {
        let mut watched = goals.callees.lock();
        let join = |callee: Callee| {
            if let Some(known) = watched.get(&callee) {
                return known.subscribe();
            }
            let (sender, receiver) = watch::channel(());
            watched.insert(callee.clone(), sender.clone());
            let (context, goals) = (Arc::clone(context), Arc::clone(goals));
            tokio::spawn(async move {
                tokio::select! {
                    () = changed(&context, &goals.space, &callee) => {}
                    () = sender.closed() => {}
                }
                goals.callees.lock().remove(&callee);
            });
            receiver
        };
        self.0 = callees.into_iter().map(join).collect();
    }

    /// Waits until one of them may have changed.
    pub(super) async fn changed(&mut self) {
        if self.0.is_empty() {
            return std::future::pending().await;
        }
        drop(select_all(self.0.iter_mut().map(|it| Box::pin(it.changed()))).await);
    }
}
