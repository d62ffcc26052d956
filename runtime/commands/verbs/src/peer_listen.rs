//! `synod peer listen|servers|own`: where this node is reached.

use clap::Args;
use serde_json::Value;
use synod_api::{AddressRequest, ListenerInfo, ListenerOrigin, OwnAddress};
use synod_cli::{Client, Failure, Global, Table, Verdict, say};

/// Listen on an additional address, now and at every start, and print the resulting addresses
#[derive(Debug, Args)]
pub(crate) struct Listen {
    /// Address such as 0.0.0.0:4001, `ws://0.0.0.0:4002` or /ip4/0.0.0.0/tcp/4001
    ///
    /// Port 0 picks a free port and keeps it. The word ws, wss, tcp or quic alone does the same on all interfaces.
    address: String,
    /// Remove the listener that was added at this address
    #[arg(long)]
    stop: bool,
}

impl Listen {
    pub(crate) async fn run(self, client: &Client, global: &Global) -> Result<Verdict, Failure> {
        let request = AddressRequest { address: self.address };
        let mut out = global.out();
        if self.stop {
            match client.post::<Value>("/v1/peers/listen/stop", &request).await {
                Ok(reply) if out.is_json() => out.json(&reply)?,
                Ok(_) => {}
                Err(error) => return Err(error.or_no()),
            }
            return Ok(Verdict::Yes);
        }
        let listener: ListenerInfo = client.post("/v1/peers/listen", &request).await?;
        match out.is_json() {
            true => out.json(&listener)?,
            false => listener.addresses.iter().try_for_each(|address| out.line(address))?,
        }
        Ok(Verdict::Yes)
    }
}

pub(crate) async fn servers(client: &Client, global: &Global) -> Result<Verdict, Failure> {
    let listeners: Vec<ListenerInfo> = client.get("/v1/peers/servers").await?;
    let mut out = global.out();
    if out.is_json() {
        listeners.iter().try_for_each(|listener| out.json(listener))?;
        return Ok(Verdict::Yes);
    }
    let mut table = Table::new(["ASKED", "FROM", "ADDRESS"]);
    for ListenerInfo { asked, origin, addresses, problem } in &listeners {
        let from = match origin {
            ListenerOrigin::Default => "default",
            ListenerOrigin::Flag => "--listen",
            ListenerOrigin::Verb => "peer listen",
            ListenerOrigin::Relay => "relay",
        };
        if addresses.is_empty() {
            let why = problem.as_ref().map_or_else(|| "-".to_owned(), |why| format!("none: {why}"));
            table.highlighted_row(true, [asked.clone(), from.to_owned(), why]);
        }
        for address in addresses {
            table.row([asked.clone(), from.to_owned(), address.clone()]);
        }
    }
    table.print(&mut out)?;
    if listeners.is_empty() {
        say(format_args!(
            "synod: the node listens nowhere: `synod peer listen ADDRESS` adds a listener"
        ));
    }
    Ok(Verdict::Yes)
}

pub(crate) async fn own(client: &Client, global: &Global) -> Result<Verdict, Failure> {
    let all: Vec<OwnAddress> = client.get("/v1/peers/own").await?;
    let mut out = global.out();
    for own in &all {
        let OwnAddress { address, listening, seen_by } = own;
        match (out.is_json(), listening, seen_by) {
            (true, ..) => out.json(own)?,
            (false, true, _) => out.line(address)?,
            (false, false, 1) => out.line(format_args!("{address}  (as 1 peer sees it)"))?,
            (false, false, n) => out.line(format_args!("{address}  (as {n} peers see it)"))?,
        }
    }
    Ok(Verdict::Yes)
}
