//! The definition of an agent: its program, space and options.

use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};
use synod_api::{AgentOptions, Code, ErrorBody, RunRequest, error};
use synod_core::command::MAX_NAME_BYTES;
use synod_space::Space;
use synod_store::cgroup::memory_limit;

/// Look-ups of a predicate after which an engine copies it.
pub const COPY_AFTER: u64 = 256;

/// An agent's definition. The data folder has it if the agent starts with the node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Definition {
    /// The name of the agent.
    pub name: String,
    /// The name that its space has on this node.
    pub space: String,
    /// The main file.
    pub program: PathBuf,
    /// Its limits and permissions.
    pub options: AgentOptions,
}

/// Returns the definition of an agent that is to run, which is named after its program unless it has another name.
pub fn definition_of(space: &Space, run: &RunRequest) -> Result<Definition, ErrorBody> {
    let (name, program) = (name_of(run), PathBuf::from(&run.program));
    check_name(&name)?;
    let space = space.name().to_owned();
    Ok(Definition { name, space, program, options: run.options.clone() })
}

/// Returns the name of the agent that a request starts. The default is that of its file.
pub fn name_of(run: &RunRequest) -> String {
    let stem = || Some(Path::new(&run.program).file_stem()?.to_string_lossy().into_owned());
    run.name.clone().or_else(stem).unwrap_or_default()
}

/// Refuses a name that no agent may have.
pub fn check_name(name: &str) -> Result<(), ErrorBody> {
    let is_plain = |c: char| c.is_alphanumeric() || matches!(c, '_' | '-' | '.');
    if name.len() > MAX_NAME_BYTES {
        return Err(error(Code::Name, too_long(name)));
    }
    if name.is_empty() || !name.chars().all(is_plain) || name.starts_with('.') {
        let text = format!(
            "{name:?} is not a valid agent name: choose a name of letters, digits and _ - . with \
             --agent"
        );
        return Err(error(Code::Name, text));
    }
    Ok(())
}

/// Says that an agent's name is too long. It may be that of an instance or of a rebuild.
pub fn too_long(name: &str) -> String {
    format!(
        "{name} has {} bytes, but the limit for an agent name is {MAX_NAME_BYTES}: choose a \
         shorter name with --agent",
        name.len()
    )
}

impl Definition {
    /// The memory limit of each engine. In a cgroup with a limit, the kernel might otherwise end the node with its engine.
    pub fn max_memory(&self) -> u64 {
        let own = Some(self.options.max_memory).filter(|it| *it > 0);
        own.map_or(0, |own| memory_limit().map_or(own, |all| own.min(all / 2)))
    }

    /// Whether its program migrates facts, and has to fit them. A toplevel takes them as they are, and a rebuild makes its own.
    pub fn has_shapes(&self) -> bool {
        !self.options.toplevel && self.options.rebuild.is_none()
    }
}
