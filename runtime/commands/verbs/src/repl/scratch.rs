//! The program of a toplevel without an agent. What is consulted is added to it.

use serde_json::Value;
use std::fs::File;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use synod_api::{
    AgentInfo, AgentOptions, Answers, EngineKind, GoalRequest, Reloaded, RunRequest, TOPLEVEL_AGENT,
};
use synod_cli::{Client, Failure, lock};
use synod_term::Term;
use synod_term::text::{self, Dialect};

/// The beginnings of goals that declare something.
const DECLARING: [&str; 4] = ["use_module(", "op(", "dynamic", "set_prolog_flag("];

/// How long a goal may take. Ctrl-C ends it before.
const MAX_TIME_MS: u64 = 3_600_000;

/// An agent that runs for the time of the toplevel.
pub(super) struct Scratch {
    name: String,
    /// Whether goals may have asserted something.
    pub(super) has_solved: bool,
    /// Goals that change how others are read or what they call. They are repeated when the program has changed.
    declarations: Vec<String>,
    file: PathBuf,
    engine: EngineKind,
    /// What was consulted.
    text: String,
    /// What the program has printed when it was last loaded.
    printed: String,
}

/// Something to consult.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Source {
    /// Clauses that are typed next.
    User,
    File(String),
}

/// Returns what a goal consults: `[user]`, `[file]` or `consult(file)`.
pub(super) fn consults(goal: &str) -> Option<Vec<Source>> {
    let source = |term: &Term| match term {
        Term::Atom(name) if &**name == "user" => Some(Source::User),
        Term::Atom(name) => Some(Source::File(name.to_string())),
        Term::String(name) => Some(Source::File(name.to_string())),
        _ => None,
    };
    match text::read(goal, Dialect::Scryer).ok()? {
        Term::List(items) if !items.is_empty() => items.iter().map(source).collect(),
        // A list of one letter is a string.
        Term::String(letters) if goal.starts_with('[') => {
            Some(letters.chars().map(|letter| Source::File(letter.to_string())).collect())
        }
        Term::Compound(name, args) if &*name == "consult" => match args.as_slice() {
            [what] => source(what).map(|source| vec![source]),
            _ => None,
        },
        _ => None,
    }
}

impl Scratch {
    /// Starts an agent with an empty program.
    pub(super) async fn start(
        client: &Client,
        data: &Path,
        space: Option<String>,
        engine: EngineKind,
        allow_pack: Vec<String>,
    ) -> Result<(Self, AgentInfo), Failure> {
        let _names = lock_names(&data.join("cli"))?;
        let agents: Vec<AgentInfo> = client.get("/v1/agents").await?;
        let is_free = |name: &String| agents.iter().all(|agent| agent.name != *name);
        let numbered = (2..).map(|n| format!("{TOPLEVEL_AGENT}{n}"));
        let name = std::iter::once(TOPLEVEL_AGENT.to_owned()).chain(numbered).find(is_free);
        let name = name.unwrap_or_default();
        let file = data.join("cli").join(format!("{name}.pl"));
        let mut text = String::new();
        if let Ok(folder) = std::env::current_dir() {
            let folder = folder.to_string_lossy().replace('\\', "\\\\").replace('"', "\\\"");
            text.push_str(&format!(":- initialization(working_directory(_, \"{folder}\")).\n"));
        }
        let (declarations, printed) = (Vec::new(), String::new());
        let scratch = Self { name, has_solved: false, declarations, file, engine, text, printed };
        scratch.write(&scratch.text)?;
        let request = RunRequest {
            program: scratch.file.to_string_lossy().into_owned(),
            name: Some(scratch.name.clone()),
            space,
            keep: false,
            from: None,
            elapsed_ms: None,
            options: AgentOptions {
                // It may do what its user may, as any other program that is typed at a terminal.
                sandbox: false,
                max_time_ms: MAX_TIME_MS,
                toplevel: true,
                allow_pack,
                ..AgentOptions::default()
            },
        };
        let agent = client.post("/v1/run", &request).await?;
        Ok((scratch, agent))
    }

    fn write(&self, text: &str) -> Result<(), Failure> {
        // Two lines on either engine, so that messages count lines alike.
        let second = match self.engine {
            EngineKind::Scryer => "use_module(library(files), [working_directory/2])",
            EngineKind::Swi => "agent(engine(swi))",
        };
        let text = format!(":- use_module(library(synod)).\n:- {second}.\n{text}");
        let folder = self.file.parent().unwrap_or(Path::new("."));
        let written =
            std::fs::create_dir_all(folder).and_then(|()| std::fs::write(&self.file, text));
        written.map_err(|e| Failure::error(format!("{}: {e}", self.file.display())))
    }

