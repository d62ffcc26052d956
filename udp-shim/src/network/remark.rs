//! Remarks on a tunnel that was opened. They are for people, but a few also change what the tunnel does or says later.
//! So each has a [`Cause`], which is set where the remark is made, and code decides by that.
//!
//! The monitor's protocol carries only the texts. [`Remark::from_monitor`] is the one place that finds a cause in a text,
//! by the phrases below.

use super::NetworkError;

/// The beginning of what is said if the probe of the firewall fails.
pub(super) const FIREWALL_DROPS: &str = "a firewall of this host drops what comes to";
/// The text of [`NetworkError::NoInterface`].
pub(super) const NO_INTERFACE: &str = "this host has no network interface but lo that is up";
/// The beginning of the remark on a group that had no route when it was joined.
pub(super) const NO_ROUTE_LED: &str = "no route led to";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Cause {
    /// A better mode was unavailable, since a firewall drops what other hosts send.
    FirewallDrops,
    /// A better mode was unavailable, since only `lo` was up.
    NoInterface,
    /// A group was joined on `lo`, since it had no route.
    NoRoute,
    Other,
}

impl Cause {
    pub(super) fn of(error: &NetworkError) -> Self {
        match error {
            NetworkError::FirewallDrops(_) => Self::FirewallDrops,
            NetworkError::NoInterface => Self::NoInterface,
            _ => Self::Other,
        }
    }
}

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Remark {
    pub(super) cause: Cause,
    pub(super) text: String,
}

impl Remark {
    /// A remark on which nothing depends.
    pub(super) fn plain(text: String) -> Self {
        Self { cause: Cause::Other, text }
    }

    pub(super) fn from_monitor(text: String) -> Self {
        let cause = if text.contains(FIREWALL_DROPS) {
            Cause::FirewallDrops
        } else if text.ends_with(NO_INTERFACE) {
            Cause::NoInterface
        } else if text.starts_with(NO_ROUTE_LED) {
            Cause::NoRoute
        } else {
            Cause::Other
        };
        Self { cause, text }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cause_of_a_fallback_survives_the_way_from_the_monitor() {
        let errors = [
            (NetworkError::FirewallDrops(format!("{FIREWALL_DROPS} port 7")), Cause::FirewallDrops),
            (NetworkError::NoInterface, Cause::NoInterface),
            (NetworkError::Cannot("it needs `nft`".to_owned()), Cause::Other),
        ];
        for (why, cause) in errors {
            assert_eq!(Cause::of(&why), cause);
            assert_eq!(Remark::from_monitor(format!("mirror is unavailable: {why}")).cause, cause);
        }
    }
}
