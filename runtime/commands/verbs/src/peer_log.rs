//! `synod peer log`.

use clap::Args;
use synod_api::{PeerEvent, PeerLogEntry};
use synod_cli::{Client, Events, Failure, Global, Out, Signals, Verdict, say};

/// Print recent connections, disconnections, failed dials and refusals, and then follow new ones
#[derive(Debug, Args)]
pub(crate) struct Log {
    /// Exit after printing the recent entries
    #[arg(long)]
    no_follow: bool,
}

impl Log {
    pub(crate) async fn run(self, client: &Client, global: &Global) -> Result<Verdict, Failure> {
        let events =
            client.get_events(&format!("/v1/peers/log?follow={}", !self.no_follow)).await?;
        let mut signals = Signals::new()?;
        let mut out = global.out();
        tokio::select! {
            ended = print(&mut out, events) => match ended {
                Ok(_) if !self.no_follow => Err(Failure::error("the connection to the node was \
                    lost; see whether the node still runs: synod status")),
                ended => ended,
            },
            () = signals.next() => Ok(Verdict::Yes),
            () = Out::closed() => Ok(Verdict::Yes),
        }
    }
}

async fn print(out: &mut Out, mut events: Events<PeerEvent>) -> Result<Verdict, Failure> {
    while let Some(event) = events.next().await? {
        if out.is_json() {
            out.json(&event)?;
            continue;
        }
        let (what, PeerLogEntry { time, peer, address, reason }) = match event {
            PeerEvent::Connected(entry) => ("connected", entry),
            PeerEvent::Disconnected(entry) => ("disconnected", entry),
            PeerEvent::DialFailed(entry) => ("dial failed", entry),
            PeerEvent::Refused(entry) => ("refused", entry),
            PeerEvent::Missed { count } => {
                say(format_args!(
                    "synod: {count} entries are missing here: they were read too slowly"
                ));
                continue;
            }
        };
        let who = peer.into_iter().chain(address).collect::<Vec<_>>().join(" at ");
        out.line(format_args!("{time}  {what:<12}  {who}: {reason}"))?;
    }
    Ok(Verdict::Yes)
}
