//! `synod test FILE`: runs a program's tests on a node of their own, which ends with them.

use super::detach;
use super::foreground::NodeArgs;
use super::test_report::{self, Examined, Wanted};
use clap::Args;
use serde_json::{Value, json};
use std::convert::Infallible;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use synod_api::{
    AgentInfo, AgentOptions, Answers, Code, EngineKind, GoalRequest, LogLine, ModuleText,
    PublishRequest, RunRequest,
};
use synod_cli::path::absolute;
use synod_cli::{
    CallError, Client, EngineArg, Failure, Global, PackArgs, Signals, Verb, Verdict, client, encode,
};
use synod_offline::scratch::Files;
use synod_programs::{choice, sources};
use synod_verbs::project::{self, Project};
use synod_verbs::test_files::{AGENT, program_text, tested_by, tests_beside};
use synod_verbs::{down, lines};

/// `synod dev` sets this variable, since a program without tests is no error there. Their summary is then `none`.
pub(super) const ARE_OPTIONAL: &str = "SYNOD_INTERNAL_OPTIONAL_TESTS";

/// The verb `test`.
pub(super) static TEST: Verb = Verb {
    path: &["test"],
    command: || Test::augment_args(clap::Command::new("test")),
    run: |given, global| Verb::parse::<Test>(given)?.run(global),
    examples: &[("test", &["synod test bank.pl", "synod test bank.pl deposit"])],
};

/// Run the tests of a program
///
/// Tests are clauses of test(Name), in the program or in NAME_test.pl beside it. Each test starts without facts, and
/// its writes are rolled back. A test that fails runs a second time, to find the line. Exits with 1 if a test fails.
///
/// No other agent runs during a test: define the predicates that the program imports from other agents in NAME_test.pl.
/// use_module(net(NAME)) loads NAME.pl from the program's folder.
#[derive(Debug, Args)]
#[command(after_help = "\
A test:
  test(deposits_add_up) :-
      given(account(alice, 10)),
      event(deposit(alice, 5)),
      expect(account(alice, 15)).

Predicates for tests:
  given(Fact)             Add a fact
  event(Event)            Have the program handle an event
  start                   Run on(start)
  deliver                 Have the program handle what was broadcast, in order
  called_by(user(ada))    Set the caller for the rest of the test
  trigger(Trigger)        Call on/1 with any other trigger, such as
                          timer(clear) or message(news, beta, hello)
  expect(Goal)            Fail the test with a message if Goal fails
  expect(effect(Effect))  Check for a message or timer, such as after(5, clear);
                          tests record these effects instead of performing them
  elapse(Seconds)         Advance a virtual clock, and handle the scheduled
                          events and timers that become due
  result(Key, ok(Value))  Complete an activity, or that of the workflow Key
  pending(What)           Find what is still pending
  explore(Steps, Options) Try every order of these events and calls, and of the
                          results and deadlines that follow from them")]
pub(crate) struct Test {
    /// Prolog program to test [default: the program of synod.toml]
    file: Option<PathBuf>,
    /// Run only the tests whose names contain this text
    name: Option<String>,
    /// Print the calls and exits of these predicates in each test, each NAME/ARITY or NAME; _ stands for all
    #[arg(long, value_name = "PREDICATE", value_delimiter = ',')]
    trace: Vec<String>,
    #[command(flatten)]
    engine: EngineArg,
    #[command(flatten)]
    packs: PackArgs,
    /// Allow reading files in this folder, besides the program's own folder; may be repeated
    #[arg(
        long,
        env = "SYNOD_ALLOW_READ",
        value_name = "DIR",
        value_delimiter = ':',
        hide_env = true
    )]
    #[arg(help_heading = "Permissions")]
    allow_read: Vec<PathBuf>,
}

impl Test {
    pub(crate) fn run(mut self, global: &Global) -> Result<Verdict, Failure> {
        let failed = |error: &dyn std::fmt::Display| Failure::error(error.to_string());
        let given = project::program(self.file.as_deref())?;
        let file = given.canonicalize().map_err(|e| Failure::in_file(&given, e))?;
        let project = Project::of(&given)?;
        self.allow_read.extend(project.readable());
        self.packs.allow_pack.extend(project.packs());
        let file = tested_by(&file).unwrap_or(file);
        self.engine.asked = Some(choice::engine_of(&file, self.engine.asked)?);
        let files = Files::create().map_err(|e| failed(&e))?;
        let program = files.path().join("test.pl");
        std::fs::write(&program, program_text(&file)).map_err(|e| failed(&e))?;
        let data = files.path().join("data");
        detach::start(&data, &NodeArgs::for_tests(), None, 0)?;
        let client = Client::new(&data);
        // The node is in the background, where no signal for this process reaches it.
        let tested = client::block_on(async {
            let mut signals = Signals::new()?;
            tokio::select! {
                tested = self.test(global, &client, &program, &file) => tested,
                () = signals.next() => Err(Failure::error("the tests were interrupted")),
            }
        });
        client::block_on(down::stop(&client))?;
        tested
    }

