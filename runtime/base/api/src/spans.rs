//! The spans of traces, with the ids of W3C Trace Context. A process makes none until it is given an [`Exporter`].

use std::fmt;
use std::hash::{BuildHasher, RandomState};
use std::sync::OnceLock;

/// The header that carries a [`SpanId`].
pub const HEADER: &str = "traceparent";

static TRACING: OnceLock<Tracing> = OnceLock::new();

struct Tracing {
    exporter: Box<dyn Exporter>,
    /// The share of new traces that are exported.
    ratio: f64,
}

/// Sends spans to a collector.
pub trait Exporter: Send + Sync {
    /// Takes a span, without waiting.
    fn export(&self, span: Span);
    /// Waits until all spans are sent.
    fn flush(&self);
}

/// Turns tracing on for this process.
pub fn begin(exporter: Box<dyn Exporter>, ratio: f64) {
    TRACING.get_or_init(|| Tracing { exporter, ratio });
}

/// Whether spans are wanted.
pub fn are_wanted() -> bool {
    TRACING.get().is_some()
}

/// Waits until all spans are sent.
pub fn flush() {
    TRACING.get().iter().for_each(|it| it.exporter.flush());
}

/// Names a span and its trace. As text it is the value of [`HEADER`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SpanId {
    /// The trace.
    pub trace: u128,
    /// The span; 0 for the beginning of a trace, whose children have no parent.
    pub span: u64,
    /// Whether the trace is exported.
    pub is_sampled: bool,
}

fn random() -> u64 {
    RandomState::new().hash_one(0_u8).max(1)
}

impl SpanId {
    /// Returns the beginning of a trace. All nodes decide alike whether it is exported.
    pub fn beginning(trace: u128) -> Self {
        let ratio = TRACING.get().map_or(0.0, |it| it.ratio);
        Self {
            trace,
            span: 0,
            is_sampled: (trace as u32) < (ratio * f64::from(u32::MAX)) as u32 || ratio >= 1.0,
        }
    }

    /// Returns the beginning of a new trace.
    pub fn new_trace() -> Self {
        Self::beginning(u128::from(random()) << 64 | u128::from(random()))
    }

    /// Returns the id for a span below this one.
    pub fn child(self) -> Self {
        Self { span: random(), ..self }
    }

    /// Reads the header. Later versions of it may have further fields.
    pub fn read(header: &str) -> Option<Self> {
        let mut fields = header.split('-');
        let mut next = |digits: usize| {
            let is_hex = |it: &&str| it.bytes().all(|c| matches!(c, b'0'..=b'9' | b'a'..=b'f'));
            u128::from_str_radix(fields.next().filter(|it| it.len() == digits).filter(is_hex)?, 16)
                .ok()
        };
        let (version, trace, span, flags) = (next(2)?, next(32)?, next(16)? as u64, next(2)?);
        let is_valid = version != 0xff && (version > 0 || fields.next().is_none());
        (is_valid && trace != 0 && span != 0).then_some(Self {
            trace,
            span,
            is_sampled: flags & 1 == 1,
        })
    }
}

impl fmt::Display for SpanId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "00-{:032x}-{:016x}-{:02x}", self.trace, self.span, u8::from(self.is_sampled))
    }
}

/// What a span stands for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A request that the node has served.
    Server,
    /// One that it has made.
    Client,
    /// The handler of a trigger.
    Consumer,
    /// A part of one of these.
    Internal,
}

/// Something that has ended. It has names of predicates and agents, and never their values.
#[derive(Clone, Debug)]
pub struct Span {
    /// Its id.
    pub id: SpanId,
    /// The span above it, or 0.
    pub parent: u64,
    /// What it stands for.
    pub kind: Kind,
    /// What collectors group it by.
    pub name: String,
    /// When it began and ended, in microseconds since 1970.
    pub time: (u64, u64),
    /// What else is known of it.
    pub attributes: Vec<(&'static str, String)>,
    /// Whether it has gone wrong.
    pub has_failed: bool,
}

impl Span {
    /// Sends it, if its trace is exported.
    pub fn export(self) {
        if let Some(tracing) = TRACING.get().filter(|_| self.id.is_sampled) {
            tracing.exporter.export(self);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_valid_header_is_taken() {
        let header = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";
        assert_eq!(SpanId::read(header).unwrap().to_string(), header);
        assert!(SpanId::read(&format!("01{}-more", &header[2..])).is_some());
        for wrong in [
            format!("{header}-more"),
            format!("ff{}", &header[2..]),
            header.to_uppercase(),
            header.replace("00f067aa0ba902b7", "0000000000000000"),
            header.replace("4bf9", "+bf9"),
            header[..40].to_owned(),
        ] {
            assert_eq!(SpanId::read(&wrong), None, "{wrong}");
        }
    }
}
