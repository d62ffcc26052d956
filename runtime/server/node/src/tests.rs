//! Errors of a space that does not serve requests, for each reason and each kind of request.

use super::*;
use bytes::Bytes;
use requests::{modules, sessions};
use std::collections::BTreeMap;
use synod_api::{ErrorBody, GoalRequest};
use synod_core::command::Op;
use synod_core::transaction::Draft;
use synod_goals::SolveKind;
use synod_net::NetConfig;
use synod_space::{Restrictions, proposal_error};
use synod_term::Term;
use tokio::sync::mpsc;

const AGENT: &str = "shown";

/// Starts a node with an agent that cannot run. Goals can name it nevertheless.
async fn node(folder: &std::path::Path) -> Node {
    let config = || NodeConfig {
        data: folder.to_path_buf(),
        name: Some("alpha".to_owned()),
        copied: None,
        min_free: 0,
        retention: None,
        busy_poll: synod_space::BUSY_POLL,
        election_timeout: synod_space::ELECTION_TIMEOUT,
        drain: Duration::ZERO,
        goal_memory: None,
        cluster: None,
        awaits_agent: false,
        deployed_options: Default::default(),
        is_for_tests: false,
        accepts_programs: None,
        executable: "/nonexistent/engine".into(),
        net: NetConfig::default(),
        wants_net: false,
        capabilities: &[],
        settings: Default::default(),
        monitor: None,
    };
    Node::start(config()).await.unwrap().shutdown().await;
    let kept = folder.join("agents").join(AGENT);
    std::fs::create_dir_all(&kept).unwrap();
    std::fs::write(kept.join("agent.json"), "no definition").unwrap();
    Node::start(config()).await.unwrap()
}

fn some(why: &str) -> Option<String> {
    Some(why.to_owned())
}

/// Returns the error code of each kind of request, or `-` if it is accepted.
async fn codes(node: &Node) -> Vec<(&'static str, String)> {
    let Jobs { spaces, agents, .. } = &**node;
    let own = spaces.get(None).unwrap();
    let code = |e: Option<ErrorBody>| e.map_or_else(|| "-".to_owned(), |e| e.code.to_string());
    let facts = async |local: bool| {
        let pattern = Term::structure("p", [Term::Var(0)]);
        let (space, limit, min_index) = (None, None, 0);
        let text = "p(X)".to_owned();
        let request =
            synod_api::FactsRequest { pattern: text, space, limit, min_index, local, all: false };
        code(node.facts.first(&own, request, pattern).await.err())
    };
    let solve = async |kind| {
        let goal = GoalRequest {
            goal: "true".to_owned(),
            agent: some(AGENT),
            space: None,
            limit: None,
            min_index: 0,
            seen_index: 0,
            as_of: None,
            read_only: false,
            terms: false,
            once: None,
            step: None,
            bindings: BTreeMap::new(),
            visitor: None,
            act_as: None,
        };
        code(running::solve(spaces, agents, kind, goal).await.err())
    };
    let event = || Bytes::from(Term::atom("e").encode().unwrap());
    let (reply, _replies) = mpsc::unbounded_channel();
    let draft = Draft { version: 0, reads: Vec::new(), ops: vec![Op::Emit { event: event() }] };
    let proposed = sessions::propose(&own, 1, 1, 0, draft, &reply);
    let read_index = match own.read_index().await {
        Some(_) => "-".to_owned(),
        None => "none".to_owned(),
    };
    let (name, text) = ("m".to_owned(), "p.".to_owned());
    let module = synod_api::PublishRequest { name, text, engine: None, space: None, author: None };
    vec![
        ("facts", facts(false).await),
        ("local facts", facts(true).await),
        ("read index", read_index),
        ("query", solve(SolveKind::Query).await),
        ("transact", solve(SolveKind::Transact).await),
        ("broadcast", code(sessions::broadcast(&own, event(), None, None).await.err())),
        ("propose", code(proposed.err().map(|why| proposal_error(&why)))),
        ("session", code(sessions::open(&own, "test").await.err())),
        ("module", code(modules::publish(spaces, agents, module).await.err())),
    ]
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_request_says_why_the_space_does_not_serve() {
    let folder = tempfile::tempdir().unwrap();
    let node = node(folder.path()).await;
    let space = node.spaces.get(None).unwrap();
    let mut wrong = Vec::new();
    let writes = ["broadcast", "propose", "session", "module"];
    let (newest, all) = (["facts", "read index"], ["facts", "local facts", "read index"]);
    let goals = ["query", "transact"];
    let none = Restrictions::default;
    let cases: [(_, _, Vec<&str>); 6] = [
        (none(), "", Vec::new()),
        (Restrictions { removed: Some(3), ..none() }, "removed", [&newest[..], &writes].concat()),
        (
            Restrictions { shortened: some("short"), ..none() },
            "damaged",
            [&newest[..], &writes].concat(),
        ),
        (
            Restrictions { rebuilding: some("wrong"), ..none() },
            "rebuilding",
            [&all[..], &goals, &writes].concat(),
        ),
        (Restrictions { full: some("full"), ..none() }, "full", writes.to_vec()),
        // Last, since it cannot be undone.
        (
            Restrictions { superseded_by: Some(9), ..none() },
            "recovered",
            [&newest[..], &writes].concat(),
        ),
    ];
    for (standing, code, stopped) in cases {
        space.set_restrictions(standing);
        for (request, found) in codes(&node).await {
            let wanted = match request {
                "read index" if stopped.contains(&request) => "none",
                request if stopped.contains(&request) => code,
                // The space serves, but no engine can be started in this test.
                "module" if code.is_empty() => "engine",
                _ => "-",
            };
            if found != wanted {
                wrong.push(format!("{code}: {request} returns {found}, not {wanted}"));
            }
        }
        let read_only = space.info().await.unwrap().read_only;
        // The agent that cannot run is always among the reasons.
        let ready = readiness::ready(&node).await;
        let ready = !ready.why.iter().any(|why| why.starts_with("the space "));
        let refuses_writes = stopped.contains(&"propose");
        if (read_only.is_some(), ready) != (refuses_writes, !refuses_writes) {
            wrong.push(format!("{code}: shown as {read_only:?}, ready {ready}"));
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
    node.shutdown().await;
}
