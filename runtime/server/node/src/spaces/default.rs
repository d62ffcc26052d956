//! Which space a request is for. The default stays when spaces come and go, since clients that name none would have
//! their events committed where no agent handles them. Only a node's first shared space takes the place of a `local`
//! without agents.

use parking_lot::Mutex;
use synod_api::{Code, ErrorBody, error};
use synod_store::folder::{Folder, LOCAL, stored_default};

/// What decides the default space besides the node's spaces.
pub(crate) struct DefaultSpace {
    stored: Mutex<Result<Option<String>, ErrorBody>>,
    /// The space that is being added and will be the default.
    coming: Mutex<Option<String>>,
}

impl DefaultSpace {
    pub(crate) fn of(folder: &Folder) -> Self {
        let stored = stored_default(folder.root()).map_err(|e| error(Code::Damaged, e.to_string()));
        Self { stored: Mutex::new(stored), coming: Mutex::default() }
    }

    /// `implied` gives the name that follows from the node's spaces.
    pub(crate) fn name(&self, implied: impl FnOnce() -> String) -> Result<String, ErrorBody> {
        // Held throughout, so that no space is added between the two looks.
        let stored = self.stored.lock();
        let name = stored.clone()?.or_else(|| self.coming.lock().clone());
        Ok(name.unwrap_or_else(implied))
    }

    /// Says that the default space is about to be there, if it is.
    pub(crate) fn why_coming(&self) -> Option<String> {
        let name = self.coming.lock().clone()?;
        Some(format!(
            "this node is joining the space {name}: try again in a moment, or use --space {LOCAL}"
        ))
    }

    /// Stores the default as it is.
    pub(super) fn keep(
        &self,
        folder: &Folder,
        implied: impl FnOnce() -> String,
    ) -> Result<(), ErrorBody> {
        let mut stored = self.stored.lock();
        if matches!(*stored, Ok(None)) {
            let name = implied();
            folder.store_default(&name)?;
            *stored = Ok(Some(name));
        }
        Ok(())
    }

    pub(crate) fn store(&self, folder: &Folder, name: &str) -> Result<(), ErrorBody> {
        let mut stored = self.stored.lock();
        folder.store_default(name)?;
        *stored = Ok(Some(name.to_owned()));
        Ok(())
    }

    pub(super) fn announce(&self, name: &str) -> Adding<'_> {
        let stored = self.stored.lock();
        if stored.as_ref().is_ok_and(|stored| stored.as_ref().is_none_or(|it| it == name)) {
            *self.coming.lock() = Some(name.to_owned());
        }
        Adding(self)
    }
}

/// Says that a space is being added, as long as this lives.
pub(crate) struct Adding<'a>(&'a DefaultSpace);

impl Drop for Adding<'_> {
    fn drop(&mut self) {
        *self.0.coming.lock() = None;
    }
}
