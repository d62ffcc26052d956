//! What `status` says of agents and their datagrams: handlers that nothing can reach, echoes, and other datagrams that
//! were not sent.

use crate::Agents;
use std::time::Duration;
use synod_goals::effects::datagrams::ECHO;

/// For how long an echo is warned of.
const ECHO_TIME: Duration = Duration::from_secs(3600);

/// Returns the warnings about the datagrams of a node's agents.
pub fn datagram_warnings(agents: &Agents) -> Vec<String> {
    let (context, mut all) = (&agents.context, Vec::new());
    // A rebuild has the multicast groups of its agent once it takes that one's place.
    let is_live = |it: &synod_context::AgentHandle| {
        it.status.is_running() && it.definition.options.rebuild.is_none() && it.hears_datagrams()
    };
    for agent in context.agents().into_iter().filter(is_live) {
        let (name, space) = (&agent.definition.name, &agent.space);
        let has_multicast = !agent.definition.options.multicast.is_empty();
        let has_order =
            context.capabilities.get().and_then(|it| it.may_order(space)).unwrap_or(true);
        let own = agent.conversations.lock();
        if own.has_handler && !has_multicast && !has_order {
            all.push(format!(
                "{name}: nothing can reach its handler of datagram/2: the agent has no --multicast, and no tunnel has \
                 --order for its space: add one of them"
            ));
        }
        if own.last_echo.is_some_and(|at| at.elapsed() < ECHO_TIME) {
            all.push(format!("{name}: {} of its datagrams were not sent: {ECHO}", own.echoes));
        }
    }
    for agent in context.agents() {
        if let Some((count, why)) = agent.conversations.lock().unsent.recent() {
            let name = &agent.definition.name;
            all.push(format!("{name}: {count} of its datagrams were not sent: {why}"));
        }
    }
    all
}
