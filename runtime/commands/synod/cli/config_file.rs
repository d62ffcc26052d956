//! `--config FILE`: flags from a TOML file, for those that neither the command line nor the environment gives.

use clap::parser::ValueSource;
use clap::{Arg, ArgAction, Command};
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use synod_cli::Failure;
use synod_core::similar::similar;
use synod_verbs::project::read;
use toml::Value;

pub(super) const VARIABLE: &str = "SYNOD_CONFIG";
/// The keys that describe a project, and are no flags of its node.
const PROJECT_KEYS: [&str; 2] = ["program", "strict"];

/// Returns the arguments with those of their file.
pub(super) fn completed(
    command: fn() -> Command,
    mut args: Vec<OsString>,
) -> Result<Vec<OsString>, Failure> {
    let is_named = args.iter().any(|it| it.as_encoded_bytes().starts_with(b"--config"));
    if !is_named && std::env::var_os(VARIABLE).is_none() {
        return Ok(args);
    }
    // The file may have what a given flag requires.
    let mut command = command().ignore_errors(true);
    let matches = command.try_get_matches_from_mut(&args).unwrap_or_default();
    let Some((verb, given)) = matches.subcommand() else { return Ok(args) };
    let Ok(Some(path)) = given.try_get_one::<PathBuf>("config") else { return Ok(args) };
    let flags = command.find_subcommand(verb).into_iter().flat_map(Command::get_arguments);
    let flags =
        flags.filter(|it| !it.is_hide_set() && !["config", "help"].contains(&it.get_id().as_str()));
    let flags: Vec<_> = flags.filter_map(|it| Some((it.get_long()?, it))).collect();
    for (key, value) in read(path).map_err(|why| Failure::in_file(path, why))? {
        if PROJECT_KEYS.contains(&&*key) {
            continue;
        }
        let wrong = |why: &str| Failure::in_file(path, format!("{key}: {why}"));
        let Some((_, flag)) = flags.iter().find(|(name, _)| *name == key.replace('_', "-")) else {
            let names: Vec<_> = flags.iter().map(|(name, _)| (name.replace('-', "_"), 0)).collect();
            let meant = similar(&key.replace('-', "_"), 0, &names).into_iter().next();
            let meant = meant.map(|it| {
                format!("; did you mean {}?", it.trim_end_matches("/0").replace('_', "-"))
            });
            return Err(wrong(&format!(
                "synod {verb} has no such flag{}",
                meant.unwrap_or_default()
            )));
        };
        let new = arguments(flag, value, path.parent().unwrap_or(path)).map_err(wrong)?;
        if given
            .value_source(flag.get_id().as_str())
            .is_none_or(|it| it == ValueSource::DefaultValue)
        {
            let end = args.iter().position(|it| it == "--").unwrap_or(args.len());
            args.splice(end..end, new);
        }
    }
    Ok(args)
}

/// Relative paths are meant from the file's folder.
pub(super) fn arguments(
    flag: &Arg,
    value: Value,
    folder: &Path,
) -> Result<Vec<OsString>, &'static str> {
    let name = OsString::from(format!("--{}", flag.get_long().unwrap_or_default()));
    let values = flag.get_num_args().unwrap_or_default();
    let is_path = flag
        .get_value_names()
        .into_iter()
        .flatten()
        .any(|it| ["FILE", "KEYFILE", "DIR", "FOLDER", "PATH"].contains(&it.as_str()));
    let names_file = flag.get_value_names().into_iter().flatten().any(|it| it.ends_with("=@FILE"));
    let text: OsString = match (value, flag.get_action()) {
        (Value::Array(all), ArgAction::Append) => {
            let all: Result<Vec<_>, _> =
                all.into_iter().map(|it| arguments(flag, it, folder)).collect();
            return Ok(all?.concat());
        }
        (Value::Boolean(is_on), _) if values.min_values() == 0 => {
            return Ok(vec![name; is_on.into()]);
        }
        (Value::Integer(times @ 0..=3), ArgAction::Count) => return Ok(vec![name; times as usize]),
        _ if !values.takes_values() => return Err("give true or false, without quotes"),
        (Value::String(path), _) if is_path => folder.join(path).into(),
        (Value::String(text), _) => match text.split_once("=@").filter(|_| names_file) {
            Some((name, path)) => {
                [OsString::from(name), folder.join(path).into()].join("=@".as_ref())
            }
            None => text.into(),
        },
        (Value::Integer(number), _) => number.to_string().into(),
        _ => return Err("give a text in quotes, or a whole number; the file has no sections"),
    };
    Ok(vec![[name, text].join("=".as_ref())])
}
