//! `synod file share`: sending a file or a folder to the node.

use super::steady::SteadyFile;
use crate::manifest::MAX_MEMBERS;
use crate::names::{check_name, check_path, printable};
use crate::types::{FileInfo, Item};
use clap::Args;
use rustix::fs::OFlags;
use std::fs::{self, File};
use std::io::{self, Cursor, Read};
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};
use synod_api::Code;
use synod_cli::client::parse_json;
use synod_cli::{Client, Failure, Progress, encode, is_data_folder, say, upload};

const SECRET: &str = "it is the data folder of a node, with its secret keys and its logs";

/// Share a file or folder, and print its hash
///
/// The node makes a copy, so later changes to the original are not shared. Without --space, --group or --open, the file
/// is shared with the members of the node's shared space, if the node has exactly one.
///
/// In a folder, symbolic links, names that other nodes would refuse, and the data folders of nodes are skipped.
///
/// Files and folders to which only their owner has access are fetched with such a mode, too.
#[derive(Debug, Default, Args)]
pub(crate) struct Share {
    /// File or folder to share
    pub(crate) path: PathBuf,
    /// Share with the members of this space
    #[arg(long, value_name = "NAME", group = "audience")]
    pub(crate) space: Option<String>,
    /// Share with the members of this group, which any node may join
    #[arg(long, value_name = "NAME", group = "audience")]
    pub(crate) group: Option<String>,
    /// Share with everyone on the network
    #[arg(long, group = "audience")]
    pub(crate) open: bool,
    /// Name under which other nodes find the file [default: the last part of the path]
    #[arg(long, value_name = "NAME")]
    pub(crate) name: Option<String>,
}

pub(super) fn failed(path: &Path, why: impl std::fmt::Display) -> Failure {
    Failure::error(format!("{}: {why}", printable(&path.to_string_lossy())))
}

impl Share {
    pub(crate) async fn send(self, client: &Client) -> Result<FileInfo, Failure> {
        let path = &self.path;
        let found = fs::metadata(path).map_err(|e| failed(path, e))?;
        check_outside_data(path)?;
        let own_name = || {
            let named =
                if path.file_name().is_some() { path.clone() } else { path.canonicalize().ok()? };
            Some(named.file_name()?.to_str()?.to_owned())
        };
        let name = self.name.clone().or_else(own_name);
        let name = name.ok_or_else(|| failed(path, "give it a name with --name"))?;
        let mut url = format!("/v1/files?name={}&open={}", encode(&name), self.open);
        for (flag, value) in [("space", &self.space), ("group", &self.group)] {
            url.extend(value.iter().map(|value| format!("&{flag}={}", encode(value))));
        }
        if is_private(&found) {
            url.push_str("&private=true");
        }
        let (source, total): (Box<dyn Read + Send>, u64) = if found.is_dir() {
            let items = walk(path)?;
            let total = items.iter().filter_map(|item| item.size).sum();
            url.push_str("&folder=true");
            let (root, items, current) =
                (path.clone(), Some(items.into_iter()), Box::new(io::empty()));
            (Box::new(FolderBody { root, items, current }), total)
        } else if found.is_file() {
            url.push_str(&format!("&size={}", found.len()));
            let file = File::open(path).map_err(|e| failed(path, e))?;
            let file = SteadyFile::new(file, path, found.len()).map_err(|e| failed(path, e))?;
            (Box::new(file), found.len())
        } else {
            return Err(failed(path, "it is neither a regular file nor a folder"));
        };
        let (body, reader) =
            upload(Shown { source, progress: Progress::new("sharing"), read: 0, total });
        let reply = client.post_stream(&url, body).await;
        // If a file could not be read, the node only sees that the body is short.
        if reply.is_ok()
            || matches!(&reply, Err(synod_cli::CallError::ErrorReply(e)) if e.code == Code::BadRequest)
        {
            reader.finish(|why| format!("{}: {why}", path.display())).await?;
        }
        Ok(parse_json(reply?.into_body()).await?)
    }
}

fn is_private(found: &fs::Metadata) -> bool {
    found.permissions().mode() & 0o077 == 0
}

fn check_outside_data(path: &Path) -> Result<(), Failure> {
    // What `/dev/stdin` leads to may be in no folder.
    let real = path.canonicalize().unwrap_or_else(|_| path.to_owned());
    match real.ancestors().find(|it| is_data_folder(it)) {
        Some(data) => Err(failed(data, format!("{SECRET}: share only what is outside of it"))),
        None => Ok(()),
    }
}

