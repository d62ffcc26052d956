//! A project: a folder whose `synod.toml` names its program, and says how that is checked and deployed.

use std::path::{Path, PathBuf};
use synod_cli::Failure;
use toml::{Table, Value};

const FILE: &str = "synod.toml";

/// A folder with its settings. Without a file it has none.
#[derive(Debug)]
pub struct Project {
    folder: PathBuf,
    settings: Table,
}

/// Returns the file of the command line, or else the program of the project that the current folder is in.
pub fn program(given: Option<&Path>) -> Result<PathBuf, Failure> {
    if let Some(file) = given.filter(|it| !it.is_dir()) {
        return Ok(file.to_owned());
    }
    let Some(project) = Project::around(given.unwrap_or(Path::new("")))? else {
        return Err(Failure::error(format!(
            "there is no {FILE} in this folder or above it: name the program's file, or start a project with `synod new`"
        )));
    };
    let named = project.named_program()?.or_else(|| project.only_program());
    named.ok_or_else(|| project.wrong("program", "name the main file, as in program = \"todo.pl\""))
}

/// Reads a file of settings, such as `synod.toml`.
pub fn read(path: &Path) -> Result<Table, String> {
    let bytes = std::fs::read(path).map_err(|e| e.to_string())?;
    let text = synod_term::plain_text::decode(&bytes)
        .map_err(|_| "the file is not in UTF-8: save it as UTF-8")?;
    text.parse().map_err(|e: toml::de::Error| {
        let before = text.bytes().take(e.span().unwrap_or_default().start);
        format!("line {}: {}", before.filter(|byte| *byte == b'\n').count() + 1, e.message())
    })
}

impl Project {
    /// Returns the project of a program: the one in its folder, or the one above that names the program.
    pub fn of(program: &Path) -> Result<Self, Failure> {
        let folder = program.parent().unwrap_or(Path::new(""));
        let is_it = |named: PathBuf| named.canonicalize().ok() == program.canonicalize().ok();
        match Self::around(folder)? {
            Some(it) if it.folder == folder || it.named_program()?.is_some_and(is_it) => Ok(it),
            _ => Ok(Self { folder: folder.to_owned(), settings: Table::new() }),
        }
    }

    fn around(start: &Path) -> Result<Option<Self>, Failure> {
        let absolute = start.join(".").canonicalize().unwrap_or_default();
        let mut folders = std::iter::once(start).chain(absolute.ancestors().skip(1));
        let Some(folder) = folders.find(|it| it.join(FILE).is_file()) else { return Ok(None) };
        let path = folder.join(FILE);
        let settings = read(&path).map_err(|why| Failure::in_file(&path, why))?;
        Ok(Some(Self { folder: folder.to_owned(), settings }))
    }

    /// Returns the path of its settings, whether that file exists or not.
    pub fn file(&self) -> PathBuf {
        self.folder.join(FILE)
    }

    fn wrong(&self, key: &str, why: &str) -> Failure {
        Failure::in_file(&self.file(), format!("{key}: {why}"))
    }

    fn named_program(&self) -> Result<Option<PathBuf>, Failure> {
        match self.settings.get("program") {
            None => Ok(None),
            Some(Value::String(path)) => Ok(Some(self.folder.join(path))),
            Some(_) => Err(self.wrong("program", "give the name of a file, in quotes")),
        }
    }

    fn only_program(&self) -> Option<PathBuf> {
        let entries = std::fs::read_dir(self.folder.join(".")).ok()?.flatten();
        let names = entries.filter_map(|it| it.file_name().into_string().ok());
        let mut programs = names
            .filter(|it| it.ends_with(".pl") && !it.ends_with("_test.pl") && !it.starts_with('.'));
        programs.next().filter(|_| programs.next().is_none()).map(|it| self.folder.join(it))
    }

    /// Whether its deployments are strict unless the command line says otherwise.
    pub(super) fn is_strict(&self) -> Result<bool, Failure> {
        let value = self.settings.get("strict").map_or(Some(false), Value::as_bool);
        value.ok_or_else(|| self.wrong("strict", "give true or false, without quotes"))
    }

    fn texts(&self, key: &str) -> impl Iterator<Item = &str> {
        let value = self.settings.get(key).or_else(|| self.settings.get(&key.replace('-', "_")));
        let values = value
            .into_iter()
            .flat_map(|it| it.as_array().map_or(std::slice::from_ref(it), |all| all));
        values.filter_map(Value::as_str)
    }

    /// Returns the folders that its nodes may read, as far as this host has them.
    pub fn readable(&self) -> impl Iterator<Item = PathBuf> {
        self.texts("allow-read").filter_map(|it| self.folder.join(it).canonicalize().ok())
    }

    /// Returns the packs that its nodes may load, as names or absolute paths.
    pub fn packs(&self) -> impl Iterator<Item = String> {
        self.texts("allow-pack").filter_map(|it| match it.contains('/') {
            true => Some(self.folder.join(it).canonicalize().ok()?.display().to_string()),
            false => Some(it.to_owned()),
        })
    }
}
