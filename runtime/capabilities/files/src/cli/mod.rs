//! The verb `synod file`. The command line opens the user's files itself, since the node may run as another user or on
//! another host.

mod get;
mod output;
mod remove;
mod share;
mod steady;

use crate::types::{
    AudienceName, FileInfo, Kind, LimitsChange, LimitsInfo, Searched, unasked_text,
};
use clap::{Args, Subcommand};
pub(crate) use get::{Get, fetch};
use remove::Remove;
pub(crate) use share::Share;
use std::convert::Infallible;
use synod_api::SpaceInfo;
use synod_cli::client::block_on;
use synod_cli::table::{Table, bytes};
use synod_cli::{Client, Failure, Global, Out, Verb, Verdict, encode, say, units};

pub(crate) const FILE: Verb = Verb {
    path: &["file"],
    command: || File::augment_subcommands(Verb::with_subcommands("file")),
    run: |given, global| block_on(Verb::parse::<File>(given)?.run(global)),
    examples: &[
        ("file share", &["synod file share report.pdf", "synod file share photos --group chat"]),
        ("file list", &["synod file list"]),
        ("file search", &["synod file search report", "synod file search"]),
        ("file get", &["synod file get report.pdf", "synod file get photos --out /tmp/photos"]),
        ("file rm", &["synod file rm report.pdf", "synod file rm report.pdf --open"]),
        ("file serve", &["synod file serve", "synod file serve --rate 100Mbit --disk 50GiB"]),
    ],
};

/// Share, find and download files
///
/// Files and folders are found by name or hash, and downloaded from several peers at once.
#[derive(Debug, Subcommand)]
enum File {
    Share(Share),
    /// List the files, folders and blobs on this node
    List,
    /// Search by name for files that other nodes share with this node
    Search {
        /// Part of a name (case-insensitive), or a hash [default: all files]
        word: Option<String>,
    },
    Get(Get),
    Rm(Remove),
    Serve(Serve),
}

/// Show or set this node's limits on upload rate and disk use
#[derive(Debug, Args)]
struct Serve {
    /// Upload limit in bits per second for all peers together, such as 100Mbit or 1Gbit; 0 for no limit
    #[arg(long, value_name = "RATE", value_parser = rate)]
    rate: Option<u64>,
    /// Maximum size of the file store, such as 50GiB; 0 for no limit
    #[arg(long, value_name = "SIZE", value_parser = units::bytes)]
    disk: Option<u64>,
}

/// Parses bits a second. The unit is required, since bytes would be as likely.
fn rate(text: &str) -> Result<u64, String> {
    let lower = text.to_ascii_lowercase();
    let number = lower.trim_end_matches("/s").strip_suffix("bit").or((text == "0").then_some("0"));
    let rate = number.and_then(|number| units::count(number).ok());
    rate.ok_or_else(|| "write a rate such as 100Mbit or 1.5Gbit, or 0 for no limit".to_owned())
}

impl File {
    async fn run(self, global: &Global) -> Result<Verdict, Failure> {
        let (client, mut out) = (global.client()?, global.out());
        match self {
            Self::Share(share) => {
                let file = share.send(&client).await?;
                if out.is_json() {
                    out.json(&file)?;
                } else {
                    out.line(file.hash)?;
                    let (name, size) = (&file.name, bytes(file.bytes));
                    say(format_args!("shared {name} ({size}): {}", file.audience));
                }
                remark_namesakes(&client, &file).await?;
                match &file.audience {
                    AudienceName::Group(group) => remark_empty_group(&client, group).await,
                    AudienceName::Space(space) => remark_on_space(&client, space).await,
                    AudienceName::Open | AudienceName::Unknown(_) => {}
                }
            }
            Self::List => {
                print(&client.get::<Vec<FileInfo>>("/v1/files").await?, "HERE", &mut out)?
            }
            Self::Search { word } => {
                let word = word.unwrap_or_default();
                let path = format!("/v1/files/search?unasked=true&word={}", encode(&word));
                let Searched { files, unasked } = client.get(&path).await?;
                print(&files, "NODES", &mut out)?;
                let who = if unasked.is_empty() { "no node" } else { "no node that answered" };
                if files.is_empty() && word.is_empty() {
                    say(format_args!("synod: {who} offers a file"));
                } else if files.is_empty() {
                    say(format_args!("synod: {who} offers a file with {word:?} in its name"));
                }
                if let Some(text) = unasked_text(&unasked) {
                    say(format_args!("synod: {text}"));
                }
                if files.is_empty() {
                    return Ok(Verdict::No);
                }
            }
            Self::Get(get) => return get.run(global).await,
            Self::Rm(remove) => return remove.run(&client, &mut out).await,
            Self::Serve(Serve { rate, disk }) => {
                let limits = match rate.or(disk) {
                    Some(_) => {
                        client.post("/v1/files/limits", &LimitsChange { rate, disk }).await?
                    }
                    None => client.get("/v1/files/limits").await?,
                };
                print_limits(limits, &mut out)?;
            }
        }
        Ok(Verdict::Yes)
    }
}

