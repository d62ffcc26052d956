//! Drives the state machine for goals: passes on what happens, and carries out what it decides.

use super::engines::{conditions, memory_of};
use super::runner::Runner;
use crate::metering;
use std::sync::{Arc, Weak};
use std::time::Duration;
use synod_agent_core::goals::{self, Action, GoalId, Input};
use synod_context::Context;
use synod_context::goals::{Client, GoalState};
use synod_engine_client::engine::Engine;
use synod_engine_client::goal::SideEvent;
use synod_engine_client::goal::clock::{instant_of, now};
use synod_net::Rights;
use tokio::sync::{Notify, watch};
use tokio::task::yield_now;
use tokio::time::timeout_at;

/// How often the engines are measured while any works.
const MEASURE_INTERVAL: Duration = Duration::from_millis(45);

/// Puts a goal into the queue. Returns its number.
pub(super) fn submit(context: &Arc<Context>, client: Client, goal: goals::Goal<Rights>) -> GoalId {
    let (agent, given) = (client.agent.side_engines.id, conditions(context, &client.agent));
    let (client, goal) = (Arc::new(client), Box::new(goal));
    let mut state = context.goals.lock();
    state.last_goal += 1;
    let id = state.last_goal;
    state.clients.insert(id, client);
    handle(context, &mut state, Input::Submit(id, agent, goal, given));
    id
}

/// Tells the state machine what has happened.
pub(super) fn report(context: &Arc<Context>, input: Input<Rights>) {
    let mut state = context.goals.lock();
    if let Input::Ended(run, _) = &input {
        state.runs.remove(&run.id);
    }
    handle(context, &mut state, input);
}

fn handle(context: &Arc<Context>, state: &mut GoalState, input: Input<Rights>) {
    state.machine.handle(now(), input);
    carry_out(context, state);
    if !std::mem::replace(&mut state.is_driven, true) {
        tokio::spawn(drive(Arc::downgrade(context), Arc::clone(&context.goals.woken)));
    } else if state.machine.has_waiting() {
        context.goals.woken.notify_one();
    }
}

async fn drive(context: Weak<Context>, woken: Arc<Notify>) {
    let mut measured = now();
    loop {
        // Goals that have arrived with this one join it.
        yield_now().await;
        let Some(context) = context.upgrade() else { return };
        if now().since(measured) >= MEASURE_INTERVAL {
            measured = now();
            measure(&context);
        }
        let wake_at = {
            let mut state = context.goals.lock();
            state.machine.decide(now());
            carry_out(&context, &mut state);
            let wake_at = state.machine.wake_at();
            state.is_driven = wake_at.is_some();
            wake_at
        };
        drop(context);
        let Some(wake_at) = wake_at else { return };
        drop(timeout_at(instant_of(wake_at), woken.notified()).await);
    }
}

/// Tells the state machine how large the engines are, and which of the idle ones are gone or outdated.
fn measure(context: &Context) {
    let mut engines = Vec::new();
    {
        let state = &mut *context.goals.lock();
        for (id, process) in &state.engines {
            let is_outdated = process.owner.upgrade().and_then(|owner| {
                owner.warm().get(id).filter(|it| !it.has_ended()).map(Engine::is_outdated)
            });
            match is_outdated {
                // This is ignored for an engine that works.
                None => state.machine.handle(now(), Input::Gone(process.agent, *id)),
                Some(true) => state.machine.handle(now(), Input::Outdated(process.agent, *id)),
                Some(false) => {}
            }
            engines.push((process.agent, *id, process.pid, is_outdated.is_some()));
        }
    }
    let size = |(agent, id, pid, is_idle): (_, _, u32, bool)| {
        Some(Input::Measured(agent, id, memory_of(pid, !is_idle)?))
    };
    let sizes: Vec<_> = engines.into_iter().filter_map(size).collect();
    let mut state = context.goals.lock();
    sizes.into_iter().for_each(|input| state.machine.handle(now(), input));
}

fn carry_out(context: &Arc<Context>, state: &mut GoalState) {
    while let Some(action) = state.machine.poll() {
        match action {
            Action::Begin(run) => {
                let client = |id| Some((id, Arc::clone(state.clients.get(&id)?)));
                let clients = run.goals().filter_map(client).collect();
                let (interrupt, interruptions) = watch::channel(None);
                state.runs.insert(run.id, interrupt);
                if let Some(runner) = Runner::new(Arc::clone(context), &run, clients, report) {
                    tokio::spawn(runner.drive(run, interruptions));
                }
            }
            Action::Interrupt(run, why) => {
                if let Some(interrupt) = state.runs.get(&run) {
                    interrupt.send_modify(|before| *before = Some(why).max(*before));
                }
            }
            Action::Close(id, why) => {
                if let (Some(client), Some(why)) = (state.clients.remove(&id), why) {
                    tokio::spawn(async move {
                        client
                            .call
                            .iter()
                            .for_each(|call| metering::failed(&client.agent, call, &why));
                        drop(client.events.send(SideEvent::Failed(why)).await);
                    });
                }
            }
            Action::EndEngine(id) => {
                if let Some(owner) = state.engines.remove(&id).and_then(|it| it.owner.upgrade()) {
                    owner.warm().remove(&id);
                }
            }
        }
    }
}
