//! The tunnels of a node by name, open or not.
//!
//! Frames arrive on other threads while tunnels are added and removed. So one lock guards the table, and the paths of
//! frames take a handle to a tunnel out of it and release the lock. The table neither opens nor closes anything: the
//! caller closes each [`Open`] that it takes out, and does not await while it holds [`Table::lock`].

use super::info::info;
use super::lan::{self, Lans};
use super::request::check;
use super::running::Shared;
use super::{Open, Running};
use crate::device_types::TunnelDevice;
use crate::types::{TunnelInfo, TunnelRequest};
use parking_lot::{Mutex, MutexGuard};
use std::collections::BTreeMap;
use std::sync::Arc;
use synod_api::{Code, ErrorBody, error};

#[derive(Default)]
pub(super) struct Table(Mutex<BTreeMap<String, Running>>);

impl Table {
    pub(super) fn insert(&self, running: Running) {
        self.lock().insert(running.request.name.clone(), running);
    }

    /// Replaces the state of a tunnel that is not open, if it is still there.
    pub(super) fn set_open(&self, name: &str, open: Result<Open, String>) {
        if let Some(running) = self.lock().get_mut(name) {
            running.open = open;
        }
    }

    /// Removes a tunnel, and returns it if it was open.
    pub(super) fn take(&self, name: &str) -> Option<Open> {
        self.lock().remove(name).and_then(|it| it.open.ok())
    }

    /// Removes all tunnels, and returns those that were open.
    pub(super) fn take_all(&self) -> Vec<Open> {
        let running = std::mem::take(&mut *self.lock());
        running.into_values().filter_map(|it| it.open.ok()).collect()
    }

    /// Gives all tunnels an error, and returns those that were open.
    pub(super) fn fail_all(&self, why: &str) -> Vec<Open> {
        let mut open = Vec::new();
        for running in self.lock().values_mut() {
            open.extend(std::mem::replace(&mut running.open, Err(why.to_owned())).ok());
        }
        open
    }

    pub(super) fn find(&self, name: &str) -> Option<Arc<Shared>> {
        let running = self.lock();
        let open = running.get(name)?.open.as_ref().ok()?;
        Some(Arc::clone(&open.shared))
    }

    pub(super) fn lans_of(&self, name: &str) -> Option<Arc<Lans>> {
        self.lock().get(name)?.open.as_ref().ok()?.lans.clone()
    }

    /// The options of a tunnel that is configured and not open.
    pub(super) fn closed(&self, name: &str) -> Option<TunnelRequest> {
        let running = self.lock();
        running.get(name).filter(|one| one.open.is_err()).map(|one| one.request.clone())
    }

    pub(super) fn list(&self) -> Vec<TunnelInfo> {
        self.lock().values().map(info).collect()
    }

    pub(crate) fn devices(&self) -> Vec<TunnelDevice> {
        let all: Vec<_> =
            self.lock().values().filter_map(|it| it.open.as_ref().ok()?.lans.clone()).collect();
        all.iter().flat_map(|lans| lans.devices()).collect()
    }

    /// The warnings that `synod status` shows.
    pub(super) fn warnings(&self) -> Vec<String> {
        let running = self.lock();
        let warning = |running: &Running| match &running.open {
            Ok(Open { shared, lans, .. }) => {
                let of_space = shared.admitted.trouble().map(|why| why.message);
                let of_lans = || lans.as_ref()?.troubles().into_iter().next();
                of_space.or_else(of_lans).or_else(|| shared.ordering.as_ref()?.warning())
            }
            Err(why) => Some(why.clone()),
        };
        running
            .iter()
            .filter_map(|(name, running)| Some(format!("tunnel {name}: {}", warning(running)?)))
            .collect()
    }

    /// Checks the options of a tunnel against this host's interfaces and the other tunnels.
    pub(super) fn check_here(
        &self,
        request: &TunnelRequest,
        is_new: bool,
    ) -> Result<(), ErrorBody> {
        let groups = check(request)?;
        let lans = lan::Options::of(request)?;
        lans.check_host()?;
        for (name, running) in self.lock().iter().filter(|it| is_new || *it.0 != request.name) {
            if *name == request.name {
                return Err(error(
                    Code::Exists,
                    format!(
                        "there is a tunnel {name} already: change it with `synod tunnel change {name}`"
                    ),
                ));
            }
            if let Some(to) = check(&running.request)?.shared(&groups) {
                return Err(error(
                    Code::Exists,
                    format!("{to} is carried by the tunnel {name} already"),
                ));
            }
            if let Some(range) = lans.shared_range(&lan::Options::of(&running.request)?) {
                let text = format!(
                    "--alias {range} overlaps with that of the tunnel {name}: each needs a range of its own"
                );
                return Err(error(Code::Exists, text));
            }
        }
        Ok(())
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, BTreeMap<String, Running>> {
        self.0.lock()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tunnel_that_is_not_open_warns_and_takes_no_frames() {
        let (table, name) = (Table::default(), "lab");
        let request = TunnelRequest { name: name.to_owned(), ..TunnelRequest::default() };
        table.insert(Running { request: request.clone(), open: Err("no route".to_owned()) });
        assert!(table.find(name).is_none());
        assert_eq!(table.closed(name), Some(request));
        assert!(table.fail_all("the monitor has ended").is_empty());
        assert_eq!(table.warnings(), ["tunnel lab: the monitor has ended"]);
        assert!(table.take(name).is_none());
        assert_eq!(table.closed(name), None);
    }
}
