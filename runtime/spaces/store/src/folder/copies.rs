//! Copied data folders: two nodes with the same identity. The user has to decide which of them is the copy.

use super::{Folder, FolderError, NodeFile, check_name, random, remove, sync, write_json};
use crate::files::RESTORED;
use serde::{Deserialize, Serialize};
use std::fs;
use std::io;
use std::path::Path;
use synod_api::hex::hex;

/// The file that keeps a node out of the network because another node has its identity.
const COPY: &str = "copy.json";

#[derive(Serialize, Deserialize)]
struct Reason {
    why: String,
}

impl Folder {
    /// Marks this folder as a copy, until the user decides.
    pub fn mark_as_copy(&self, why: &str) -> Result<(), FolderError> {
        write_json(&self.root.join(COPY), &Reason { why: why.to_owned() }).map(drop)
    }

    /// The reason why this folder is marked as a copy, if it is.
    pub fn copy_reason(&self) -> Result<Option<String>, FolderError> {
        read(&self.root.join(COPY))
    }

    /// Removes the mark, because the other folder is the copy.
    pub fn unmark_copy(&self) -> Result<(), FolderError> {
        remove(&self.root.join(COPY))?;
        sync(&self.root)
    }

    /// Takes a person's word that this folder is the original, and has all that its node has acknowledged.
    pub fn be_original(&self) -> Result<(), FolderError> {
        for (space, _) in self.memberships()? {
            super::mark_original(&self.root.join("spaces").join(space))?;
        }
        self.unmark_copy()
    }

    /// Makes this node a new one: the other node keeps the identity and the memberships, and the spaces here can only
    /// be read. `identity` is the name of the file with the identity, which is recreated when the node joins the
    /// network. After a crash, this has to be repeated.
    pub fn be_restored(&mut self, name: Option<&str>, identity: &str) -> Result<(), FolderError> {
        let before = self.name.clone();
        for (space, _) in self.memberships()? {
            let path = self.root.join("spaces").join(&space).join(RESTORED);
            if read(&path)?.is_none() {
                let why = format!(
                    "this is what the node {before} had of the space when its data folder was copied"
                );
                write_json(&path, &Reason { why })?;
            }
        }
        let name = match name {
            Some(name) => check_name(name)?,
            None => format!("{before}-{}", &hex(&random()?)[..4]),
        };
        write_json(&self.root.join("node.json"), &NodeFile { name: name.clone() })?;
        remove(&self.root.join(identity))?;
        self.unmark_copy()?;
        self.name = name;
        Ok(())
    }

    /// Fails if the file with the identity is gone although this node is a member of a space. The other members would
    /// not know a new one.
    pub fn check_identity(&self, identity: &str) -> Result<(), FolderError> {
        let path = self.root.join(identity);
        if path.exists() {
            return Ok(());
        }
        let is_own = |name: &String| !self.root.join("spaces").join(name).join(RESTORED).exists();
        let mut names = self.memberships()?.into_iter().map(|(name, _)| name);
        let Some(name) = names.find(is_own) else { return Ok(()) };
        let why = format!(
            "it is gone, and the space {name} knows this node by it: put it back; or start with `synod up \
             --restored` as a new node, which can read its spaces, leave them, and join them by new tickets"
        );
        Err(FolderError::Damaged(path, why))
    }

    /// Why a space cannot be written to, if it was restored with the data folder of another node.
    pub fn restored(&self, space: &str) -> Result<Option<String>, FolderError> {
        read(&self.root.join("spaces").join(space).join(RESTORED))
    }
}

fn read(path: &Path) -> Result<Option<String>, FolderError> {
    match fs::read(path) {
        Ok(bytes) => match serde_json::from_slice::<Reason>(&bytes) {
            Ok(Reason { why }) => Ok(Some(why)),
            Err(e) => Err(FolderError::Damaged(path.to_path_buf(), e.to_string())),
        },
        Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(e) => Err(FolderError::Io(path.to_path_buf(), e)),
    }
}
