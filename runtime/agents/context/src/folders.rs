//! The agents' folders. An agent whose definition is in its folder starts with the node.

use std::path::{Path, PathBuf};
use std::time::SystemTime;
use synod_api::hex::hex;
use synod_api::{Code, ErrorBody, error};
use synod_programs::definition::Definition;
use synod_space::Space;
use synod_store::folder::write_json;

/// The file in an agent's folder that makes the agent start with the node.
const DEFINITION_FILE: &str = "agent.json";
/// The folder in it that has one for each deployed version which the node has accepted.
pub const DEPLOYED_FOLDER: &str = "deployed";

/// Returns the agents of a data folder that were made to start with its node since a time.
pub fn detached_since(data: &Path, begun: SystemTime) -> Vec<String> {
    let folders = std::fs::read_dir(data.join("agents")).into_iter().flatten().flatten();
    let is_since = |folder: &std::fs::DirEntry| {
        let file = std::fs::metadata(folder.path().join(DEFINITION_FILE));
        file.and_then(|file| file.modified()).is_ok_and(|written| written >= begun)
    };
    let names = folders.filter(is_since).map(|folder| folder.file_name());
    names.map(|name| name.to_string_lossy().into_owned()).collect()
}

/// The folder that contains one for each agent.
pub struct Folders(pub(super) PathBuf);

impl Folders {
    /// Returns the folders below another one than the node's data folder.
    pub fn below(folder: &Path) -> Self {
        Self(folder.join("agents"))
    }

    /// Returns the folder of an agent.
    pub fn of(&self, agent: &str) -> PathBuf {
        self.0.join(agent)
    }

    /// Returns the folder that has one for each deployed version of an agent.
    pub fn deployed(&self, agent: &str) -> PathBuf {
        self.of(agent).join(DEPLOYED_FOLDER)
    }

    /// Returns the folder with the files of an agent that another member has placed here.
    pub fn placed(&self, agent: &str) -> PathBuf {
        self.of(agent).join("placed")
    }

    /// Returns the folder from which the agents of a space read its blobs.
    pub fn blobs_of(&self, space: &Space) -> PathBuf {
        self.0.with_file_name("blobs").join(hex(&space.id()))
    }

    /// Returns the folder of an agent, which need not have run here.
    pub fn make(&self, name: &str) -> Result<PathBuf, ErrorBody> {
        let folder = self.of(name);
        std::fs::create_dir_all(folder.join("modules"))
            .map_err(|e| error(Code::Disk, format!("cannot create {}: {e}", folder.display())))?;
        Ok(folder)
    }

    /// Whether an agent starts with the node.
    pub fn has_autostart(&self, name: &str) -> bool {
        self.of(name).join(DEFINITION_FILE).exists()
    }

    /// Makes an agent start with the node.
    pub fn enable_autostart(&self, definition: &Definition) -> Result<(), String> {
        let folder = self.of(&definition.name);
        // The time of the file says since when.
        if matches!(read_definition(&folder), Some(Ok(there)) if there == *definition) {
            return Ok(());
        }
        write_json(&folder.join(DEFINITION_FILE), definition).map(drop).map_err(|e| e.to_string())
    }

    /// Makes an agent no longer start with the node.
    pub fn disable_autostart(&self, name: &str) -> Result<(), String> {
        let path = self.of(name).join(DEFINITION_FILE);
        match std::fs::remove_file(&path) {
            Err(e) if e.kind() != std::io::ErrorKind::NotFound => {
                Err(format!("{}: {e}", path.display()))
            }
            _ => Ok(()),
        }
    }

    /// Returns each definition and its folder, or why it cannot be read.
    pub fn definitions(&self) -> Vec<(PathBuf, Result<Definition, String>)> {
        let folders = std::fs::read_dir(&self.0).into_iter().flatten().flatten();
        let read =
            |folder: PathBuf| read_definition(&folder).map(|definition| (folder, definition));
        folders.filter_map(|entry| read(entry.path())).collect()
    }
}

/// Returns the definition in an agent's folder, if it has one, or why that cannot be read.
pub fn read_definition(folder: &Path) -> Option<Result<Definition, String>> {
    let path = folder.join(DEFINITION_FILE);
    Some(serde_json::from_slice(&std::fs::read(&path).ok()?).map_err(|e| {
        let path = path.display();
        format!("{path} cannot be read, and its agent is not started: {e}; run the agent again")
    }))
}
