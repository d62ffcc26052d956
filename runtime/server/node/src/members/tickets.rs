//! The tickets by which nodes join a space.

use super::Roster;
use crate::outcome::committed;
use futures_util::future::BoxFuture;
use std::time::Duration;
use synod_api::clock::unix_micros;
use synod_api::{ErrorBody, TicketInfo, TicketRequest, rfc3339};
use synod_core::command::{Command, IssueTicket};
use synod_core::time::Time;
use synod_net::ticket::{MAX_ADDRESSES, Ticket};
use synod_space::Space;
use synod_store::folder::random;

/// The default validity of a ticket.
const TICKET_TIME: Duration = Duration::from_secs(24 * 3600);
/// The default number of nodes that a ticket admits.
const TICKET_USES: u32 = 100;

/// Issues a ticket for a space.
pub fn issue<'a>(
    Roster { space, net, .. }: &'a Roster<'a>,
    TicketRequest { uses, seconds, restricted }: TicketRequest,
) -> BoxFuture<'a, Result<TicketInfo, ErrorBody>> {
    Box::pin(async move {
        let secret = random()?;
        let time = seconds.map_or(TICKET_TIME, Duration::from_secs);
        let until = (Time(space.time()) + time).as_micros();
        let uses = uses.unwrap_or(TICKET_USES);
        let mut addresses = Vec::new();
        if let Some(bridge) = net.bridge() {
            let useful =
                synod_bridge::most_useful(synod_net::listening(bridge).await, MAX_ADDRESSES);
            addresses = useful.iter().map(ToString::to_string).collect();
        }
        let ticket = Ticket {
            space: space.id(),
            name: space.name().to_owned(),
            secret,
            peer: net.me().to_bytes(),
            addresses,
            network: net.network.clone(),
        };
        let issue = Command::IssueTicket(IssueTicket {
            hash: ticket.hash(),
            until,
            uses,
            is_restricted: restricted,
        });
        committed(space.commit(&issue).await)?;
        let (ticket, until) = (ticket.to_text(), rfc3339::format(until));
        Ok(TicketInfo { ticket, space: space.name().to_owned(), uses, until })
    })
}

/// Revokes all valid tickets of a space.
pub async fn revoke(space: &Space) -> Result<(), ErrorBody> {
    // Includes those that were issued on other nodes before this call.
    let after = space.quorum_index().await.unwrap_or_else(|| space.feed().applied());
    let revoke = Command::RevokeTickets { hashes: Vec::new(), after };
    committed(space.commit(&revoke).await).map(drop)
}

/// Bars a member from the tickets that are open. Returns whether it is.
pub(super) async fn ban(space: &Space, id: u64) -> bool {
    // The first try fails if the member was the leader, and is gone.
    if space.quorum_index().await.is_none() && space.quorum_index().await.is_none() {
        return false;
    }
    let membership = space.membership();
    match synod_net::ban(&membership, id).filter(|_| membership.members().contains_key(&id)) {
        Some(ban) => committed(space.commit(&ban).await).is_ok(),
        None => true,
    }
}

/// Says how many tickets are open after a removal, if any are.
pub(super) fn open_tickets(space: &Space, is_banned: bool) -> Option<String> {
    let now = unix_micros();
    let membership = space.membership();
    let open = membership.tickets().values().filter(|ticket| ticket.until >= now);
    let (count, them) = match open.count() {
        0 => return None,
        1 => ("1 ticket is".to_owned(), "it"),
        count => (format!("{count} tickets are"), "them"),
    };
    let how = if is_banned { " under a new identity" } else { "" };
    Some(format!(
        "{count} still open, by which a removed node can join again{how}: `synod space ticket {} --revoke` revokes {them}",
        space.name()
    ))
}
