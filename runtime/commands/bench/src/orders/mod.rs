//! `synod bench orders`: `examples/orders.pl` against an unreliable payment provider, and the same workflow on DBOS.

mod books;
mod dbos;
mod ledger;
mod provider;
mod shop;

use crate::machine::allow_files;
use crate::node::Folder;
use crate::report::Report;
use books::{Books, Load};
use clap::Args;
use ledger::Ledger;
use provider::Provider;
use shop::Shop;
use std::path::PathBuf;
use synod_cli::{EngineArg, Failure, units};

/// How many discrepancies an error lists.
const MAX_SHOWN: usize = 10;

/// Measure the example order service, and compare it with DBOS
///
/// The service calls an unreliable HTTPS provider. The benchmark fails unless stock and money add up exactly.
#[derive(Debug, Args)]
pub(crate) struct Orders {
    /// Number of orders
    #[arg(long, value_name = "N", default_value = "10k", value_parser = units::count)]
    orders: u64,
    /// Number of orders open at once; with --kill, at most a fifth of all orders
    #[arg(long, value_name = "N", default_value = "1k", value_parser = units::count)]
    in_flight: u64,
    /// Time after which an unpaid order is cancelled
    #[arg(long, value_name = "TIME", default_value = "60s", value_parser = units::milliseconds)]
    deadline: u64,
    /// Number of nodes; one runs the agent, and the others are standbys
    #[arg(long, value_name = "N", default_value_t = 1)]
    nodes: usize,
    #[command(flatten)]
    engine: EngineArg,
    /// Kill and restart the leader and then the agent's node during the run; skips DBOS
    #[arg(long)]
    kill: bool,
    /// Number of orders for DBOS; 0 skips DBOS, and only equal numbers give a ratio [default: same as --orders]
    #[arg(long, value_name = "N", value_parser = units::count, conflicts_with = "kill")]
    rival_orders: Option<u64>,
    /// Python interpreter that has DBOS installed
    #[arg(long, value_name = "FILE", default_value = "python3")]
    python: PathBuf,
}

impl Orders {
    pub(crate) async fn run(self, folder: &Folder, report: &mut Report) -> Result<(), Failure> {
        allow_files()?;
        let orders = self.orders.max(1);
        // Orders must be left for the second kill.
        let in_flight = self.in_flight.min(if self.kill { orders / 5 } else { orders }).max(1);
        let load = Load { orders, in_flight, deadline: self.deadline as f64 / 1e3 };
        report.setting("provider", &provider::describe())?;
        let provider = Provider::start(folder)?;
        let engine = self.engine.asked.unwrap_or_default();
        let mut shop = Shop::open(folder, self.nodes, engine, &provider, load).await?;
        report.setting(
            "Synod",
            &format!("{load}; nodes: {}; engine: {}", shop.size(), engine.name()),
        )?;
        let books = shop.serve(self.kill, report).await?;
        shop.replay()?;
        drop(shop);
        let ours = judge("Synod", load, &books, &provider.close()?, report)?;

        let load = Load { orders: self.rival_orders.unwrap_or(orders), ..load };
        if self.kill || load.orders == 0 {
            return Ok(());
        }
        let provider = Provider::start(folder)?;
        if let Some(books) = dbos::serve(&self.python, folder, &provider, load, report).await? {
            let theirs = judge("DBOS", load, &books, &provider.close()?, report)?;
            // The provider's slowest answers weigh more in a short run.
            if load.orders != orders {
                return Ok(());
            }
            report.figure(
                "Synod / DBOS, until the last has ended",
                ours[0] / theirs[0],
                "times",
            )?;
            report.figure("Synod / DBOS, until 99 % have ended", ours[1] / theirs[1], "times")?;
        }
        Ok(())
    }
}

/// Fails unless the books are right. Reports and returns the rates until all orders have ended, and until 99 % have.
fn judge(
    name: &str,
    load: Load,
    books: &Books,
    ledger: &Ledger,
    report: &mut Report,
) -> Result<[f64; 2], Failure> {
    let wrong = books.audit(load, ledger);
    if !wrong.is_empty() {
        let shown = wrong[..wrong.len().min(MAX_SHOWN)].join("; ");
        return Err(Failure::error(format!("{name} has {} discrepancies: {shown}", wrong.len())));
    }
    let rates = [books.rate(1.0), books.rate(0.99)];
    report.figure(&format!("{name}, until the last has ended"), rates[0], "orders/s")?;
    report.figure(&format!("{name}, until 99 % have ended"), rates[1], "orders/s")?;
    let paid = ledger.charged.len() as f64;
    let voided = ledger.voided.keys().filter(|id| !ledger.charged.contains_key(id)).count();
    let found = ledger.voided.len() - voided;
    report.figure("  paid", paid, "orders")?;
    report.figure("    of them found paid at the deadline", found as f64, "orders")?;
    report.figure("  cancelled", load.orders as f64 - paid, "orders")?;
    report.figure("    of them at the deadline", voided as f64, "orders")?;
    let requests = ledger.requests.values().sum::<u64>() as f64;
    report.figure("  requests to the provider", requests / load.orders as f64, "an order")?;
    Ok(rates)
}
