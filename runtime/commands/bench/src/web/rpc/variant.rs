//! `synod bench rpc --recording` and `--typed`: the same calls on a node whose program has a feature, and on one whose program
//! lacks it.

use super::{CALLS, Call, PROGRAM, Rpc, Service, WARM_UP};
use crate::node::Folder;
use crate::report::Report;
use crate::web::node::WebNode;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;
use synod_cli::Failure;

/// How often the two nodes take turns, so that a change of the machine's speed reaches both.
const TURNS: u32 = 6;

impl Rpc {
    /// Returns the name and the program of the variant that is asked for.
    pub(super) fn variant(&self) -> Option<(&'static str, String)> {
        let typed = || {
            PROGRAM
                .replace("wallet/2", "wallet(id:integer, cents:integer) + unique(id)")
                .replace("receipt/2", "receipt(id:integer, note:atom) + unique(id)")
        };
        let recorded = || format!("{PROGRAM}:- agent(record(all)).\n");
        self.typed.then(|| ("typed", typed())).or(self.recording.then(|| ("recorded", recorded())))
    }

    pub(super) async fn compare_with(
        &self,
        (name, variant): (&str, String),
        folder: &Folder,
        report: &mut Report,
    ) -> Result<(), Failure> {
        let time = Duration::from_millis(self.time);
        for (n, engine) in self.subject.engines().into_iter().enumerate() {
            let mut nodes = Vec::new();
            for (number, program) in (2 * n..).zip([PROGRAM, &variant]) {
                let web =
                    WebNode::start_of(&self.subject, engine, folder, number, program, &[]).await?;
                let balances: Arc<[_]> =
                    (0..self.wallets.max(1)).map(|_| AtomicU64::new(0)).collect();
                nodes.push((Service::of(&web)?, balances, web));
            }
            for (call, export, what) in CALLS.into_iter().filter(|it| it.0 != Call::Balance) {
                for (service, balances, _) in &nodes {
                    self.load(service, call, export, balances, time.mul_f64(WARM_UP)).await?;
                }
                let mut rates = [0.0; 2];
                for _ in 0..TURNS {
                    for ((service, balances, _), rate) in nodes.iter().zip(&mut rates) {
                        let load = self.load(service, call, export, balances, time / TURNS).await?;
                        *rate += load.rate / f64::from(TURNS);
                    }
                }
                let ([plain, varied], what) = (rates, format!("{what}, {}", engine.name()));
                report.figure(&what, plain, "calls/s")?;
                report.figure(&format!("  {name}, {what}"), varied, "calls/s")?;
                report.figure(&format!("  {name} / plain, {what}"), varied / plain, "times")?;
            }
            for (.., web) in nodes {
                web.node.stop().await?;
            }
        }
        Ok(())
    }
}
