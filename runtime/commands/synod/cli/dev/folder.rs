//! What `synod dev` keeps of a program, in `.synod` beside it: the data folder `NAME`, and the files `NAME.*`.

use std::fs::{File, TryLockError};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use synod_api::hex::hex;
use synod_api::socket_path;
use synod_cli::{Client, Failure, lock};
use synod_store::folder::{random_key, replace_file};

pub(super) struct Folder {
    /// The name of the program's agent.
    pub(super) agent: String,
    /// The data folder of the node.
    pub(super) data: PathBuf,
    root: PathBuf,
    _lock: File,
}

impl Folder {
    /// Creates what is missing, and keeps a second `synod dev` of the program out.
    pub(super) fn open(program: &Path) -> Result<Self, Failure> {
        let agent = program.file_stem().unwrap_or_default().to_string_lossy().into_owned();
        // The name becomes that of a folder, which --reset deletes.
        if agent.starts_with('.') || agent.is_empty() {
            return Err(Failure::in_file(
                program,
                "the name of a program must not begin with a dot",
            ));
        }
        let root = program.with_file_name(".synod");
        let failed = |why| Failure::in_file(&root, why);
        let lock = lock::open(&root.join(format!("{agent}.lock"))).map_err(failed)?;
        lock.try_lock().map_err(|why| match why {
            TryLockError::WouldBlock => Failure::in_file(
                program,
                "another `synod dev` runs this program: use that one, or stop it with Ctrl-C",
            ),
            TryLockError::Error(why) => failed(why),
        })?;
        // This hides the folder from git in any project, whatever the project's own file says.
        std::fs::write(root.join(".gitignore"), "*\n").map_err(failed)?;
        let folder = Self { data: data_folder(&root, &agent)?, agent, root, _lock: lock };
        let secret = folder.file("secret");
        if !secret.exists() {
            let key = hex(&random_key().map_err(Failure::of)?);
            replace_file(&secret, key.as_bytes()).map_err(|why| Failure::in_file(&secret, why))?;
        }
        Ok(folder)
    }

    /// Returns the path of the file with this ending.
    pub(super) fn file(&self, ending: &str) -> PathBuf {
        self.root.join(format!("{}.{ending}", self.agent))
    }

    /// Returns the flag by which other verbs reach the node, as it is typed into a shell.
    pub(super) fn data_flag(&self) -> String {
        let path = self.data.to_string_lossy();
        match path.chars().all(|c| c.is_alphanumeric() || "/._-".contains(c)) {
            true => format!("--data {path}"),
            false => format!("--data '{}'", path.replace('\'', r"'\''")),
        }
    }

    /// Fails if somebody has started a node on the data folder by hand.
    pub(super) async fn check_unused(&self) -> Result<(), Failure> {
        if Client::new(&self.data).is_up().await? {
            let why = format!(
                "a node runs there already: stop it with `synod down {}`",
                self.data_flag()
            );
            return Err(Failure::in_file(&self.data, why));
        }
        Ok(())
    }

    /// Deletes the data folder. The secret stays, and so the links of the test users remain valid.
    pub(super) fn reset(&self) -> Result<(), Failure> {
        match std::fs::remove_dir_all(&self.data) {
            Err(why) if why.kind() != ErrorKind::NotFound => Err(Failure::in_file(&self.data, why)),
            _ => Ok(()),
        }
    }
}

/// The path of a socket has a small limit, so the data of a deeply nested project goes into the user's state folder.
fn data_folder(root: &Path, agent: &str) -> Result<PathBuf, Failure> {
    let (beside, real) = (root.join(agent), root.canonicalize()?.join(agent));
    if socket_path(&real).is_ok() {
        return Ok(if socket_path(&std::path::absolute(&beside)?).is_ok() { beside } else { real });
    }
    let folder = |name| std::env::var_os(name).map(PathBuf::from).filter(|it| it.is_absolute());
    let state = folder("XDG_STATE_HOME").or_else(|| Some(folder("HOME")?.join(".local/state")));
    let hash = blake3::hash(real.as_os_str().as_encoded_bytes()).to_hex();
    let data = state.map(|it| it.join("synod-dev").join(&hash[..16]));
    data.filter(|it| socket_path(it).is_ok()).ok_or_else(|| {
        Failure::in_file(
            &real,
            "the path is too long for a socket: set XDG_STATE_HOME to a short one",
        )
    })
}
