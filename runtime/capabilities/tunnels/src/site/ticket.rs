//! The ticket of joined sites: a ticket of their space, a dot, and the [`Settings`] as JSON in base 32. With the settings at
//! hand, `site join` can check its options before the node joins anything.

use crate::types::{TunnelInfo, TunnelRequest};
use data_encoding::BASE32_NOPAD;
use serde::{Deserialize, Serialize};
use std::net::IpAddr;
use synod_api::hex::{fixed, hex};
use synod_net::ticket::Ticket;

const VERSION: u64 = 1;
const DAMAGED: &str = "a part of the ticket is missing or changed: copy the whole line";

#[derive(Debug, PartialEq, Eq)]
pub(super) struct SiteTicket {
    for_boxes: Ticket,
    /// The secret of a second ticket, whose holders never vote.
    for_hosts: [u8; 16],
    settings: Settings,
}

/// What all sites must have in common.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Settings {
    name: String,
    groups: Vec<IpAddr>,
    ports: Vec<String>,
    broadcast: bool,
    /// Whether datagrams become events of the sites' space.
    order: bool,
}

impl SiteTicket {
    pub(super) fn new(tunnel: &TunnelInfo, for_boxes: Ticket, for_hosts: [u8; 16]) -> Self {
        let TunnelInfo { name, groups, ports, broadcast, order, .. } = tunnel.clone();
        let order = order.is_some_and(|order| order.space == for_boxes.name);
        Self { for_boxes, for_hosts, settings: Settings { name, groups, ports, broadcast, order } }
    }

    pub(super) fn to_text(&self) -> serde_json::Result<String> {
        let json = serde_json::to_vec(&(VERSION, hex(&self.for_hosts), &self.settings))?;
        Ok(format!("{}.{}", self.for_boxes.to_text(), BASE32_NOPAD.encode(&json).to_lowercase()))
    }

    pub(super) fn parse(text: &str) -> Result<Self, &'static str> {
        let (of_space, rest) = text.trim().split_once('.').ok_or(
            "this is not a complete site ticket: `synod site ticket NAME` prints one on a node \
             that has joined the sites",
        )?;
        let json = BASE32_NOPAD.decode(rest.to_uppercase().as_bytes()).or(Err(DAMAGED))?;
        let json: serde_json::Value = serde_json::from_slice(&json).or(Err(DAMAGED))?;
        if json[0] != VERSION {
            return Err("the ticket is of a later version of Synod: upgrade this machine");
        }
        let (_, secret, settings): (u64, String, _) =
            serde_json::from_value(json).or(Err(DAMAGED))?;
        let for_boxes = Ticket::parse(of_space).or(Err(DAMAGED))?;
        Ok(Self { for_boxes, for_hosts: fixed(&secret).ok_or(DAMAGED)?, settings })
    }

    /// The ticket with which a box, or a host that may often be away, joins the space.
    pub(super) fn of_space(&self, is_box: bool) -> Ticket {
        let secret = if is_box { self.for_boxes.secret } else { self.for_hosts };
        Ticket { secret, ..self.for_boxes.clone() }
    }

    /// Adds the common settings to the options of one machine, where the space has this name.
    pub(super) fn complete(self, request: &mut TunnelRequest, space: &str) {
        let Settings { name, groups, ports, broadcast, order } = self.settings;
        (request.name, request.groups, request.ports) = (name, groups, ports);
        (request.broadcast, request.space) = (broadcast, Some(space.to_owned()));
        if order {
            request.order.get_or_insert_with(|| space.to_owned());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_ticket_comes_back_from_its_whole_text_alone() {
        let (name, peer, addresses) = ("home".to_owned(), vec![1, 2], Vec::new());
        let (groups, ports) = (vec![[224, 0, 0, 251].into()], vec!["5353".to_owned()]);
        let ticket = SiteTicket {
            settings: Settings { name: name.clone(), groups, ports, broadcast: true, order: true },
            for_boxes: Ticket {
                space: [3; 32],
                name,
                secret: [4; 16],
                peer,
                addresses,
                network: None,
            },
            for_hosts: [5; 16],
        };
        let text = ticket.to_text().unwrap();
        for at in 0..text.len() {
            assert!(SiteTicket::parse(&text[..at]).is_err(), "{at}");
            for other in ["a", "7", ".", "é", ""].into_iter().filter(|it| **it != text[at..=at]) {
                let changed = [&text[..at], other, &text[at + 1..]].concat();
                assert_ne!(SiteTicket::parse(&changed).as_ref(), Ok(&ticket), "{changed}");
            }
        }
        assert_eq!(SiteTicket::parse(&format!(" {text}\n")), Ok(ticket));
        let later = format!("x.{}", BASE32_NOPAD.encode(b"[2]"));
        assert!(SiteTicket::parse(&later).unwrap_err().contains("later version"));
    }
}
