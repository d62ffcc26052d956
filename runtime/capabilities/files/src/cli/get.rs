//! `synod file get`: having the node fetch, and copying out of its store.

use super::output::Folder;
use super::share::failed;
use crate::manifest::{self, Member, PrivateFolders};
use crate::names::check_name;
use crate::types::{Fetched, Fetching, FileRequest, Hash, Kind, LeftOut, some_of, unasked_text};
use clap::Args;
use http_body_util::BodyExt;
use rustix::fs::{Access, access};
use serde_json::json;
use std::ffi::OsStr;
use std::fs::File;
use std::io::{self, ErrorKind, Read, Write};
use std::path::{Path, PathBuf};
use std::time::Instant;
use synod_cli::table::bytes;
use synod_cli::{
    CallError, Client, Failure, Global, Progress, Signals, Verdict, check_replaceable,
    is_data_folder, say,
};

/// The bytes that are copied between two looks at the signals.
const STEP_BYTES: u64 = 32 << 20;

/// Download a file or folder from the nodes that have it
///
/// Each piece is verified as it arrives. To resume an interrupted download, repeat the command. This node keeps a copy
/// and shares it with the same audience until you run `synod file rm`.
#[derive(Debug, Args)]
pub(crate) struct Get {
    /// Name or hash of the file or folder
    #[arg(value_name = "NAME|HASH", value_parser = super::name_or_hash)]
    pub(crate) file: String,
    /// Path to write to; end it with `/` to write into a folder, or use `-` for stdout [default: NAME or HASH]
    #[arg(long, value_name = "PATH")]
    pub(crate) out: Option<PathBuf>,
    /// Overwrite existing files
    #[arg(long)]
    pub(crate) force: bool,
}

/// Has the node fetch a file. `watch` gets the bytes that are there, those of the file, and those that were fetched,
/// and says whether to go on.
pub(crate) async fn fetch(
    client: &Client,
    file: &str,
    mut watch: impl FnMut(u64, u64, u64) -> bool,
) -> Result<Option<Fetched>, CallError> {
    let request = FileRequest { file: file.to_owned() };
    let mut events = client.post_events("/v1/files/fetch", &request).await?;
    loop {
        match events.next().await? {
            Some(Fetching::Progress { stored, bytes, fetched })
                if watch(stored, bytes, fetched) => {}
            Some(Fetching::Progress { .. }) => return Ok(None),
            Some(Fetching::Done(fetched)) => return Ok(Some(fetched)),
            Some(Fetching::Failed(e)) => return Err(CallError::ErrorReply(e)),
            None => {
                return Err(CallError::NoReply(
                    "the node closed the connection before the fetch was done".to_owned(),
                ));
            }
        }
    }
}

fn write_error(path: &Path, e: &io::Error) -> Failure {
    match e.kind() {
        ErrorKind::IsADirectory => {
            let how = "end --out with a / to put the file inside it";
            failed(path, format!("it is a folder, which a file cannot replace: {how}"))
        }
        ErrorKind::AlreadyExists if path.is_dir() => {
            let how =
                "end --out with a / to save inside it, or write a folder over it with --force";
            failed(path, format!("it is a folder that exists: {how}"))
        }
        ErrorKind::AlreadyExists => {
            failed(path, "it exists: replace it with --force, or name another with --out")
        }
        ErrorKind::StorageFull | ErrorKind::QuotaExceeded => {
            failed(path, "the disk is full: make room; the node keeps what it has fetched")
        }
        _ => failed(path, e),
    }
}

/// Fails if something in the folder at `root` would keep a member from being written.
fn check_way(root: &Path, member: &Member) -> Result<(), Failure> {
    let (mut at, mut names) = (root.to_owned(), member.path.split('/').peekable());
    while let Some(name) = names.next() {
        let next = at.join(name);
        let is_folder = names.peek().is_some() || member.hash.is_none();
        let why = match (next.symlink_metadata().map(|found| found.is_dir()), is_folder) {
            (Ok(true), true) => {
                at = next;
                continue;
            }
            (Ok(true), false) => "it is a folder, where a file is to go",
            (Ok(false), true) => "it is a file or a symbolic link, where a folder is to go",
            (Ok(false), false) | (Err(_), _) => {
                return access(&at, Access::WRITE_OK | Access::EXEC_OK)
                    .map_err(|e| failed(&at, format!("{e}; nothing was written")));
            }
        };
        return Err(failed(&next, format!("{why}: move it away; nothing was written")));
    }
    Ok(())
}

