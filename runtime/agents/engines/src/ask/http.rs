//! HTTP requests that an engine waits for.

use super::calls::calling_rebuild;
use std::sync::Arc;
use std::time::Duration;
use synod_context::Context;
use synod_context::http;
use synod_engine_client::engine::Engine;
use synod_engine_client::goal::frames::read_only_error;
use synod_http::{Failure, Request};
use synod_programs::errors::{error_term, limit_error, system_error};
use synod_space::Space;
use synod_term::Term;
use tokio::time::timeout;

const DEFAULT_TIMEOUT: Duration = Duration::from_secs(30);
/// How long a request waits for a host that has asked for fewer requests.
const MAX_WAIT: Duration = Duration::from_secs(1);

/// Checks that what an engine runs may use the agent's grants. Returns what makes the request.
pub(super) fn request(
    context: &Arc<Context>,
    space: &Space,
    agent: &str,
    engine: &Engine,
    (url, options): (&[u8], &[u8]),
    max_micros: Option<u64>,
) -> Result<impl Future<Output = Result<Term, Term>> + use<>, Term> {
    let decoded = |bytes| Term::decode(bytes).map_err(|e| system_error(e.to_string()));
    let url = decoded(url)?;
    let refused = |why| Failure::not_allowed(why).thrown(&url);
    if let Some(rebuild) = calling_rebuild(context, engine) {
        rebuild.note_refusal("an HTTP server");
        return Err(refused(
            "a rebuild cannot call external systems: use an activity or once_outside/2",
        ));
    }
    if engine.context.only_reads() {
        return Err(read_only_error());
    }
    if !engine.context.rights.cover(space) {
        return Err(refused("a goal from a node outside the space cannot call external systems"));
    }
    let name = agent.split('@').next().unwrap_or(agent);
    // A goal may outlast its agent, and the name may be another's by then.
    let agent = context.agent(name).filter(|agent| agent.space.is(space));
    let agent = agent.ok_or_else(|| refused("the program does not run as an agent"))?;
    let request = Request::read(&url, &decoded(options)?).map_err(error_term)?;
    let (context, request) = (Arc::clone(context), request.awaited(DEFAULT_TIMEOUT));
    Ok(async move {
        let limit = max_micros.map_or(Duration::MAX, Duration::from_micros);
        let sent = async {
            let lane = context.paces.of_host(request.place());
            lane.take_turn_within(MAX_WAIT.min(limit / 4)).await;
            http::send(&context, &agent, &request).await
        };
        let ended = timeout(limit, sent).await;
        let answer = ended.map_err(|_| out_of_time())?.map_err(|failure| failure.thrown(&url))?;
        let both = Term::structure("-", [answer.response, answer.url]);
        both.encode().map(|_| both).map_err(|_| limit_error("term_size"))
    })
}

fn out_of_time() -> Term {
    let why = "the handler or goal has almost reached its time limit: use an activity, or raise \
         --max-time";
    let formal = Term::structure("http_error", [Term::atom("timeout")]);
    Term::structure("error", [formal, Term::structure("synod", [Term::string(why)])])
}
