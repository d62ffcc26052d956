//! The command `:watch`, which prints changes of facts as they are applied.

use super::input::Printer;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use synod_api::{ChangeEvent, FactChange};
use synod_cli::{Client, Failure, Out, encode, say};
use tokio::task::JoinHandle;

/// Maximum number of predicates that a toplevel watches.
const MAX_WATCHES: usize = 32;

/// Prints changes while goals are edited and solved. Cheap to clone.
#[derive(Clone)]
pub(super) struct ChangePrinter {
    /// Set on a terminal.
    printer: Arc<Mutex<Option<Printer>>>,
    is_json: bool,
    /// Whether the cursor is at the end of an answer.
    pub(super) is_mid_line: Arc<AtomicBool>,
}

impl ChangePrinter {
    pub(super) fn new(printer: Option<Printer>, is_json: bool) -> Self {
        Self { printer: Arc::new(Mutex::new(printer)), is_json, is_mid_line: Arc::default() }
    }

    fn print(&self, event: &ChangeEvent) -> Result<(), Failure> {
        if self.is_json {
            return Out::new(true).json(event);
        }
        let text = describe(event);
        match &mut *self.printer.lock() {
            Some(printer) => {
                let begin = if self.is_mid_line.load(Ordering::Relaxed) { "\n" } else { "" };
                let printed = printer.print(format!("{begin}{text}\n"));
                printed.map_err(|error| Failure::error(format!("the terminal: {error}")))
            }
            None => Out::new(false).line(text),
        }
    }
}

fn describe(event: &ChangeEvent) -> String {
    let line = |what: &str, FactChange { index, by, fact, .. }: &FactChange| {
        format!("% {index} {by}: {what}({fact})")
    };
    match event {
        ChangeEvent::Asserted(change) => line("assertz", change),
        ChangeEvent::Retracted(change) => line("retract", change),
        ChangeEvent::Missed { after } => {
            format!(
                "% the watch has ended after index {after}: the facts were exchanged or loaded anew, or changed too \
                 fast; :watch again"
            )
        }
    }
}

/// The watched predicates, each with the task that prints its changes.
pub(super) struct Watches {
    client: Client,
    space: String,
    printer: ChangePrinter,
    running: BTreeMap<String, JoinHandle<()>>,
}

impl Watches {
    pub(super) fn new(client: Client, space: String, printer: ChangePrinter) -> Self {
        Self { client, space, printer, running: BTreeMap::new() }
    }

    /// Watches a predicate.
    pub(super) async fn add(&mut self, predicate: &str) -> Result<(), Failure> {
        self.running.retain(|_, task| !task.is_finished());
        if self.running.contains_key(predicate) {
            return Ok(());
        }
        if self.running.len() >= MAX_WATCHES {
            let why = format!("{MAX_WATCHES} predicates are watched already: :unwatch one");
            return Err(Failure::error(why));
        }
        let path =
            format!("/v1/changes?predicate={}&space={}", encode(predicate), encode(&self.space));
        let mut events = self.client.get_events::<ChangeEvent>(&path).await?;
        let printer = self.printer.clone();
        let watched = predicate.to_owned();
        let task = tokio::spawn(async move {
            // If stdout is gone, the next command reports it.
            while let Ok(Some(event)) = events.next().await {
                if printer.print(&event).is_err() || matches!(event, ChangeEvent::Missed { .. }) {
                    return;
                }
            }
            say(format_args!("synod: the watch of {watched} broke off; :watch again"));
        });
        self.running.insert(predicate.to_owned(), task);
        Ok(())
    }

    /// Stops watching a predicate. Returns whether it was watched.
    pub(super) fn remove(&mut self, predicate: &str) -> bool {
        self.running.remove(predicate).map(|task| task.abort()).is_some()
    }
}

impl Drop for Watches {
    fn drop(&mut self) {
        self.running.values().for_each(JoinHandle::abort);
    }
}
