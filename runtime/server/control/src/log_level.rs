//! Routes for the level of the node's own log.

use super::handler::Reply;
use axum::Json;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use synod_api::{Code, error};
use synod_capability::Role::{Admin, Read};
use synod_capability::{JsonBody, Routes};
use synod_node::Node;
use synod_node::log_level;
use tracing::level_filters::LevelFilter;

/// How much a node logs.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct LogLevel {
    /// `off`, `error`, `warn`, `info`, `debug` or `trace`.
    level: String,
}

pub(super) fn router() -> Routes<Node> {
    Routes::new().get("/v1/log-level", Read, show).post("/v1/log-level", Admin, set)
}

async fn show() -> Json<LogLevel> {
    Json(LogLevel { level: LevelFilter::current().to_string() })
}

async fn set(JsonBody(LogLevel { level }): JsonBody<LogLevel>) -> Reply<LogLevel> {
    let wrong = |why| error(Code::BadRequest, format!("{level:?} is not a log level; {why}"));
    let level = log_level::parse(&level).map_err(wrong)?;
    // The louder of the two levels decides whether the log tells of the change.
    log_level::set(level.max(LevelFilter::current()));
    tracing::info!("the log level is now {level}");
    log_level::set(level);
    Ok(show().await)
}
