//! What `status` says of agents and their datagrams: handlers that nothing can reach, echoes, and other datagrams that
//! were not sent.

use crate::Agents;
use std::time::Duration;
use synod_goals::effects::datagrams::ECHO;
use synod_prolog::frame::wants_details;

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
        let unreached = own.forms.iter().filter_map(|form| {
            let why = why_unreached(form, &own.forms, has_multicast, has_order)?;
            Some(format!("{name}: nothing can reach its handler of {form}: {why}"))
        });
        all.extend(unreached);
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

/// A program with the same handler in the forms for both set-ups lacks nothing in either.
fn why_unreached(
    form: &str,
    all: &[String],
    has_multicast: bool,
    has_order: bool,
) -> Option<&'static str> {
    let (name, arity) = form.split_once('/')?;
    let has = |arity| all.contains(&format!("{name}/{arity}"));
    Some(match arity {
        "3" | "4" if wants_details(all) => {
            "the program gets all datagrams as datagram/2, so write this clause in that form"
        }
        _ if !has_multicast && !has_order => {
            "the agent has no --multicast, and no tunnel has --order for its space: add one of them"
        }
        "3" if !has_multicast && !has(4) => {
            "that form needs --multicast: write on(datagram(Message, Details)), which also hears what a tunnel orders"
        }
        "4" if !has_order && !has(3) => {
            "that form needs a tunnel with --order: write on(datagram(Message, Details)), which also hears --multicast"
        }
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_form_is_named_only_in_a_set_up_that_leaves_it_deaf() {
        // Without either, with --multicast, with --order, and with both.
        for (forms, expected) in [
            ("datagram/2", ["datagram/2", "", "", ""]),
            ("udp/3", ["udp/3", "", "udp/3", ""]),
            ("datagram/4", ["datagram/4", "datagram/4", "", ""]),
            ("udp/3 udp/4", ["udp/3 udp/4", "", "", ""]),
            ("udp/3 datagram/4", ["udp/3 datagram/4", "datagram/4", "udp/3", ""]),
            ("datagram/2 udp/4", ["datagram/2 udp/4", "udp/4", "udp/4", "udp/4"]),
        ] {
            let all: Vec<String> = forms.split(' ').map(str::to_owned).collect();
            let named = [0, 1, 2, 3].map(|n| {
                let is_named = |it: &&str| why_unreached(it, &all, n & 1 > 0, n & 2 > 0).is_some();
                forms.split(' ').filter(is_named).collect::<Vec<_>>().join(" ")
            });
            assert_eq!(named, expected, "{forms}");
        }
    }
}
