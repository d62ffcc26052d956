//! The verbs `synod backup` and `synod restore`.

use super::archive::{Archive, Volume, files};
use super::blobs;
use super::error::ArchiveError;
use super::index::{Base, Index, LEFT_OUT, SpaceEntry};
use super::node::{RestoreNode, RestoredNode, Which};
use super::producer::{Label, Producer};
use super::routes::{BackupRequest, MEDIA_TYPE};
use super::source::Source;
use super::target::{Target, TargetError, incomplete_after};
use clap::{Args, Subcommand};
use http_body_util::BodyExt;
use serde::Serialize;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use synod_api::clock::unix_micros;
use synod_api::rfc3339;
use synod_cli::client::block_on;
use synod_cli::table::{Table, bytes};
use synod_cli::{Client, Failure, Global, Out, Progress, Signals, Verb, Verdict, encode, say};
use synod_core::log;
use synod_space::{SyncedEnd, closed_index};
use synod_store::FsDisk;
use synod_store::folder::{Folder, FolderError, check_format_of, genesis_id, left_ids, random};

pub(super) const BACKUP: Verb = Verb {
    path: &["backup"],
    command: || Backup::augment_args(clap::Command::new("backup")),
    run: |given, global| block_on(Verb::parse::<Backup>(given)?.run(global)),
    examples: &[
        ("backup", &["synod backup bank.synod", "synod backup /mnt/backups/alpha/"]),
        ("backup list", &["synod backup list /mnt/backups/alpha"]),
        ("backup verify", &["synod backup verify /mnt/backups/alpha"]),
    ],
};

pub(super) const RESTORE: Verb = Verb {
    path: &["restore"],
    command: || Restore::augment_args(clap::Command::new("restore")),
    run: |given, global| block_on(Verb::parse::<Restore>(given)?.run(global)),
    examples: &[("restore", &["synod restore bank.synod --data /tmp/drill"])],
};

/// Back up a node or one of its spaces
///
/// The node may be running or stopped. A backup contains the facts, logs and blobs of all spaces, the tunnels, and the
/// agents that start with the node, with their programs. It does not contain the programs of stopped agents or the node's
/// private key.
///
/// Backups to a folder are incremental: each adds a file with the changes since the previous backup. An existing backup
/// file is replaced only once the new backup is complete, and only if the new backup has all spaces of the old one,
/// each at least as recent.
#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true, subcommand_negates_reqs = true)]
struct Backup {
    /// File or folder to write to; a folder must exist or end with `/`
    #[arg(required = true)]
    to: Option<PathBuf>,
    /// Back up only this space
    #[arg(long, value_name = "NAME")]
    space: Option<String>,
    /// Write a full backup to the folder, which does not depend on earlier files
    #[arg(long)]
    full: bool,
    #[command(subcommand)]
    action: Option<Action>,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// List the backups in a folder, or the contents of a backup file
    List(Written),
    /// Check the integrity of a backup and of the earlier backups that it depends on
    Verify(Written),
}

#[derive(Debug, Args)]
struct Written {
    /// Backup file or folder
    path: PathBuf,
}

/// Create a new node from a backup
///
/// The new node has its own name, identity and spaces, so it can run beside the original. Its data folder (--data) must
/// be new or empty. Its tunnels are switched off.
#[derive(Debug, Args)]
struct Restore {
    /// File written by `synod backup`, or a folder of such files, of which the newest is used
    from: PathBuf,
    /// Name of the new node [default: the old name plus four digits]
    #[arg(long, env = "SYNOD_NODE", value_name = "NAME", hide_env = true)]
    node: Option<String>,
    /// Which agents start with the new node
    #[arg(long, value_name = "WHICH", value_enum, default_value_t)]
    agents: Which,
    /// Skip the log entries before the newest snapshots; faster for long logs
    #[arg(long)]
    recent: bool,
}

/// A backup, as printed.
#[derive(Debug, Serialize)]
struct Shown<'a> {
    file: String,
    id: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    previous: Option<&'a str>,
    made: &'a str,
    node: &'a str,
    bytes: u64,
    spaces: &'a [SpaceEntry],
    agents: &'a [String],
    blobs: usize,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    remarks: &'a [String],
}

impl Backup {
    async fn run(self, global: &Global) -> Result<Verdict, Failure> {
        match (self.action, self.to) {
            (Some(Action::List(Written { path })), _) => {
                list(&path, &mut global.out().for_verdict())
            }
            (Some(Action::Verify(Written { path })), _) => {
                verify(&path, &mut global.out().for_verdict())
            }
            (None, Some(to)) => back_up(global, &to, self.space, self.full).await,
            (None, None) => {
                Err(Failure::error("the backup needs a destination: name a file or a folder"))
            }
        }
    }
}

