//! `synod module publish|list|get|history|diff|revert`.

use super::space_arg::SpaceArg;
use clap::{Args, Subcommand};
use diffy::{DiffOptions, PatchFormatter};
use std::fmt::Display;
use std::io::Read;
use std::path::{Path, PathBuf};
use synod_api::{ModuleInfo, ModuleText, ModuleVersionInfo, PublishRequest, Published};
use synod_cli::client::block_on;
use synod_cli::{
    CallError, Client, EngineArg, Failure, Global, Table, Verb, Verdict, encode, say, table::bytes,
    units,
};
use synod_core::command::MAX_MODULE_BYTES;
use synod_core::module_text;
use synod_term::plain_text::decode;

/// Lines around a difference.
const CONTEXT: usize = 3;
/// Digits of a hash that are shown.
const SHOWN_DIGITS: usize = 12;

/// The verb `module`.
pub static MODULE: Verb = Verb {
    path: &["module"],
    command: || Module::augment_subcommands(Verb::with_subcommands("module")),
    run: |given, global| block_on(Verb::parse::<Module>(given)?.run(global)),
    examples: &[
        (
            "module publish",
            &["synod module publish prices prices.pl", "synod module publish shapes shapes/"],
        ),
        ("module history", &["synod module history prices"]),
        ("module diff", &["synod module diff prices", "synod module diff prices 1 3"]),
        ("module revert", &["synod module revert prices", "synod module revert prices 2"]),
        ("module list", &["synod module list"]),
        ("module get", &["synod module get prices"]),
    ],
};

/// Share Prolog modules between the agents of a space
#[derive(Debug, Subcommand)]
pub(crate) enum Module {
    /// Publish a module, which programs load with use_module(net(NAME))
    Publish(Publish),
    /// List the modules of a space
    List(SpaceArg),
    /// Print the source text of a module
    Get(Get),
    /// List the versions of a module; use_module(net(NAME@VERSION)) pins a version
    History(Get),
    /// Compare two versions of a module
    Diff(Diff),
    /// Publish an earlier version of a module again
    Revert(Revert),
}

/// The arguments of `publish`.
#[derive(Debug, Args)]
pub(crate) struct Publish {
    /// Name of the module
    #[arg(value_parser = units::module)]
    name: String,
    /// Prolog file, or a folder with NAME.pl and the files that it loads
    file: PathBuf,
    #[command(flatten)]
    engine: EngineArg,
    #[command(flatten)]
    space: SpaceArg,
}

/// The arguments of `get` and `history`.
#[derive(Debug, Args)]
pub(crate) struct Get {
    /// Name of the module, or NAME@VERSION or NAME@HASH for a specific version
    #[arg(value_parser = units::module)]
    name: String,
    #[command(flatten)]
    space: SpaceArg,
}

/// The arguments of `diff`.
#[derive(Debug, Args)]
pub(crate) struct Diff {
    /// Name of the module
    #[arg(value_parser = units::module)]
    name: String,
    /// Version to compare from: a number or a hash prefix [default: the previous version]
    from: Option<String>,
    /// Version to compare to [default: the current version]
    to: Option<String>,
    #[command(flatten)]
    space: SpaceArg,
}

/// The arguments of `revert`.
#[derive(Debug, Args)]
pub(crate) struct Revert {
    /// Name of the module
    #[arg(value_parser = units::module)]
    name: String,
    /// Version to publish again: a number or a hash prefix [default: the previous version]
    version: Option<String>,
    #[command(flatten)]
    engine: EngineArg,
    #[command(flatten)]
    space: SpaceArg,
}

impl Module {
    pub(crate) async fn run(self, global: &Global) -> Result<Verdict, Failure> {
        let client = global.client()?;
        match self {
            Self::Publish(publish) => publish.run(&client, global).await,
            Self::List(space) => list(&client, &space, global).await,
            Self::Get(get) => get.run(&client, global).await,
            Self::History(Get { name, space }) => history(&client, &name, &space, global).await,
            Self::Diff(diff) => diff.run(&client, global).await,
            Self::Revert(revert) => revert.run(&client, global).await,
        }
    }
}

