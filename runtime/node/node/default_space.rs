//! Which space a request is for. The default stays when spaces come and go, since clients that name none would have
//! their events committed where no agent handles them. Only a node's first shared space takes the place of a `local`
//! without agents.

use super::opening::disk_error;
use super::{LOCAL, Node};
use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};
use synod_api::{Code, ErrorBody, error, implied_default, no_default};
use synod_capability::lock;
use synod_space::Space;
use synod_store::folder::{Folder, stored_default};

/// What decides the default space besides the node's spaces.
pub(super) struct DefaultSpace {
    stored: Mutex<Result<Option<String>, ErrorBody>>,
    /// The space that is being added and will be the default.
    coming: Mutex<Option<String>>,
}

impl DefaultSpace {
    pub(super) fn of(folder: &Folder) -> Self {
        let stored = stored_default(folder.root()).map_err(|e| error(Code::Damaged, e.to_string()));
        Self { stored: Mutex::new(stored), coming: Mutex::default() }
    }
}

/// Says that a space is being added, as long as this lives.
pub(super) struct Adding<'a>(&'a DefaultSpace);

impl Drop for Adding<'_> {
    fn drop(&mut self) {
        *lock(&self.0.coming) = None;
    }
}

impl Node {
    /// Returns the space of this name, or the default one.
    pub(super) fn space(&self, name: Option<&str>) -> Result<Space, ErrorBody> {
        let wanted = match name {
            Some(name) => name,
            None => &self.default_name()?,
        };
        if let Some(space) =
            self.0.spaces.read().unwrap_or_else(PoisonError::into_inner).get(wanted)
        {
            return Ok(space.clone());
        }
        if let Some(closed) = self.closed().get(wanted) {
            return Err(closed.error(wanted));
        }
        let known = self.spaces().into_keys().collect::<Vec<_>>().join(", ");
        Err(match name {
            Some(name) => {
                error(Code::NotFound, format!("this node has no space {name}; it has {known}"))
            }
            None => self.why_coming().map_or_else(
                || error(Code::NotFound, no_default(wanted)),
                |why| error(Code::Busy, why),
            ),
        })
    }

    /// Returns a space that can have other members. If the default is `local`, which cannot, the only other one is meant.
    pub(super) fn shared_space(&self, name: Option<&str>) -> Result<Space, ErrorBody> {
        let space = match name.is_none() && self.default_name()? == LOCAL {
            true => self.space(Some(&self.implied_name()))?,
            false => self.space(name)?,
        };
        if space.name() == LOCAL {
            let text = "the space local is this node's alone: found one for several nodes with \
                        `synod space create NAME`";
            return Err(error(Code::Local, text));
        }
        Ok(space)
    }

    /// The name of the default space, which need not be there.
    pub(super) fn default_name(&self) -> Result<String, ErrorBody> {
        // Held throughout, so that no space is added between the two looks.
        let stored = lock(&self.0.default.stored);
        let name = stored.clone()?.or_else(|| lock(&self.0.default.coming).clone());
        Ok(name.unwrap_or_else(|| self.implied_name()))
    }

    /// Says that the default space is about to be there, if it is.
    pub(super) fn why_coming(&self) -> Option<String> {
        let name = lock(&self.0.default.coming).clone()?;
        Some(format!(
            "this node is joining the space {name}: do it again in a moment, or say --space {LOCAL}"
        ))
    }

    /// Makes a space the default.
    pub fn set_default_space(&self, name: &str) -> Result<(), ErrorBody> {
        self.space(Some(name))?;
        let mut stored = lock(&self.0.default.stored);
        self.0.folder.store_default(name).map_err(|e| disk_error(&e))?;
        *stored = Ok(Some(name.to_owned()));
        Ok(())
    }

    /// Stores the default as it is. Called before a space is left.
    pub(super) fn keep_default(&self) -> Result<(), ErrorBody> {
        let mut stored = lock(&self.0.default.stored);
        if matches!(*stored, Ok(None)) {
            let name = self.implied_name();
            self.0.folder.store_default(&name).map_err(|e| disk_error(&e))?;
            *stored = Ok(Some(name));
        }
        Ok(())
    }

    /// Called before a space is created, joined, observed or restored.
    pub(super) fn begin_adding(&self, name: &str) -> Result<Adding<'_>, ErrorBody> {
        let agents = &self.0.agents;
        let has_agents = agents.autostart_spaces().iter().any(|space| space == LOCAL)
            || agents.run_requests_of(LOCAL).iter().any(|run| !run.options.toplevel);
        if has_agents || !self.shared_names().is_empty() {
            self.keep_default()?;
        }
        let stored = lock(&self.0.default.stored);
        if stored.as_ref().is_ok_and(|stored| stored.as_ref().is_none_or(|it| it == name)) {
            *lock(&self.0.default.coming) = Some(name.to_owned());
        }
        Ok(Adding(&self.0.default))
    }

    /// The names of all spaces but `local`, open or closed.
    pub(super) fn shared_names(&self) -> BTreeSet<String> {
        let names = self.spaces().into_keys().chain(self.closed().into_keys());
        names.filter(|name| name != LOCAL).collect()
    }

    fn implied_name(&self) -> String {
        implied_default(self.shared_names().iter().map(String::as_str)).to_owned()
    }
}
