//! Which flags of the command line and of `synod.toml` reach the verbs that `synod dev` runs.
//!
//! The file describes the real node, so only keys that are known to be harmless are taken from it.

use crate::cli::agent_options::OptionArgs;
use crate::cli::config_file;
use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, Args, Command};
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::PathBuf;
use synod_cli::Failure;
use synod_verbs::project;

/// The flags that are passed on, beside permissions and limits.
const FURTHER: [&str; 4] = ["engine", "web-files", "web-origin", "with"];
/// This permission opens a socket to the network, so only the command line may give it.
const MULTICAST: &str = "multicast";

/// Arguments, by the name of their flag.
pub(super) type Flags = BTreeMap<String, Vec<OsString>>;

/// Where the flags come from.
pub(super) struct Source {
    synod: Command,
    given: Flags,
    pub(super) file: PathBuf,
}

impl Source {
    pub(super) fn new(mut synod: Command, matches: &ArgMatches, file: PathBuf) -> Self {
        synod.build();
        let given = passed_flags(&synod, "dev").filter_map(|(name, flag)| {
            let is_given = match matches.value_source(flag.get_id().as_str())? {
                ValueSource::EnvVariable => name != MULTICAST,
                source => source == ValueSource::CommandLine,
            };
            is_given.then(|| (name.to_owned(), as_typed(name, flag, matches)))
        });
        Self { given: given.collect(), synod, file }
    }

    /// Returns the flags as the file is now. Those of the command line win.
    pub(super) fn read(&self) -> Result<Flags, Failure> {
        let (mut flags, path) = (self.given.clone(), &self.file);
        if !path.exists() {
            return Ok(flags);
        }
        for (key, value) in project::read(path).map_err(|why| Failure::in_file(path, why))? {
            let name = key.replace('_', "-");
            let flag = passed_flags(&self.synod, "up").find(|it| it.0 == name && name != MULTICAST);
            if let Some((_, flag)) = flag {
                let args = config_file::arguments(flag, value, path.parent().unwrap_or(path))
                    .map_err(|why| Failure::in_file(path, format!("{key}: {why}")))?;
                flags.entry(name).or_insert(args);
            }
        }
        Ok(flags)
    }

    /// Returns the arguments of those flags that a verb has.
    pub(super) fn args_for(&self, verb: &str, flags: &Flags) -> Vec<OsString> {
        passed_flags(&self.synod, verb)
            .filter_map(|(name, _)| flags.get(name))
            .flatten()
            .cloned()
            .collect()
    }
}

/// Returns those flags of a verb that are passed on, with their names.
fn passed_flags<'a>(synod: &'a Command, verb: &str) -> impl Iterator<Item = (&'a str, &'a Arg)> {
    let options = OptionArgs::augment_args(Command::new("options"));
    let all = synod.find_subcommand(verb).into_iter().flat_map(Command::get_arguments);
    all.filter_map(|flag| Some((flag.get_long()?, flag))).filter(move |(name, _)| {
        FURTHER.contains(name) || options.get_arguments().any(|it| it.get_long() == Some(name))
    })
}

fn as_typed(name: &str, flag: &Arg, matches: &ArgMatches) -> Vec<OsString> {
    let (id, name) = (flag.get_id().as_str(), OsString::from(format!("--{name}")));
    if !flag.get_action().takes_values() {
        return vec![name; matches.get_flag(id).into()];
    }
    let values = matches.get_raw(id).into_iter().flatten();
    values.map(|value| [&name, value].join("=".as_ref())).collect()
}