fn remark_on(LeftOut { count, paths }: &LeftOut) {
    for (path, why) in paths {
        say(format_args!("synod: the sender has left out {path:?}: {why}"));
    }
    if let more @ 1.. = count.saturating_sub(paths.len() as u64) {
        say(format_args!("synod: the sender has left out {more} more"));
    }
}

/// Says what was got, for whom it is, and from where.
fn outcome(Fetched { file, fetched, .. }: &Fetched, started: Instant) -> String {
    let seconds = started.elapsed().as_secs_f64();
    let how = match file.nodes.as_slice() {
        [] => "this node had it".to_owned(),
        nodes => format!("{} came from {} in {seconds:.1} s", bytes(*fetched), some_of(nodes)),
    };
    format!("({}, {}): {how}", bytes(file.bytes), file.audience)
}

impl Get {
    /// Where it goes. Only what the user has typed decides that, and no name that a peer gives.
    fn target(&self) -> Result<PathBuf, Failure> {
        let is_folder = |out: &Path| {
            out.file_name().is_none() || out.as_os_str().as_encoded_bytes().ends_with(b"/")
        };
        let invalid = |why| Failure::error(format!("{:?}: {why}", self.file));
        check_name(&self.file).map_err(invalid)?;
        Ok(match &self.out {
            Some(out) if is_folder(out) => {
                std::fs::create_dir_all(out).map_err(|e| failed(out, e))?;
                out.join(&self.file)
            }
            Some(out) => out.clone(),
            None => PathBuf::from(&self.file),
        })
    }

    pub(super) async fn run(self, global: &Global) -> Result<Verdict, Failure> {
        let (client, mut signals, started) = (global.client()?, Signals::new()?, Instant::now());
        let stopped = || Failure::error("interrupted; run the same command again to resume");
        if self.out.as_deref() == Some(Path::new("-")) {
            return tokio::select! {
                printed = self.print(&client, !global.is_remote()) => printed,
                () = signals.next() => Err(stopped()),
            };
        }
        let saved = tokio::select! {
            saved = self.save(&client, !global.is_remote()) => saved?,
            () = signals.next() => return Err(stopped()),
        };
        let Some((got, path)) = saved else { return Ok(Verdict::No) };
        remark_on(&got.left_out);
        let mut out = global.out();
        if out.is_json() {
            let (Fetched { file, fetched, peers, left_out, .. }, path) =
                (got, path.to_string_lossy());
            let mut shown = json!({"file": file, "path": path, "fetched": fetched, "peers": peers});
            if !left_out.is_empty() {
                shown["left_out"] = json!(left_out);
            }
            out.json(&shown)?;
            return Ok(Verdict::Yes);
        }
        out.line(format_args!("{} {}", path.display(), outcome(&got, started)))?;
        Ok(Verdict::Yes)
    }

    /// Has the node fetch it, with a progress bar. `None` if nobody has it, which is said.
    async fn fetch(&self, client: &Client) -> Result<Option<Fetched>, Failure> {
        let (mut progress, started) = (Progress::new("fetching"), Instant::now());
        let show = move |stored: u64, bytes: u64, fetched: u64| {
            let left = bytes.saturating_sub(stored) as f64 / fetched.max(1) as f64;
            let seconds = (fetched > 0).then(|| (left * started.elapsed().as_secs_f64()) as u64);
            progress.share((stored as f64 / bytes.max(1) as f64).min(1.0), seconds);
            true
        };
        let got = fetch(client, &self.file, show).await.map_err(CallError::or_no)?;
        if let Some(text) = got.as_ref().and_then(|got| unasked_text(&got.unasked)) {
            say(format_args!("synod: there may be a newer {:?}, since {text}", self.file));
        }
        Ok(got)
    }

    /// Fetches it, and writes it to stdout.
    async fn print(&self, client: &Client, is_local: bool) -> Result<Verdict, Failure> {
        let started = Instant::now();
        let Some(got) = self.fetch(client).await? else { return Ok(Verdict::No) };
        let Fetched { file, store, .. } = &got;
        if file.kind == Kind::Folder {
            return Err(Failure::error("a folder cannot go to stdout: name a path with --out"));
        }
        if !file.is_for_space() && !file.nodes.is_empty() {
            say(format_args!("synod: {} {}", self.file, outcome(&got, started)));
        }
        let (store, mut out) = (Reader { client, folder: is_local.then_some(store) }, io::stdout());
        match store.copy(file.hash, &mut out).await.and_then(|()| out.flush()) {
            Err(e) if e.kind() != ErrorKind::BrokenPipe => Err(failed(Path::new("stdout"), e)),
            _ => Ok(Verdict::Yes),
        }
    }

