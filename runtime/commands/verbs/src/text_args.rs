//! The flag `--arg`, which passes text from a shell into a goal or an event.

use clap::Args;
use std::collections::BTreeMap;
use synod_api::Binding;
use synod_cli::by_name;

/// The flag `--arg`.
#[derive(Clone, Debug, Args)]
pub(crate) struct TextArgs {
    /// Bind a variable to a text, which is not parsed as Prolog: --arg Name="$name"; may be repeated
    #[arg(long = "arg", value_name = "NAME=TEXT", value_parser = argument)]
    args: Vec<(String, String)>,
}

impl TextArgs {
    pub(crate) fn into_bindings(self) -> BTreeMap<String, Binding> {
        let texts = by_name("--arg", self.args);
        texts.into_iter().map(|(name, text)| (name, Binding::Text(text))).collect()
    }
}

fn argument(text: &str) -> Result<(String, String), String> {
    let (name, text) = text.split_once('=').ok_or("say NAME=TEXT, as in Name=Ada")?;
    Ok((name.to_owned(), text.to_owned()))
}
