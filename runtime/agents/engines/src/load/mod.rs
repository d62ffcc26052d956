//! Starts an engine and waits until it has loaded its program.

pub mod beginning;
pub mod first_events;
mod fit;
pub mod fitness;
pub mod hazards;
pub mod left_behind;
mod repartition;
mod reported;
mod source;

use crate::ask;
use crate::reading::{self, Scope};
use futures_util::future::BoxFuture;
use reported::{Started, loaded};
pub use source::hash_of;
pub use source::next_hash;
use source::{deployed, first_changed, saved_hash};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use synod_api::hex::hex;
use synod_api::{AgentOptions, Code, Letters, error};
use synod_bulk::subjects;
use synod_bulk::subjects::subjects_of;
use synod_context::{AgentHandle, AgentParts, Context};
use synod_core::command::{Mode, partition_name};
use synod_engine_client::engine::sealed::sealed_of;
use synod_engine_client::engine::{Engine, EngineError};
use synod_engine_client::exchange::{self, Loading, Server};
use synod_engine_client::goal::frames::problems;
use synod_programs::alias::alias;
use synod_programs::choice::{engine_in, installation_for};
use synod_programs::definition::{COPY_AFTER, Definition};
use synod_programs::deployment::give_up;
use synod_programs::errors::resource_error;
use synod_programs::shapes;
use synod_programs::{LoadError, Loaded, with_printed};
use synod_prolog::frame::{self, FromEngine, Limits, Outcome, Role, Sandbox, SourceFile, Start};
use synod_space::Space;
use tokio::time::{sleep, timeout};

/// How long loading may take beyond the program's own time limit.
const LOAD_TIMEOUT: Duration = Duration::from_secs(35);
/// Delay before an engine's base is written again, after that has failed.
const BASE_RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// Engines started for one load, at most. One that starts slowly can fall too far behind the space, and the program may
/// be saved while it is loaded.
const MAX_ATTEMPTS: usize = 3;

/// Starts a fresh engine for an agent that runs or stands by in a mode, and waits until it has loaded the program.
/// `known` is the hash of the program that ran before, if nobody has asked for a new one.
pub fn load<'a>(
    context: &'a Arc<Context>,
    handle: &'a AgentHandle,
    epoch: u64,
    mode: Mode,
    known: Option<[u8; 32]>,
) -> BoxFuture<'a, Result<(Engine, Loaded), LoadError>> {
    Box::pin(async move {
        if let Some(repartitioned) = repartition::load(context, handle, epoch).await {
            return repartitioned;
        }
        if let Some((n, _)) = handle.partition {
            // It has the files that the main engine has read, which has declared all that is in them.
            let name = partition_name(&handle.definition.name, n);
            let role = Role::Agent { name, epoch, first: false };
            let (start, _base) =
                start_at_present(context, &handle.definition, &handle.space, role).await?;
            let (files, program) = handle.side_engines.accepted_program().unwrap_or_default();
            let start = Start { files: files.to_vec(), ..start };
            let (engine, loaded) = load_once(context, handle, start, program, None).await?;
            check_claimed_shapes(handle, &loaded).await?;
            return Ok((engine, Loaded { files, ..loaded }));
        }
        loop {
            let (engine, loaded) = load_agent(context, handle, epoch, known).await?;
            if loaded.mode != mode {
                let why = "the mode in agent/1 has changed: stop the agent and run it again";
                let refusal =
                    error(Code::Refused, format!("{why}, or run `synod deploy remove` first"));
                give_up(
                    &handle.space,
                    &handle.definition.name,
                    &hex(&loaded.program),
                    &context.node,
                    &refusal,
                )
                .await;
                return Err(LoadError::NotClaimed(why.to_owned()));
            }
            // A standby is checked when it claims the agent.
            if epoch > 0 {
                check_claimed_shapes(handle, &loaded).await?;
            }
            if !declare_subjects_of(context, handle, &loaded).await? {
                return Ok((engine, loaded));
            }
        }
    })
}

/// Refuses a program that its migrations cannot make fit the facts.
pub async fn check_shapes(handle: &AgentHandle, loaded: &Loaded) -> Result<(), LoadError> {
    if handle.definition.has_shapes() {
        shapes::due(&handle.space, loaded).await.map_err(|why| LoadError::Migration(why.into()))?;
    }
    Ok(())
}

/// The same for a program that may run under the claim that the agent has.
pub async fn check_claimed_shapes(handle: &AgentHandle, loaded: &Loaded) -> Result<(), LoadError> {
    if handle.definition.has_shapes() {
        shapes::check_claimed(&handle.space, loaded)
            .await
            .map_err(|why| LoadError::Migration(why.into()))?;
    }
    Ok(())
}

