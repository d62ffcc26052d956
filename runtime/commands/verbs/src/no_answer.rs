//! What a person is told of a goal that has no answer.

use std::io::IsTerminal;
use synod_api::{Explanation, GoalRequest, RelationInfo, WhyRequest, report};
use synod_cli::{Client, Global, encode, say};

/// At a terminal, shows the deepest goal that has failed. That runs the goal again, so scripts get only what can be told
/// without that. The answer stands whatever becomes of this.
pub(crate) async fn explain(global: &Global, client: &Client, asked: &GoalRequest) {
    if global.out().is_json() {
        return;
    }
    let query = asked.space.as_ref().map(|it| format!("?space={}", encode(it))).unwrap_or_default();
    let relations: Vec<RelationInfo> =
        client.get(&format!("/v1/schema{query}")).await.unwrap_or_default();
    if let Some(mismatch) = report::mismatch(&asked.goal, &relations) {
        return say(format_args!("synod: {mismatch}"));
    }
    if !std::io::stderr().is_terminal() {
        return;
    }
    let GoalRequest { goal, agent, space, min_index, seen_index, as_of, bindings, act_as, .. } =
        asked.clone();
    let request = WhyRequest {
        goal,
        agent,
        space,
        min_index,
        seen_index,
        as_of,
        max_steps: None,
        bindings,
        act_as,
        visitor: None,
    };
    if let Ok(Explanation { report: Some(report), .. }) = client.post("/v1/why", &request).await {
        say(format_args!(
            "synod: {report}\n   = help: `synod why` shows each clause that was tried"
        ));
    }
}