/// Returns the name of the node of a data folder.
fn name_in(data: &Path) -> Result<String, Failure> {
    if !data.join("node.json").exists() {
        let data = data.display();
        return Err(Failure::error(format!("{data} is not a data folder: name one with --data")));
    }
    super::source::node_name(data).map_err(Failure::of)
}

/// Has a running node read its logs, so that it finds their damage, too: it then warns, and joins its space again.
async fn have_logs_read(client: &Client) {
    let Ok(status) = client.get::<synod_api::Status>("/v1/status").await else { return };
    for space in status.spaces {
        // No event has this functor, so nothing is sent.
        let (name, first) = (encode(&space.name), space.first);
        let path = format!("/v1/log?space={name}&from={first}&functor={}", encode("'$none'/0"));
        drop(client.get::<serde_json::Value>(&path).await);
    }
}

async fn back_up(
    global: &Global,
    to: &Path,
    space: Option<String>,
    is_full: bool,
) -> Result<Verdict, Failure> {
    let client = global.client()?;
    let is_up = client.is_up().await?;
    let node = match is_up {
        true => client.get::<synod_api::Status>("/v1/status").await?.node,
        false => name_in(&global.data()?)?,
    };
    let subject = |volume: &Volume| {
        let Index { node: of, only, .. } = &volume.index;
        match (*of == node, only == &space) {
            (true, true) => Ok(()),
            (false, _) => Err(format!("the node {of}")),
            (true, false) => Err(match only {
                Some(only) => format!("the space {only} alone"),
                None => "the whole node".to_owned(),
            }),
        }
    };
    let (mut target, base) = Target::open(to, is_full, subject).map_err(Failure::of)?;
    if is_up {
        let request = BackupRequest { space, base: Some(base) };
        let mut body = client.post_body("/v1/backup", &request, MEDIA_TYPE).await?;
        let mut signals = Signals::new()?;
        loop {
            let frame = tokio::select! {
                frame = body.frame() => frame,
                () = signals.next() => return Err(Failure::of(INTERRUPTED)),
            };
            // A body that breaks off has no valid end, which `finish` finds.
            let Some(Ok(frame)) = frame else { break };
            if let Ok(chunk) = frame.into_data() {
                target.push(&chunk).map_err(Failure::of)?;
            }
        }
    } else {
        let data = global.data()?;
        target = interruptible(move |is_stopped| {
            let mut producer = of_folder(&data, space, base)?;
            while let Some(item) = producer.next_item().map_err(Failure::of)? {
                target.push(&item).map_err(Failure::of)?;
                if is_stopped.load(Ordering::Relaxed) {
                    return Err(Failure::of(INTERRUPTED));
                }
            }
            Ok(target)
        })
        .await?;
    }
    // Which spaces a node elsewhere has left is not known here.
    let left = global.data().map(|data| left_ids(&data)).unwrap_or_default();
    match target.finish(&left) {
        Ok(volume) => {
            print(&volume, &mut global.out())?;
            // It is kept as the best that there is, but a schedule must notice that it falls behind.
            Ok(if volume.index.is_confirmed() { Verdict::Yes } else { Verdict::No })
        }
        Err(
            ref
            e @ (TargetError::Incomplete(ref path) | TargetError::Behind { aside: ref path, .. }),
        ) => {
            let archive = Archive::open(path).map_err(Failure::of)?;
            print(&archive.volumes[0], &mut global.out())?;
            if let Err(e) = archive.check_logs(true) {
                match archive.volumes[1..].iter().try_for_each(|volume| volume.check(|_| ())) {
                    Ok(()) => {
                        say(format_args!(
                            "synod: the node's own files are damaged, and so is this backup: {e}"
                        ));
                        have_logs_read(&client).await;
                    }
                    Err(earlier) => say(format_args!(
                        "synod: this backup continues a damaged one, so start a new one with \
                         --full: {earlier}"
                    )),
                }
            }
            say(format_args!("synod: {e}"));
            Ok(Verdict::No)
        }
        Err(e) => Err(Failure::of(e)),
    }
}

/// The exit status of a verb that has read a backup without errors.
fn verdict_on(index: &Index) -> Verdict {
    if index.is_whole() { Verdict::Yes } else { Verdict::No }
}

const INTERRUPTED: &str = "interrupted: the partial files were removed";

