//! The engine that loads the program beside the present one. Several reasons to replace an engine may come up before one has
//! loaded, so they are merged: the strongest reason counts, and all clients get the result of the last load. The caller starts
//! an engine after each [`NextEngine::begin`], and calls [`NextEngine::finish`] when it has adopted or rejected that.

use super::outbox::Outbox;
use crate::action::Action;
use crate::input::LoadReason;
use crate::tenure::Program;
use synod_api::ErrorBody;

/// An engine that loads the program or waits to take over, if there is one.
pub(super) struct NextEngine<C> {
    load: Option<Load<C>>,
}

struct Load<C> {
    result: Option<Result<Program, ErrorBody>>,
    reason: LoadReason,
    /// Those that wait for the result; none for a renewal.
    clients: Vec<C>,
}

impl<C> NextEngine<C> {
    pub(super) fn none() -> Self {
        Self { load: None }
    }

    pub(super) fn exists(&self) -> bool {
        self.load.is_some()
    }

    pub(super) fn reason(&self) -> LoadReason {
        self.load.as_ref().map_or(LoadReason::Renew, |load| load.reason)
    }

    /// Whether there is one that no client waits for.
    pub(super) fn is_renewal(&self) -> bool {
        self.load.as_ref().is_some_and(|load| load.clients.is_empty())
    }

    /// Whether it is to take over from an engine that works or not.
    pub(super) fn is_due(&self, is_busy: bool) -> bool {
        let ready = self.load.as_ref().filter(|load| load.result.is_some());
        // A restart does not wait for a handler to end.
        ready.is_some_and(|load| !is_busy || load.reason == LoadReason::Restart)
    }

    pub(super) fn begin(&mut self, reason: LoadReason, client: Option<C>) {
        let load = self.load.get_or_insert(Load { result: None, reason, clients: Vec::new() });
        (load.result, load.reason) = (None, reason.max(load.reason));
        load.clients.extend(client);
    }

    pub(super) fn on_loaded(&mut self, result: Result<Program, ErrorBody>) {
        if let Some(load) = &mut self.load {
            load.result = Some(result);
        }
    }

    pub(super) fn take_loaded(&mut self) -> Option<Result<Program, ErrorBody>> {
        self.load.as_mut()?.result.take()
    }

    /// Drops a fresh engine that only renews the old one, which has ended.
    pub(super) fn drop_renewal(&mut self, out: &mut Outbox<C>) {
        if self.is_renewal() {
            self.load = None;
            out.act(Action::Discard);
        }
    }

    /// Tells the clients how the load has ended.
    pub(super) fn finish(&mut self, result: &Result<(u64, bool), ErrorBody>, out: &mut Outbox<C>) {
        let clients = self.load.take().into_iter().flat_map(|load| load.clients);
        out.extend(clients.map(|client| Action::Loaded(client, result.clone())));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::agent::tests::program;

    #[test]
    fn a_later_load_replaces_the_result_and_keeps_the_strongest_reason_and_all_clients() {
        let (mut next, mut out) = (NextEngine::none(), Outbox::new());
        next.begin(LoadReason::Restart, Some('a'));
        next.on_loaded(Ok(program()));
        next.begin(LoadReason::Reload, Some('b'));
        next.drop_renewal(&mut out);
        assert!(!next.is_due(false));
        next.on_loaded(Ok(program()));
        assert!(next.is_due(true), "a restart waits for no handler");
        next.finish(&Ok((1, true)), &mut out);
        let told = Vec::from_iter(std::iter::from_fn(|| out.pop()));
        assert!(matches!(told[..], [Action::Loaded('a', _), Action::Loaded('b', _)]), "{told:?}");
        assert!(!next.exists());
    }
}
