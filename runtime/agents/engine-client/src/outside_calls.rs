//! The calls to other systems that an agent has under way. An orderly stop lets them finish and commit, and lets no other
//! begin. A call that is broken off may have taken effect, and is made again wherever the agent runs next.

use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::timeout;

/// Who makes a call. A stop first waits for attempts, which may take long, while the agent goes on handling events.
#[derive(Clone, Copy)]
pub enum Caller {
    /// An attempt of an activity.
    Attempt,
    /// A handler or a goal.
    Engine,
}

#[derive(Clone, Copy, Default)]
struct Gate {
    /// How many stops keep it closed.
    closers: usize,
    under_way: usize,
}

/// A gate for each kind of [`Caller`].
#[derive(Default)]
pub struct OutsideCalls(watch::Sender<[Gate; 2]>);

/// Counts as a call under way until it is dropped.
pub struct CallUnderWay(Arc<OutsideCalls>, Caller);

/// Keeps new calls from beginning until it is dropped.
pub struct ClosedGate(Arc<OutsideCalls>, Caller);

impl Drop for CallUnderWay {
    fn drop(&mut self) {
        self.0.change(self.1, |gate| gate.under_way -= 1);
    }
}

impl Drop for ClosedGate {
    fn drop(&mut self) {
        self.0.0.send_modify(|gates| gates[self.1 as usize].closers -= 1);
    }
}

impl OutsideCalls {
    /// Begins a call, unless the agent is being stopped.
    pub(crate) fn try_begin(self: &Arc<Self>, caller: Caller) -> Option<CallUnderWay> {
        let mut is_open = false;
        self.0.send_if_modified(|gates| {
            let gate = &mut gates[caller as usize];
            is_open = gate.closers == 0;
            gate.under_way += usize::from(is_open);
            false
        });
        is_open.then(|| CallUnderWay(Arc::clone(self), caller))
    }

    /// Begins a call for which one that is under way may be waiting, and which therefore cannot be refused.
    pub(crate) fn continue_call(self: &Arc<Self>, caller: Caller) -> CallUnderWay {
        self.change(caller, |gate| gate.under_way += 1);
        CallUnderWay(Arc::clone(self), caller)
    }

    /// Begins a call as soon as no stop is in progress.
    pub async fn begin(self: &Arc<Self>, caller: Caller) -> CallUnderWay {
        loop {
            if let Some(call) = self.try_begin(caller) {
                return call;
            }
            drop(self.0.subscribe().wait_for(|it| it[caller as usize].closers == 0).await);
        }
    }

    /// Closes the gates, and waits for at most `limit` until no call is under way. `hopeless` ends the wait sooner.
    pub async fn drain(
        self: &Arc<Self>,
        limit: Duration,
        hopeless: impl Future<Output = ()>,
    ) -> [ClosedGate; 2] {
        let (attempts, mut engines) = (self.close(Caller::Attempt), None);
        let mut gates = self.0.subscribe();
        let drained = async {
            // The other half is for a handler that begins its call at the last moment.
            let done = gates.wait_for(|it| it[Caller::Attempt as usize].under_way == 0);
            drop(timeout(limit / 2, done).await);
            engines = Some(self.close(Caller::Engine));
            drop(gates.wait_for(|all| all.iter().all(|it| it.under_way == 0)).await);
        };
        tokio::select! {
            biased;
            _ = timeout(limit, drained) => {}
            () = hopeless => {}
        }
        [attempts, engines.unwrap_or_else(|| self.close(Caller::Engine))]
    }

    /// How many calls are under way.
    pub fn under_way(&self) -> usize {
        self.0.borrow().iter().map(|it| it.under_way).sum()
    }

    fn close(self: &Arc<Self>, caller: Caller) -> ClosedGate {
        self.change(caller, |gate| gate.closers += 1);
        ClosedGate(Arc::clone(self), caller)
    }

    /// Wakes only a stop that waits for the last call.
    fn change(&self, caller: Caller, change: impl FnOnce(&mut Gate)) {
        self.0.send_if_modified(|gates| {
            let gate = &mut gates[caller as usize];
            change(gate);
            gate.closers > 0 && gate.under_way == 0
        });
    }
}
