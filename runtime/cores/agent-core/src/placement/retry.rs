//! When a step is tried again. What it lacked may appear: another agent, a quorum, a network interface, a file.

use super::Step;
use std::time::Duration;
use synod_api::Version;
use synod_core::time::Time;

const FIRST_PAUSE: Duration = Duration::from_millis(500);
const MAX_PAUSE: Duration = Duration::from_secs(30);
/// Somebody may be waiting for a version.
const MAX_VERSION_PAUSE: Duration = Duration::from_secs(3);

/// The last step, if it has failed.
#[derive(Clone, Debug, Default)]
pub struct Retry {
    /// The number of its version, and when it is due again.
    failed: Option<(Option<u64>, Time)>,
    pause: Duration,
}

impl<'a> Step<'a> {
    /// Returns the version that it is about.
    pub fn version(&self) -> Option<&'a Version> {
        match *self {
            Self::Start(version) => version,
            Self::Reload(version) | Self::Decline(version) => Some(version),
            Self::Resume | Self::Revert | Self::Adopt | Self::Remove => None,
        }
    }
}

impl Retry {
    /// Notes how a step has ended.
    pub fn note(&mut self, step: &Step<'_>, has_succeeded: bool, now: Time) {
        if has_succeeded {
            *self = Self::default();
            return;
        }
        let version = step.version().map(|it| it.version);
        let most = if version.is_some() { MAX_VERSION_PAUSE } else { MAX_PAUSE };
        self.pause = (self.pause * 2).clamp(FIRST_PAUSE, most);
        self.failed = Some((version, now + self.pause));
    }

    /// Another version is tried at once.
    pub(super) fn is_due(&self, step: &Step<'_>, now: Time) -> bool {
        let version = step.version().map(|it| it.version);
        matches!(step, Step::Remove | Step::Resume)
            || self.failed.is_none_or(|(of, due)| of != version || now >= due)
    }

    pub(super) fn has_failed(&self, version: &Version) -> bool {
        self.failed.is_some_and(|(of, _)| of == Some(version.version))
    }
}
