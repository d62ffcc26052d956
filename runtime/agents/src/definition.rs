//! The definition of an agent: its program, space and options.

use super::context::Context;
use super::rebuild;
use super::subjects::sealed_of;
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};
use synod_api::{AgentOptions, ErrorBody, Letters, RunRequest, error};
use synod_core::command::MAX_NAME_BYTES;
use synod_prolog::frame::{Limits, Role, Sandbox, Start};
use synod_space::Space;

/// Look-ups of a predicate after which an engine copies it.
pub(crate) const COPY_AFTER: u64 = 256;

/// An agent's definition. The data folder has it if the agent starts with the node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Definition {
    pub(super) name: String,
    pub(super) space: String,
    pub(super) program: PathBuf,
    pub(super) options: AgentOptions,
}

impl Definition {
    /// Returns the first frame for an engine of this agent.
    pub(super) fn start(
        &self,
        role: Role,
        context: &Context,
        space: &Space,
        base: Option<&Path>,
        at: u64,
    ) -> Start {
        let text = |path: &Path| path.to_string_lossy().into_owned();
        let (options, folder) = (&self.options, context.folder_of(&self.name));
        let of_space = space.state_folders().into_iter().chain([text(&context.blobs_of(space))]);
        Start {
            version: synod_prolog::frame::VERSION,
            role,
            node: context.node.clone(),
            space: self.space.clone(),
            program: text(&self.program),
            modules: text(&folder.join("modules")),
            base: base.map(text),
            at,
            limits: Limits {
                time_ms: options.max_time_ms,
                memory_bytes: options.max_memory,
                inferences: options.max_inferences,
            },
            copy_after: if options.copies { COPY_AFTER } else { 0 },
            evaluates: options.copies,
            letters: options.letters == Letters::Errors,
            alias: options.rebuild.as_ref().map(rebuild::alias),
            subjects: sealed_of(space.subjects()),
            sandbox: Sandbox {
                on: options.sandbox,
                read: options.allow_read.iter().cloned().chain(of_space).collect(),
                write: options.allow_write.clone(),
                net: options.allow_net,
            },
        }
    }
}

/// Returns the definition of an agent that is to run, which is named after its program unless it has another name.
pub(super) fn definition_of(space: &Space, run: &RunRequest) -> Result<Definition, ErrorBody> {
    let program = PathBuf::from(&run.program);
    let stem = program.file_stem().map(|stem| stem.to_string_lossy().into_owned());
    let name = run.name.clone().or(stem).unwrap_or_default();
    let is_plain = |c: char| c.is_alphanumeric() || matches!(c, '_' | '-' | '.');
    if name.is_empty()
        || name.len() > MAX_NAME_BYTES / 2
        || !name.chars().all(is_plain)
        || name.starts_with('.')
    {
        let text = format!(
            "{name:?} is no name for an agent: give it letters, digits, _ - . with --agent"
        );
        return Err(error("name", text));
    }
    let space = space.name().to_owned();
    Ok(Definition { name, space, program, options: run.options.clone() })
}
