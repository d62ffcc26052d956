//! The HTTP requests of agents, with the hosts and secrets that the node's owner has granted them.

use crate::{AgentHandle, Context};
use std::path::Path;
use synod_api::{AgentOptions, Code, ErrorBody, error};
use synod_http::{Answer, Client, Failure, Grants, Request};
use synod_programs::definition::Definition;
use synod_term::Term;
use synod_udp_shim::network::raise_open_files;
use tokio::task::spawn_blocking;
use tokio::time::Instant;

/// Requests of all agents that are under way at once, at most.
const MAX_REQUESTS: u64 = 16_384;

/// Sends a request with the grants of an agent, and tells the pace of its host how it was answered. Dropping the future cancels it.
pub async fn send(
    context: &Context,
    agent: &AgentHandle,
    request: &Request,
) -> Result<Answer, Failure> {
    let options = context.options_of(agent);
    if options.rebuild.is_some() {
        return Err(Failure::not_allowed("a rebuild cannot call external systems"));
    }
    let client = context.http.get_or_try_init(client).await;
    let client = client
        .map_err(|why| Failure::permanent(Term::structure("system_error", [Term::string(why)])))?;
    let any_host = options.allow_net || !options.sandbox;
    let grants = Grants { any_host, hosts: &options.allow_http, secrets: &options.secrets };
    let (lane, began) = (context.paces.of_host(request.place()), Instant::now());
    client
        .send(request, grants)
        .await
        .inspect(|answer| lane.answered(request, began, answer.throttling()))
}

async fn client() -> Result<Client, String> {
    // Idle connections take files, too, and the logs of spaces must never lack one.
    let most = raise_open_files().map_or(MAX_REQUESTS, |files| (files / 4).clamp(1, MAX_REQUESTS));
    spawn_blocking(move || Client::new(most as usize)).await.map_err(|e| e.to_string())?
}

/// Checks the hosts and secrets of an agent that is to start. Returns warnings.
pub fn check_grants(definition: &Definition) -> Result<Vec<String>, ErrorBody> {
    let (options, wrong) = (&definition.options, |why| error(Code::BadRequest, why));
    options.allow_http.iter().try_for_each(|host| synod_http::check_host(host)).map_err(wrong)?;
    let mut warnings = Vec::new();
    for (name, file) in &options.secrets {
        if Path::new(file).is_relative() {
            return Err(wrong(format!("the secret {name} needs the absolute path of a file")));
        }
        synod_http::check_secret(name, file).map_err(wrong)?;
        let real = Path::new(file).canonicalize().unwrap_or_default();
        let granted = options.allow_read.iter().chain(&options.allow_write).map(Path::new);
        let mut folders = granted.chain(definition.program.parent()).flat_map(Path::canonicalize);
        if let Some(folder) = folders.find(|folder| real.starts_with(folder)) {
            warnings.push(format!(
                "the program and its goals can read the file of the secret {name}: move it out of {}",
                folder.display()
            ));
        }
    }
    Ok(warnings)
}

/// Checks what a node grants from its start on. Returns warnings: a secret may be mounted later, and its agents wait for it.
pub fn check_node_grants(options: &AgentOptions) -> Result<Vec<String>, String> {
    options.allow_http.iter().try_for_each(|host| synod_http::check_host(host))?;
    let (name, space, program) = Default::default();
    let definition = Definition { name, space, program, options: options.clone() };
    Ok(check_grants(&definition).unwrap_or_else(|why| vec![why.message]))
}
