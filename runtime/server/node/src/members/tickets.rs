//! The tickets by which nodes join a space.

use super::Roster;
use crate::outcome::committed;
use futures_util::future::BoxFuture;
use std::time::Duration;
use synod_api::{ErrorBody, TicketInfo, TicketRequest, rfc3339};
use synod_core::command::{Command, IssueTicket};
use synod_core::level::Level;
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

/// Revokes all valid tickets of a space, and those that observers of earlier releases have used without a record.
pub async fn revoke(space: &Space) -> Result<(), ErrorBody> {
    // Includes those that were issued on other nodes before this call.
    let after = space.quorum_index().await.unwrap_or_else(|| space.feed().applied());
    let revoke = Command::RevokeTickets { hashes: Vec::new(), after };
    committed(space.commit(&revoke).await)?;
    if space.roll().is_open() && space.level() >= Level::WRITABLE {
        synod_net::drop_observers(space, &[]).await?;
    }
    Ok(())
}

/// Revokes the tickets that were issued up to an index, for a removal: the removed node could use one under a new
/// identity. Returns whether there was a valid one.
pub(super) async fn revoke_up_to(space: &Space, after: u64) -> Result<bool, ErrorBody> {
    if !has_valid(space, after) {
        return Ok(false);
    }
    committed(space.commit(&Command::RevokeTickets { hashes: Vec::new(), after }).await)?;
    Ok(true)
}

fn has_valid(space: &Space, issued_by: u64) -> bool {
    let (membership, now) = (space.membership(), space.time());
    membership.tickets().values().any(|it| it.since <= issued_by && it.until >= now)
}

/// Says what has become of the tickets that were issued before a removal at this index.
pub(super) fn remark(space: &Space, removal: u64, has_revoked: bool) -> Option<String> {
    let name = space.name();
    if has_valid(space, removal) {
        return Some(format!(
            "tickets are still open, by which a removed node can join again: `synod space ticket {name} --revoke` \
             revokes them"
        ));
    }
    has_revoked
        .then(|| format!("all tickets were revoked: `synod space ticket {name}` prints a new one"))
}
