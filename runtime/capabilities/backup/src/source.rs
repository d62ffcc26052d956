//! What is backed up: the files of spaces, as far as they are safe on the disk, and the programs of agents.

use super::index::{ENDS_BYTES, Ends, Gaps, LEFT_OUT, SpaceEntry, keys_path};
use super::tunnels;
use serde_json::{Value, json};
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Component, Path, PathBuf};
use synod_api::hex::{fixed, hex};
use synod_api::{REBUILD_SUFFIX, RunRequest};
use synod_context::{DEPLOYED_FOLDER, MISSED_FILE};
use synod_core::log::Reader;
use synod_core::log::disk::DiskError;
use synod_core::snapshot::{self, SnapshotError};
use synod_core::subject::Subjects;
use synod_programs::{choice, sources};
use synod_space::Space;
use synod_store::folder::{ACCESS, DEFAULT_SPACE, opened_spaces};
use synod_store::past::Past;
use synod_store::{FsDisk, files};

/// The folder of an agent's definition that contains its program in a backup.
pub const PROGRAM: &str = "program";
/// The field of a definition in a backup that is true if the agent ran, and did not start with the node.
pub(crate) const FOREGROUND: &str = "foreground";
/// Who may connect, so that a restored node is no more open (the key itself is not in that file), and the default space.
pub(crate) const SETTINGS: [&str; 2] = [ACCESS, DEFAULT_SPACE];

/// Files that belong to a backup.
#[derive(Debug, Default)]
pub struct Source {
    /// The spaces.
    pub spaces: Vec<SpaceEntry>,
    /// The agents whose programs it has.
    pub agents: Vec<String>,
    /// The files.
    pub files: Vec<SourceFile>,
    /// What could not be read, for the user.
    pub remarks: Vec<String>,
    /// What the remarks come to.
    pub gaps: Gaps,
    /// The agents that the node's open spaces know, each with the hash of its program.
    pub known: Vec<(String, [u8; 32])>,
}

/// So many files are opened at once. What is open can be read even if it is removed meanwhile; a log with more segments
/// than this is read oldest first, and its oldest ones are removed first.
const MAX_OPEN: usize = 512;

/// A file of a backup.
#[derive(Debug)]
pub struct SourceFile {
    pub(crate) path: String,
    pub(crate) len: u64,
    content: Content,
}

#[derive(Debug)]
enum Content {
    /// `None` if there were too many to keep it open.
    File(Option<File>, PathBuf),
    Bytes(Vec<u8>),
}

/// Why something cannot be backed up.
#[derive(Debug, thiserror::Error)]
pub enum SourceError {
    /// The operating system reported an error.
    #[error("{}: {}", .0.display(), .1)]
    Io(PathBuf, io::Error),
    /// The disk has failed.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// The snapshots cannot be listed.
    #[error(transparent)]
    Snapshot(#[from] SnapshotError),
}

impl Source {
    /// Notes the spaces of a data folder that are not open.
    pub fn add_closed<'a>(&mut self, data: &Path, open: impl Iterator<Item = &'a str>) {
        let open: Vec<_> = open.collect();
        for entry in fs::read_dir(data.join("spaces")).into_iter().flatten().flatten() {
            let name = entry.file_name().to_string_lossy().into_owned();
            if !open.contains(&&*name) && entry.path().is_dir() {
                self.leave_out(format!(
                    "the space {name} {LEFT_OUT}, for it is closed: see `synod status`"
                ));
            }
        }
    }

    /// Notes the spaces of a data folder whose folders are gone.
    pub fn add_gone(&mut self, data: &Path) {
        for name in opened_spaces(data) {
            if !data.join("spaces").join(&name).is_dir() {
                self.leave_out(format!("the space {name} {LEFT_OUT}, for its folder is gone"));
            }
        }
    }

    /// Adds a space of a data folder: what its log contained when the reader was created. Its keys are added apart.
    pub fn add_space(
        &mut self,
        data: &Path,
        entry: SpaceEntry,
        reader: &Reader<FsDisk>,
    ) -> Result<(), SourceError> {
        let below = format!("spaces/{}", entry.name);
        let folder = data.join(&below);
        for segment in reader.files() {
            let (name, len) = (Path::new("log").join(&segment.file), segment.bytes);
            let mut file = SourceFile::open(&folder, &below, &name, Some(len))?;
            if self.files.len() >= MAX_OPEN {
                file.close();
            }
            self.files.push(file);
        }
        let snapshots = snapshots(&folder, reader.first_index())?;
        if snapshots.is_empty() && reader.first_index() > 1 {
            self.leave_out(format!(
                "the beginning of the space {} {LEFT_OUT}, so it cannot be restored: retention has cut its log, and \
                 no snapshot reaches to there. Back up another member",
                entry.name
            ));
        }
        for name in snapshots {
            self.files.push(SourceFile::open(&folder, &below, &name, None)?);
        }
        for setting in files::SETTINGS.map(|name| format!("{below}/{name}")) {
            if let Some(content) = read_if_there(&data.join(&setting))? {
                self.files.push(SourceFile::of_bytes(setting, content));
            }
        }
        self.spaces.push(SpaceEntry { entry: Some(reader.last_index()), ..entry });
        Ok(())
    }

