//! `synod log-level`.

use clap::Args;
use serde_json::{Value, json};
use synod_cli::client::block_on;
use synod_cli::{Failure, Global, Verb, Verdict};

/// The verb `log-level`.
pub static LOG_LEVEL: Verb = Verb {
    path: &["log-level"],
    command: || LogLevel::augment_args(clap::Command::new("log-level")),
    run: |given, global| block_on(Verb::parse::<LogLevel>(given)?.run(global)),
    examples: &[("log-level", &["synod log-level debug", "synod log-level"])],
};

/// Show or change how much the running node logs
///
/// A change holds until the node stops. At the start, SYNOD_LOG and -v set the level.
#[derive(Debug, Args)]
pub(crate) struct LogLevel {
    /// New level: off, error, warn, info, debug or trace
    level: Option<String>,
}

impl LogLevel {
    pub(crate) async fn run(self, global: &Global) -> Result<Verdict, Failure> {
        let client = global.client()?;
        let now: Value = match self.level {
            Some(level) => client.post("/v1/log-level", &json!({ "level": level })).await?,
            None => client.get("/v1/log-level").await?,
        };
        global.answer(&now, now["level"].as_str().unwrap_or_default())
    }
}
