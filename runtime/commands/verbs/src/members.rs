//! Prints the members of a space.

use synod_api::quorum::needed;
use synod_api::{MemberInfo, Members, ObserverInfo, Recovered};
use synod_cli::{Failure, Global, Table, Verdict, say};

/// Prints the members of a space.
pub(super) fn show(members: &Members, global: &Global) -> Result<Verdict, Failure> {
    let mut out = global.out();
    members.remarks.iter().for_each(|remark| say(format_args!("synod: {remark}")));
    if out.is_json() {
        out.json(members)?;
        return Ok(Verdict::Yes);
    }
    let Members { space, role, term, leader, index, .. } = members;
    let node_of = |id: &u64| {
        let leader = members.members.iter().find(|member| member.id == *id);
        leader.map_or_else(|| format!("member {id}"), |member| member.node.clone())
    };
    let led = match leader {
        Some(_) if role == "leader" => "led by this node".to_owned(),
        Some(id) => format!("led by {}", node_of(id)),
        None if role == "observer" => "observed by this node".to_owned(),
        None if !members.members.is_empty() && needed(&members.members).is_none() => {
            "without a leader at the moment; most of its voters are connected".to_owned()
        }
        None => "without a leader: are most of its voters reachable?".to_owned(),
    };
    out.line(format_args!("{space}  {led}  term {term}  index {index}"))?;
    if let Some(Recovered { index, time, node, dropped }) = &members.recovered {
        let generation = members.generation;
        let without = if dropped.is_empty() { "nobody".to_owned() } else { dropped.join(", ") };
        out.line(format_args!(
            "generation {generation}: recovered by {node} at {time}, index {index}, without {without}"
        ))?;
    }
    if let Some(generation) = members.gone_on {
        say(format_args!(
            "this space was recovered at generation {generation}, without this node, and lacks the writes that had \
             not reached the recovered node. To give those up, leave it (synod space leave {space}) and join again by \
             a new ticket. To keep them, have the nodes of the recovered side leave, and start those of this side again"
        ));
    }
    let here = members.observers.iter().find(|observer| observer.is_here);
    if let Some(trouble) = here.and_then(|here| here.trouble.as_ref()) {
        say(format_args!("{trouble}"));
    } else if let Some(age) = here.and_then(|here| here.age_ms) {
        let seconds = age as f64 / 1000.0;
        out.line(format_args!("as a voter said {seconds:.1} s ago"))?;
    }
    let mut table = Table::new(["ID", "NODE", "PART", "STATE", "LAG", "PEER"]);
    for member in &members.members {
        let state = match member {
            MemberInfo { is_leader: true, is_here: true, .. } => "leader, here",
            MemberInfo { is_leader: true, .. } => "leader",
            MemberInfo { is_here: true, .. } => "here",
            MemberInfo { is_connected: true, .. } => "connected",
            MemberInfo { .. } => "not connected",
        };
        let lag = member.lag.map_or_else(|| "-".to_owned(), |lag| lag.to_string());
        let row = [
            member.id.to_string(),
            member.node.clone(),
            format!("{}{}", member.part, if member.restricted { ", restricted" } else { "" }),
            state.to_owned(),
            lag,
            member.peer.clone(),
        ];
        table.highlighted_row(!member.is_connected, row);
    }
    for observer in &members.observers {
        let state = match observer {
            ObserverInfo { is_here: true, .. } => "here",
            ObserverInfo { is_connected: true, .. } => "connected",
            ObserverInfo { index: 0, .. } => "away",
            ObserverInfo { .. } => "heard of",
        };
        let ObserverInfo { node, index, lag, peer, .. } = observer;
        let lag = if *index == 0 { "-".to_owned() } else { lag.to_string() };
        let row = ["-", node, "observer", state, &lag, peer].map(str::to_owned);
        table.row(row);
    }
    table.print(&mut out)?;
    Ok(Verdict::Yes)
}
