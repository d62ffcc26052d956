//! An agent's partitions in lists, and those that the space takes for this node's although nothing runs them.

use synod_api::{AgentInfo, PartitionInfo};
use synod_context::agent::status::State;
use synod_context::{AgentHandle, Context};
use synod_core::command::split_name;
use synod_space::Space;

/// Makes what is told of an agent's main engine that of the whole agent.
pub(super) async fn add_to(info: &mut AgentInfo, node: &str, agent: &AgentHandle) {
    let (seats, here) = (agent.seats(node).await.unwrap_or_default(), agent.partitions.here());
    let (index, through) = (agent.space.feed().applied(), agent.partitions.known().through.clone());
    let (mut own, mut free, mut remarks) = (0, 0, Vec::new());
    for (n, seat) in seats.partitions() {
        let run = here.get(&n).map(|it| it.status.run_state());
        let handled =
            through.get(n as usize).copied().unwrap_or(0).max(seat.cursor.index.saturating_sub(1));
        own += usize::from(run.as_ref().is_some_and(|it| it.state == State::Running));
        free += usize::from(seat.holder.is_none());
        let why =
            run.as_ref().filter(|it| it.state != State::Stopped).and_then(|it| it.why.as_ref());
        remarks.extend(why.map(|why| format!("partition {n}: {why}")));
        info.partitions.push(PartitionInfo {
            partition: n,
            holder: seat.holder.clone(),
            cursor: seat.cursor.to_string(),
            lag: index.saturating_sub(handled),
            state: run.as_ref().map(|it| it.state.name().to_owned()),
            pid: run.and_then(|it| it.pid),
        });
    }
    if !agent.status.is_alive() {
        return;
    }
    // They mostly have the same cause.
    remarks.truncate(1);
    remarks.extend(info.why.take().map(|why| format!("main engine: {why}")));
    remarks.push(format!("{own} of {} partitions run here", info.partitions.len()));
    remarks.extend((free > 0).then(|| format!("{free} have no node")));
    remarks.extend(
        agent
            .partitions
            .known()
            .obstacle
            .as_ref()
            // The main engine has said why it waits.
            .filter(|_| info.state != State::Waiting.name())
            .map(|why| format!("this node takes no partitions, because {why}")),
    );
    info.why = Some(remarks.join("; "));
    // That is about the main engine alone.
    info.has_other_program = None;
    if !agent.partitions.paused().is_empty() {
        State::Paused.name().clone_into(&mut info.state);
    } else if own > 0 && info.state == State::Standby.name() {
        State::Running.name().clone_into(&mut info.state);
    }
}

/// Releases the partitions that this node holds and does not run. The leader would not, if the node was back at once.
pub(super) async fn release_orphans(context: &Context, space: &Space) {
    let node = Some(context.node.clone());
    let look = space.read_state(move |state| {
        let own =
            state.agents().iter().filter(|(name, it)| it.holder == node && split_name(name).1 > 0);
        own.map(|(name, it)| (name.clone(), it.epoch)).collect::<Vec<_>>()
    });
    for (name, epoch) in look.await.unwrap_or_default() {
        let (agent, n) = split_name(&name);
        let is_tended = context.agent(agent).filter(|it| it.space.is(space)).is_some_and(|it| {
            it.status.is_starting()
                || it.partitions.here().get(&n).is_some_and(|it| it.status.is_alive())
        });
        if !is_tended && space.leader().leader.is_some() {
            let space = space.clone();
            tokio::spawn(async move { space.proposer().release_agent(name, epoch).await });
        }
    }
}
