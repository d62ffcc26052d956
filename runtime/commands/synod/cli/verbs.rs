//! The list of verbs.
//!
//! The parser, the help, the manual pages and the choice of what to run all need the same verbs, which come from several
//! crates. So each verb is a [`Verb`] in its own file, and all of those are made from [`HEADINGS`]. A new verb needs an
//! entry there, and nothing else. Its file belongs in `synod_verbs`, unless it needs a node's code or flags, the list of
//! capabilities, or this list.

use super::{dev, doctor, manual, monitor, run, test, toplevel, up};
use crate::capabilities::CAPABILITIES;
use Entry::{OfCapability, Own};
use synod_bench::BENCH;
use synod_cli::Verb;
use synod_verbs::{
    agent, broadcast, call, check, deploy, diff, down, facts, import, log, log_level, module,
    outcome, peer, pending, publish, query, rebuild, replay, spaces, status, templates, transact,
    why, workflow,
};

/// The verbs under the headings of `synod help`, the everyday ones first.
pub(super) static HEADINGS: &[(&str, &[Entry])] = &[
    (
        "Run agents",
        &[
            Own(&run::RUN),
            Own(&up::UP),
            Own(&down::DOWN),
            Own(&status::STATUS),
            Own(&agent::AGENT),
            Own(&deploy::DEPLOY),
            Own(&workflow::WORKFLOW),
        ],
    ),
    (
        "Send events and query facts",
        &[
            Own(&broadcast::BROADCAST),
            Own(&query::QUERY),
            Own(&facts::FACTS),
            Own(&transact::TRANSACT),
            Own(&call::CALL),
            Own(&import::IMPORT),
        ],
    ),
    (
        "Write and debug programs",
        &[
            Own(&templates::NEW),
            Own(&dev::DEV),
            Own(&templates::EXAMPLE),
            Own(&check::CHECK),
            Own(&test::TEST),
            Own(&toplevel::REPL),
            Own(&why::WHY),
            Own(&pending::PENDING),
            Own(&outcome::OUTCOME),
        ],
    ),
    (
        "Share between nodes",
        &[
            Own(&spaces::SPACE),
            Own(&module::MODULE),
            Own(&publish::PUBLISH),
            Own(&publish::SUBSCRIBE),
            OfCapability("file"),
        ],
    ),
    (
        "Connect networks",
        &[
            OfCapability("site"),
            Own(&peer::PEER),
            OfCapability("tunnel"),
            OfCapability("net"),
            OfCapability("group"),
        ],
    ),
    (
        "Serve browsers and web clients",
        &[OfCapability("console"), OfCapability("web"), OfCapability("gateway")],
    ),
    (
        "Work with history",
        &[
            Own(&log::LOG),
            Own(&diff::DIFF),
            Own(&replay::REPLAY),
            Own(&rebuild::REBUILD),
            OfCapability("backup"),
            OfCapability("restore"),
            OfCapability("forget"),
        ],
    ),
    (
        "Check and set up this host",
        &[
            Own(&doctor::DOCTOR),
            Own(&log_level::LOG_LEVEL),
            Own(&BENCH),
            Own(&manual::COMPLETIONS),
            Own(&manual::MAN),
        ],
    ),
];

/// The verbs that only Synod itself runs.
static HIDDEN: &[&Verb] = &[&monitor::MONITOR];

/// A verb under a heading.
pub(super) enum Entry {
    /// One that every build has.
    Own(&'static Verb),
    /// The name of one that a capability brings, if the build has that.
    OfCapability(&'static str),
}

impl Entry {
    pub(super) fn name(&self) -> &'static str {
        match self {
            Own(verb) => verb.path[0],
            OfCapability(name) => name,
        }
    }
}

/// Returns the verbs of this build. One that is below another comes after it.
pub(super) fn all() -> Vec<&'static Verb> {
    let listed =
        HEADINGS.iter().flat_map(|(_, entries)| *entries).filter_map(|entry| match entry {
            Own(verb) => Some(*verb),
            OfCapability(_) => None,
        });
    let mut verbs: Vec<_> = listed.chain(HIDDEN.iter().copied()).collect();
    verbs.extend(CAPABILITIES.iter().flat_map(|capability| capability.verbs));
    verbs
}
