//! The modes of capturing. Everything that distinguishes them is a method of [`Mode`];
//! [`Opened::by`](super::Opened::by) opens their sockets.

use std::fmt;
use std::str::FromStr;

/// A mode of capturing datagrams.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// By membership of the groups on `lo` alone, so that the host's networks hear nothing of the tunnel.
    Lo,
    /// By membership of the groups.
    Join,
    /// By redirecting what applications send.
    Redirect,
    /// By copying what applications send.
    Mirror,
}

impl Mode {
    /// All modes, the best last.
    pub(super) const ALL: [Self; 4] = [Self::Lo, Self::Join, Self::Redirect, Self::Mirror];

    /// Its name.
    pub fn name(self) -> &'static str {
        match self {
            Self::Lo => "lo",
            Self::Join => "join",
            Self::Redirect => "redirect",
            Self::Mirror => "mirror",
        }
    }

    /// The fallback if this mode does not work.
    pub(super) fn fallback(self) -> Option<Self> {
        match self {
            Self::Lo | Self::Join => None,
            Self::Redirect => Some(Self::Join),
            Self::Mirror => Some(Self::Redirect),
        }
    }

    /// Whether captured datagrams are withheld from the applications here, and have to be sent again.
    pub fn withholds(self) -> bool {
        match self {
            Self::Lo | Self::Join | Self::Mirror => false,
            Self::Redirect => true,
        }
    }

    /// Whether datagrams of other hosts are delivered on a network interface, from their own sources if these are
    /// reachable.
    pub fn delivers_on_interface(self) -> bool {
        match self {
            Self::Lo | Self::Join | Self::Redirect => false,
            Self::Mirror => true,
        }
    }

    /// Whether one socket captures all groups and ports of a family.
    pub(super) fn has_one_socket(self) -> bool {
        match self {
            Self::Lo | Self::Join | Self::Redirect => false,
            Self::Mirror => true,
        }
    }

    /// Whether its sockets listen as an application's do, and so also receive what other hosts send.
    pub(super) fn listens(self) -> bool {
        match self {
            Self::Join => true,
            Self::Lo | Self::Redirect | Self::Mirror => false,
        }
    }

    /// Whether the tunnel takes part in the network segment to which the host's routes lead its groups.
    pub(super) fn has_segment(self) -> bool {
        match self {
            Self::Lo => false,
            Self::Join | Self::Redirect | Self::Mirror => true,
        }
    }

    /// Whether the tunnel adds routes that lead the groups to `lo`.
    pub(super) fn routes_to_lo(self) -> bool {
        match self {
            Self::Lo | Self::Join | Self::Mirror => false,
            Self::Redirect => true,
        }
    }
}

impl fmt::Display for Mode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl FromStr for Mode {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        Self::ALL.into_iter().find(|mode| mode.name() == text).ok_or_else(|| {
            let [first, second, third, last] = Self::ALL.map(Self::name);
            let known = format!("{first}, {second}, {third} and {last}");
            match text {
                "tun" => format!("`tun` is not in this version; the capture modes are {known}"),
                _ => format!("`{text}` is not a capture mode; the modes are {known}"),
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_way_is_found_by_its_name() {
        for mode in Mode::ALL {
            assert_eq!(mode.name().parse(), Ok(mode));
        }
        let error = |text: &str| text.parse::<Mode>().unwrap_err();
        assert_eq!(
            error("sniff"),
            "`sniff` is not a capture mode; the modes are lo, join, redirect and mirror"
        );
        assert_eq!(
            error("tun"),
            "`tun` is not in this version; the capture modes are lo, join, redirect and mirror"
        );
    }
}
