//! The shop's clients: typed calls with idempotency keys, and the record of what the clients were told.

use super::replicas::{MAX_REPLICAS, Replicas};
use super::shop::{Card, SHOP, USUAL_ITEM};
use super::violation::{Checked, Rule, eventually};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard};
use std::time::{Duration, Instant};
use synod_sim::rng::Rng;

/// The time between two requests of the load.
const PACE: Duration = Duration::from_millis(150);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Request {
    Order { item: u64, card: Card },
    Register,
    Tip,
}

/// Whether a request's effect must be there.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Effect {
    Owed,
    /// The request has no acknowledgement, or ran during the backup that was restored.
    Possible,
    /// The request came after the backup that was restored.
    Undone,
    Forgotten,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Sent {
    pub(super) request: Request,
    pub(super) effect: Effect,
    pub(super) begun: Instant,
    pub(super) acknowledged: Option<Instant>,
}

pub(super) struct Clients<'a> {
    replicas: &'a Replicas,
    token: Mutex<String>,
    serial: AtomicU64,
    /// By the number of the order or the customer.
    sent: Mutex<BTreeMap<u64, Sent>>,
    /// The load holds this lock during each request.
    turn: Mutex<()>,
}

impl<'a> Clients<'a> {
    pub(super) fn new(replicas: &'a Replicas) -> Self {
        let (token, serial, sent, turn) = Default::default();
        Self { replicas, token, serial, sent, turn }
    }

    pub(super) fn use_token(&self, token: &str) {
        token.clone_into(&mut self.token.lock().unwrap());
    }

    /// Returns the header with the token.
    pub(super) fn authorization(&self) -> String {
        format!("Authorization: Bearer {}\r\n", self.token.lock().unwrap())
    }

    pub(super) fn sent(&self) -> MutexGuard<'_, BTreeMap<u64, Sent>> {
        self.sent.lock().unwrap()
    }

    /// Lets the load finish its request, and holds it back until the guard is dropped.
    pub(super) fn pause(&self) -> MutexGuard<'_, ()> {
        self.turn.lock().unwrap()
    }

    /// Calls an export on one replica. Returns the status and the body.
    pub(super) fn call(&self, n: usize, export: &str, inputs: &Value) -> (u16, String) {
        self.call_agent(n, SHOP, export, inputs)
    }

    /// The same for any agent.
    pub(super) fn call_agent(
        &self,
        n: usize,
        agent: &str,
        export: &str,
        inputs: &Value,
    ) -> (u16, String) {
        let mut headers = self.authorization();
        if let Some(id) = inputs["id"].as_u64() {
            headers += &format!("Idempotency-Key: {export}-{id}\r\n");
        }
        self.replicas.web(
            n,
            &format!("POST /v1/rpc/{agent}/{export}"),
            &headers,
            &inputs.to_string(),
        )
    }

    /// Returns a number that is unique in the round.
    pub(super) fn next_serial(&self) -> u64 {
        self.serial.fetch_add(1, Ordering::Relaxed)
    }

    /// Records a new request, which is not sent yet. Returns its number.
    pub(super) fn prepare(&self, request: Request) -> u64 {
        let card = if let Request::Order { card, .. } = request { card } else { Card::Good };
        let id = card.order(self.next_serial());
        let sent =
            Sent { request, effect: Effect::Possible, begun: Instant::now(), acknowledged: None };
        self.sent().insert(id, sent);
        id
    }

    /// Sends a request to one replica, for the first time or again. Fails unless the replica acknowledges it.
    pub(super) fn send(&self, n: usize, id: u64) -> Checked {
        let request = self.sent()[&id].request;
        let (status, body) = match request {
            Request::Order { item, card } => self.call(
                n,
                "order",
                &json!({"id": id, "item": item, "seconds": card.seconds_to_pay()}),
            ),
            Request::Tip => self.call(n, "tip", &json!({ "id": id })),
            Request::Register => self.call(n, "register", &json!({ "id": id })),
        };
        let is_acknowledged = is_committed(status, &body);
        Rule::ReadyServes.demand(is_acknowledged, || {
            format!("r{n} answers request {id} with {status} {body}")
        })?;
        let mut all = self.sent();
        if let Some(sent) = all.get_mut(&id).filter(|it| it.acknowledged.is_none()) {
            (sent.effect, sent.acknowledged) = (Effect::Owed, Some(Instant::now()));
        }
        Ok(())
    }

    /// Sends a new request until some replica acknowledges it, ready or not. Returns the request's number.
    pub(super) fn submit(&self, request: Request, rng: &mut Rng) -> Checked<u64> {
        let id = self.prepare(request);
        // One number, however many attempts it takes: the seed must decide the later choices.
        let mut replicas = (0..MAX_REPLICAS).cycle().skip(rng.below(MAX_REPLICAS as u64) as usize);
        eventually(|| {
            let started = self.replicas.started();
            let n = replicas.by_ref().take(MAX_REPLICAS).find(|n| started.contains(n));
            self.send(n.unwrap_or_default(), id)
        })?;
        Ok(id)
    }

    /// Sends requests until `is_over` is set.
    pub(super) fn keep_busy(&self, mut rng: Rng, is_over: &AtomicBool) -> Checked {
        while !is_over.load(Ordering::Relaxed) {
            let turn = self.pause();
            let card = Card::ALL[rng.below(Card::ALL.len() as u64) as usize];
            let request = match rng.below(8) {
                0 => Request::Register,
                1..=3 => Request::Tip,
                _ => Request::Order { item: USUAL_ITEM, card },
            };
            let id = self.submit(request, &mut rng)?;
            if rng.one_in(4) {
                // As a client does that has missed the answer. The oracle sees whether the effect is repeated.
                drop(self.send(rng.below(MAX_REPLICAS as u64) as usize, id));
            }
            drop(turn);
            std::thread::sleep(PACE);
        }
        Ok(())
    }
}

/// Whether an answer says that a call is committed. After a `forget`, a repeated call gets `exists` instead of its first answer.
pub(super) fn is_committed(status: u16, body: &str) -> bool {
    status == 200 || status == 409 && body.contains("\"exists\"")
}