    async fn test(
        &self,
        global: &Global,
        client: &Client,
        program: &Path,
        file: &Path,
    ) -> Result<Verdict, Failure> {
        let text = |path: &Path| path.to_string_lossy().into_owned();
        let folders = self.allow_read.iter().map(PathBuf::as_path).chain(file.parent());
        let run = RunRequest {
            program: text(program),
            name: Some(AGENT.to_owned()),
            space: None,
            keep: false,
            from: None,
            elapsed_ms: None,
            options: AgentOptions {
                engine: self.engine.asked,
                allow_pack: self.packs.allow_pack.clone(),
                allow_read: folders.map(absolute).collect::<Result<_, _>>()?,
                ..Default::default()
            },
        };
        // A module that is refused matters only if the program needs it: its name may be in a comment.
        let refused = publish_modules(client, file, self.engine.asked).await;
        let mut ran = client.post::<AgentInfo>("/v1/run", &run).await;
        name_tested_file(&mut ran, &run.program, &text(file));
        let AgentInfo { warnings, .. } = match ran {
            Ok(info) => info,
            Err(error) => {
                for failure in refused {
                    failure.print();
                }
                return Err(error.into());
            }
        };
        lines::print_warnings(&warnings);
        let (mut out, started) = (global.out().for_verdict(), Instant::now());
        let (mut passed, mut failed) = (0, 0);
        let (names, _) = ask(client, "synod_test:names(X)".to_owned()).await?;
        for (n, name) in (1..).zip(names.as_array().into_iter().flatten()) {
            let name = name.as_str().unwrap_or_default();
            if self.name.as_ref().is_some_and(|part| !name.contains(part.as_str())) {
                continue;
            }
            let tested = tokio::select! {
                tested = ask(client, format!("synod_test:tested({n}, X)")) => tested,
                never = show_progress(client, name), if !out.is_json() => match never {},
            };
            let (why, output) = match tested {
                Ok((why, output)) => (why.as_str().unwrap_or_default().to_owned(), output),
                // A test that loops ends its engine. The next one gets another.
                Err(CallError::ErrorReply(e)) if matches!(e.code, Code::Engine | Code::Halted) => {
                    (e.message, String::new())
                }
                Err(error) => return Err(error.into()),
            };
            // It is an error if this ends the engine.
            drop(ask(client, "synod_test:clean_up, X = done".to_owned()).await);
            let is_passed = why.is_empty();
            // Only plunit skips tests.
            let is_skipped = why == "skipped";
            *(if is_passed { &mut passed } else { &mut failed }) += usize::from(!is_skipped);
            let is_overrun = synod_api::report::is_of_limit(&why);
            let wanted = if is_overrun { Wanted::Overrun } else { Wanted::Places };
            let report = match is_passed || is_skipped {
                true => None,
                // A search has said all that can be said, and would take as long again.
                false if why.contains('\n') => Some(Examined::default()),
                false => Some(examine(client, n, &wanted).await),
            };
            let files = [file.to_owned(), tests_beside(file)];
            let report = report.map(|found| test_report::of(name, &why, (&wanted, found), &files));
            let only = if self.trace == ["_"] { &[][..] } else { &self.trace };
            let trace = match self.trace.is_empty() || is_overrun {
                true => Vec::new(),
                false => examine(client, n, &Wanted::Trace(only)).await.trace(file),
            };
            if out.is_json() {
                let mut line =
                    json!({"test": name, "passed": is_passed, "why": why, "output": output});
                report.into_iter().for_each(|it| line["report"] = it.into());
                if !self.trace.is_empty() {
                    line["trace"] = trace.into();
                }
                out.json(&line)?;
                continue;
            }
            trace.iter().try_for_each(|line| out.line(line))?;
            out.text(&output)?;
            match is_passed {
                true => out.line(format_args!("ok      {name}"))?,
                false if is_skipped => out.line(format_args!("skipped {name}"))?,
                false => out.line(format_args!("FAILED  {name}: {}", report.unwrap_or(why)))?,
            }
        }
        if let (0, Some(part), Some(count @ 1..)) =
            (passed + failed, &self.name, names.as_array().map(Vec::len))
        {
            return Err(Failure::error(format!(
                "none of the {count} tests has a name that contains {part}"
            )));
        }
        if passed + failed == 0 {
            if std::env::var_os(ARE_OPTIONAL).is_some() {
                out.line(format_args!("none"))?;
                return Ok(Verdict::Yes);
            }
            let tests = tests_beside(file);
            return Err(Failure::error(format!(
                "no tests found: add `test(Name) :- Goal.` to {}",
                tests.display()
            )));
        }
        if !out.is_json() {
            let time = started.elapsed().as_millis();
            out.line(format_args!("{passed} passed, {failed} failed, in {time} ms"))?;
        }
        Ok(if failed == 0 { Verdict::Yes } else { Verdict::No })
    }
}

