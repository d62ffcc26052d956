//! Predicates of programs that the node's capabilities solve, such as `group_join/2` and `blob/2`.

use std::fs::File;
use std::io::{self, ErrorKind};
use std::os::fd::AsRawFd;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use synod_context::Context;
use synod_programs::definition::Definition;
use synod_programs::errors::{error_term, existence_error, system_error};
use synod_space::Space;
use synod_term::Term;
use tokio::task::spawn_blocking;

/// Returns the answer to an encoded goal, or the error that it throws.
pub(crate) async fn solve(
    context: &Context,
    agent: &str,
    space: &Space,
    goal: &[u8],
    file: Option<String>,
) -> Result<Term, Term> {
    let file = match file {
        Some(name) => Some(open_for(context, agent, space, name).await?),
        None => None,
    };
    ask_capability(context, agent, space, goal, file).await.map_err(system_error)
}

/// Has a capability of the node solve an encoded goal of an agent.
pub async fn ask_capability(
    context: &Context,
    agent: &str,
    space: &Space,
    goal: &[u8],
    file: Option<File>,
) -> Result<Term, String> {
    let goal = Term::decode(goal).map_err(|e| e.to_string())?;
    let capabilities = context.capabilities.get().ok_or("the node has no capabilities")?;
    tokio::select! {
        solved = capabilities.solve(agent, space, goal, file) => solved.map_err(|why| why.message),
        () = context.wait_for_stop() => Err("the node is going down".to_owned()),
    }
}

/// Opens a file with the rights that an agent's sandbox gives.
async fn open_for(
    context: &Context,
    agent: &str,
    space: &Space,
    name: String,
) -> Result<File, Term> {
    let culprit = Term::string(name.as_str());
    let definition = context.agent(agent).map(|it| Definition {
        options: context.options_of(&it).into_owned(),
        ..Definition::clone(&it.definition)
    });
    let blobs = context.folders.blobs_of(space);
    let open = move || open(&definition.ok_or(ErrorKind::PermissionDenied)?, blobs, &name);
    match spawn_blocking(open).await.map_err(io::Error::other).flatten() {
        Ok(file) => Ok(file),
        Err(e) if e.kind() == ErrorKind::NotFound => Err(existence_error("source_sink", culprit)),
        Err(e) if e.kind() == ErrorKind::PermissionDenied => {
            let formal = [Term::atom("open"), Term::atom("source_sink"), culprit];
            Err(error_term(Term::structure("permission_error", formal)))
        }
        Err(e) => Err(system_error(e.to_string())),
    }
}

fn open(definition: &Definition, blobs: PathBuf, name: &str) -> io::Result<File> {
    let (options, home) =
        (&definition.options, definition.program.parent().unwrap_or(Path::new("/")));
    // Only its place is opened, so that nothing happens to a device or a pipe, and no link changes meanwhile.
    let place = File::options().read(true).custom_flags(libc::O_PATH).open(home.join(name))?;
    let own = format!("/proc/self/fd/{}", place.as_raw_fd());
    let real = std::fs::read_link(&own)?;
    let allowed = options.allow_read.iter().chain(&options.allow_write).map(PathBuf::from);
    let mut folders =
        allowed.chain([home.to_owned(), blobs]).filter_map(|it| it.canonicalize().ok());
    let may_read = !options.sandbox || folders.any(|folder| real.starts_with(folder));
    match may_read && place.metadata()?.is_file() {
        true => File::open(own),
        false => Err(ErrorKind::PermissionDenied.into()),
    }
}
