//! The engine of a program, as part of what a space knows the program by.
//!
//! One text means different things to the two engines, so a node that has it on the other one must not stand by. The hash
//! of a program for SWI-Prolog therefore has a fixed suffix. To members of any release it is another program, and a replay
//! reads the engine from the log.

use super::definition::{Definition, definition_of};
use super::{LoadError, program_text, warning};
use std::path::Path;
use synod_api::{AgentOptions, EngineKind, ErrorBody, Problem, RunRequest};
use synod_prolog::NoSwi;
use synod_prolog::frame::Swi;
use synod_prolog::installation::{find, with_packs};
use synod_space::Space;

const SWI_SUFFIX: [u8; 8] = *b"\0\0\0\0\0swi";

/// Returns the hash by which a space knows a program.
pub fn identity(text: &str, asked: Option<EngineKind>) -> [u8; 32] {
    let mut hash = *blake3::hash(text.as_bytes()).as_bytes();
    if EngineKind::of(text, asked) == EngineKind::Swi {
        hash[32 - SWI_SUFFIX.len()..].copy_from_slice(&SWI_SUFFIX);
    }
    hash
}

/// Returns the engine of the program with this hash.
pub fn engine_in(identity: &[u8; 32]) -> EngineKind {
    if identity.ends_with(&SWI_SUFFIX) { EngineKind::Swi } else { EngineKind::Scryer }
}

/// Returns the engine for a program's file. Blocks.
pub fn engine_of(program: &Path, asked: Option<EngineKind>) -> Result<EngineKind, ErrorBody> {
    Ok(EngineKind::of(&program_text(program).map_err(|e| e.body())?, asked))
}

/// Keeps an agent that the space knows on SWI-Prolog there, if neither the request nor the program names an engine: a
/// forgotten flag would change what its program means. Returns the warning that says so.
pub async fn inherit(space: &Space, run: &mut RunRequest) -> Option<Problem> {
    if run.options.engine.is_some() || run.options.toplevel {
        return None;
    }
    let Definition { name, program, .. } = definition_of(space, run).ok()?;
    let last = space.read_state(move |state| {
        let instances =
            state.agents().iter().filter(|(known, _)| known.split('@').next() == Some(&name));
        instances.max_by_key(|(_, known)| known.epoch).map(|(_, known)| engine_in(&known.program))
    });
    let engine = last.await?.filter(|engine| *engine == EngineKind::Swi)?;
    let text = tokio::task::spawn_blocking(move || program_text(&program)).await.ok()?.ok()?;
    if EngineKind::declared_in(&text).is_some() {
        return None;
    }
    run.options.engine = Some(engine);
    let text = "the program runs on swi, because the agent did before: use `--engine scryer` to change \
         the engine";
    Some(warning(&run.program, text.to_owned()))
}

/// Whether a file has the text of the program with this hash. Blocks.
pub fn is_text_of(program: &Path, known: &[u8; 32]) -> bool {
    program_text(program).is_ok_and(|text| identity(&text, Some(engine_in(known))) == *known)
}

/// Returns the SWI-Prolog that an engine is to load, if any. Blocks.
pub fn installation(engine: EngineKind, packs: &[String]) -> Result<Option<Swi>, NoSwi> {
    (engine == EngineKind::Swi).then(|| with_packs(find()?, packs)).transpose()
}

/// As [`installation`], for an agent.
pub async fn installation_for(
    engine: EngineKind,
    options: &AgentOptions,
) -> Result<Option<Swi>, LoadError> {
    let packs = options.allow_pack.clone();
    let found = tokio::task::spawn_blocking(move || installation(engine, &packs)).await;
    Ok(found.map_err(|_| LoadError::given_up())??)
}

/// Returns a warning about options that do not apply to the engine which runs the program.
pub fn overruled(engine: EngineKind, options: &AgentOptions, file: &Path) -> Option<Problem> {
    let text = match options.engine {
        Some(asked) if asked != engine => {
            format!(
                "the program runs on {}, which it declares as its engine, and not on {}",
                engine.name(),
                asked.name()
            )
        }
        _ if engine == EngineKind::Scryer && !options.allow_pack.is_empty() => {
            "the program runs on scryer, which cannot load packs: --allow-pack requires `--engine \
             swi`"
                .to_owned()
        }
        _ => return None,
    };
    Some(warning(&file.display().to_string(), text))
}
