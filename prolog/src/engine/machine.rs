//! The Scryer machine: its streams, its libraries and the one query that it runs.

use super::host::Host;
use super::libraries::SYNOD;
use super::{exit, output};
use scryer_prolog::{LeafAnswer, MachineBuilder, OutputStreamConfig, StreamConfig};
use std::io::{Read, Write};

/// Synod's libraries, each after those that it uses, since `use_module(library(N))` finds a module that was loaded
/// under that name. The first and the last two hook into the loader.
const LIBRARIES: &[(&str, &str)] = &[
    ("synod_normal", include_str!("../../lib/synod_normal.pl")),
    ("synod_terms", include_str!("../../lib/synod_terms.pl")),
    ("synod_host", include_str!("../../lib/synod_host.pl")),
    ("synod_copies", include_str!("../../lib/synod_copies.pl")),
    // Modules for copies of facts. They define nothing else that a fact's name could clash with.
    ("synod_copy", ":- module(synod_copy, [])."),
    ("synod_single", ":- module(synod_single, [])."),
    ("synod_keyed", ":- module(synod_keyed, [])."),
    ("synod_text", ":- module(synod_text, [])."),
    ("cbor", include_str!("../../lib/cbor.pl")),
    ("synod_directives", include_str!("../../lib/synod_directives.pl")),
    ("synod_dialect", include_str!("../../lib/synod_dialect.pl")),
    ("synod_calls", include_str!("../../lib/synod_calls.pl")),
    ("synod_operators", include_str!("../../lib/synod_operators.pl")),
    ("synod_imports", include_str!("../../lib/synod_imports.pl")),
    ("synod_source", include_str!("../../lib/synod_source.pl")),
    ("synod_control", include_str!("../../lib/synod_control.pl")),
    ("synod_conditional", include_str!("../../lib/synod_conditional.pl")),
    ("synod_changes", include_str!("../../lib/synod_changes.pl")),
    ("synod_clauses", include_str!("../../lib/synod_clauses.pl")),
    ("synod_check", include_str!("../../lib/synod_check.pl")),
    ("synod_culprit", include_str!("../../lib/synod_culprit.pl")),
    ("synod_writes", include_str!("../../lib/synod_writes.pl")),
    ("synod_unknown", include_str!("../../lib/synod_unknown.pl")),
    ("synod_warnings", include_str!("../../lib/synod_warnings.pl")),
    ("synod_tables", include_str!("../../lib/synod_tables.pl")),
    ("synod_engine", include_str!("../../lib/synod_engine.pl")),
    ("synod_names", include_str!("../../lib/synod_names.pl")),
    ("synod_numbers", include_str!("../../lib/synod_numbers.pl")),
    ("synod_rules", include_str!("../../lib/synod_rules.pl")),
    ("synod_dynamic", include_str!("../../lib/synod_dynamic.pl")),
    ("synod_numerals", include_str!("../../lib/synod_numerals.pl")),
    (REPAIRS, include_str!("../../lib/synod_repairs.pl")),
    ("synod_guards", include_str!("../../lib/synod_guards.pl")),
    ("synod", SYNOD),
    ("synod_loader", include_str!("../../lib/synod_loader.pl")),
];

/// The library that replaces predicates of the machine's own libraries. The machine prints a warning for each.
const REPAIRS: &str = "synod_repairs";

/// The length of the host call's key. Atoms of up to 6 bytes need no entry in the machine's atom table.
const KEY_LETTERS: usize = 6;

/// Runs the machine until its main query ends: when the node shuts the engine down, or at `halt`. The host is made at the
/// first host call, when the machine has booted.
pub(super) fn run(host: impl FnOnce() -> Host + 'static) {
    let key = match random_key() {
        Ok(key) => key,
        Err(error) => exit::fail(exit::SETUP, &format!("no random bytes: {error}")),
    };
    let (mut make_host, mut host) = (Some(host), None);
    let call = format!("{key}(");
    let name = key.clone();
    let user_error = OutputStreamConfig::callback(Box::new(move |cursor| {
        let mut written = std::mem::take(cursor.get_mut());
        cursor.set_position(0);
        // Text that was written without a flush, such as a newline, arrives before the request.
        let at = written.windows(call.len()).position(|part| part == call.as_bytes());
        if at.is_some()
            && let Some(make_host) = make_host.take()
        {
            let mut made = make_host();
            made.set_key(&name);
            host = Some(made);
        }
        match (&mut host, at) {
            (Some(host), Some(at)) => {
                if at > 0 {
                    host.write_log(&written[..at]);
                }
                let request = &written[at + call.len()..];
                host.call(request.strip_suffix(b")").unwrap_or(request));
            }
            (Some(host), None) => host.write_log(&written),
            // Only the machine itself has written so far, about Synod's libraries.
            (None, _) => drop(std::io::stderr().write_all(&written)),
        }
        // The stream keeps the buffer, which must be empty.
        written.clear();
        *cursor.get_mut() = written;
    }));
    // User input is empty by default.
    let streams = StreamConfig::default()
        .with_user_output(OutputStreamConfig::stdout())
        .with_user_error(user_error);
    let mut machine = MachineBuilder::default().with_streams(streams).build();
    for &(name, text) in LIBRARIES {
        let mut load = || machine.load_module_string(name, text.replace("@KEY@", &key));
        if name != REPAIRS {
            load();
        } else if let Err(error) = output::discarded(load) {
            exit::fail(exit::SETUP, &format!("cannot redirect the output: {error}"));
        }
    }
    // run_query panics on text that does not parse, so it never gets text from outside.
    let mut main = machine.run_query("synod_engine:main.");
    match main.next() {
        Some(Ok(LeafAnswer::True)) | None => {}
        Some(Ok(other)) => exit::fail(exit::PANIC, &format!("the main loop ended: {other:?}")),
        Some(Err(error)) => exit::fail(exit::PANIC, &format!("the main loop threw: {error:?}")),
    }
    // `halt` looks like success, too. Asking for another answer would resume the loop, and dropping the machine takes
    // time.
    exit::success();
}

fn random_key() -> std::io::Result<String> {
    let mut bytes = [0; KEY_LETTERS];
    std::fs::File::open("/dev/urandom")?.read_exact(&mut bytes)?;
    Ok(bytes.iter().map(|byte| char::from(b'a' + byte % 26)).collect())
}