impl Publish {
    async fn run(self, client: &Client, global: &Global) -> Result<Verdict, Failure> {
        let Self { name, file, engine, space } = self;
        let text = match file.is_dir() {
            true => read_folder(&file, &name)?,
            false => read(&file)?,
        };
        publish(client, global, name, text, engine, space.space).await
    }
}

async fn publish(
    client: &Client,
    global: &Global,
    name: String,
    text: String,
    engine: EngineArg,
    space: Option<String>,
) -> Result<Verdict, Failure> {
    let author = std::env::var("USER").ok().filter(|user| !user.is_empty());
    let request = PublishRequest { name, text, engine: engine.asked, space, author };
    let published: Published = client.post("/v1/modules", &request).await?;
    published.warnings.iter().for_each(|it| say(format_args!("synod: warning: {it}")));
    let version = published.version.map(|version| format!(" as version {version}"));
    let version = version.unwrap_or_default();
    global.answer(&published, format_args!("published at index {}{version}", published.index))
}

/// Reads the text of a file that is not too long for a module.
fn read(file: &Path) -> Result<String, Failure> {
    let failed = |error: &dyn Display| Failure::error(format!("{}: {error}", file.display()));
    let mut bytes = Vec::new();
    // UTF-16 takes up to twice as many.
    let read = std::fs::File::open(file)
        .and_then(|it| it.take(2 * MAX_MODULE_BYTES as u64 + 1).read_to_end(&mut bytes));
    read.map_err(|error| failed(&error))?;
    let text = match bytes.len() > 2 * MAX_MODULE_BYTES {
        true => None,
        false => Some(decode(&bytes).map_err(|error| failed(&error))?.into_owned()),
    };
    let text = text.filter(|text| text.len() <= MAX_MODULE_BYTES);
    text.ok_or_else(|| failed(&format_args!("a module can have {MAX_MODULE_BYTES} bytes at most")))
}

/// Reads the Prolog files of a folder as one module.
fn read_folder(folder: &Path, name: &str) -> Result<String, Failure> {
    let failed = |error: &dyn Display| Failure::error(format!("{}: {error}", folder.display()));
    let main = format!("{name}.pl");
    let (mut found, mut files) = (None, Vec::new());
    let entries = std::fs::read_dir(folder).and_then(Iterator::collect::<Result<Vec<_>, _>>);
    for entry in entries.map_err(|error| failed(&error))? {
        let file = entry.file_name().to_string_lossy().into_owned();
        if !file.ends_with(".pl") || !entry.path().is_file() || file.starts_with('.') {
            continue;
        }
        if !module_text::is_file_name(&file) {
            let why = "the name of a module's file may contain only letters, digits, _, - and .";
            return Err(failed(&format_args!("{file}: {why}")));
        }
        let text = read(&entry.path())?;
        if file == main { found = Some(text) } else { files.push((file, text)) }
    }
    files.sort();
    let found = found.ok_or_else(|| {
        failed(&format_args!("there is no {main}, the main file of the module {name}"))
    })?;
    let text = module_text::join(&found, &files);
    match text.len() > MAX_MODULE_BYTES {
        true => Err(failed(&format_args!(
            "a module can have {MAX_MODULE_BYTES} bytes at most, with all its files"
        ))),
        false => Ok(text),
    }
}

async fn list(client: &Client, space: &SpaceArg, global: &Global) -> Result<Verdict, Failure> {
    let path = format!("/v1/modules{}", space.as_query());
    let modules: Vec<ModuleInfo> = client.get(&path).await?;
    let mut table = Table::new(["MODULE", "SIZE"]);
    modules.iter().for_each(|it| table.row([it.name.clone(), bytes(it.bytes)]));
    table.answer(&modules, &mut global.out())
}

impl Get {
    async fn run(self, client: &Client, global: &Global) -> Result<Verdict, Failure> {
        let path = format!("/v1/modules/{}{}", encode(&self.name), self.space.as_query());
        let module: ModuleText = client.get(&path).await.map_err(CallError::or_no)?;
        let mut out = global.out();
        if out.is_json() {
            out.json(&module)?
        } else {
            out.text(&module.text)?
        }
        Ok(Verdict::Yes)
    }
}