    /// Fetches and writes it. `None` if nobody has it, which is said.
    pub(crate) async fn save(
        &self,
        client: &Client,
        is_local: bool,
    ) -> Result<Option<(Fetched, PathBuf)>, Failure> {
        let path = self.target()?;
        let io_error = |e: io::Error| write_error(&path, &e);
        let (name, parent) = (path.file_name().unwrap_or_default(), path.parent());
        let parent = parent.filter(|it| !it.as_os_str().is_empty()).unwrap_or(Path::new("."));
        let folder = Folder::open(parent).map_err(|e| failed(parent, e))?;
        if !path.is_dir()
            && let Err(why) = check_replaceable(&path)
        {
            return Err(failed(
                &path,
                format!("{why}: name another with --out, or `-` for stdout"),
            ));
        }
        if is_data_folder(&path) {
            return Err(failed(
                &path,
                "this is the data folder of a node: name another with --out",
            ));
        }
        // Unless --out names that very folder, a / at its end is no way out.
        if !self.force && path.is_dir() && self.out.as_ref() != Some(&path) {
            let how = "write a folder over it with --force, or name another with --out";
            return Err(failed(&path, format!("it is a folder that exists: {how}")));
        }
        if !self.force && path.symlink_metadata().is_ok() {
            return Err(io_error(ErrorKind::AlreadyExists.into()));
        }
        let Some(fetched) = self.fetch(client).await? else { return Ok(None) };
        let store = Reader { client, folder: is_local.then_some(&fetched.store) };
        if fetched.file.kind == Kind::Folder {
            let mut bytes = Vec::new();
            store.copy(fetched.file.hash, &mut bytes).await.map_err(io_error)?;
            let members = manifest::decode(&bytes).map_err(|why| failed(&path, why))?;
            let private = manifest::private_folders(&bytes);
            let root = folder.create(name, self.force, private.contains("")).map_err(io_error)?;
            members.iter().try_for_each(|member| check_way(&path, member))?;
            for member in &members {
                let written = self.write_member(&store, &root, &private, member).await;
                written.map_err(|e| write_error(&path.join(&member.path), &e))?;
            }
        } else {
            let mut draft = folder.draft(name, false, fetched.private).map_err(io_error)?;
            store.copy(fetched.file.hash, &mut draft.file).await.map_err(io_error)?;
            draft.keep(self.force).map_err(io_error)?;
        }
        Ok(Some((fetched, path)))
    }

    async fn write_member(
        &self,
        store: &Reader<'_>,
        root: &Folder,
        private: &PrivateFolders,
        member: &Member,
    ) -> io::Result<()> {
        let Some(hash) = member.hash else { return root.descend(&member.path, private).map(drop) };
        let (parent, name) = member.path.rsplit_once('/').unwrap_or(("", &member.path));
        let folder = root.descend(parent, private)?;
        let mut draft = folder.draft(OsStr::new(name), member.executable, member.private)?;
        store.copy(hash, &mut draft.file).await?;
        draft.keep(self.force)
    }
}

/// Reads from the node's store.
struct Reader<'a> {
    client: &'a Client,
    /// Its folder, if that is on this host. From there the kernel copies, or shares the blocks.
    folder: Option<&'a PathBuf>,
}

impl Reader<'_> {
    async fn copy(&self, hash: Hash, to: &mut impl Write) -> io::Result<()> {
        if let Some(Ok(file)) = self.folder.map(|folder| File::open(folder.join(hash.to_string())))
        {
            while io::copy(&mut (&file).take(STEP_BYTES), to)? > 0 {
                tokio::task::yield_now().await;
            }
            return Ok(());
        }
        let path = format!("/v1/files/content/{hash}");
        let body = self.client.get_body(&path, "application/octet-stream").await;
        let mut body = body.map_err(|e| match e {
            CallError::ErrorReply(e) => io::Error::other(e.message),
            _ => io::Error::other("the node does not answer"),
        })?;
        while let Some(frame) = body.frame().await {
            to.write_all(&frame.map_err(io::Error::other)?.into_data().unwrap_or_default())?;
        }
        Ok(())
    }
}
