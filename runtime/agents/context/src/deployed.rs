//! The files of deployed programs on this node, from which spaces it takes them, and what it grants them.

use super::folders::Folders;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::{fs, io};
use synod_agent_core::placement::Trust;
use synod_api::hex::fixed;
use synod_api::{AgentOptions, Version};
use synod_core::module_text;
use synod_programs::choice::{engine_in, identity};
use synod_programs::deployment::text_name;
use synod_programs::{LoadError, versions};
use synod_space::Space;
use tokio::task::spawn_blocking;

/// Whose programs this node runs.
#[derive(Clone, Debug, Default)]
pub struct Accept {
    /// What the members of any space may.
    pub members: Trust,
    /// The space whose members have [`Trust::Deploys`] in any case.
    pub cluster: Option<String>,
    /// The limits and permissions of deployed agents.
    pub options: AgentOptions,
    /// Whether the node is only there for `synod test`, and so runs programs whatever they need.
    pub is_for_tests: bool,
}

/// The deployed programs of this node.
#[derive(Default)]
pub struct Deployed {
    /// What the node's owner has allowed.
    pub accept: Accept,
    /// The main files that this process has written, by agent and hash.
    pub paths: Mutex<BTreeMap<(String, [u8; 32]), PathBuf>>,
}

impl Deployed {
    /// Whether this node runs the programs that are deployed in a space.
    pub fn accepts(&self, space: &Space) -> bool {
        self.trust(space) > Trust::None
    }

    /// Returns what the members of a space may deploy here.
    pub fn trust(&self, space: &Space) -> Trust {
        match self.accept.cluster.as_deref() == Some(space.name()) {
            true => Trust::Deploys,
            false if space.is_alone() => Trust::None,
            false => self.accept.members,
        }
    }

    /// Returns the options of an agent that is here only because it is deployed in a space.
    pub fn options_in(&self, space: &Space) -> AgentOptions {
        let all = &self.accept.options;
        if self.trust(space).lends_grants() { all.clone() } else { all.without_grants() }
    }

    /// Finds this node's copy of a version that the space no longer has, and returns its hash.
    pub async fn find_copy(
        &self,
        folders: &Folders,
        agent: &str,
        version: &Version,
    ) -> Option<[u8; 32]> {
        let hash = fixed(&version.hash).filter(|_| module_text::is_path(&version.main))?;
        let path = folders.deployed(agent).join(&version.hash).join(&version.main);
        let text = tokio::fs::read_to_string(&path).await.ok()?;
        (identity(&text, Some(engine_in(&hash))) == hash).then(|| {
            self.paths.lock().insert((agent.to_owned(), hash), path);
            hash
        })
    }

    /// Returns the main file of a deployed version, if this node has written it.
    pub fn path(&self, agent: &str, program: [u8; 32]) -> Option<PathBuf> {
        self.paths.lock().get(&(agent.to_owned(), program)).cloned()
    }

    /// Writes the files of a version, and returns its hash and its main file.
    pub async fn provide(
        &self,
        folders: &Folders,
        space: &Space,
        agent: &str,
        version: &Version,
    ) -> Result<([u8; 32], PathBuf), LoadError> {
        let hash = fixed(&version.hash).unwrap_or_default();
        if let Some(path) = self.path(agent, hash).filter(|it| it.exists()) {
            return Ok((hash, path));
        }
        let path = write(folders, agent, version, text_of(space, agent, version).await?).await?;
        self.paths.lock().insert((agent.to_owned(), hash), path.clone());
        Ok((hash, path))
    }
}

/// Returns the text of a version. Whoever may write facts can add others under its name.
pub async fn text_of(space: &Space, agent: &str, version: &Version) -> Result<String, LoadError> {
    let is_it = |text: &String| {
        fixed(&version.hash).is_some_and(|hash| identity(text, Some(engine_in(&hash))) == hash)
    };
    let stored =
        versions::versions(space, &text_name(agent, &version.hash)).await.unwrap_or_default();
    let found = stored
        .into_iter()
        .map(|it| it.text)
        .find(is_it)
        .filter(|_| module_text::is_path(&version.main));
    found.ok_or_else(|| LoadError::File {
        path: version.main.clone().into(),
        why: io::Error::other(
            "the space does not have the source of this version: deploy the program again",
        ),
    })
}

/// Writes a version into a folder of its own. The main file keeps the others as comments, so that its hash covers them.
pub async fn write(
    folders: &Folders,
    agent: &str,
    version: &Version,
    text: String,
) -> Result<PathBuf, LoadError> {
    write_into(folders.deployed(agent), version, text).await
}

/// As [`write()`], below any folder.
pub async fn write_into(
    parent: PathBuf,
    version: &Version,
    text: String,
) -> Result<PathBuf, LoadError> {
    static WRITING: Mutex<()> = Mutex::new(());
    let folder = parent.join(&version.hash);
    let path = folder.join(&version.main);
    let written = spawn_blocking(move || {
        let _writing = WRITING.lock();
        let others = module_text::split(&text)
            .1
            .iter()
            .try_for_each(|(name, text)| write_file(&folder.join(name), text));
        match others.and_then(|()| write_file(&path, &text)) {
            Ok(()) => Ok(path),
            Err(why) => Err(LoadError::File { path, why }),
        }
    });
    written.await.map_err(|_| LoadError::given_up())?
}

/// Leaves a file alone that is right, since an engine may be reading it.
fn write_file(path: &Path, text: &str) -> io::Result<()> {
    if fs::read(path).is_ok_and(|it| it == text.as_bytes()) {
        return Ok(());
    }
    path.parent().map_or(Ok(()), fs::create_dir_all)?;
    fs::write(path, text)
}