/// Runs work that blocks, and tells it when a signal asks this process to end. Waits until it has cleaned up.
async fn interruptible<T: Send + 'static>(
    work: impl FnOnce(&AtomicBool) -> Result<T, Failure> + Send + 'static,
) -> Result<T, Failure> {
    let mut signals = Signals::new()?;
    let stop = Arc::new(AtomicBool::new(false));
    let is_stopped = Arc::clone(&stop);
    let mut task = tokio::task::spawn_blocking(move || work(&is_stopped));
    let done = tokio::select! {
        done = &mut task => done,
        () = signals.next() => {
            stop.store(true, Ordering::Relaxed);
            task.await
        }
    };
    done.map_err(Failure::of)?
}

/// Begins a backup of a node that does not run, which cannot start meanwhile.
fn of_folder(data: &Path, only: Option<String>, base: Base) -> Result<Producer, Failure> {
    let held = match Folder::open(data, None) {
        // A disk that the kernel has given up is when a backup is needed most, and no node starts on it.
        Err(FolderError::Io(_, e)) if e.kind() == std::io::ErrorKind::ReadOnlyFilesystem => None,
        held => Some(held.map_err(Failure::of)?),
    };
    let mut source = Source::default();
    let spaces = std::fs::read_dir(data.join("spaces")).into_iter().flatten().flatten();
    let mut names: Vec<_> =
        spaces.filter_map(|entry| entry.file_name().into_string().ok()).collect();
    names.sort();
    names.retain(|name| only.as_ref().is_none_or(|only| only == name));
    if let (Some(only), true) = (&only, names.is_empty()) {
        return Err(Failure::error(format!("{} has no space {only}", data.display())));
    }
    for name in names {
        let folder = data.join("spaces").join(&name);
        check_format_of(&folder).map_err(Failure::of)?;
        let id = genesis_id(&folder).map_err(Failure::of)?;
        let disk = FsDisk::new(&folder);
        let (found, _, reader) = log::inspect(&disk, Path::new("log"), Some(id))
            .map_err(|e| Failure::of(format!("the space {name}: {e}")))?;
        let (last, closed) = (found.last.index, closed_index(&folder));
        if last < closed {
            source.leave_out(format!(
                "the end of the space {name} {LEFT_OUT}: its log ends at entry {last}, and had come to {closed}"
            ));
        } else if let Some(why) = SyncedEnd::read(&folder).lost_by(&reader) {
            source.leave_out(format!("the end of the space {name} {LEFT_OUT}: {why}"));
        }
        source.add_space(data, SpaceEntry::new(&name, id, None), &reader).map_err(Failure::of)?;
        source.add_stored_keys(data, &name).map_err(Failure::of)?;
        blobs::add_stored(&mut source, data, (&name, id));
    }
    if only.is_none() {
        source.add_gone(data);
        source.add_agents(data, None).map_err(Failure::of)?;
        source.add_settings(data).map_err(Failure::of)?;
    }
    let (id, node) = (random().map_err(Failure::of)?, name_in(data)?);
    let label = Label { id, made: rfc3339::now(), node, only };
    Ok(Producer::new(source, label, base).holding(held))
}

fn list(path: &Path, out: &mut Out) -> Result<Verdict, Failure> {
    if !path.is_dir() {
        print(&Volume::open(path).map_err(Failure::of)?, out)?;
        return Ok(Verdict::Yes);
    }
    let paths = files(path).map_err(Failure::of)?;
    let mut verdict = if paths.is_empty() { Verdict::No } else { Verdict::Yes };
    let mut table = Table::new(["FILE", "MADE", "SIZE", "NEEDS", "SPACES"]);
    let mut volumes: Vec<Volume> = Vec::new();
    for path in paths {
        match Volume::open(&path) {
            Ok(volume) => volumes.push(volume),
            Err(e) => {
                say(format_args!("synod: {e}"));
                verdict = Verdict::No;
            }
        }
    }
    for volume in &volumes {
        if out.is_json() {
            out.json(&shown(volume))?;
            continue;
        }
        let needed = |id: &String| volumes.iter().find(|other| other.index.id == *id).map(name_of);
        let needs = match &volume.index.previous {
            Some(id) => needed(id).unwrap_or_else(|| "a missing one".to_owned()),
            None => "-".to_owned(),
        };
        let made = volume.index.made.get(..19).unwrap_or_default().to_owned() + "Z";
        table.row([name_of(volume), made, bytes(volume.bytes), needs, spaces(volume)]);
    }
    table.print(out)?;
    Ok(verdict)
}

fn verify(path: &Path, out: &mut Out) -> Result<Verdict, Failure> {
    let checked = Archive::open(path).and_then(|archive| {
        archive.volumes.iter().try_for_each(|volume| volume.check(|_| ()))?;
        Ok(archive)
    });
    let archive = match checked {
        Err(e @ (ArchiveError::Io(..) | ArchiveError::Empty(_))) => return Err(Failure::of(e)),
        Err(e) => {
            say(format_args!("synod: {e}"));
            return Ok(Verdict::No);
        }
        Ok(archive) => archive,
    };
    if let Err(e) = archive.check_logs(false) {
        say(format_args!("synod: {e}"));
        return Ok(Verdict::No);
    }
    print(&archive.volumes[0], out)?;
    Ok(verdict_on(archive.index()))
}