    /// Adds the keys that an open space uses. Their file may be damaged, or still have a key that was destroyed.
    pub fn add_keys_of(&mut self, space: &Space) {
        if space.subjects().lacks_keys() || space.expects_keys() {
            return self.note_no_keys(space.name(), "this node does not have them");
        }
        let subjects = space.subjects().get();
        if !subjects.keys.is_missing() {
            self.files.push(SourceFile::of_bytes(keys_path(space.name()), subjects.encode()));
        }
    }

    /// Adds the keys of a space whose node does not run, if it has any.
    pub fn add_stored_keys(&mut self, data: &Path, space: &str) -> Result<(), SourceError> {
        let path = keys_path(space);
        let Some(content) = read_if_there(&data.join(&path))? else {
            if Past::of_folder(&data.join("spaces").join(space)).is_ok_and(|past| past.lacks_keys())
            {
                self.note_no_keys(space, &format!("{path} is gone"));
            }
            return Ok(());
        };
        match Subjects::decode(&content) {
            Ok(_) => self.files.push(SourceFile::of_bytes(path, content)),
            Err(e) => self.note_no_keys(space, &format!("{path} is damaged ({e})")),
        }
        Ok(())
    }

    /// Notes that the backup is not whole.
    pub(crate) fn leave_out(&mut self, remark: String) {
        self.gaps.left_out = true;
        self.remarks.push(remark);
    }

    fn note_no_keys(&mut self, space: &str, why: &str) {
        self.leave_out(format!(
            "what the space {space} says of subjects {LEFT_OUT}, for it needs their keys, and {why}: back up another \
             member, or put the file back"
        ));
    }

    /// Adds the settings of the node that a restored one keeps, and its tunnels.
    pub fn add_settings(&mut self, data: &Path) -> Result<(), SourceError> {
        for name in SETTINGS.map(str::to_owned).into_iter().chain(tunnels::files_in(data)) {
            match read_if_there(&data.join(&name))? {
                Some(content) if name == tunnels::FILE && tunnels::read(&content).is_none() => {
                    self.leave_out(format!(
                        "{name} {LEFT_OUT}, for it is damaged: fix or remove it"
                    ));
                }
                Some(content) => self.files.push(SourceFile::of_bytes(name, content)),
                None => {}
            }
        }
        Ok(())
    }

    /// Adds the agents that start with the node or are `running`, with the files of their programs. `None` if the node is down.
    pub fn add_agents(
        &mut self,
        data: &Path,
        running: Option<&[RunRequest]>,
    ) -> Result<(), SourceError> {
        let folder = data.join("agents");
        let entries = match fs::read_dir(&folder) {
            Err(e) if e.kind() == io::ErrorKind::NotFound => return Ok(()),
            entries => entries.map_err(|e| SourceError::Io(folder.clone(), e))?,
        };
        let mut names: Vec<_> =
            entries.flatten().filter_map(|entry| entry.file_name().into_string().ok()).collect();
        names.sort();
        let mut unknown = Vec::new();
        for name in names {
            let path = folder.join(&name).join("agent.json");
            // The space has the texts of deployed versions. Their names say that this node has accepted them.
            let deployed = folder.join(&name).join(DEPLOYED_FOLDER);
            let versions = fs::read_dir(&deployed)
                .into_iter()
                .flatten()
                .flatten()
                .filter(|it| it.path().is_dir());
            let marks = versions
                .map(|it| format!("agents/{name}/{DEPLOYED_FOLDER}/{}", it.file_name().display()));
            self.files.extend(marks.map(|path| SourceFile::of_bytes(path, b"\n".to_vec())));
            let Some(definition) =
                read_if_there(&path)?.or_else(|| of_running(&name, &deployed, running?))
            else {
                if running.is_none() && !deployed.exists() && !name.ends_with(REBUILD_SUFFIX) {
                    unknown.push(name);
                }
                continue;
            };
            let version = self.deployed_program(&name, &deployed, &definition);
            self.known
                .retain(|(known, _)| !deployed.exists() || known.split('@').next() != Some(&name));
            match self.add_program(&name, &definition, version) {
                Some(definition) => {
                    let path = format!("agents/{name}/agent.json");
                    self.files.push(SourceFile::of_bytes(path, definition));
                    let missed = read_if_there(&folder.join(&name).join(MISSED_FILE))?;
                    let path = format!("agents/{name}/{MISSED_FILE}");
                    self.files.extend(missed.map(|count| SourceFile::of_bytes(path, count)));
                    self.agents.push(name);
                }
                None => self.leave_out(format!(
                    "the agent {name} {LEFT_OUT}: its program, {}, cannot be read",
                    program_of(&definition).unwrap_or(path).display()
                )),
            }
        }
        if !unknown.is_empty() {
            self.remarks.push(format!(
"agents that do not start with the node have their facts and positions, but no programs: {}; `synod run` \
                 them after a restore", unknown.join(", ")));
        }
        Ok(())
    }

