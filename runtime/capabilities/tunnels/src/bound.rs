//! A space that a tunnel's options name. Names are local and can be used again, so the tunnel keeps to the space's id.

use synod_api::{Code, ErrorBody, error};
use synod_capability::Host;
use synod_space::Space;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct BoundSpace {
    pub(super) name: String,
    /// `None` for a tunnel of an earlier release, until a node has started with that space.
    pub(super) id: Option<[u8; 32]>,
}

impl BoundSpace {
    pub(super) fn is(&self, space: &Space) -> bool {
        self.id.map_or(self.name == space.name(), |id| id == space.id())
    }

    /// Finds the space, under whichever name it has now.
    pub(super) fn find(&self, host: &dyn Host) -> Result<Space, ErrorBody> {
        let named = host.space(&self.name);
        if named.as_ref().is_ok_and(|it| self.is(it)) {
            return named;
        }
        if let Some(renamed) =
            host.spaces().into_iter().find(|it| it.name() != self.name && self.is(it))
        {
            return Ok(renamed);
        }
        let text = "another space has that name now: to use it, give the option again in `synod tunnel change`";
        Err(named.err().unwrap_or_else(|| error(Code::NotFound, text)))
    }
}
