//! `synod peer registered`, and its route.

use crate::rules::{self, Refusal};
use crate::server::Server;
use crate::store::Row;
use axum::Json;
use axum::extract::rejection::QueryRejection;
use axum::extract::{Query, State};
use clap::{Args, Command};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use synod_api::{Code, rfc3339};
use synod_capability::Role::Read;
use synod_capability::{ApiError, Routes};
use synod_cli::client::{block_on, encode};
use synod_cli::{CallError, Failure, Global, Table, Verb, Verdict, say};

const DEFAULT_LIMIT: usize = 100;
/// The registrations in one listing, during which peers wait.
const MAX_LIMIT: usize = 10_000;

pub(crate) const REGISTERED: Verb = Verb {
    path: &["peer", "registered"],
    command: || Asked::augment_args(Command::new("registered")),
    run: |given, global| block_on(print(Verb::parse(given)?, global)),
    examples: &[(
        "peer registered",
        &["synod peer registered", "synod peer registered --namespace synod --limit 1000"],
    )],
};

/// List the peers registered with this node (--introducer), newest first
#[derive(Debug, Args, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct Asked {
    /// List only this namespace; Synod nodes use the namespace synod
    #[arg(long, value_name = "NAME")]
    namespace: Option<String>,
    /// Maximum number of peers to list, up to 10000 [default: 100]
    #[arg(long, value_name = "N")]
    limit: Option<usize>,
}

#[derive(Debug, Serialize, Deserialize, JsonSchema)]
struct Listing {
    /// How many there are, listed or not.
    count: i64,
    registrations: Vec<Listed>,
}

#[derive(Debug, Serialize, Deserialize, JsonSchema)]
struct Listed {
    peer: String,
    namespace: String,
    /// The network that it came from.
    network: String,
    expires: String,
    addresses: Vec<String>,
}

pub(crate) fn router(server: Option<Arc<Server>>) -> Routes {
    Routes::new().get("/v1/peers/registered", Read, list).with_state(server)
}

async fn list(
    State(server): State<Option<Arc<Server>>>,
    asked: Result<Query<Asked>, QueryRejection>,
) -> Result<Json<Listing>, ApiError> {
    let Query(Asked { namespace, limit }) = asked?;
    let limit = limit.unwrap_or(DEFAULT_LIMIT);
    if limit > MAX_LIMIT {
        return Err(ApiError::new(
            Code::BadRequest,
            format!("give a limit of at most {MAX_LIMIT}"),
        ));
    }
    let why = "this node is not an introducer: start it with `synod up --introducer`";
    let server = server.ok_or_else(|| ApiError::new(Code::NotFound, why))?;
    let (rows, count) = server.registry.list(namespace, limit).await.map_err(|refusal| {
        ApiError::new(
            if refusal == Refusal::Busy { Code::Busy } else { Code::Disk },
            refusal.to_string(),
        )
    })?;
    // Reading a record checks its signature, which takes a second for a long list.
    let read = tokio::task::spawn_blocking(|| rows.into_iter().filter_map(listed).collect());
    let registrations = read.await.map_err(|e| ApiError::new(Code::Internal, e.to_string()))?;
    Ok(Json(Listing { count, registrations }))
}

fn listed(Row { namespace, network, expires, record, .. }: Row) -> Option<Listed> {
    let record = rules::record(&record)?;
    Some(Listed {
        peer: record.peer.to_string(),
        namespace,
        network,
        expires: rfc3339::format(expires.unsigned_abs().saturating_mul(1_000_000)),
        addresses: record.addresses.iter().map(ToString::to_string).collect(),
    })
}

async fn print(Asked { namespace, limit }: Asked, global: &Global) -> Result<Verdict, Failure> {
    let namespace = namespace.map(|it| format!("&namespace={}", encode(&it))).unwrap_or_default();
    let path = format!("/v1/peers/registered?limit={}{namespace}", limit.unwrap_or(DEFAULT_LIMIT));
    let Listing { count, registrations } =
        global.client()?.get(&path).await.map_err(CallError::or_no)?;
    let (mut out, listed) = (global.out(), registrations.len());
    if out.is_json() {
        registrations.iter().try_for_each(|it| out.json(it))?;
    } else {
        let mut table = Table::new(["PEER", "NAMESPACE", "FROM", "EXPIRES", "ADDRESSES"]);
        for it in registrations {
            let expires = it.expires.replace(".000000", "");
            table.row([it.peer, it.namespace, it.network, expires, it.addresses.join(" ")]);
        }
        table.print(&mut out)?;
    }
    if usize::try_from(count).is_ok_and(|count| count > listed) {
        say(format_args!("synod: these are the newest {listed} of {count}; --limit lists more"));
    }
    Ok(Verdict::Yes)
}
