//! Services that transfer money, and how each is asked.

use hyper::Method;
use serde_json::{Value, json};
use synod_cli::client::Connection;
use synod_cli::{Client, Failure};

const AMOUNT: u64 = 1;
const ROUTE: &str = "/v1/rpc/bench/transfer";

/// A service that keeps accounts.
#[derive(Clone, Debug)]
pub(super) struct Bank {
    pub(super) client: Client,
    pub(super) kind: Kind,
}

/// How a service is asked.
#[derive(Clone, Copy, Debug)]
pub(super) enum Kind {
    /// By goals for an agent, as the clients for Python and JavaScript send them: with numbers, so that each happens once.
    Agent,
    /// By the route of the typed export.
    Rpc,
    /// The same with an `Idempotency-Key`, so that each happens once.
    Keyed,
    /// By requests to a server before a database, which has this path for transfers.
    Server(&'static str),
}

/// One client of a service.
pub(super) struct Teller<'a> {
    bank: &'a Bank,
    connection: Connection,
    /// Its session, and how many transfers it has made there.
    session: Option<(u64, u64)>,
}

impl Bank {
    pub(super) async fn teller(&self) -> Result<Teller<'_>, Failure> {
        let session = match self.kind {
            Kind::Agent => {
                let opened: Value =
                    self.client.post("/v1/session", &json!({ "label": "bench" })).await?;
                opened["session"].as_u64().map(|session| (session, 0))
            }
            _ => None,
        };
        Ok(Teller { bank: self, connection: self.client.connect().await?, session })
    }
}

impl Teller<'_> {
    /// Makes a transfer.
    pub(super) async fn transfer(&mut self, (from, to): (u64, u64)) -> Result<(), Failure> {
        let typed = || json!({ "from": from, "to": to, "amount": AMOUNT });
        let (path, body) = match self.bank.kind {
            Kind::Agent => {
                let mut body = json!({ "goal": format!("transfer({from}, {to}, {AMOUNT})") });
                if let Some((session, made)) = &mut self.session {
                    body["once"] = json!({ "session": session, "seq": *made + 1, "acked": made });
                    *made += 1;
                }
                ("/v1/transact", body)
            }
            Kind::Rpc => (ROUTE, typed()),
            Kind::Keyed => {
                self.connection.set_key(format!("{:032x}", fastrand::u128(..)));
                (ROUTE, typed())
            }
            Kind::Server(path) => (path, typed()),
        };
        let body = body.to_string().into();
        let answer: Value = self.connection.call(Method::POST, path, body).await?;
        match answer["done"] == true || answer["answers"][0].is_object() {
            true => Ok(()),
            false => Err(Failure::error(format!("a transfer was refused: {answer}"))),
        }
    }
}

impl Bank {
    /// Returns the sum of all balances.
    pub(super) async fn total(&self) -> Result<Option<u64>, Failure> {
        let (path, body, total) = match self.kind {
            Kind::Agent | Kind::Rpc | Kind::Keyed => {
                ("/v1/query", json!({ "goal": "total(Total)" }), "/answers/0/bindings/Total")
            }
            Kind::Server(_) => ("/total", json!({}), "/total"),
        };
        let answer: Value = self.client.post(path, &body).await?;
        Ok(answer.pointer(total).and_then(Value::as_u64))
    }
}