    /// Adds clauses to the program, and returns what loading them prints. If they are wrong, it stays as it was.
    pub(super) async fn add(&mut self, client: &Client, clauses: &str) -> Result<String, Failure> {
        self.add_on(client, clauses, EngineKind::of(clauses, Some(self.engine))).await
    }

    async fn add_on(
        &mut self,
        client: &Client,
        clauses: &str,
        engine: EngineKind,
    ) -> Result<String, Failure> {
        let typed =
            if self.has_solved { self.typed(client).await.unwrap_or_default() } else { None };
        let text = format!("{}{clauses}\n", self.text);
        let before = std::mem::replace(&mut self.engine, engine);
        self.write(&text)?;
        let path = format!("/v1/agents/{}/reload", self.name);
        match client.post::<Reloaded>(&path, &Value::Null).await {
            Ok(reloaded) => {
                crate::lines::print_warnings(&reloaded.warnings);
                self.text = text;
                for goal in self.declarations.iter().cloned().chain(typed) {
                    // What the new program defines itself may be refused.
                    drop(self.ask(client, goal).await);
                }
                self.newly_printed(client).await
            }
            Err(error) => {
                self.engine = before;
                self.write(&self.text)?;
                Err(error.into())
            }
        }
    }

    /// The whole program is loaded anew each time, and prints again what it has printed before.
    async fn newly_printed(&mut self, client: &Client) -> Result<String, Failure> {
        let goal = "synod_system:host_do(print_loaded(true))".to_owned();
        let before = std::mem::take(&mut self.printed);
        self.printed = self.ask(client, goal).await?.output;
        Ok(self.printed.strip_prefix(&before).unwrap_or(&self.printed).to_owned())
    }

    /// Notes a goal that was solved.
    pub(super) fn solved(&mut self, goal: &str) {
        self.has_solved = true;
        if DECLARING.iter().any(|name| goal.starts_with(name)) {
            self.declarations.push(goal.to_owned());
        }
    }

    /// Returns a goal that asserts again what goals have asserted.
    async fn typed(&self, client: &Client) -> Result<Option<String>, Failure> {
        let answers = self.ask(client, "synod_names:typed_clauses(Cs)".to_owned()).await?;
        let text = answers.answers.first().and_then(|answer| answer.text.strip_prefix("Cs = "));
        Ok(text.filter(|text| *text != "[]").map(|text| format!("synod_names:typed_again({text})")))
    }

    async fn ask(&self, client: &Client, goal: String) -> Result<Answers, Failure> {
        let (agent, limit) = (Some(self.name.clone()), Some(1));
        let request = GoalRequest { goal, agent, limit, ..GoalRequest::default() };
        Ok(client.post("/v1/query", &request).await?)
    }

    /// Adds a file, which is named relative to this process's folder.
    pub(super) async fn add_file(
        &mut self,
        client: &Client,
        name: &str,
    ) -> Result<String, Failure> {
        let found = [name.to_owned(), format!("{name}.pl")]
            .into_iter()
            .find_map(|name| Path::new(&name).canonicalize().ok().filter(|path| path.is_file()));
        let path = found.ok_or_else(|| {
            Failure::error(format!("{name}: {}", std::io::Error::from(ErrorKind::NotFound)))
        })?;
        let text = std::fs::read(&path).map_err(|e| Failure::in_file(&path, e))?;
        let text = synod_term::plain_text::decode(&text).unwrap_or_default();
        let engine = EngineKind::of(&text, Some(self.engine));
        let path = path.to_string_lossy().replace('\\', "\\\\").replace('\'', "\\'");
        self.add_on(client, &format!(":- ensure_loaded('{path}')."), engine).await
    }

    /// Ends the agent.
    pub(super) async fn stop(self, client: &Client) {
        // Its name is free only when its file is gone.
        let _names = self.file.parent().map(lock_names);
        let path = format!("/v1/agents/{}/stop", self.name);
        drop(client.post::<Value>(&path, &Value::Null).await);
        drop(std::fs::remove_file(&self.file));
    }
}

/// Lets one toplevel at a time choose its name or give it up.
fn lock_names(folder: &Path) -> Result<File, Failure> {
    let path = folder.join("repl.lock");
    lock::lock(&path).map_err(|e| Failure::error(format!("{}: {e}", path.display())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_of_files_and_consult_consult() {
        let file = |name: &str| Source::File(name.to_owned());
        assert_eq!(consults("[user]"), Some(vec![Source::User]));
        assert_eq!(consults("['a/b.pl', c]"), Some(vec![file("a/b.pl"), file("c")]));
        assert_eq!(consults("[a]"), Some(vec![file("a")]));
        assert_eq!(consults("consult(shop)"), Some(vec![file("shop")]));
        assert_eq!(consults("member(X, [user])"), None);
        assert_eq!(consults("[X]"), None);
    }
}
