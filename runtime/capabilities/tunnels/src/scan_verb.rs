//! The verb `synod tunnel scan`.

use crate::types::{Scan, ScanRequest, Scanned};
use clap::Args;
use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use synod_cli::client::Client;
use synod_cli::table::Table;
use synod_cli::{Failure, Global, Verdict, say, units};

/// Senders that a row of the table names.
const SHOWN_SENDERS: usize = 3;

#[derive(Debug, Args)]
pub(super) struct ScanArgs {
    /// Network interface to listen on
    #[arg(long, value_name = "INTERFACE")]
    lan: String,
    /// How long to listen; use the devices and their apps during this time
    #[arg(long, value_name = "TIME", default_value = "10s", value_parser = units::milliseconds)]
    time: u64,
}

impl ScanArgs {
    pub(super) async fn run(self, client: &Client, global: &Global) -> Result<Verdict, Failure> {
        let request = ScanRequest { lan: self.lan, time_ms: Some(self.time) };
        let scan: Scan = client.post("/v1/tunnels/scan", &request).await?;
        let mut table = Table::new(["GROUP", "PORT", "PRESET", "DATAGRAMS", "SENDERS"]);
        scan.seen.iter().for_each(|seen| table.row(row(seen)));
        let mut out = global.out();
        table.answer(&scan.seen, &mut out)?;
        if !scan.is_complete {
            say(format_args!("synod: there were more destinations or senders than a scan lists"));
        }
        if scan.seen.is_empty() {
            say(format_args!(
                "synod: no multicast or broadcast was heard on {}: use the devices during a scan, or give a longer \
                 --time. A switch that snoops IGMP passes only the groups of the presets",
                request.lan
            ));
            return Ok(Verdict::No);
        }
        if !out.is_json() {
            out.line(format_args!("\n{}", command(&request.lan, &scan.seen)))?;
        }
        Ok(Verdict::Yes)
    }
}

fn row(seen: &Scanned) -> [String; 5] {
    let mut senders: Vec<_> =
        seen.senders.iter().take(SHOWN_SENDERS).map(ToString::to_string).collect();
    if seen.senders.len() > SHOWN_SENDERS {
        senders.push(format!("{} more", seen.senders.len() - SHOWN_SENDERS));
    }
    let group = if seen.group == Ipv4Addr::BROADCAST {
        "broadcast".to_owned()
    } else {
        seen.group.to_string()
    };
    let preset = seen.preset.as_deref().unwrap_or("-").to_owned();
    [group, seen.port.to_string(), preset, seen.datagrams.to_string(), senders.join(", ")]
}

/// The command that carries all that was seen.
fn command(lan: &str, seen: &[Scanned]) -> String {
    fn option(name: &str, values: BTreeSet<impl ToString>) -> Option<String> {
        let values: Vec<String> = values.iter().map(ToString::to_string).collect();
        (!values.is_empty()).then(|| format!(" --{name} {}", values.join(",")))
    }
    let others = seen.iter().filter(|it| it.preset.is_none());
    let (broadcasts, groups): (Vec<_>, Vec<_>) =
        others.clone().partition(|it| it.group == Ipv4Addr::BROADCAST);
    let options = [
        option("preset", seen.iter().filter_map(|it| it.preset.as_ref()).collect()),
        option("group", groups.iter().map(|it| it.group).collect()),
        option("port", others.map(|it| it.port).collect()),
        (!broadcasts.is_empty()).then(|| " --broadcast".to_owned()),
    ];
    let is_plain = lan.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-@+".contains(&byte));
    let lan = if is_plain { lan.to_owned() } else { format!("'{}'", lan.replace('\'', r"'\''")) };
    let options: String = options.into_iter().flatten().collect();
    format!("synod tunnel add NAME --lan {lan}{options} --space SPACE --alias FIRST-LAST")
}
