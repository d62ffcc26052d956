//! What retention has to do with agents: which it waits for, and which it overtakes.

use crate::Agents;
use crate::task::has_event_from;
use synod_agent_core::MAX_CURSOR_LAG;
use synod_api::{AgentBehind, REBUILD_SUFFIX};
use synod_context::Context;
use synod_context::agent::status;
use synod_core::apply::State;
use synod_core::command::whole_name;
use synod_core::kb::Position;
use synod_core::retention::Retention;
use synod_programs::alias::prefix;
use synod_programs::annotations::is_annotation;
use synod_space::Space;

/// Has a space keep the commands that the agents of this node have yet to handle: those that run or stand by here, or
/// start with the node.
pub async fn hold_retention(agents: &Agents, space: &Space) {
    if space.retention().in_force() == Retention::Everything {
        return;
    }
    let look = space.read_state(|state| {
        let cursors = state.agents().iter().map(|(name, agent)| (name.clone(), agent.cursor));
        (state.index(), cursors.collect::<Vec<_>>())
    });
    let Some((index, cursors)) = look.await else { return };
    let waiting = cursors.into_iter().filter(|(name, cursor)| {
        // A rebuild also repeats calls, which are no events.
        is_of_this_node(&agents.context, space, whole_name(name))
            && (name.ends_with(REBUILD_SUFFIX) || has_event_from(space, *cursor))
    });
    space.retention().keep_from(waiting.map(|(_, cursor)| cursor.index).fold(index + 1, u64::min));
}

/// `name` is the one in the space, which for an instance of `agent(each)` ends with its node.
fn is_of_this_node(context: &Context, space: &Space, name: &str) -> bool {
    let name = name.strip_suffix(&format!("@{}", context.node)).unwrap_or(name);
    match context.agent(name) {
        Some(agent) if agent.space.id() != space.id() => false,
        Some(agent) if agent.status.is_alive() => true,
        // One that has called halt starts with the node, too.
        Some(agent) if agent.status.state() == status::State::Stopped => false,
        _ => context.is_kept(name),
    }
}

/// Returns the agents of a space that have not handled all of its log: those that run on no node, and those
/// that run and are far behind.
pub async fn agents_behind(space: &Space) -> Vec<AgentBehind> {
    let look = space.read_state(|state| {
        let place = |name| {
            (
                state.cursor_of(name).unwrap_or_default(),
                state.parts_of(name).all(|it| it.holder.is_some()),
            )
        };
        let all = state
            .agents()
            .keys()
            .filter(|name| whole_name(name) == *name && !is_dropped_rebuild(state, name));
        all.map(|name| (name.clone(), place(name))).collect::<Vec<_>>()
    });
    let is_behind = |(agent, (cursor, is_held)): (String, (Position, bool))| {
        let lag = space.feed().applied().saturating_sub(cursor.index);
        // The cursor of a running agent follows commands that are not for it only now and then.
        let is_behind = (!is_held || lag > MAX_CURSOR_LAG) && has_event_from(space, cursor);
        is_behind.then_some(AgentBehind { agent, lag })
    };
    look.await.unwrap_or_default().into_iter().filter_map(is_behind).collect()
}

/// Warns of the agents with facts that run on no node, and whose next command this node no longer has.
pub async fn overtaken_warnings(space: &Space) -> Vec<String> {
    if space.retention().has_changes_from(1) {
        return Vec::new();
    }
    let look = space.read_state(|state| {
        let idle = state.agents().iter().filter(|(name, agent)| {
            agent.holder.is_none()
                && agent.declared.iter().any(|it| !is_annotation(&it.predicate))
                && !name.ends_with(REBUILD_SUFFIX)
        });
        idle.filter_map(|(name, _)| Some((name.clone(), state.cursor_of(name)?.index)))
            .collect::<Vec<_>>()
    });
    let idle = look.await.unwrap_or_default().into_iter();
    let overtaken = idle.filter(|(_, next)| !space.retention().has_changes_from(*next));
    let warning = |(name, next): (String, u64)| {
        format!(
            "{name} is not running, and retention has deleted commands on this node that the \
             agent has not handled, from index {next} on. If the agent is retired, run an empty \
             file under its name once"
        )
    };
    overtaken.map(warning).collect()
}

/// The space keeps the cursor of a rebuild that was given up.
fn is_dropped_rebuild(state: &State, name: &str) -> bool {
    name.strip_suffix(REBUILD_SUFFIX).map(prefix).is_some_and(|prefix| {
        let mut own = state.kb().predicates().filter(|(of, _)| of.name.starts_with(&*prefix));
        own.all(|(_, facts)| facts.is_empty())
    })
}
