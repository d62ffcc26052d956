//! Answers what an engine requests in the middle of a run: of the space, its members, and other agents.

mod calls;
pub mod capability;
mod gather;
mod http;
mod ids;
mod imports;
mod keys;
pub(crate) mod outside;

use calls::{Request, begin_call, open_call, open_udp_request, send_answers};
use futures_util::future::BoxFuture;
use std::sync::Arc;
use std::time::Duration;
use synod_context::Context;
use synod_context::callees;
use synod_core::apply::{MemberRole, Outcome};
use synod_engine_client::engine::{Engine, EngineError};
use synod_engine_client::goal::frames::{read_only_error, reply};
use synod_programs::errors::{error_term, existence_error, not_newest, system_error};
use synod_programs::modules::{module_text, write_version};
use synod_prolog::frame::{Ask, FromEngine, GoalKind, ToEngine};
use synod_space::Space;
use synod_store::past::PastError;
use synod_term::{Term, shape};

/// Answers a frame with a request. Frames that have no meaning here are ignored.
pub fn answer<'a>(
    context: &'a Arc<Context>,
    space: &'a Space,
    agent: &'a str,
    engine: &'a mut Engine,
    frame: FromEngine,
) -> BoxFuture<'a, Result<(), EngineError>> {
    Box::pin(async move {
        if matches!(frame, FromEngine::Http { .. } | FromEngine::Ask { ask: Ask::Outside { .. } })
            && let Some(agent) = context.agent(agent.split('@').next().unwrap_or(agent))
        {
            engine.begin_outside_call(&agent.outside_calls)?;
        }
        match frame {
            FromEngine::Pull { since } => engine.answer_pull(since).await,
            FromEngine::Http { url, options, max_micros } => {
                let request =
                    http::request(context, space, agent, engine, (&url, &options), max_micros);
                engine.reply_later(async { reply(async { request?.await }.await) });
                Ok(())
            }
            FromEngine::Ask { ask } => {
                let result = resolve(context, space, agent, engine, ask).await;
                engine.send(&reply(result)).await
            }
            FromEngine::Call { call, agent: callee, goal, chunk, timeout_ms, as_of, secrets } => {
                let request = Request {
                    callee,
                    kind: GoalKind::Call,
                    goal,
                    chunk,
                    timeout_ms,
                    as_of,
                    secrets,
                };
                let opened = open_call(context, engine, agent, request).await;
                begin_call(engine, call, opened).await
            }
            FromEngine::CallAll { calls, wanted, timeout_ms, as_of, secrets } => {
                let calls = calls.into_iter().zip(secrets).collect();
                let results =
                    gather::all(context, engine, agent, calls, &wanted, timeout_ms, as_of).await;
                engine.send(&ToEngine::AllAnswers { results }).await
            }
            FromEngine::UdpRequest { call, scope, term, timeout_ms } => {
                let time = Duration::from_millis(timeout_ms);
                let opened = open_udp_request(context, engine, agent, scope, &term, time).await;
                begin_call(engine, call, opened).await
            }
            FromEngine::Wants { predicates } => {
                engine.set_declared(&predicates);
                Ok(())
            }
            FromEngine::CallMore { call } => {
                if let Some(open) = engine.calls.get_mut(&call) {
                    open.go_on();
                }
                send_answers(engine, call).await
            }
            FromEngine::CallClose { call } => {
                engine.calls.remove(&call);
                Ok(())
            }
            _ => {
                tracing::warn!("an engine of {agent} sent an unexpected frame");
                Ok(())
            }
        }
    })
}

/// Returns whether the answer to a frame can change without a live goal being told.
pub fn is_untracked(frame: &FromEngine) -> bool {
    match frame {
        FromEngine::Ask { ask: Ask::About { what } } => {
            shape::predicate(what) != Some(("instances", 1))
        }
        FromEngine::Ask { ask: Ask::Capability { .. } } => true,
        _ => false,
    }
}

/// Answers a question of `library(synod)` about the node or its space.
async fn about(
    context: &Arc<Context>,
    space: &Space,
    engine: &mut Engine,
    what: &[u8],
) -> Result<Term, Term> {
    let what = Term::decode(what).map_err(|e| system_error(e.to_string()))?;
    let (name, _) = what.predicate().unwrap_or_default();
    match (name, &*what.parts().collect::<Vec<_>>()) {
        ("time", []) => Ok(integer(space.time())),
        ("ids", [Term::Integer(wanted)]) => ids::lease(space, wanted.unsigned_abs()).await,
        ("members", []) => Ok(members_of(space, context)),
        ("addresses", [Term::Atom(host)]) if engine.has_sockets => Ok(addresses_of(host).await),
        ("instances", [Term::Atom(agent)]) => {
            callees::note(context, space, agent, &engine.reports).await;
            Ok(gather::instances(space, context, agent.to_string(), &engine.context.rights).await)
        }
        _ => Err(existence_error("host_call", Term::atom(name))),
    }
}

/// Returns the addresses of a name, as they stand before a port.
async fn addresses_of(host: &str) -> Term {
    let found = tokio::net::lookup_host((host, 0)).await.into_iter().flatten();
    Term::list(found.filter_map(|at| at.to_string().strip_suffix(":0").map(Term::atom)).collect())
}

