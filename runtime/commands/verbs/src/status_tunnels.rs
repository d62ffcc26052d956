//! The tunnels in `synod status`. They are read as plain JSON, since a build may lack their crate.

use serde_json::Value;
use synod_cli::{Client, Table};

/// A node without the capability has no such route, and a token for one space may not ask.
pub(super) async fn fetch(client: &Client) -> Vec<Value> {
    client.check("/v1/tunnels").await.unwrap_or_default()
}

pub(super) fn table(tunnels: &[Value]) -> Table {
    let mut table = Table::new(["TUNNEL", "SERVES", "ACCESS", "PEERS", "OUT", "IN", "DROPPED", ""]);
    for tunnel in tunnels {
        let lan = |lan: &Value| format!("{} ({})", text(&lan["interface"]), text(&lan["role"]));
        let serves = match text(&tunnel["capture"]) {
            "none" => "nothing".to_owned(),
            "lan" => items(&tunnel["lans"]).iter().map(lan).collect::<Vec<_>>().join(", "),
            capture => format!("this host ({capture})"),
        };
        let access = if tunnel["open"] == true { "open to every node" } else { "closed" };
        let peers = items(&tunnel["peers"]);
        let open = peers.iter().filter(|peer| peer["open"] == true).count();
        let drops = tunnel["drops"].as_object().into_iter().flatten();
        let note = match items(&tunnel["remarks"]) {
            [] => "",
            _ => "see the remarks of `synod tunnel list`",
        };
        table.highlighted_row(
            open == 0 || open < peers.len(),
            [
                text(&tunnel["name"]).to_owned(),
                serves,
                access.to_owned(),
                format!("{open} of {}", peers.len()),
                tunnel["captured"]["datagrams"].to_string(),
                tunnel["received"]["datagrams"].to_string(),
                drops.filter_map(|(_, count)| count.as_u64()).sum::<u64>().to_string(),
                note.to_owned(),
            ],
        );
    }
    table
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}
