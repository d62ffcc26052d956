//! What a stream says about itself, between its events.
//!
//! The end of a body proves nothing: a proxy that speaks HTTP/1.0 to the node ends a broken answer like a whole one.

use crate::ErrorBody;
use std::fmt;
use std::time::Duration;

/// The parameter of a media type by which a client asks for marks, and a node promises them.
pub const MARKS: &str = "marks=1";
/// The media type of server-sent events with marks.
pub const MARKED_EVENTS: &str = "text/event-stream; marks=1";
/// The longest silence of a stream with marks. Proxies commonly allow 30 or 60 s.
pub const HEARTBEAT: Duration = Duration::from_secs(10);

/// A statement about a stream.
#[derive(Clone, Debug, PartialEq)]
pub enum Mark {
    /// Nothing has happened, and the node is there.
    Alive,
    /// The node is cut off from the others, so that it may not hear of what happens.
    CutOff(ErrorBody),
    /// That is over.
    Connected,
    /// The stream is whole. The last mark.
    End,
    /// The stream is not whole. The last mark.
    Broken(ErrorBody),
}

impl Mark {
    /// Reads the text of a mark. `None` for one of a later release.
    pub fn parse(text: &str) -> Option<Self> {
        let text = text.trim();
        let (name, why) = text.split_once(' ').unwrap_or((text, ""));
        match name {
            "alive" => Some(Self::Alive),
            "cut_off" => serde_json::from_str(why).ok().map(Self::CutOff),
            "connected" => Some(Self::Connected),
            "end" => Some(Self::End),
            "broken" => serde_json::from_str(why).ok().map(Self::Broken),
            _ => None,
        }
    }
}

impl fmt::Display for Mark {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let json = |why| serde_json::to_string(why).unwrap_or_default();
        match self {
            Self::Alive => f.write_str("alive"),
            Self::CutOff(why) => write!(f, "cut_off {}", json(why)),
            Self::Connected => f.write_str("connected"),
            Self::End => f.write_str("end"),
            Self::Broken(why) => write!(f, "broken {}", json(why)),
        }
    }
}

/// Whether the value of `Accept` or `Content-Type` has the parameter [`MARKS`].
pub fn has_marks(media_types: &[u8]) -> bool {
    media_types.split(|byte| b",;".contains(byte)).any(|it| it.trim_ascii() == MARKS.as_bytes())
}