/// Declares the subjects of a program. That is for good, so whatever may refuse the program comes first. Returns whether
/// it has to be loaded again: the replica of its engine must know what is sealed.
pub async fn declare_subjects_of(
    context: &Context,
    handle: &AgentHandle,
    loaded: &Loaded,
) -> Result<bool, LoadError> {
    let subjects = subjects_of(&handle.definition, loaded, &handle.space);
    if subjects::has_new(&handle.space, &subjects) {
        reading::check(context, handle, loaded, Scope::FactsAndEvents).await?;
    }
    subjects::declare_subjects(&context.peers, &handle.space, &subjects).await
}

/// Starts an engine of an agent, and waits until it has loaded the program, whose subjects are still to be declared.
pub fn load_agent<'a>(
    context: &'a Arc<Context>,
    handle: &'a AgentHandle,
    epoch: u64,
    known: Option<[u8; 32]>,
) -> BoxFuture<'a, Result<(Engine, Loaded), LoadError>> {
    Box::pin(async move {
        let name = handle.definition.name.clone();
        let is_kept = context.is_kept(&name);
        let role = Role::Agent { name, epoch, first: false };
        loop {
            match load_as(context, handle, role.clone(), known).await {
                // An agent that starts with the node runs as soon as the disk has room.
                Err(LoadError::NoBase(_)) if is_kept && !context.is_stopping() => {
                    sleep(BASE_RETRY_INTERVAL).await;
                }
                Ok((engine, mut loaded)) if handle.definition.has_shapes() => {
                    hazards::check_undeployed(context, handle, &loaded).await?;
                    left_behind::add_warnings(context, handle, &mut loaded).await;
                    return Ok((engine, loaded));
                }
                loaded => return loaded,
            }
        }
    })
}

/// Starts an engine in a role, and waits until it has loaded the program.
pub fn load_as<'a>(
    context: &'a Arc<Context>,
    handle: &'a AgentHandle,
    role: Role,
    known: Option<[u8; 32]>,
) -> BoxFuture<'a, Result<(Engine, Loaded), LoadError>> {
    Box::pin(async move {
        let (definition, space) = (&handle.definition, &handle.space);
        // The sandbox lets a program read only folders that are there when it starts. Without it, blobs cannot be read.
        let blobs = context.folders.blobs_of(space);
        // On a disk that hangs, even the attempt to create a folder that exists would keep a query waiting.
        if !blobs.is_dir() {
            drop(std::fs::create_dir_all(blobs));
        }
        if let Some(program) = deployed(context, handle).await? {
            return load_known(context, handle, role, &[], program).await;
        }
        let mut attempts = 0;
        loop {
            attempts += 1;
            let program = saved_hash(definition, known).await?;
            // A version with this text may have come and gone.
            context.deployed.paths.lock().remove(&(definition.name.clone(), program));
            let (start, _base) = start_at_present(context, definition, space, role.clone()).await?;
            let loaded = load_once(context, handle, start, program, None).await;
            // The engine has read the file after this node did.
            if hash_of(definition).await? != program {
                if attempts < MAX_ATTEMPTS {
                    continue;
                }
                return Err(LoadError::Changing(definition.program.clone()));
            }
            match loaded {
                Err(LoadFailure::Behind) if attempts < MAX_ATTEMPTS => {}
                Err(failure) => return Err(failure.into()),
                Ok(loaded) => return Ok(loaded),
            }
        }
    })
}

/// Starts another engine with a program that was loaded before, whatever its files contain by now.
pub async fn load_again(
    context: &Arc<Context>,
    handle: &AgentHandle,
    role: Role,
    loaded: &Loaded,
) -> Result<Engine, LoadError> {
    Ok(load_known(context, handle, role, &loaded.files, loaded.program).await?.0)
}

/// Starts an engine with a program whose files are given, or never change.
pub fn load_known<'a>(
    context: &'a Arc<Context>,
    handle: &'a AgentHandle,
    role: Role,
    files: &'a [SourceFile],
    program: [u8; 32],
) -> BoxFuture<'a, Result<(Engine, Loaded), LoadError>> {
    Box::pin(async move {
        let mut attempts = 0;
        loop {
            attempts += 1;
            let (start, _base) =
                start_at_present(context, &handle.definition, &handle.space, role.clone()).await?;
            let start = Start { files: files.to_vec(), ..start };
            match load_once(context, handle, start, program, None).await {
                Err(LoadFailure::Behind) if attempts < MAX_ATTEMPTS => {}
                again => return Ok(again?),
            }
        }
    })
}

