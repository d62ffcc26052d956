//! Makes requests and attempts wait for their turns, as [`Pace`] decides. All agents of the node share the pace of a host.

use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use synod_agent_core::agenda::Pace;
use synod_http::Request;
use tokio::time::{Instant, sleep};

/// From so many lanes on, those that hold nothing back are removed.
const MIN_PRUNED: usize = 1024;
/// The longest sleep, since a learned rate may rise or be forgotten meanwhile.
const MAX_SLEEP: Duration = Duration::from_secs(1);

/// The lanes of a node, by a host or another name, and by their stated intervals in microseconds.
#[derive(Default)]
pub struct Paces(Mutex<Lanes>);

#[derive(Default)]
struct Lanes {
    all: BTreeMap<(String, u64), Arc<Lane>>,
    /// How many were left when some were last removed.
    kept: usize,
}

/// Requests that share a pace.
pub struct Lane {
    pace: Mutex<Pace>,
    /// Held by the request that is next. The others queue for it in order.
    next: tokio::sync::Mutex<()>,
    origin: Instant,
}

impl Paces {
    /// Returns the lane of all requests to a host, which its refusals slow down.
    pub fn of_host(&self, place: String) -> Arc<Lane> {
        self.lane(place, 0)
    }

    /// Returns the lane of what has this name, and states this interval.
    pub fn lane(&self, name: String, interval: u64) -> Arc<Lane> {
        let mut lanes = self.0.lock();
        if lanes.all.len() >= MIN_PRUNED.max(2 * lanes.kept) {
            lanes
                .all
                .retain(|_, it| Arc::strong_count(it) > 1 || !it.pace.lock().is_idle(it.now()));
            lanes.kept = lanes.all.len();
        }
        let new = || {
            let (pace, next) = (Mutex::new(Pace::new(interval)), tokio::sync::Mutex::default());
            Arc::new(Lane { pace, next, origin: Instant::now() })
        };
        Arc::clone(lanes.all.entry((name, interval)).or_insert_with(new))
    }
}

impl Lane {
    /// Waits for a turn, and then for `also`. Only then does the turn count, so requests never pile up behind `also`.
    pub async fn take_turn<T>(&self, also: impl Future<Output = T>) -> T {
        let _next = self.next.lock().await;
        while let Some(wait) = self.wait() {
            sleep(wait.min(MAX_SLEEP)).await;
        }
        let output = also.await;
        self.pace.lock().start(self.now());
        output
    }

    /// Takes the next turn ahead of the queue, but waits no longer than `limit`: a handler that waits holds up its agent.
    pub async fn take_turn_within(&self, limit: Duration) {
        if let Some(wait) = self.wait() {
            sleep(wait.min(limit)).await;
        }
        self.pace.lock().start(self.now());
    }

    /// Notes the response to a request, with the pause that it asks for if it is a refusal for too many requests.
    pub(crate) fn answered(&self, request: &Request, began: Instant, throttling: Option<Duration>) {
        let began = began.duration_since(self.origin).as_micros() as u64;
        match throttling {
            Some(pause) => {
                self.pace.lock().refused(
                    request.fingerprint(),
                    began,
                    self.now(),
                    pause.as_micros() as u64,
                );
            }
            None => self.pace.lock().accepted(began),
        }
    }

    fn wait(&self) -> Option<Duration> {
        let now = self.now();
        let next = self.pace.lock().next_start(now);
        (next > now).then(|| Duration::from_micros(next - now))
    }

    fn now(&self) -> u64 {
        self.origin.elapsed().as_micros() as u64
    }
}