async fn versions(
    client: &Client,
    name: &str,
    space: &SpaceArg,
) -> Result<Vec<ModuleVersionInfo>, Failure> {
    let path = format!("/v1/modules/{}/versions{}", encode(name), space.as_query());
    Ok(client.get(&path).await?)
}

async fn text_of(client: &Client, name: &str, space: &SpaceArg) -> Result<String, Failure> {
    let path = format!("/v1/modules/{}{}", encode(name), space.as_query());
    let module: ModuleText = client.get(&path).await?;
    Ok(module.text)
}

async fn history(
    client: &Client,
    name: &str,
    space: &SpaceArg,
    global: &Global,
) -> Result<Verdict, Failure> {
    let versions = versions(client, name, space).await?;
    let mut table = Table::new(["VERSION", "INDEX", "PUBLISHED", "BY", "SIZE", "HASH"]);
    for it in versions.clone() {
        let number =
            if it.current { format!("{} (present)", it.version) } else { it.version.to_string() };
        let known = |text: String| if text.is_empty() { "unknown".to_owned() } else { text };
        // Without the fraction of the second.
        let at = it.at.split('.').next().unwrap_or_default().to_owned();
        let hash = it.hash.chars().take(SHOWN_DIGITS).collect();
        table.row([
            number,
            it.index.to_string(),
            known(at),
            known(it.author),
            bytes(it.bytes),
            hash,
        ]);
    }
    table.answer(&versions, &mut global.out())
}

/// Returns the number of the version before the present one.
async fn before_present(client: &Client, name: &str, space: &SpaceArg) -> Result<String, Failure> {
    let versions = versions(client, name, space).await?;
    let present = versions.iter().position(|version| version.current).unwrap_or(versions.len());
    let before = present.checked_sub(1).and_then(|before| versions.get(before));
    let none =
        || Failure::error(format!("the module {name} has no version before the present one"));
    Ok(before.ok_or_else(none)?.version.to_string())
}

impl Diff {
    async fn run(self, client: &Client, global: &Global) -> Result<Verdict, Failure> {
        let Self { name, from, to, space } = self;
        let from = match from {
            Some(from) => from,
            None => before_present(client, &name, &space).await?,
        };
        let from = format!("{name}@{from}");
        let to = to.map_or_else(|| name.clone(), |to| format!("{name}@{to}"));
        let (old, new) =
            (text_of(client, &from, &space).await?, text_of(client, &to, &space).await?);
        let text = unified_diff((&from, &old), (&to, &new));
        let mut out = global.out();
        if out.is_json() {
            out.json(&serde_json::json!({ "from": from, "to": to, "diff": text }))?;
        } else {
            out.text(&text)?;
        }
        Ok(Verdict::Yes)
    }
}

/// Returns what `diff -u` prints for two named texts: nothing if they are equal.
fn unified_diff((from, old): (&str, &str), (to, new): (&str, &str)) -> String {
    if old == new {
        return String::new();
    }
    let patch = DiffOptions::new()
        .set_context_len(CONTEXT)
        .set_original_filename(from.to_owned())
        .set_modified_filename(to.to_owned())
        .create_patch(old, new);
    PatchFormatter::new().suppress_blank_empty(false).fmt_patch(&patch).to_string()
}

impl Revert {
    async fn run(self, client: &Client, global: &Global) -> Result<Verdict, Failure> {
        let Self { name, version, engine, space } = self;
        let version = match version {
            Some(version) => version,
            None => before_present(client, &name, &space).await?,
        };
        let text = text_of(client, &format!("{name}@{version}"), &space).await?;
        publish(client, global, name, text, engine, space.space).await
    }
}

#[cfg(test)]
mod tests {
    use super::unified_diff;

    #[test]
    fn a_difference_reads_like_that_of_diff() {
        let (old, new) = ("a.\nb.\n\nc.\nd.\n", "a.\nb.\n\nc.\ne.");
        let expected = "--- m@1\n+++ m\n@@ -2,4 +2,4 @@\n b.\n \n c.\n-d.\n+e.\n\\ No newline at end of file\n";
        assert_eq!(unified_diff(("m@1", old), ("m", new)), expected);
        assert_eq!(unified_diff(("m@1", old), ("m", old)), "");
    }
}
