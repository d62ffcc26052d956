//! Restate as a rival: its server from npm, and a service in Node.js.

use crate::machine::memory;
use crate::node::Folder;
use crate::report::Report;
use crate::rivals::{Process, free_ports, without};
use serde_json::{Value, json};
use std::fmt::Display;
use std::fs::File;
use std::process::{Command, Stdio};
use std::time::Duration;
use synod_cli::{Client, Failure};
use tokio::time::{sleep, timeout};

/// Prints the server's path and the version of Node.js. npm's own starter would leave the server running when it is killed.
const FIND_SERVER: &str = "require('@restatedev/restate-sdk');
    require.resolve(`@restatedev/restate-server-linux-${process.arch}/bin/restate-server`) + '\\n' + process.version";
/// How long the server may take until it serves, and the pause between attempts.
const READY_TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The part of the machine's memory that RocksDB gets. Restate's manual advises 20 to 50 %.
const MEMORY_PERCENT: u64 = 25;

/// The server and the endpoint of the service, killed when dropped.
pub(super) struct Restate {
    processes: [Process; 2],
    pub(super) client: Client,
}

impl Restate {
    /// Starts Restate on loopback, and reports its settings. Says so and returns `None` if it is not installed. `service` is
    /// a script that prints its port, and `probe` the path of a handler without effects.
    pub(super) async fn start(
        folder: &Folder,
        service: &str,
        probe: &str,
        report: &mut Report,
    ) -> Result<Option<Self>, Failure> {
        let found = Command::new("node").args(["-p", FIND_SERVER]).output();
        let found = found.map(|it| String::from_utf8_lossy(&it.stdout).into_owned());
        let Some((binary, node)) = found.as_deref().unwrap_or_default().trim().split_once('\n')
        else {
            let install = "install Node.js and npm's @restatedev/restate-server and \
                           @restatedev/restate-sdk, and set NODE_PATH=$(npm root -g)";
            without("Restate", install);
            return Ok(None);
        };
        let [script, settings, log] =
            ["service.mjs", "restate.toml", "restate.log"].map(|name| folder.path().join(name));
        std::fs::write(&script, service).map_err(failed)?;
        let mut endpoint = Process::rival(Command::new("node").arg(script).stdout(Stdio::piped()))?;
        let port = endpoint.first_line().map_err(failed)?;
        let port: u16 = port.trim().parse().map_err(|_| failed("the service did not start"))?;

        let ports = free_ports(3).map_err(failed)?;
        let (tuning, fabric, admin, ingress) = (tuning(), ports[0], ports[1], ports[2]);
        let text = format!(
            "{tuning}\ndisable-telemetry = true\nlog-filter = 'error'\nlisten-mode = 'tcp'\n\
             bind-ip = '127.0.0.1'\nadvertised-host = '127.0.0.1'\nbind-port = {fabric}\n\
             admin.bind-port = {admin}\ningress.bind-port = {ingress}\n"
        );
        std::fs::write(&settings, text).map_err(failed)?;
        let mut command = Command::new(binary);
        // A variable RESTATE_… would override the settings that are reported.
        command.env_clear().env("DO_NOT_TRACK", "true").arg("--config-file").arg(settings);
        command.arg("--base-dir").arg(folder.path().join("restate"));
        let server = Process::rival(
            command.stdout(Stdio::null()).stderr(File::create(&log).map_err(failed)?),
        )?;

        // It asks for no token.
        let client = |port| Client::remote(&format!("http://127.0.0.1:{port}"), Some("none"), None);
        let (admin, client) = (client(admin)?, client(ingress)?);
        let deployment = json!({ "uri": format!("http://127.0.0.1:{port}") });
        if !(is_served(&admin, "/deployments", &deployment).await
            && is_served(&client, probe, &json!({})).await)
        {
            let log = std::fs::read_to_string(&log).unwrap_or_default();
            return Err(failed(format!("it does not serve\n{}", log.trim())));
        }
        let about: Value = admin.get("/version").await?;
        let (version, tuning) =
            (about["version"].as_str().unwrap_or("?"), tuning.replace('\n', ", "));
        report.setting("rival", &format!("Restate {version} with Node.js {node}: {tuning}"))?;
        Ok(Some(Self { processes: [server, endpoint], client }))
    }

    pub(super) fn pids(&self) -> Vec<u32> {
        self.processes.iter().map(|it| it.0.id()).collect()
    }
}

/// Returns the settings that differ from the defaults for the sake of speed. Each write still waits for the disk.
fn tuning() -> String {
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let mebibytes = (memory() >> 20) * MEMORY_PERCENT / 100;
    format!(
        "default-num-partitions = {cores}\ndefault-journal-retention = '0s'\n\
         rocksdb-total-memory-size = '{mebibytes} MiB'"
    )
}

/// Repeats a request until it succeeds. Returns false if that takes too long.
async fn is_served(client: &Client, path: &str, body: &Value) -> bool {
    let repeated = async {
        while client.post::<Value>(path, body).await.is_err() {
            sleep(POLL_INTERVAL).await;
        }
    };
    timeout(READY_TIMEOUT, repeated).await.is_ok()
}

fn failed(why: impl Display) -> Failure {
    Failure::error(format!("Restate: {why}"))
}
