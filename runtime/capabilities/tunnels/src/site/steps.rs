//! The requests that set a site up. Each step is skipped if its result is there, so a command can be repeated.

use crate::types::{TunnelChange, TunnelInfo, TunnelRequest};
use serde_json::{Value, json};
use synod_api::hex::hex;
use synod_api::{
    Code, CreateSpace, JoinSpace, ListedSpace, Members, Status, TicketInfo, TicketRequest,
    VotersRequest,
};
use synod_cli::client::{Client, encode};
use synod_cli::{CallError, Failure};
use synod_core::group::TARGET_VOTERS;
use synod_net::ticket::Ticket;
use synod_store::folder::LOCAL;

/// The name becomes a label of DNS in the private network.
const MAX_NAME_BYTES: usize = 63;

/// A tunnel whose options are checked, and which parts the node has already.
pub(super) struct Plan<'a> {
    client: &'a Client,
    request: TunnelRequest,
    space: String,
    has_space: bool,
    has_network: bool,
    has_tunnel: bool,
}

impl<'a> Plan<'a> {
    /// Checks all that can be known without changing anything.
    pub(super) async fn checked(
        client: &'a Client,
        request: TunnelRequest,
    ) -> Result<Self, Failure> {
        let (name, space) = (&request.name, request.space.clone().unwrap_or_default());
        check_name(name)?;
        let has_tunnel = tunnel(client, name).await.is_ok_and(|it| it.space == request.space);
        if !has_tunnel {
            let _: Value = client.post("/v1/tunnels/check", &request).await?;
        }
        let status: Status = client.get("/v1/status").await?;
        if status.monitor.is_none() {
            return Err(Failure::error(
                "the node may not change this host's network: run `synod down`, and start the node again as root, \
                 or after `sudo setcap cap_net_admin,cap_net_raw+ep $(command -v synod)`",
            ));
        }
        let has = |name: &str| status.spaces.iter().any(|it| it.name == name);
        if let Some(order) = request.order.as_ref().filter(|it| **it != space && !has(it)) {
            return Err(Failure::error(format!(
                "--order {order}: this node has no such space; the space of the sites is {space}"
            )));
        }
        let networks: Vec<Value> = match client.get("/v1/networks").await {
            Err(CallError::ErrorReply(why)) if why.code == Code::NotFound => {
                return Err(Failure::error("sites need private networks, which this build lacks"));
            }
            networks => networks?,
        };
        let network = networks.iter().find(|it| it["name"] == *name);
        if network.is_some_and(|it| it["space"] != space) {
            return Err(Failure::error(format!(
                "this node has a network {name} of another space: `synod net rm {name}` first"
            )));
        }
        let (has_space, has_network) = (has(&space), network.is_some());
        Ok(Self { client, request, space, has_space, has_network, has_tunnel })
    }

    pub(super) async fn create_space(&self) -> Result<(), Failure> {
        let (client, name) = (self.client, self.space.clone());
        let Members { members, .. } = match self.has_space {
            true => client.get(&format!("/v1/spaces/members?space={name}")).await?,
            // Other users of the same introducer may call their sites `home`, too.
            false => client.post("/v1/spaces", &CreateSpace { name, separate: true }).await?,
        };
        if members.len() == 1 && !self.has_network {
            // Of two voters neither may fail, and neither could remove the other after its loss. So the second box
            // gets its vote with the third.
            let path = format!("/v1/spaces/{}/voters", self.space);
            let _: Members =
                client.post(&path, &VotersRequest { voters: TARGET_VOTERS, odd: true }).await?;
        }
        Ok(())
    }

    pub(super) async fn join_space(&self, ticket: &Ticket) -> Result<(), Failure> {
        let join = JoinSpace { ticket: ticket.to_text(), name: None, observe: false };
        // Joining a space twice is no error.
        let _: Members = self.client.post("/v1/spaces/join", &join).await?;
        Ok(())
    }

    /// Adds the private network, and the tunnel. One that is there gets the `change` instead.
    pub(super) async fn connect(&self, change: &TunnelChange) -> Result<TunnelInfo, Failure> {
        let Self { client, request, space, .. } = self;
        if !self.has_network {
            let network = json!({"name": request.name, "space": space});
            let _: Value = client.post("/v1/networks", &network).await?;
        }
        match self.has_tunnel {
            true => Ok(client.post("/v1/tunnels/change", change).await?),
            false => Ok(client.post("/v1/tunnels", request).await?),
        }
    }
}

/// Refuses a name that the space, the network or the tunnel could not have.
fn check_name(name: &str) -> Result<(), Failure> {
    let is_plain = name.bytes().all(|it| matches!(it, b'a'..=b'z' | b'0'..=b'9' | b'-'));
    let is_label = (1..=MAX_NAME_BYTES).contains(&name.len()) && name.trim_matches('-') == name;
    if is_plain && is_label && name != LOCAL {
        return Ok(());
    }
    Err(Failure::error(format!(
        "{name:?} is not a valid name for sites: use up to {MAX_NAME_BYTES} lowercase letters, \
         digits and hyphens, as in home, but not {LOCAL}"
    )))
}

/// The name that a ticket's space has on this node, or will have.
pub(super) async fn name_here(client: &Client, ticket: &Ticket) -> Result<String, Failure> {
    let spaces: Vec<ListedSpace> = client.get("/v1/spaces").await?;
    let name = &ticket.name;
    match spaces.iter().find(|it| it.info.id == hex(&ticket.space)) {
        Some(known) => Ok(known.info.name.clone()),
        None if spaces.iter().any(|it| it.info.name == *name) => Err(Failure::error(format!(
            "this node has another space {name}. If `synod site create` made it by mistake, run `synod tunnel rm \
             {name}`, `synod net rm {name}` and `synod space leave {name}`; otherwise give the sites another name"
        ))),
        None => Ok(name.clone()),
    }
}

/// The tunnel of the sites with a name.
pub(super) async fn tunnel(client: &Client, name: &str) -> Result<TunnelInfo, Failure> {
    let all: Vec<TunnelInfo> = client.get("/v1/tunnels").await?;
    all.into_iter().find(|it| it.name == name && it.space.is_some()).ok_or_else(|| {
        Failure::No(format!("this node has joined no sites called {name}: see `synod tunnel list`"))
    })
}

/// Issues a ticket for a tunnel's space. Also returns until when the ticket is valid.
pub(super) async fn issue(
    client: &Client,
    tunnel: &TunnelInfo,
    restricted: bool,
) -> Result<(Ticket, String), Failure> {
    let space = encode(tunnel.space.as_deref().unwrap_or_default());
    let request = TicketRequest { uses: None, seconds: None, restricted };
    let TicketInfo { ticket, until, .. } =
        client.post(&format!("/v1/spaces/tickets?space={space}"), &request).await?;
    Ok((Ticket::parse(&ticket).map_err(Failure::error)?, until))
}