/// Says what else this node shares under a file's name, since sharing replaces nothing.
async fn remark_namesakes(client: &Client, file: &FileInfo) -> Result<(), Failure> {
    let path = format!("/v1/files?name={}", encode(&file.name));
    for FileInfo { hash, audience, .. } in client.get::<Vec<FileInfo>>(&path).await? {
        let end = format!("`synod file rm {hash} --{audience}` stops sharing it");
        if hash != file.hash {
            say(format_args!("synod: another {} is still shared ({audience}); {end}", file.name));
        } else if audience != file.audience {
            say(format_args!("synod: it is also shared ({audience}); {end}"));
        }
    }
    Ok(())
}

/// Says so if nobody is in a group, whose name may be mistyped. A node without groups does not know.
async fn remark_empty_group(client: &Client, group: &str) {
    let path = format!("/v1/groups/members?group={}", encode(group));
    if client.get::<Vec<serde_json::Value>>(&path).await.is_ok_and(|members| members.is_empty()) {
        say(format_args!(
            "synod: nobody is in {group} yet; nodes fetch it after `synod group join {group}`"
        ));
    }
}

/// Says so if a space takes nothing from this node, as after its removal, or if its members may be others than this node
/// knows. Sharing writes nothing there, and so succeeds.
async fn remark_on_space(client: &Client, name: &str) {
    let spaces = client.get::<Vec<SpaceInfo>>("/v1/spaces").await.unwrap_or_default();
    let Some(space) = spaces.into_iter().find(|it| it.name == name) else { return };
    if let Some(why) = space.read_only {
        say(format_args!("synod: the members of {name} may not find it: {why}"));
    } else if space.leader.is_none() && space.role != "leader" {
        say(format_args!(
            "synod: {name} has no leader here, so this node may not know of a removal: all whom `synod space members` \
             lists can fetch it"
        ));
    }
}

/// Reads `NAME|HASH`. A folder may be named as it is listed, with a slash at its end.
fn name_or_hash(text: &str) -> Result<String, Infallible> {
    Ok(text.strip_suffix('/').unwrap_or(text).to_owned())
}

fn print(files: &[FileInfo], last: &str, out: &mut Out) -> Result<(), Failure> {
    if out.is_json() {
        return files.iter().try_for_each(|file| out.json(file));
    }
    let mut table = Table::new(["NAME", "SIZE", "FOR", last, "HASH"]);
    for file in files {
        let name = match file.kind {
            Kind::Folder => format!("{}/", file.name),
            Kind::File => file.name.clone(),
            Kind::Blob => "(blob)".to_owned(),
        };
        let place = match file.stored {
            Some(stored) if stored >= file.bytes => "all".to_owned(),
            Some(stored) => format!("{} %", u128::from(stored) * 100 / u128::from(file.bytes)),
            None => file.nodes.join(", "),
        };
        table.row([
            name,
            bytes(file.bytes),
            file.audience.to_string(),
            place,
            file.hash.to_string(),
        ]);
    }
    table.print(out)
}

fn print_limits(limits: LimitsInfo, out: &mut Out) -> Result<(), Failure> {
    if out.is_json() {
        return out.json(&limits);
    }
    let shown = |limit: u64, text: String| if limit == 0 { "no limit".to_owned() } else { text };
    let rate = shown(limits.rate, format!("{} Mbit/s", limits.rate as f64 / 1e6));
    out.line(format_args!("rate  {rate}"))?;
    let disk = shown(limits.disk, bytes(limits.disk));
    out.line(format_args!("disk  {disk}; {} used", bytes(limits.stored)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rates_are_bits() {
        assert_eq!(
            [rate("100Mbit"), rate("1.5gbit/s"), rate("0")],
            [100_000_000, 1_500_000_000, 0].map(Ok)
        );
        assert!(["100", "100MB", "bit", "-1Mbit"].iter().all(|text| rate(text).is_err()));
    }
}