/// Returns the name under which an entry of a folder is shared, or why it is left out.
fn shared_name<'a>(at: &'a Path, found: &fs::Metadata) -> Result<&'a str, &'static str> {
    if !found.is_dir() && !found.is_file() {
        return Err("it is not a regular file");
    }
    if found.is_dir() && is_data_folder(at) {
        return Err(SECRET);
    }
    let name = at.file_name().and_then(|name| name.to_str()).ok_or("a name must be valid UTF-8")?;
    check_name(name).map(|()| name)
}

/// Lists the files and the empty folders below a folder, and then its private folders and what is left out.
fn walk(root: &Path) -> Result<Vec<Item>, Failure> {
    let (mut items, mut folders) = (Vec::new(), vec![(String::new(), false)]);
    let mut notes = Vec::new();
    while let Some((folder, is_private_folder)) = folders.pop() {
        let (before, at) = (items.len() + folders.len(), root.join(&folder));
        for entry in fs::read_dir(&at).map_err(|e| failed(&at, e))? {
            let entry = entry.map_err(|e| failed(&at, e))?;
            let at = entry.path();
            let found = entry.metadata().map_err(|e| failed(&at, e))?;
            let name = match shared_name(&at, &found) {
                Ok(name) => name,
                Err(why) => {
                    say(format_args!("synod: {at:?} is left out: {why}"));
                    let path = printable(&at.strip_prefix(root).unwrap_or(&at).to_string_lossy());
                    let left_out = Some(why.to_owned());
                    notes.push(Item {
                        path,
                        size: None,
                        executable: false,
                        private: false,
                        left_out,
                    });
                    continue;
                }
            };
            let path = if folder.is_empty() { name.to_owned() } else { format!("{folder}/{name}") };
            check_path(&path).map_err(|why| failed(&at, format!("{why}; rename it")))?;
            let executable = found.permissions().mode() & 0o100 != 0;
            let private = is_private(&found);
            match found.is_dir() {
                true => folders.push((path, private)),
                false => items.push(Item {
                    path,
                    size: Some(found.len()),
                    executable,
                    private,
                    left_out: None,
                }),
            }
            if items.len() + folders.len() > MAX_MEMBERS {
                let why =
                    format!("it has more than {MAX_MEMBERS} files: share its parts, or an archive");
                return Err(failed(root, why));
            }
        }
        let is_empty = items.len() + folders.len() == before && !folder.is_empty();
        let item = Item {
            path: folder,
            size: None,
            executable: false,
            private: is_private_folder,
            left_out: None,
        };
        if is_empty {
            items.push(item);
        } else if is_private_folder {
            notes.push(item);
        }
    }
    items.extend(notes);
    Ok(items)
}

/// The body that shares a folder. It opens one file at a time.
struct FolderBody {
    root: PathBuf,
    /// None once the end is marked.
    items: Option<std::vec::IntoIter<Item>>,
    current: Box<dyn Read + Send>,
}

impl FolderBody {
    fn open(&self, item: &Item) -> io::Result<Box<dyn Read + Send>> {
        let json = serde_json::to_vec(item)?;
        let head = Cursor::new([&(json.len() as u32).to_be_bytes()[..], &json].concat());
        let Some(size) = item.size else { return Ok(Box::new(head)) };
        let flags = (OFlags::NOFOLLOW | OFlags::NONBLOCK).bits().cast_signed();
        let path = self.root.join(&item.path);
        let file = File::options().read(true).custom_flags(flags).open(&path)?;
        Ok(Box::new(head.chain(SteadyFile::new(file, &path, size)?)))
    }
}

impl Read for FolderBody {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        loop {
            let len = self.current.read(buffer)?;
            let Some(items) = self.items.as_mut().filter(|_| len == 0) else { return Ok(len) };
            self.current = match items.next() {
                Some(item) => {
                    self.open(&item).map_err(|e| io::Error::other(format!("{}: {e}", item.path)))?
                }
                None => {
                    self.items = None;
                    Box::new(&[0u8; 4][..])
                }
            };
        }
    }
}

/// A source with a progress bar.
struct Shown {
    source: Box<dyn Read + Send>,
    progress: Progress,
    read: u64,
    total: u64,
}

impl Read for Shown {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let len = self.source.read(buffer)?;
        self.read += len as u64;
        self.progress.share((self.read as f64 / self.total.max(1) as f64).min(1.0), None);
        Ok(len)
    }
}
