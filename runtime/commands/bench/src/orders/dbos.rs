//! Runs `workflow.py`: the same service on DBOS and PostgreSQL.

use super::books::{Books, ITEMS, Load, STOCK, price, wanted};
use super::provider::Provider;
use crate::node::Folder;
use crate::postgres::Postgres;
use crate::report::Report;
use crate::rivals::{Process, without};
use serde_json::json;
use std::path::Path;
use std::process::Command;
use std::time::Duration;
use synod_cli::Failure;
use tokio::time::sleep;

const SCRIPT: &str = include_str!("workflow.py");
/// The connections in each of the two pools of a process: that of DBOS and that of the application.
const POOL: usize = 10;
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Has DBOS serve the orders. Returns `None` if it is not installed.
pub(super) async fn serve(
    python: &Path,
    folder: &Folder,
    provider: &Provider,
    load: Load,
    report: &mut Report,
) -> Result<Option<Books>, Failure> {
    // A Python process uses one core.
    let processes = std::thread::available_parallelism().map_or(1, usize::from);
    let imports = "import aiohttp, asyncpg, dbos, uvloop";
    let imported = Command::new(python).args(["-c", imports]).output();
    let postgres = match imported.is_ok_and(|ran| ran.status.success()) {
        true => Postgres::start(folder, processes * (2 * POOL + 2)).await?,
        false => None,
    };
    let Some(postgres) = postgres else {
        without("DBOS", "install postgresql, and pip's dbos aiohttp asyncpg uvloop for --python");
        return Ok(None);
    };
    let job = json!({
        "socket": postgres.folder, "processes": processes, "pool": POOL, "url": provider.url,
        "in_flight": load.in_flight, "deadline": load.deadline,
        "items": Vec::from_iter((0..ITEMS).map(|item| (item, price(item), STOCK))),
        "orders": Vec::from_iter((0..load.orders).map(wanted)),
    });
    let [script, input, output] =
        ["workflow.py", "job.json", "books.json"].map(|name| folder.path().join(name));
    std::fs::write(&script, SCRIPT).map_err(failed)?;
    std::fs::write(&input, job.to_string()).map_err(failed)?;
    let mut command = Command::new(python);
    command.args([&script, &input, &output]).env("SSL_CERT_FILE", &provider.certificate);
    let mut process = Process::rival(command.stdout(std::io::stderr()))?;
    loop {
        match process.0.try_wait().map_err(failed)? {
            Some(status) if status.success() => break,
            Some(status) => return Err(failed(status)),
            None => sleep(POLL_INTERVAL).await,
        }
    }
    let (settings, placed, ended, orders, stock, takings): (String, _, _, _, _, _) =
        serde_json::from_slice(&std::fs::read(output).map_err(failed)?).map_err(failed)?;
    report.setting("DBOS", &format!("{load}; {settings}"))?;
    Ok(Some(Books { placed, ended, orders, stock, takings }))
}

fn failed(error: impl std::fmt::Display) -> Failure {
    Failure::error(format!("DBOS: {error}"))
}
