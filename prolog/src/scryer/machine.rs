//! The Scryer machine: its streams, its libraries and the one query that it runs.

use super::adapter::Adapter;
use super::prepared;
use crate::engine::host::Host;
use crate::engine::{exit, output};
use scryer_prolog::{LeafAnswer, MachineBuilder, OutputStreamConfig, StreamConfig, Term};
use std::io::{Read, Write};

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
    let (mut make_host, mut adapter) = (Some(host), None);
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
            adapter = Some(Adapter::new(make_host(), &name));
        }
        match (&mut adapter, at) {
            (Some(adapter), Some(at)) => {
                if at > 0 {
                    adapter.host.write_log(&written[..at]);
                }
                let request = &written[at + call.len()..];
                adapter.call(request.strip_suffix(b")").unwrap_or(request));
            }
            (Some(adapter), None) => adapter.host.write_log(&written),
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
    for (name, text) in prepared::libraries() {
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
        Some(Ok(LeafAnswer::Exception(ball)) | Err(ball)) => {
            exit::fail(exit::PANIC, &format!("the engine's main loop threw {}", outline(&ball, 4)))
        }
        Some(Ok(_)) => exit::fail(exit::PANIC, "the engine's main loop failed"),
    }
    // `halt` looks like success, too. Asking for another answer would resume the loop, and dropping the machine takes
    // time.
    exit::success();
}

/// Writes the names and integers of a term down to this depth, which is enough to tell one error from another.
fn outline(term: &Term, depth: usize) -> String {
    match term {
        Term::Atom(name) => name.clone(),
        Term::Integer(number) => number.to_string(),
        Term::Compound(name, arguments) if depth > 0 => {
            let arguments: Vec<_> = arguments.iter().map(|it| outline(it, depth - 1)).collect();
            format!("{name}({})", arguments.join(","))
        }
        _ => "_".to_owned(),
    }
}

fn random_key() -> std::io::Result<String> {
    let mut bytes = [0; KEY_LETTERS];
    std::fs::File::open("/dev/urandom")?.read_exact(&mut bytes)?;
    Ok(bytes.iter().map(|byte| char::from(b'a' + byte % 26)).collect())
}
