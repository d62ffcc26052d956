//! How a test's engine is started.

use std::sync::atomic::{AtomicU64, Ordering};
use synod_prolog::frame::{Alias, Limits, Role, Sandbox};
use synod_term::Term;

/// The default of [`Options::copy_after`].
pub(crate) static COPY_AFTER: AtomicU64 = AtomicU64::new(0);

pub(crate) struct Options {
    pub(crate) role: Role,
    pub(crate) limits: Limits,
    pub(crate) copy_after: u64,
    pub(crate) evaluates: bool,
    pub(crate) letters: bool,
    pub(crate) alias: Option<Alias>,
    pub(crate) sandbox: Sandbox,
    /// The initial facts, in a base file.
    pub(crate) facts: Vec<Term>,
    pub(crate) files: Vec<(&'static str, Vec<u8>)>,
    /// Answers to `Ask`, in order.
    pub(crate) replies: Vec<Result<Term, Term>>,
    /// The file whose path is the reply to a request for a module.
    pub(crate) module: Option<&'static str>,
    /// The name of a less capable kernel ([`crate::sandbox`]).
    pub(crate) kernel: Option<&'static str>,
}

impl Options {
    pub(crate) fn agent() -> Self {
        Self {
            role: Role::Agent { name: "anna".into(), epoch: 1, first: true },
            limits: Limits { time_ms: 45_000, memory_bytes: 0, inferences: 0 },
            copy_after: COPY_AFTER.load(Ordering::Relaxed),
            evaluates: true,
            letters: false,
            alias: None,
            sandbox: Sandbox { on: true, read: vec![], write: vec![], net: false },
            facts: vec![],
            files: vec![],
            replies: vec![],
            module: None,
            kernel: None,
        }
    }

    pub(crate) fn side() -> Self {
        Self { role: Role::Side { agent: "anna".into(), lasting: false }, ..Self::agent() }
    }
}
