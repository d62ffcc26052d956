//! The verb `synod forget`.

use clap::Args;
use synod_api::{AgentBehind, ForgetRequest, Forgotten, Unsealed};
use synod_cli::client::block_on;
use synod_cli::{Failure, Global, Verb, Verdict, say};

pub(super) const FORGET: Verb = Verb {
    path: &["forget"],
    command: || Forget::augment_args(clap::Command::new("forget")),
    run: |given, global| block_on(Verb::parse::<Forget>(given)?.run(global)),
    examples: &[("forget", &["synod forget 'person(erika)'"])],
};

/// Erase the data of a subject, such as a person, for good
///
/// Erases the subject's facts and blobs, and its encrypted data in the log, snapshots and exports. This cannot be undone.
///
/// Programs declare which arguments name subjects: `:- replicated(person/3+subject(1))`. The space encrypts the data of
/// each subject with a separate key, and this command destroys that key on all nodes. It also reports where the subject
/// still appears in clear text, for example in undeclared events.
///
/// If a user of that name has written to the space, it also erases the name and the recorded inputs from those calls.
/// That needs no declaration.
///
/// The subject's workflows are cancelled first, so that their compensations run. Nothing is forgotten while other work of
/// the subject is pending that would be lost, such as an event that an agent has not handled.
///
/// A subject that this node knows nothing of is an error, since it may be misspelt.
#[derive(Debug, Args)]
struct Forget {
    /// Subject or user to erase, such as `erika` or `person(erika)`
    subject: String,
    /// Destroy the key even if this node knows nothing of the subject, for data in backups or other members' logs
    #[arg(long)]
    force: bool,
    /// Erase the subject's pending work too, without running it or its compensations
    #[arg(long)]
    abandon: bool,
    /// Space to use [default: see `synod space default`]
    #[arg(long, env = "SYNOD_SPACE", value_name = "NAME", hide_env = true)]
    space: Option<String>,
}

impl Forget {
    async fn run(self, global: &Global) -> Result<Verdict, Failure> {
        let client = global.client()?;
        let Self { subject, force, abandon, space } = self;
        let request = ForgetRequest { subject, space, force, abandon };
        let forgotten = client.post("/v1/forget", &request).await;
        let forgotten: Forgotten = forgotten.map_err(|error| error.in_text(&request.subject))?;
        let facts: u64 = forgotten.facts.values().sum();
        if facts == 0 && forgotten.letters == 0 && forgotten.calls == 0 && forgotten.blobs == 0 {
            say(format_args!(
                "synod: no fact named it: a subject is the argument that `+subject(N)` declares, written as it is there; \
                 the atom ann is not the text \"ann\""
            ));
        }
        let mut out = global.out();
        if out.is_json() {
            out.json(&forgotten)?;
            return Ok(Verdict::Yes);
        }
        let predicates: Vec<&str> = forgotten.facts.keys().map(String::as_str).collect();
        let of = if facts == 0 { String::new() } else { format!(" of {}", predicates.join(", ")) };
        let letters = match forgotten.letters {
            0 => String::new(),
            letters => format!(", and {letters} letters"),
        };
        let blobs = match forgotten.blobs {
            0 => String::new(),
            blobs => format!(", and {blobs} blobs"),
        };
        let calls = match forgotten.calls {
            0 => String::new(),
            calls => format!(", and the user's name and inputs in {calls} calls"),
        };
        let index = forgotten.index;
        out.line(format_args!(
            "{} is forgotten at index {index}: {facts} facts{of}{letters}{blobs}{calls}",
            request.subject
        ))?;
        if forgotten.workflows > 0 {
            say(format_args!(
                "synod: {} of its workflows were cancelled first",
                forgotten.workflows
            ));
        }
        for AgentBehind { agent, lag } in &forgotten.behind {
            say(format_args!(
                "synod: {agent} has not handled the last {lag} commands: it passes over sealed events about the subject among \
                 them, so its totals lack these"
            ));
        }
        remains(&forgotten).iter().for_each(|line| say(format_args!("synod: {line}")));
        Ok(Verdict::Yes)
    }
}

/// Says what can still be read of a subject, and how it is removed.
fn remains(forgotten: &Forgotten) -> Vec<String> {
    let mut lines = Vec::new();
    for space in &forgotten.other_spaces {
        lines.push(format!("the space {space} has the same keys, by way of a backup: forget it there, too, with --space {space}"));
    }
    let (planned, others): (Vec<&str>, Vec<&str>) =
        forgotten.others.iter().map(String::as_str).partition(|it| *it == "$planned/6");
    if !planned.is_empty() {
        let text = "it still stands in a schedule or in the key of an activity, which `synod pending` lists; these are sealed \
                    only after `:- agent(events([NAME/ARITY+subject(N)]))`";
        lines.push(text.to_owned());
    }
    if !others.is_empty() {
        let others = others.join(", ");
        lines.push(format!("it still stands in {others}, which names no subjects"));
    }
    for (agent, positions) in &forgotten.other_letters {
        // An agent that runs on each node has the node's name behind its own.
        let name = agent.split('@').next().unwrap_or(agent);
        lines.push(format!(
            "it still stands in letters of {agent}, whose events name no subjects: `synod agent letters {name} --drop {}` \
             removes them",
            positions.join(" ")
        ));
    }
    for Unsealed { kind, functor, count, first, last } in &forgotten.unsealed {
        let at = if first == last {
            format!("at index {first}")
        } else {
            format!("from index {first} to {last}")
        };
        lines.push(format!("the log still has it in clear text: {count} {kind}s {functor}, {at}"));
    }
    if forgotten.unsealed.iter().any(|unsealed| unsealed.kind == "event") {
        let text = "a rebuild handles those events again and brings its facts back, until `synod space retain` has removed \
                    them; events are sealed only after `:- agent(events([NAME/ARITY+subject(N)]))`";
        lines.push(text.to_owned());
    }
    for Unsealed { functor, count, first, .. } in &forgotten.envelopes {
        lines.push(format!(
            "{count} events {functor}, from index {first} on, had an event about it inside: what stands around that was \
             not sealed, and stays in the log"
        ));
    }
    if forgotten.sealed_since > 1 {
        lines.push(format!(
            "what was written before index {}, or is not declared, was not sealed: `synod space retain` removes it with the \
             old log, on each node",
            forgotten.sealed_since
        ));
    }
    let logs = "the logs of agents keep what was not sealed: `rm -f agents/*/log agents/*/log.*` in the data folder of each \
                node removes them, while it is down";
    lines.push(logs.to_owned());
    let backups = "backups that were made before can still be read: remove them in time, after a `synod backup --full`, \
                   since others build on them";
    lines.push(backups.to_owned());
    lines
}
