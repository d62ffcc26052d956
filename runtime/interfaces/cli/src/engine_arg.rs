//! The flags that choose an engine, for all verbs that load a program.

use clap::Args;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use synod_api::EngineKind;

/// `--engine`.
#[derive(Clone, Copy, Debug, Args)]
pub struct EngineArg {
    /// Prolog engine to use: the built-in Scryer, or the installed SWI-Prolog
    ///
    /// A program's own `:- agent(engine(NAME)).` takes precedence.
    #[arg(long = "engine", id = "engine", env = "SYNOD_ENGINE", value_name = "NAME",
          value_parser = engine(), hide_env = true)]
    pub asked: Option<EngineKind>,
}

/// `--allow-pack`.
#[derive(Clone, Debug, Args)]
pub struct PackArgs {
    /// Allow loading a SWI-Prolog pack: the name of an installed pack, or a path with a slash; may be repeated
    #[arg(long, env = "SYNOD_ALLOW_PACK", value_name = "NAME|DIR", value_delimiter = ':',
          value_parser = pack, hide_env = true)]
    #[arg(help_heading = "Permissions", hide_short_help = true)]
    pub allow_pack: Vec<String>,
}

fn engine() -> impl TypedValueParser<Value = EngineKind> {
    PossibleValuesParser::new(EngineKind::ALL.map(EngineKind::name))
        .map(|name| EngineKind::named(&name).unwrap_or_default())
}

/// The node looks names up. It does not know this process's folder.
fn pack(text: &str) -> Result<String, String> {
    if !text.contains('/') && !text.starts_with('.') {
        return Ok(text.to_owned());
    }
    let path = std::fs::canonicalize(text).map_err(|e| e.to_string())?;
    path.into_os_string().into_string().map_err(|_| "the path is not UTF-8".to_owned())
}
