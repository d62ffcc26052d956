//! Tells an engine which runs belong to which traces, and makes figures, log lines and spans of what it has measured.

use crate::log::AgentLog;
use std::sync::Arc;
use synod_api::spans::{self, Kind, Span, SpanId};
use synod_core::kb::Position;
use synod_prolog::frame::{Arrival, Cost, Role, Spent, Start, Timed, Trigger};
use synod_space::Space;

/// Returns what an engine is told of a run below a span.
pub fn arrival(since: u64, parent: Option<SpanId>) -> Arrival {
    let trace = parent.map(|it| it.child().to_string()).unwrap_or_default();
    Arrival { since, trace, parent: parent.map_or(0, |it| it.span) }
}

/// Returns the same for triggers, if the node traces.
pub(super) fn arrivals(space: &Space, triggers: &[Trigger]) -> Vec<Arrival> {
    let parent = |trigger: &Trigger| match trigger.position() {
        Some(at) => synod_space::spans::at(space, Position { index: at.index, n: at.n }),
        None => SpanId::new_trace(),
    };
    let traced = triggers.iter().take_while(|_| spans::are_wanted());
    traced.map(|it| arrival(0, Some(parent(it)))).collect()
}

/// Takes the measurements of one engine.
pub(super) struct Measurements {
    agent: String,
    space: String,
    log: Arc<AgentLog>,
}

impl Measurements {
    pub(super) fn new(start: &Start, space: &Space, log: &Arc<AgentLog>) -> Self {
        let agent = match &start.role {
            Role::Agent { name: agent, .. } | Role::Side { agent, .. } => agent.clone(),
            Role::Check => String::new(),
        };
        Self { agent, space: space.name().to_owned(), log: Arc::clone(log) }
    }

    pub(super) fn take(&self, spent: &Spent) {
        let (agent, slow) = (&self.agent, self.log.insights().add(spent));
        for line in slow {
            tracing::info!("agent {agent}: {line}; see `synod agent insights`");
        }
        for cost in &spent.costs {
            cost.timed.iter().for_each(|run| self.export(spent, cost, run));
        }
    }

    /// A run that is repeated has a span for each of its attempts in the engine, and for each commit.
    fn export(&self, spent: &Spent, cost: &Cost, run: &Timed) {
        let Some(id) = SpanId::read(&run.arrival.trace).filter(|it| it.is_sampled) else { return };
        let phase = |name: &str, time| Span {
            id: id.child(),
            parent: id.span,
            kind: Kind::Internal,
            name: name.to_owned(),
            time,
            attributes: Vec::new(),
            has_failed: false,
        };
        let ran = run.began.saturating_add(run.engine);
        phase("engine", (run.began, ran)).export();
        if spent.commit > 0 {
            let attributes = vec![("synod.conflict", spent.is_repeated.to_string())];
            let began = spent.ended.saturating_sub(spent.commit);
            Span { attributes, ..phase("commit", (began, spent.ended)) }.export();
        }
        if spent.is_repeated {
            return;
        }
        phase("queue", (run.arrival.since, run.began)).export();
        Span {
            id,
            parent: run.arrival.parent,
            kind: if spent.are_handlers { Kind::Consumer } else { Kind::Internal },
            attributes: vec![
                ("synod.space", self.space.clone()),
                ("synod.agent", self.agent.clone()),
            ],
            has_failed: run.has_failed,
            ..phase(
                &cost.name,
                (run.arrival.since, if spent.commit > 0 { spent.ended } else { ran }),
            )
        }
        .export();
    }
}
