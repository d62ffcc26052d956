//! Carries out the effects that leave an agent, whether a handler or a goal has caused them.

pub mod datagrams;
pub mod topics;

use datagrams::Outbox;
use futures_util::future::BoxFuture;
use synod_context::{AgentHandle, Context};
use synod_engine_client::log::level_name;
use synod_engines::ask::capability::ask_capability;
use synod_net::Rights;
use synod_prolog::frame::Effect;
use synod_remote::call::locate;

/// Carries out effects of an agent with `rights`. Their run is over by now, so a failure goes to the agent's log.
/// The agent's own effects are for its task.
pub fn perform<'a>(
    context: &'a Context,
    agent: &'a AgentHandle,
    rights: &'a Rights,
    effects: Vec<Effect>,
) -> BoxFuture<'a, ()> {
    Box::pin(async move {
        let (from, log) = (&agent.definition.name, &agent.log);
        let mut datagrams = Outbox::new(context, agent);
        for effect in effects {
            // These may wait for other nodes.
            if matches!(effect, Effect::Send { .. } | Effect::Capability { .. }) {
                datagrams.flush().await;
            }
            match effect {
                Effect::Output { bytes } => log.output(&bytes),
                Effect::Unrecorded { .. } => {}
                Effect::Log { level, text } => log.line(level_name(level), &text),
                Effect::Publish { topic, term } => {
                    if let Err(why) = topics::publish(context, &topic, from, &term) {
                        log.line("error", &format!("nothing was published on {topic}: {why}"));
                    }
                }
                Effect::Send { agent: to, term } => {
                    if let Err(why) = send(context, &to, from, &term, rights).await {
                        log.line("warning", &format!("nothing was sent to {to}: {why}"));
                    }
                }
                Effect::UdpSend { scope, term, cause } => {
                    datagrams.send_term(&scope, &term, cause).await;
                }
                Effect::Datagram { to, bytes, cause } => datagrams.send(to, bytes, cause).await,
                Effect::Capability { goal } => {
                    if let Err(why) = ask_capability(context, from, &agent.space, &goal, None).await
                    {
                        log.line("error", &why);
                    }
                }
                of_agent => {
                    // The engine of a goal refuses these itself.
                    debug_assert!(of_agent.is_of_agent());
                    let text = "a goal's request for a timer, watch or subscription was ignored: only handlers \
                     can set them";
                    log.line("warning", text);
                }
            }
        }
        datagrams.flush().await;
    })
}

/// Sends a term to an agent of this node or another one.
async fn send(
    context: &Context,
    to: &str,
    from: &str,
    term: &[u8],
    rights: &Rights,
) -> Result<(), String> {
    if context.send(to, from, term, rights) {
        return Ok(());
    }
    let (net, locations) =
        locate(&context.peers, to, None, rights).await.ok_or("no such agent is known")?;
    // There is at least one.
    locations
        .first()
        .map_or(Ok(()), |location| context.peers.outbox.send(&net, location, to, from, term))
}