    /// Returns the main file of the deployed version that has taken the place of an agent's own file. A stopped node does
    /// not know which that is, so its newest version only stands in for a file that is gone.
    fn deployed_program(&self, agent: &str, folder: &Path, definition: &[u8]) -> Option<PathBuf> {
        let is_gone = !program_of(definition)?.is_file();
        let is_claimed = |hash: &[u8; 32]| {
            self.known.iter().any(|it| it.0.split('@').next() == Some(agent) && it.1 == *hash)
        };
        let versions = fs::read_dir(folder).ok()?.flatten().filter_map(|version| {
            let hash = fixed(version.file_name().to_str()?)?;
            let mut files = fs::read_dir(version.path()).ok()?.flatten().map(|it| it.path());
            let main = files.find(|file| choice::is_text_of(file, &hash))?;
            Some((is_claimed(&hash), version.metadata().ok()?.modified().ok()?, main))
        });
        versions.max().filter(|(is_claimed, ..)| *is_claimed || is_gone).map(|(.., main)| main)
    }

    /// Adds the files of an agent's program, or of the deployed version that it runs instead. Returns its definition with
    /// the program's path in the backup.
    fn add_program(
        &mut self,
        agent: &str,
        definition: &[u8],
        deployed: Option<PathBuf>,
    ) -> Option<Vec<u8>> {
        let program = deployed.or_else(|| program_of(definition))?;
        let mut definition: Value = serde_json::from_slice(definition).ok()?;
        let paths = sources::find(&program);
        let paths: Vec<(PathBuf, PathBuf)> =
            paths.into_iter().map(|path| (plain(&path), path)).collect();
        let common = paths.iter().map(|(plain, _)| plain.parent().unwrap_or(plain).to_path_buf());
        let common = common.reduce(|a, b| shared(&a, &b))?;
        let name_of = |plain: &Path| {
            let below = plain.strip_prefix(&common).ok()?;
            Some(format!("{PROGRAM}/{}", below.to_str()?))
        };
        let mut files = Vec::new();
        for (plain, path) in &paths {
            let text = fs::read(path).ok()?;
            files.push(SourceFile::of_bytes(format!("agents/{agent}/{}", name_of(plain)?), text));
        }
        definition["program"] = name_of(&plain(&program))?.into();
        let definition = serde_json::to_vec_pretty(&definition).ok()?;
        self.files.extend(files);
        self.check_program(agent, &program);
        Some(definition)
    }

    /// Remarks on a file that was edited since its agent loaded it: the node keeps no copy of the text that runs.
    fn check_program(&mut self, agent: &str, program: &Path) {
        // An agent that runs on each node has the node's name behind its own.
        let known = self.known.iter().filter(|(name, _)| name.split('@').next() == Some(agent));
        let hashes: Vec<_> = known.map(|(_, hash)| hash).collect();
        if !hashes.is_empty() && !hashes.iter().any(|hash| choice::is_text_of(program, hash)) {
            self.remarks.push(format!(
                "{} is not the text that the agent {agent} has loaded, and a restored node runs the file as it is now",
                program.display()
            ));
        }
    }
}

fn program_of(definition: &[u8]) -> Option<PathBuf> {
    let definition: Value = serde_json::from_slice(definition).ok()?;
    Some(definition.get("program")?.as_str()?.into())
}

/// Returns the definition of an agent that has no file of it, as that of a `synod run` in the foreground.
fn of_running(name: &str, deployed: &Path, running: &[RunRequest]) -> Option<Vec<u8>> {
    let is_it = |run: &&RunRequest| run.name.as_deref() == Some(name) && !run.options.toplevel;
    let RunRequest { space, program, options, .. } =
        running.iter().find(is_it).filter(|it| !Path::new(&it.program).starts_with(deployed))?;
    let mut definition =
        json!({"name": name, "space": space, "program": program, "options": options});
    definition[FOREGROUND] = true.into();
    synod_store::json::encode(&definition).ok()
}