/// Starts an engine for goals.
pub fn load_side<'a>(
    context: &'a Arc<Context>,
    handle: &'a AgentHandle,
) -> BoxFuture<'a, Result<(Engine, Loaded), LoadError>> {
    Box::pin(async move {
        loop {
            let accepted = handle.side_engines.accepted();
            let (engine, loaded) = load_any_side(context, handle).await?;
            if fit::for_goals(context, handle, &loaded, accepted).await? {
                return Ok((engine, loaded));
            }
        }
    })
}

async fn load_any_side(
    context: &Arc<Context>,
    handle: &AgentHandle,
) -> Result<(Engine, Loaded), LoadError> {
    let (definition, space) = (&handle.definition, &handle.space);
    let role = Role::Side { agent: definition.name.clone(), lasting: definition.options.toplevel };
    if handle.side_engines.accepted().is_none() {
        return load_as(context, handle, role, None).await;
    }
    let mut attempts = 0;
    loop {
        attempts += 1;
        let (start, _base) = start_at_present(context, definition, space, role.clone()).await?;
        match load_accepted(context, handle, start, None).await {
            Err(LoadFailure::Behind) if attempts < MAX_ATTEMPTS => {}
            loaded => return Ok(loaded?),
        }
    }
}

/// Starts an engine for goals on the facts in `base`, which are those of `index`.
pub fn load_past<'a>(
    context: &'a Arc<Context>,
    handle: &'a AgentHandle,
    base: &'a Path,
    index: u64,
) -> BoxFuture<'a, Result<Engine, LoadError>> {
    Box::pin(async move {
        let (definition, space) = (&handle.definition, &handle.space);
        let role = Role::Side { agent: definition.name.clone(), lasting: false };
        let start = first_frame(definition, role, context, space, Some(base), index);
        Ok(load_accepted(context, handle, start, Some(index)).await?.0)
    })
}

/// Starts an engine for goals with the program that the agent runs, whatever its files contain by now. Otherwise goals
/// and handlers would write by different rules.
async fn load_accepted(
    context: &Arc<Context>,
    handle: &AgentHandle,
    start: Start,
    fixed_version: Option<u64>,
) -> Result<(Engine, Loaded), LoadFailure> {
    let (files, program) = handle.side_engines.accepted_program().unwrap_or_default();
    if let Some(path) = first_changed(Arc::clone(&files)).await {
        let name = &handle.definition.name;
        let text = format!(
            "{path} has changed; goals use the previous version until you run `synod agent reload \
             {name}`"
        );
        handle.log.line("warning", &text);
    }
    let start = Start { files: files.to_vec(), ..start };
    load_once(context, handle, start, program, fixed_version).await
}

/// Returns the first frame for an engine that begins with the facts as they are, and what keeps their files.
async fn start_at_present(
    context: &Context,
    definition: &Definition,
    space: &Space,
    role: Role,
) -> Result<(Start, synod_space::Base), LoadError> {
    let base = space.bases().newest().await.map_err(LoadError::NoBase)?;
    Ok((
        first_frame(definition, role, context, space, base.path.as_deref(), space.feed().applied()),
        base,
    ))
}