fn print(volume: &Volume, out: &mut Out) -> Result<(), Failure> {
    let shown = shown(volume);
    shown.remarks.iter().for_each(|remark| say(format_args!("synod: {remark}")));
    if out.is_json() {
        return out.json(&shown);
    }
    let Shown { file, previous, agents, blobs, .. } = &shown;
    let (spaces, size) = (spaces(volume), bytes(volume.bytes));
    let agents = match agents {
        [] => String::new(),
        agents => format!("; agents: {}", agents.join(", ")),
    };
    let blobs = if *blobs > 0 { format!("; blobs: {blobs}") } else { String::new() };
    let since = if previous.is_some() { " since the one before" } else { "" };
    out.line(format_args!("{file}: {size}{since}; {spaces}{blobs}{agents}"))
}

fn shown(volume: &Volume) -> Shown<'_> {
    let Index { id, previous, made, node, spaces, agents, remarks, .. } = &volume.index;
    let (file, bytes) = (volume.path.display().to_string(), volume.bytes);
    let (previous, blobs) = (previous.as_deref(), volume.index.count_blobs());
    Shown { file, id, previous, made, node, bytes, spaces, agents, blobs, remarks }
}

fn name_of(volume: &Volume) -> String {
    volume.path.file_name().unwrap_or_default().to_string_lossy().into_owned()
}

fn spaces(volume: &Volume) -> String {
    let space = |space: &SpaceEntry| match space.index {
        Some(index) => format!("{} at index {index}", space.name),
        None => space.name.clone(),
    };
    volume.index.spaces.iter().map(space).collect::<Vec<_>>().join(", ")
}

impl Restore {
    async fn run(self, global: &Global) -> Result<Verdict, Failure> {
        let Self { from, node, agents, recent } = self;
        let data: PathBuf = global.data()?.components().collect();
        let owner = data.metadata().map(|data| data.uid()).ok();
        let other_owner = owner.filter(|owner| *owner != 0 && rustix::process::geteuid().is_root());
        let restored = interruptible(move |is_stopped| {
            let archive = Archive::open(&from).map_err(Failure::of)?;
            if let Some(newer) = incomplete_after(archive.path(), from.is_dir()) {
                say(format_args!(
                    "synod: {} is newer, and incomplete: `synod backup verify` it to see what it lacks",
                    newer.display()
                ));
            }
            let mut shown = Progress::new("restoring");
            let mut progress = |index| {
                shown.at(index);
                !is_stopped.load(Ordering::Relaxed)
            };
            let restore = RestoreNode {
                archive: &archive,
                data: &data,
                name: node.as_deref(),
                agents,
                recent,
                now: unix_micros(),
                progress: &mut progress,
            };
            Ok((restore.run().map_err(Failure::of)?, archive.index().clone()))
        });
        let (restored, index) = restored.await?;
        index
            .remarks
            .iter()
            .for_each(|remark| say(format_args!("synod: in this backup, {remark}")));
        if let Some(owner) = other_owner {
            let data = &restored.data;
            say(format_args!(
                "synod: the folder is another user's, and its files are root's: for that user's node, chown -R {owner} {data}/"
            ));
        }
        let mut out = global.out();
        if out.is_json() {
            out.json(&restored)?;
            return Ok(verdict_on(&index));
        }
        let RestoredNode { node, data, made, spaces, agents, held, tunnels, .. } = &restored;
        let spaces = spaces.iter().map(|space| format!("{} at index {}", space.name, space.index));
        let spaces = spaces.collect::<Vec<_>>().join(", ");
        out.line(format_args!("{node} is as of {made}: {spaces}"))?;
        if !agents.is_empty() {
            out.line(format_args!("agents that start with it: {}", agents.join(", ")))?;
        }
        if !held.is_empty() {
            out.line(format_args!(
                "agents that do not start, since they reach outside of the node, were not detached or were not wanted: {}; see \
                 --agents, or `synod run` them",
                held.join(", ")
            ))?;
        }
        if !tunnels.is_empty() {
            let names = tunnels.join(", ");
            out.line(format_args!(
                "tunnels that are off until `synod tunnel change NAME --on`: {names}"
            ))?;
        }
        out.line(format_args!("start it with: synod up --no-mdns --data {data}"))?;
        Ok(verdict_on(&index))
    }
}
