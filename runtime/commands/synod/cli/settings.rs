//! The flags of capabilities, among those of a node.

use crate::capabilities::CAPABILITIES;
use clap::{Arg, ArgAction, ArgMatches, Args, Command, FromArgMatches};
use std::ffi::OsString;
use synod_capability::{Flag, Settings};
use synod_cli::{say, units};

/// The flags that were given.
#[derive(Clone, Debug, Default)]
pub(crate) struct CapabilityFlags(pub(crate) Settings);

impl CapabilityFlags {
    /// Returns them as arguments for another process.
    pub(crate) fn to_args(&self) -> Vec<OsString> {
        let arg = |(name, value): (&str, &String)| match value.as_str() {
            "" => format!("--{name}").into(),
            value => format!("--{name}={value}").into(),
        };
        let all = self.0.iter();
        all.flat_map(|(name, values)| values.iter().map(move |value| arg((*name, value)))).collect()
    }
}

fn flags() -> impl Iterator<Item = &'static Flag> {
    CAPABILITIES.iter().flat_map(|capability| capability.flags)
}

/// Whether a flag with this name of its value takes a path.
fn is_path(kind: &str) -> bool {
    matches!(kind, "FILE" | "FOLDER")
}

/// Returns a path for a node in the background, which has another working directory.
fn absolute(path: &str) -> String {
    let absolute = std::path::absolute(path).ok();
    absolute
        .and_then(|it| it.into_os_string().into_string().ok())
        .unwrap_or_else(|| path.to_owned())
}

fn arg(flag: &'static Flag) -> Arg {
    let arg = Arg::new(flag.name).long(flag.name).env(flag.env).hide_env(true).help(flag.about);
    let arg = arg.help_heading(flag.heading).hide_short_help(!flag.is_common);
    match flag.value {
        None => arg.action(ArgAction::SetTrue).value_parser(units::switch()),
        Some(value) => {
            // A comma in the only path is part of its name. Elsewhere a comma begins a further value.
            let delimiter = (flag.is_repeatable || !is_path(value)).then_some(',');
            let arg = arg.value_name(value).action(ArgAction::Append).value_delimiter(delimiter);
            match flag.missing {
                Some(missing) => arg.num_args(0..=1).default_missing_value(missing),
                None => arg,
            }
        }
    }
}

/// Of a flag that takes one value, the last counts: scripts append their own flags to the defaults.
fn counted(flag: &Flag, mut values: Vec<String>) -> Vec<String> {
    if flag.is_repeatable {
        return values;
    }
    let Some(last) = values.pop() else { return values };
    if let Some(other) = values.iter().find(|value| **value != last) {
        say(format_args!("synod: --{} takes one value, so {last} replaces {other}", flag.name));
    }
    vec![last]
}

impl Args for CapabilityFlags {
    fn augment_args(command: Command) -> Command {
        flags().fold(command, |command, flag| command.arg(arg(flag)))
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl FromArgMatches for CapabilityFlags {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let values = |flag: &Flag| match flag.value {
            None => matches.get_flag(flag.name).then(|| vec![String::new()]),
            Some(kind) => {
                let owned: fn(&str) -> String =
                    if is_path(kind) { absolute } else { str::to_owned };
                Some(matches.get_many::<String>(flag.name)?.map(|value| owned(value)).collect())
            }
        };
        let mut settings = Settings::new();
        for flag in flags() {
            let Some(values) = values(flag) else { continue };
            settings.insert(flag.name, counted(flag, values));
        }
        Ok(Self(settings))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

#[cfg(all(test, feature = "web"))]
mod tests {
    use super::*;

    #[test]
    fn paths_are_those_of_the_caller() {
        let command = CapabilityFlags::augment_args(Command::new("up"));
        let args = ["up", "--web", "127.0.0.1:0", "--web-files", "pages"];
        let given = CapabilityFlags::from_arg_matches(&command.get_matches_from(args)).unwrap().0;
        let pages = std::env::current_dir().unwrap().join("pages");
        assert_eq!(given["web-files"], [pages.to_str().unwrap()]);
        assert_eq!(given["web"], ["127.0.0.1:0"]);
    }

    #[test]
    fn all_values_count_or_else_the_last() {
        let read = |args: &[&str]| {
            let command = CapabilityFlags::augment_args(Command::new("up").no_binary_name(true));
            let read = CapabilityFlags::from_arg_matches(&command.get_matches_from(args));
            read.map(|it| it.0).map_err(|why| why.to_string())
        };
        for flag in flags().filter(|it| it.value.is_some()) {
            let [a, b] = ["/a", "/b"].map(|value| format!("--{}={value}", flag.name));
            assert!(read(&[&a, &a]).is_ok());
            let expected = if flag.is_repeatable { &["/a", "/b"][..] } else { &["/b"] };
            assert_eq!(read(&[&a, &b]).unwrap()[flag.name], expected);
        }
        assert_eq!(read(&["--jwt-issuer=a,b"]).unwrap()["jwt-issuer"], ["b"]);
        assert_eq!(read(&["--web-files=/a,b"]).unwrap()["web-files"], ["/a,b"]);
    }
}
