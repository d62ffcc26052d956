//! The verb `synod forget`.

use clap::Args;
use synod_api::{ForgetRequest, Forgotten};
use synod_cli::client::block_on;
use synod_cli::{CallError, Failure, Global, Verb, Verdict, say};

pub(super) const FORGET: Verb = Verb {
    path: &["forget"],
    command: || Forget::augment_args(clap::Command::new("forget")),
    run: |given, global| block_on(Verb::parse::<Forget>(given)?.run(global)),
    examples: &[("forget", &["synod forget 'person(erika)'"])],
    summary: "forget SUBJECT     destroy the key of all that a space says of a person",
};

/// Forget a subject, such as a person: its facts, and all that the log, snapshots and exports say of it
///
/// Programs say which arguments name subjects: `:- replicated(person/3+subject(1))`. What the space stores about each is
/// sealed by a key of its own. This destroys the key on all nodes, and cannot be undone.
#[derive(Debug, Args)]
struct Forget {
    /// The subject, as in `erika` or `person(erika)`
    subject: String,
    /// The space [default: the only one besides `local`, or `local`]
    #[arg(long, env = "SYNOD_SPACE", value_name = "NAME", hide_env = true)]
    space: Option<String>,
}

impl Forget {
    async fn run(self, global: &Global) -> Result<Verdict, Failure> {
        let client = global.client()?;
        let request = ForgetRequest { subject: self.subject, space: self.space };
        let forgotten: Forgotten = match client.post("/v1/forget", &request).await {
            Ok(forgotten) => forgotten,
            Err(CallError::ErrorReply(error)) => {
                return Err(Failure::in_text(error, &request.subject));
            }
            Err(error) => return Err(error.into()),
        };
        let mut out = global.out();
        if out.is_json() {
            out.json(&forgotten)?;
            return Ok(Verdict::Yes);
        }
        let facts: u64 = forgotten.facts.values().sum();
        let predicates: Vec<&str> = forgotten.facts.keys().map(String::as_str).collect();
        let of = if facts == 0 { String::new() } else { format!(" of {}", predicates.join(", ")) };
        let index = forgotten.index;
        out.line(format_args!(
            "{} is forgotten at index {index}: {facts} facts{of}",
            request.subject
        ))?;
        if facts == 0 {
            say(format_args!(
                "synod: no fact named it: a subject is the argument that `+subject(N)` declares, written as it is there"
            ));
        }
        if !forgotten.others.is_empty() {
            let others = forgotten.others.join(", ");
            say(format_args!("synod: it still stands in {others}, which names no subjects"));
        }
        if forgotten.sealed_since > 1 {
            let since = forgotten.sealed_since;
            say(format_args!(
                "synod: what was written before index {since} was not sealed: if it is about the subject, `synod space \
                 retain` removes it with the old log"
            ));
        }
        say(format_args!(
            "synod: backups that were made before can still be read: remove them in time"
        ));
        Ok(Verdict::Yes)
    }
}