async fn resolve(
    context: &Arc<Context>,
    space: &Space,
    agent: &str,
    engine: &mut Engine,
    ask: Ask,
) -> Result<Term, Term> {
    match ask {
        Ask::ReadIndex => match space.read_index().await {
            Some(index) => Ok(integer(index)),
            None => Err(not_newest(space)),
        },
        Ask::AsOf { index } => match space.write_state_at(index).await {
            Ok(path) => Ok(Term::string(&*path.to_string_lossy())),
            Err(PastError::Gone { .. } | PastError::Ahead { .. }) => {
                Err(existence_error("index", integer(index)))
            }
            Err(e) => Err(system_error(e.to_string())),
        },
        Ask::Fate { id } => fate(space, &id).await.ok_or_else(|| {
            error_term(Term::structure("system_error", [Term::atom("node_stopping")]))
        }),
        Ask::SubjectKeys { ids } => keys::to_open(space, ids).await,
        Ask::PrivateKeys { subjects, answer } => {
            keys::to_seal(context, space, subjects, answer.as_deref().map(|key| (agent, key))).await
        }
        Ask::TieOutside { key, sealed_by, subjects, is_only_if_untied } => {
            let ties = outside::missing_ties(
                space,
                (agent, &key),
                &sealed_by,
                &subjects,
                is_only_if_untied,
            );
            outside::add_facts(context, space, &ties.await?, None).await
        }
        Ask::Module { name } => {
            let (text, known) = module_text(space, &name, engine.begins_at).await?;
            engine.add_module(name.clone(), known, &text);
            module_file(engine.modules_folder.clone(), &name, text).await
        }
        Ask::Exports { agent: of } => Ok(gather::exports(context, engine, agent, of).await),
        Ask::Imports { agent: of } => imports::all_of(context, engine, agent, of).await,
        Ask::About { what } => about(context, space, engine, &what).await,
        Ask::Outside { key, is_private } => {
            let known = outside::known(context, space, agent, &key).await;
            if known.is_err() {
                outside::note_unanswered(context, agent);
            }
            match (known, &engine.reports.rebuild) {
                // Without an answer from before, the other system would be called next.
                (Ok(Term::Atom(_)), Some(rebuild)) => Err(rebuild.refuse(agent)),
                (Ok(Term::Atom(_)), None) if engine.context.only_reads() => Err(read_only_error()),
                (Ok(Term::Atom(_)), None) => {
                    outside::begin(context, space, agent, (&key, is_private), engine).await
                }
                (known, _) => known,
            }
        }
        Ask::OtherOutside => {
            outside::note_unanswered(context, agent);
            Ok(Term::atom("true"))
        }
        Ask::DoneOutside { key, goal } => {
            outside::keep(context, space, agent, &key, &goal, engine.outside.pop()).await
        }
        Ask::FailedOutside => {
            engine.outside.pop();
            Ok(Term::atom("true"))
        }
        Ask::Capability { goal, file } => {
            capability::solve(context, agent, space, &goal, file).await
        }
    }
}

/// Writes a module's text to a file that the engine may read, and returns the path.
async fn module_file(folder: std::path::PathBuf, name: &str, text: String) -> Result<Term, Term> {
    let module = name.to_owned();
    let written = tokio::task::spawn_blocking(move || write_version(&folder, &module, &text)).await;
    match written.unwrap_or_else(|e| Err(std::io::Error::other(e))) {
        Ok(path) => Ok(Term::string(&*path.to_string_lossy())),
        Err(e) if e.kind() == std::io::ErrorKind::InvalidInput => {
            Err(existence_error("module", Term::atom(name)))
        }
        Err(e) => Err(system_error(format!("the module {name} cannot be written: {e}"))),
    }
}

/// Returns `committed(Index)`, `refused`, or `unknown` for what was not applied or is no longer kept.
async fn fate(space: &Space, id: &str) -> Option<Term> {
    let unknown = || Term::atom("unknown");
    let parsed = id
        .split_once('-')
        .and_then(|(session, seq)| Some((session.parse::<u64>().ok()?, seq.parse::<u64>().ok()?)));
    let Some((session, seq)) = parsed else { return Some(unknown()) };
    let outcome = space.read_state(move |state| state.outcome(session, seq).cloned()).await?;
    Some(match outcome {
        Some(Outcome::Committed(index)) => Term::structure("committed", [integer(index)]),
        Some(Outcome::Refused(..)) => Term::atom("refused"),
        None => unknown(),
    })
}

fn integer(n: u64) -> Term {
    Term::Integer(i64::try_from(n).unwrap_or(i64::MAX))
}

/// Returns the members of a space, by its log, and its observers, by the directory.
fn members_of(space: &Space, context: &Context) -> Term {
    let member = |node: &str, role| Term::structure("member", [Term::atom(node), Term::atom(role)]);
    let membership = space.membership();
    let mut all: Vec<Term> = membership
        .members()
        .values()
        .filter_map(|known| match known.part {
            MemberRole::Voter => Some(member(&known.node, "voter")),
            MemberRole::Learner => Some(member(&known.node, "learner")),
            // It has no role yet.
            MemberRole::Admitted => None,
        })
        .collect();
    if all.is_empty() {
        // The space is this node's alone.
        all.push(member(&context.node, "voter"));
    }
    let mut observers =
        context.net().map(|net| synod_net::observers_of(&net, space)).unwrap_or_default();
    observers.sort_by(|a, b| a.node.cmp(&b.node));
    all.extend(observers.iter().map(|it| member(&it.node, "observer")));
    Term::list(all)
}
