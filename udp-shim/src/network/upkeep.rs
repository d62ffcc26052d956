//! Periodic repair of a tunnel's part of this host: interfaces and routes come and go, and rules are flushed.

use super::interface_sender::InterfaceSender;
use super::kernel_config::KernelConfig;
use super::local_segment::LocalSegment;
use super::membership::Membership;
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;

/// How often to call [`Upkeep::uphold`].
pub const UPKEEP_INTERVAL: Duration = Duration::from_secs(1);
/// The rules are checked only in every fifth round, since that may read all of them.
const RULES_EVERY: u32 = 5;

/// Repairs a tunnel's part of this host, until that is closed.
#[derive(Debug)]
pub struct Upkeep {
    memberships: Vec<Membership>,
    config: Arc<Mutex<Option<KernelConfig>>>,
    interface_sender: Option<Arc<InterfaceSender>>,
    segment: Arc<LocalSegment>,
    rounds: Rounds,
}

#[derive(Debug, Default)]
pub(super) struct Rounds(u32);

impl Upkeep {
    pub(super) fn new(
        memberships: Vec<Membership>,
        config: Arc<Mutex<Option<KernelConfig>>>,
        interface_sender: Option<Arc<InterfaceSender>>,
        segment: Arc<LocalSegment>,
    ) -> Self {
        Self { memberships, config, interface_sender, segment, rounds: Rounds::default() }
    }

    /// Repairs what has changed. Returns descriptions of the repairs and of errors. This blocks.
    pub fn uphold(&mut self) -> Vec<String> {
        let mut reports = Vec::new();
        for membership in &mut self.memberships {
            let group = membership.group();
            match membership.follow_route() {
                Ok(true) => {
                    reports.push(format!("{group} is joined on the interface of its route now"))
                }
                Ok(false) => {}
                Err(e) => {
                    reports.push(format!("{group} cannot be joined where its route leads: {e}"))
                }
            }
        }
        match self.interface_sender.as_ref().map_or(Ok(None), |sender| sender.follow_route()) {
            Ok(Some(name)) => {
                reports.push(format!("datagrams from other hosts arrive on {name} now"));
            }
            Ok(None) => {}
            Err(e) => reports.push(e.to_string()),
        }
        if let Some(config) = &*self.config.lock() {
            reports.extend(config.repair(self.rounds.next_checks_rules()));
        }
        reports.extend(self.segment.follow_routes().err().map(|e| e.to_string()));
        reports
    }
}

impl Rounds {
    /// Counts a round. Returns whether it checks the rules.
    pub(super) fn next_checks_rules(&mut self) -> bool {
        self.0 = self.0.wrapping_add(1);
        self.0.is_multiple_of(RULES_EVERY)
    }
}
