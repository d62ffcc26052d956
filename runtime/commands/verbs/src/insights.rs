//! `synod agent insights`.

use super::space_arg::SpaceArg;
use clap::Args;
use synod_api::{CallReport, Insight};
use synod_cli::table::Table;
use synod_cli::{Client, Failure, Global, Verdict, encode, say, units};

/// A predicate is worth a line if each run looks at so many of its facts.
const MANY_FACTS: u64 = 1000;

/// Show where exports and handlers spend their time, and how they fail
///
/// Lists them by their total time on all members since the program was loaded. QUEUE, ENGINE and COMMIT are the mean
/// milliseconds of a run. SCANNED is how many facts a run looks at, and USED how many of these match. Below the table are
/// the predicates that need a key, the keys that runs conflict over, and the recent errors of exports.
#[derive(Debug, Args)]
pub(crate) struct Insights {
    /// Name of the agent [default: all agents of the space]
    #[arg(value_parser = units::agent)]
    name: Option<String>,
    #[command(flatten)]
    space: SpaceArg,
}

impl Insights {
    pub(crate) async fn run(self, client: &Client, global: &Global) -> Result<Verdict, Failure> {
        let space = self.space.for_agent(client, self.name.as_deref()).await?.space;
        let given = [("space", &space), ("agent", &self.name)];
        let mut path = "/v1/calls?whole=true".to_owned();
        path.extend(
            given.iter().filter_map(|(name, it)| Some(format!("&{name}={}", encode(it.as_ref()?)))),
        );
        let (found, mut out): (CallReport, _) = (client.get(&path).await?, global.out());
        if !found.missing.is_empty() {
            say(format_args!(
                "synod: the runs on {} are missing: no answer",
                found.missing.join(", ")
            ));
        }
        if out.is_json() {
            return out.json(&found).map(|()| Verdict::Yes);
        }
        if found.insights.is_empty() {
            let of = self.name.map(|it| format!(" of an agent {it}")).unwrap_or_default();
            say(format_args!("synod: no export or handler{of} has run yet"));
        } else {
            table(&found.insights).print(&mut out)?;
        }
        let failures = found.failures.iter().filter(|it| it.outcome == "error").map(|it| {
            let why = it.report.as_ref().unwrap_or(&it.message);
            format!("{} of {}, {} failed on {}: {why}", it.export, it.agent, it.count, it.node)
        });
        for text in found.insights.iter().filter_map(findings).chain(failures) {
            out.line(format_args!("\n{text}"))?;
        }
        Ok(Verdict::Yes)
    }
}

fn table(all: &[Insight]) -> Table {
    let mut table = Table::new([
        "AGENT",
        "EXPORT OR HANDLER",
        "RUNS",
        "SECONDS",
        "QUEUE",
        "ENGINE",
        "COMMIT",
        "SCANNED",
        "USED",
        "CONFLICTS",
    ]);
    for it in all {
        let runs = it.runs.max(1);
        let mean = |seconds: f64| format!("{:.2}", seconds * 1000.0 / runs as f64);
        table.row([
            it.agent.clone(),
            it.name.replace(char::is_control, "?"),
            it.runs.to_string(),
            format!("{:.3}", it.seconds.total()),
            mean(it.seconds.queue),
            mean(it.seconds.engine),
            mean(it.seconds.commit),
            it.scanned.div_ceil(runs).to_string(),
            it.used.div_ceil(runs).to_string(),
            it.conflicts.to_string(),
        ]);
    }
    table
}

fn findings(it: &Insight) -> Option<String> {
    let scans = it.scans.iter().filter_map(|scan| {
        let each = scan.scanned / it.runs.max(1);
        let many = || {
            format!(
                "a run reads {each} facts of {}: ascending/3 reads only a range",
                scan.predicate
            )
        };
        scan.advice.clone().or_else(|| (each >= MANY_FACTS).then(many))
    });
    let keys =
        it.hot_keys.iter().map(|hot| format!("{} conflicts over {}", hot.conflicts, hot.key));
    let lines: Vec<_> = scans.chain(keys).map(|line| line.replace(char::is_control, "?")).collect();
    let place = it.place.as_ref().map(|it| format!(" ({it})")).unwrap_or_default();
    let name = it.name.replace(char::is_control, "?");
    (!lines.is_empty()).then(|| format!("{name} of {}{place}:\n  {}", it.agent, lines.join("\n  ")))
}
