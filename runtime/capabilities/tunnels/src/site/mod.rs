//! The verbs `synod site create`, `join` and `ticket`. Joined sites are a space, a private network and a tunnel of one
//! name. The node knows only these parts, and the verbs make them by the usual routes.

mod steps;
mod ticket;

use crate::presets::Preset;
use crate::types::{How, TunnelChange, TunnelInfo, TunnelRequest};
use crate::verbs::{Add, remarks};
use clap::builder::Resettable;
use clap::{Arg, Command, Subcommand};
use serde_json::json;
use synod_cli::client::{Client, block_on};
use synod_cli::{Failure, Global, Verb, Verdict, say};
use ticket::SiteTicket;

/// What sites share unless the user chooses.
const USUAL_PRESETS: [&str; 4] = ["mdns", "ssdp", "wsd", "wol"];

pub(super) const SITE: Verb = Verb {
    path: &["site"],
    command,
    run: |given, global| block_on(Verb::parse::<Site>(given)?.run(global)),
    examples: &[
        (
            "site create",
            &[
                "synod site create home --lan eth0 --alias 192.168.1.224/28",
                "synod site create lab --lan eth0 --alias 10.0.0.224/28 --preset swi --order lab",
            ],
        ),
        (
            "site join",
            &[
                "synod site join TICKET --lan eth0 --alias 192.168.1.224/28",
                "synod site join TICKET",
            ],
        ),
        ("site ticket", &["synod site ticket home"]),
    ],
};

/// Join the LANs of several sites, with one command on each
#[derive(Debug, Subcommand)]
enum Site {
    /// Make this the first site, and print a ticket for the others
    ///
    /// Creates a space, a private network and a tunnel of this name. Without --preset, --group and --port, the tunnel
    /// carries mdns, ssdp, wsd and wol. After a failure, run the command again: it continues where it stopped. With other
    /// groups or ports it replaces those of the tunnel, and keeps the rules for devices.
    Create(Box<Add>),
    /// Join the sites of a ticket, with a LAN or with this host alone
    ///
    /// The ticket says what the tunnel carries. Without --lan, as on a laptop, only this host's programs take part, and
    /// the node never votes. After a failure, run the command again: it continues where it stopped. It never
    /// changes a tunnel that is there; `synod tunnel change` does.
    Join(Box<Add>),
    /// Print a new ticket, with which others can join for 24 hours
    Ticket {
        /// Name that was given to `synod site create`
        name: String,
    },
}

/// The verbs have the options of `tunnel add`, except for those that the space and the ticket decide.
fn command() -> Command {
    let decided = |flag: Arg| flag.hide(true).env(None);
    let common = move |flag: Arg| match flag.get_id().as_str() {
        "group" | "port" => flag.required_unless_present(Resettable::Reset),
        "space" | "peer" | "key" | "open" | "carry" => decided(flag),
        "lan" => flag
            .help("Serve all devices on this interface's LAN; may be repeated")
            .long_help(None)
            .requires("alias"),
        "alias" => flag.hide_short_help(false).long_help(None),
        _ => flag,
    };
    let of_create = move |flag: Arg| match flag.get_id().as_str() {
        "name" => flag.help("Name for the joined sites, such as home"),
        _ => common(flag),
    };
    let of_join = move |flag: Arg| match flag.get_id().as_str() {
        "name" => flag.value_name("TICKET").help("Ticket, as printed by `synod site create`"),
        "group" | "port" | "preset" | "broadcast" => decided(common(flag)),
        _ => common(flag),
    };
    Site::augment_subcommands(Verb::with_subcommands("site"))
        .mut_subcommand("create", |verb| verb.mut_args(of_create))
        .mut_subcommand("join", |verb| verb.mut_args(of_join))
}

impl Site {
    async fn run(self, global: &Global) -> Result<Verdict, Failure> {
        let client = global.client()?;
        match self {
            Self::Create(add) => create(&client, options(*add)?, global).await,
            Self::Join(add) => join(&client, options(*add)?, global).await,
            Self::Ticket { name } => {
                invite(&client, &steps::tunnel(&client, &name).await?, global).await
            }
        }
    }
}

fn options(add: Add) -> Result<TunnelRequest, Failure> {
    let request = add.request();
    if request.names_access() {
        return Err(Failure::error(
            "the tickets decide which machines take part: leave out --space, --peer, --key and --open, or use `synod tunnel add`",
        ));
    }
    Ok(request)
}

async fn create(
    client: &Client,
    mut request: TunnelRequest,
    global: &Global,
) -> Result<Verdict, Failure> {
    if !request.names_traffic() && steps::tunnel(client, &request.name).await.is_err() {
        USUAL_PRESETS.into_iter().flat_map(Preset::named).for_each(|it| it.add_to(&mut request));
    }
    request.space = Some(request.name.clone());
    let change = TunnelChange { options: request.clone(), how: How::Replace, on: true };
    let plan = steps::Plan::checked(client, request).await?;
    plan.create_space().await?;
    let tunnel = plan.connect(&change).await?;
    say(format_args!("{}", summary(&tunnel)));
    remarks(&tunnel);
    invite(client, &tunnel, global).await
}

async fn join(
    client: &Client,
    mut request: TunnelRequest,
    global: &Global,
) -> Result<Verdict, Failure> {
    if request.names_traffic() {
        return Err(Failure::error(
            "the ticket says what the sites carry: leave out --preset, --group, --port and --broadcast",
        ));
    }
    // The ticket stands where `tunnel add` has the name.
    let ticket = SiteTicket::parse(&request.name).map_err(Failure::error)?;
    let of_space = ticket.of_space(!request.lans.is_empty());
    let own = request.clone();
    ticket.complete(&mut request, &steps::name_here(client, &of_space).await?);
    // What the ticket says may have been changed here since the first time.
    let options = TunnelRequest { name: request.name.clone(), space: request.space.clone(), ..own };
    let plan = steps::Plan::checked(client, request).await?;
    plan.join_space(&of_space).await?;
    let tunnel = plan.connect(&TunnelChange { options, how: How::Check, on: false }).await?;
    remarks(&tunnel);
    global.answer(&tunnel, summary(&tunnel))
}

async fn invite(client: &Client, tunnel: &TunnelInfo, global: &Global) -> Result<Verdict, Failure> {
    let (for_boxes, until) = steps::issue(client, tunnel, false).await?;
    let (for_hosts, _) = steps::issue(client, tunnel, true).await?;
    let ticket = SiteTicket::new(tunnel, for_boxes, for_hosts.secret);
    let ticket = ticket.to_text().map_err(Failure::of)?;
    say(format_args!(
        "until {until}, others can join with this ticket:\n  \
         a site:    synod site join TICKET --lan INTERFACE --alias RANGE\n  \
         a laptop:  synod site join TICKET"
    ));
    global.answer(&json!({"name": tunnel.name, "ticket": ticket, "until": until}), &ticket)
}

fn summary(tunnel: &TunnelInfo) -> String {
    let lans: Vec<_> = tunnel.lans.iter().map(|lan| &*lan.interface).collect();
    match lans.is_empty() {
        true => format!("this host takes part in {}", tunnel.name),
        false => format!("the devices on {} take part in {}", lans.join(", "), tunnel.name),
    }
}