/// Runs a test again. Its verdict stands whatever becomes of that.
async fn examine(client: &Client, n: usize, wanted: &Wanted<'_>) -> Examined {
    let found = ask(client, wanted.goal(n)).await;
    drop(ask(client, "synod_test:clean_up, X = done".to_owned()).await);
    found.map(|(found, _)| Examined::of(&found)).unwrap_or_default()
}

/// Prints how far a long `explore/2` has got. The test does not depend on that, so errors are ignored.
async fn show_progress(client: &Client, test: &str) -> Infallible {
    // Most tests have ended by then, and no search has said anything yet.
    tokio::time::sleep(Duration::from_secs(1)).await;
    let path = format!("/v1/agents/{AGENT}/logs?tail=0&follow=true");
    if let Ok(mut lines) = client.get_events::<LogLine>(&path).await {
        while let Ok(Some(line)) = lines.next().await {
            if line.level == "stderr" && line.text.starts_with("explore: ") {
                eprintln!("{test}: {}", line.text);
            }
        }
    }
    std::future::pending().await
}

/// Names the tested file in place of the temporary program that loads it.
fn name_tested_file(ran: &mut Result<AgentInfo, CallError>, program: &str, file: &str) {
    let problems = match ran {
        Ok(info) => &mut info.warnings,
        Err(CallError::ErrorReply(error)) => {
            if let Some(rest) = error.message.strip_prefix(program) {
                let text = rest.trim_start_matches(|c: char| c == ':' || c.is_ascii_digit());
                error.message = format!("{file}:{text}");
            }
            &mut error.problems
        }
        Err(_) => return,
    };
    for problem in problems.iter_mut().filter(|problem| problem.file == program) {
        (problem.file, problem.line, problem.column) = (file.to_owned(), 0, 0);
    }
}

/// Returns the value of `X` in a goal's first answer, and what the goal has printed.
async fn ask(client: &Client, goal: String) -> Result<(Value, String), CallError> {
    let agent = Some(AGENT.to_owned());
    let request = GoalRequest { goal, agent, limit: Some(1), ..GoalRequest::default() };
    let Answers { answers, output, .. } = client.post("/v1/query", &request).await?;
    let value = answers.first().and_then(|answer| answer.bindings.get("X"));
    let value = value.ok_or_else(|| CallError::NoReply("a test has no result".to_owned()))?;
    Ok((value.clone(), output))
}

/// Publishes the files beside a program that it or its tests use as modules of the space. Returns what has failed.
pub(super) async fn publish_modules(
    client: &Client,
    file: &Path,
    engine: Option<EngineKind>,
) -> Vec<Failure> {
    let folder = file.parent().unwrap_or(Path::new("/"));
    let mut failures = Vec::new();
    for (name, path) in sources::modules_in(folder, &[file, &tests_beside(file)]) {
        let published = publish(client, name, &path, engine).await;
        failures.extend(published.err().map(|failure| failure.at(&path.to_string_lossy())));
    }
    failures
}

async fn publish(
    client: &Client,
    name: String,
    path: &Path,
    engine: Option<EngineKind>,
) -> Result<(), Failure> {
    let request =
        PublishRequest { name, text: sources::bundle(path)?, engine, space: None, author: None };
    // Under `synod dev` the node may have this text already, and each new version restarts the engines.
    let known = client.get::<ModuleText>(&format!("/v1/modules/{}", encode(&request.name))).await;
    if !known.is_ok_and(|it| it.text == request.text) {
        client.post::<Value>("/v1/modules", &request).await?;
    }
    Ok(())
}