async fn load_once(
    context: &Arc<Context>,
    handle: &AgentHandle,
    start: Start,
    program: [u8; 32],
    fixed_version: Option<u64>,
) -> Result<(Engine, Loaded), LoadFailure> {
    let (definition, space) = (&handle.definition, &handle.space);
    let begins_at = match start.role {
        Role::Agent { .. } => handle.status.next_index(),
        Role::Side { .. } | Role::Check => 0,
    };
    let (kind, options) = (engine_in(&program), &*context.options_with(handle, program));
    let swi = installation_for(kind, options).await.map_err(LoadFailure::Other)?;
    let deployed = context
        .deployed
        .path(&definition.name, program)
        .map(|it| it.to_string_lossy().into_owned());
    let is_deployed = deployed.is_some();
    let (main, sandbox) = (deployed.unwrap_or(start.program), sandbox(options, context, space));
    let modules = handle.side_engines.modules_folder.get().cloned().unwrap_or(start.modules);
    let start = Start { swi, program: main, modules, sandbox, ..start };
    let has_spellings = start.swi.is_some();
    let engine = Engine::start(&context.template, space.clone(), &handle.log, start).await;
    let mut engine = engine.map_err(|e| LoadFailure::Other(LoadError::Spawn(e)))?;
    fixed_version.iter().for_each(|version| engine.fix_version(*version));
    (engine.begins_at, engine.program) = (begins_at, program);
    let limit = Duration::from_millis(definition.options.max_time_ms) + LOAD_TIMEOUT;
    let exchange = async {
        let mut server = Directives { context, handle, printed: Vec::new() };
        let failed =
            |found, output: &[u8]| with_printed(problems(found), &definition.program, output);
        Ok(match exchange::load(&mut engine, &mut server).await? {
            Loading::Loaded(reported) => {
                let how = Started { options, is_deployed, has_spellings };
                loaded(handle, &engine, how, *reported).await
            }
            Loading::Failed { problems: found, output } => {
                handle.log.output(&output);
                handle.log.end_line();
                Err(LoadError::Program(failed(found, &output)))
            }
            Loading::Halted { status: 0, warnings } => Err(LoadError::Halted(problems(warnings))),
            Loading::Halted { status, warnings } => {
                Err(LoadError::HaltedWith(status, failed(warnings, &server.printed)))
            }
        })
    };
    match timeout(limit, exchange).await {
        Err(_) => Err(LoadFailure::Other(LoadError::TooSlow(limit))),
        Ok(Err(EngineError::Behind | EngineError::Damaged)) => Err(LoadFailure::Behind),
        Ok(Err(why @ EngineError::Drained)) => {
            Err(LoadFailure::Other(LoadError::NotClaimed(why.to_string())))
        }
        Ok(Err(EngineError::Dead(death))) => {
            Err(LoadFailure::Other(LoadError::Died(death.to_string())))
        }
        Ok(Ok(Err(e))) => Err(LoadFailure::Other(e)),
        Ok(Ok(Ok(loaded))) => Ok((engine, loaded)),
    }
}

/// Serves the directives of a program while it loads.
struct Directives<'a> {
    context: &'a Arc<Context>,
    handle: &'a AgentHandle,
    /// What they have printed last.
    printed: Vec<u8>,
}

impl Server<Engine> for Directives<'_> {
    type Error = EngineError;

    async fn serve(&mut self, engine: &mut Engine, frame: FromEngine) -> Result<(), EngineError> {
        let AgentParts { space, definition, .. } = &**self.handle;
        match frame {
            FromEngine::Propose { proposal, .. } => {
                let why = "a program cannot write facts while it loads: use on(start)";
                engine.send_outcome(proposal, Outcome::Refused { error: resource_error(why) }).await
            }
            FromEngine::Effects { effects, .. } => {
                if let Some(frame::Effect::Output { bytes }) = effects.last() {
                    self.printed.clone_from(bytes);
                }
                self.handle.log_output(effects);
                Ok(())
            }
            frame => ask::answer(self.context, space, &definition.name, engine, frame).await,
        }
    }
}

enum LoadFailure {
    Behind,
    Other(LoadError),
}

impl From<LoadFailure> for LoadError {
    fn from(failure: LoadFailure) -> Self {
        match failure {
            LoadFailure::Behind => {
                Self::Died("could not keep up with the changes in the space".to_owned())
            }
            LoadFailure::Other(e) => e,
        }
    }
}

/// Returns the first frame for an engine of an agent.
fn first_frame(
    definition: &Definition,
    role: Role,
    context: &Context,
    space: &Space,
    base: Option<&Path>,
    at: u64,
) -> Start {
    let text = |path: &Path| path.to_string_lossy().into_owned();
    let (options, folder) = (&definition.options, context.folders.of(&definition.name));
    Start {
        version: frame::VERSION,
        role,
        node: context.node.clone(),
        space: definition.space.clone(),
        program: text(&definition.program),
        files: Vec::new(),
        modules: text(&folder.join("modules")),
        base: base.map(text),
        at,
        limits: Limits {
            time_ms: options.max_time_ms,
            memory_bytes: definition.max_memory(),
            inferences: options.max_inferences,
        },
        copy_after: if options.copies { COPY_AFTER } else { 0 },
        evaluates: options.copies,
        letters: options.letters == Letters::Errors,
        alias: options.rebuild.as_ref().map(alias),
        subjects: sealed_of(space.subjects()),
        swi: None,
        sandbox: sandbox(options, context, space),
    }
}

fn sandbox(options: &AgentOptions, context: &Context, space: &Space) -> Sandbox {
    let blobs = context.folders.blobs_of(space).to_string_lossy().into_owned();
    let of_space = space.state_folders().into_iter().chain([blobs]);
    Sandbox {
        on: options.sandbox,
        read: options.allow_read.iter().cloned().chain(of_space).collect(),
        write: options.allow_write.clone(),
        net: options.allow_net,
    }
}