fn read_if_there(path: &Path) -> Result<Option<Vec<u8>>, SourceError> {
    match fs::read(path) {
        Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(None),
        read => read.map(Some).map_err(|e| SourceError::Io(path.to_owned(), e)),
    }
}

/// Returns the snapshots that a backup needs: the newest one, and the oldest if the log begins after it.
fn snapshots(folder: &Path, first: u64) -> Result<Vec<PathBuf>, SourceError> {
    let disk = FsDisk::new(folder);
    let mut found = Vec::new();
    for (_, path) in snapshot::list(&disk, Path::new("snapshots"))? {
        // Damaged ones are left out, and those that were removed meanwhile.
        if let Ok(reader) = snapshot::Reader::open(&disk, &path, None)
            && reader.meta().at.index + 1 >= first
        {
            found.push(path);
        }
    }
    let oldest = if first > 1 && found.len() > 1 { found.pop() } else { None };
    found.truncate(1);
    found.extend(oldest);
    Ok(found)
}

/// Reads the name of the node that a data folder belongs to.
pub fn node_name(data: &Path) -> Result<String, SourceError> {
    let path = data.join("node.json");
    let io = |e| SourceError::Io(path.clone(), e);
    let node: Value = serde_json::from_slice(&fs::read(&path).map_err(io)?)
        .map_err(|e| io(io::Error::from(e)))?;
    Ok(node["name"].as_str().unwrap_or_default().to_owned())
}

/// Returns an absolute path without `.` and `..`.
fn plain(path: &Path) -> PathBuf {
    let path = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    let mut plain = PathBuf::new();
    for part in path.components() {
        match part {
            Component::ParentDir => drop(plain.pop()),
            part => plain.push(part),
        }
    }
    plain
}

/// Returns the folder that both paths are below.
fn shared(a: &Path, b: &Path) -> PathBuf {
    let both = a.components().zip(b.components());
    both.take_while(|(a, b)| a == b).map(|(part, _)| part).collect()
}

impl SourceFile {
    fn open(
        folder: &Path,
        below: &str,
        name: &Path,
        len: Option<u64>,
    ) -> Result<Self, SourceError> {
        let path = folder.join(name);
        let io = |e| SourceError::Io(path.clone(), e);
        let file = File::open(&path).map_err(io)?;
        let len = len.map_or_else(|| file.metadata().map(|found| found.len()), Ok).map_err(io)?;
        let name = format!("{below}/{}", name.display());
        Ok(Self { path: name, len, content: Content::File(Some(file), path) })
    }

    fn of_bytes(path: String, bytes: Vec<u8>) -> Self {
        Self { path, len: bytes.len() as u64, content: Content::Bytes(bytes) }
    }

    /// A file that is opened only in its turn, since there may be many.
    pub(crate) fn unopened(path: String, place: PathBuf) -> Self {
        Self { path, len: 0, content: Content::File(None, place) }
    }

    /// Opens such a file, and finds its length.
    pub(crate) fn open_now(&mut self) -> io::Result<()> {
        if let Content::File(file, place) = &mut self.content {
            self.len = file.insert(File::open(place)?).metadata()?.len();
        }
        Ok(())
    }

    fn close(&mut self) {
        if let Content::File(file, _) = &mut self.content {
            *file = None;
        }
    }

    /// Reads exactly this part.
    pub(crate) fn read(&self, offset: u64, to: &mut [u8]) -> Result<(), SourceError> {
        match &self.content {
            Content::File(file, path) => {
                let read = match file {
                    Some(file) => file.read_exact_at(to, offset),
                    None => File::open(path).and_then(|file| file.read_exact_at(to, offset)),
                };
                read.map_err(|e| SourceError::Io(path.clone(), e))
            }
            Content::Bytes(bytes) => {
                let begins = usize::try_from(offset).unwrap_or(usize::MAX);
                to.copy_from_slice(&bytes[begins..begins + to.len()]);
                Ok(())
            }
        }
    }

    /// Returns the checksums of the beginning and the end of its first `len` bytes.
    pub(crate) fn ends(&self, len: u64) -> Result<Ends, SourceError> {
        let mut bytes = vec![0; len.min(ENDS_BYTES) as usize];
        self.read(0, &mut bytes)?;
        let first = crc32c::crc32c(&bytes);
        self.read(len - bytes.len() as u64, &mut bytes)?;
        Ok(Ends(first, crc32c::crc32c(&bytes)))
    }
}

impl SpaceEntry {
    /// Describes a space.
    pub fn new(name: &str, id: [u8; 32], index: Option<u64>) -> Self {
        Self { name: name.to_owned(), id: hex(&id), index, entry: None }
    }
}
