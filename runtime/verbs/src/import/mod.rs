//! `synod import FILE`. It sends all facts each time; the space knows which of them it has.

mod file;
mod input;

use super::last_index::LastIndex;
use super::rows::ReadError;
use super::space_arg::SpaceArg;
use super::spool::Spool;
use super::swi_terms;
use clap::Args;
use file::FileArgs;
use input::Watched;
use serde_json::json;
use synod_api::{Code, ImportedFacts, InvariantInfo};
use synod_cli::client::parse_json;
use synod_cli::{CallError, Client, Failure, Global, Signals, Verdict, encode, say, units, upload};
use synod_term::Term;

/// Import facts from a Prolog, CSV or JSON Lines file
///
/// Adds the facts directly to the space, so no handler is needed. The whole file is checked first. If the import is
/// interrupted, run it again: it adds the remaining facts, without duplicates.
///
/// To send events from a file, use `synod broadcast --lines`. To import an exported log, use `synod log import`.
#[derive(Debug, Args)]
pub(crate) struct Import {
    #[command(flatten)]
    file: FileArgs,
    #[command(flatten)]
    space: SpaceArg,
    /// Add the facts even if they were imported before
    #[arg(long, env = "SYNOD_AGAIN", hide_env = true, value_parser = units::switch())]
    again: bool,
    /// Print the facts without adding them; needs no node
    #[arg(long, env = "SYNOD_DRY_RUN", hide_env = true, value_parser = units::switch())]
    dry_run: bool,
}

impl Import {
    pub(crate) async fn run(self, global: &Global) -> Result<Verdict, Failure> {
        if self.dry_run {
            return self.print(global);
        }
        let (client, name) = (global.client()?, self.file.name());
        let info = self.space.find(&client).await?;
        let in_space = format!("?space={}", encode(&info.name));
        // A token is refused before the file is read, and without a long body, in which the answer could get lost.
        let nothing = format!("/v1/import{in_space}&id=0&count=0&check=true");
        match client.post_stream(&nothing, http_body_util::Empty::new()).await {
            Err(CallError::ErrorReply(error)) if error.code == Code::NotFound => {
                return Err(Failure::error("the node runs a release without imports: upgrade it"));
            }
            reply => drop(reply?),
        }
        let (mut spool, summary) = self.file.check(None)?;
        if let Some(line) = summary.swi_line
            && let Some(why) = swi_terms::refusal(&client, &self.space).await?
        {
            return Err(self.file.refusal(&[ReadError { line, why }]));
        }
        let (id, count, again) = (summary.hasher.finalize().to_hex(), summary.count, self.again);
        let path = format!("/v1/import{in_space}&id={}&count={count}&again={again}", &id[..32]);
        let invariants: Vec<InvariantInfo> =
            client.get(&format!("/v1/invariants{in_space}")).await?;
        let is_guarded = |of: String| invariants.iter().any(|it| it.guards.contains(&of));
        // Of several predicates, a later one may have been migrated.
        if summary.predicates.len() > 1
            || summary.predicates.iter().map(ToString::to_string).any(is_guarded)
        {
            let sent = send(
                &client,
                &format!("{path}&check=true"),
                &mut spool,
                "checking against the space",
            )
            .await;
            sent?.map_err(|error| told(error, &name, "nothing was imported"))?;
        }
        let sent = send(&client, &path, &mut spool, "importing").await?;
        let imported = sent.map_err(|error| match error {
            CallError::ErrorReply(error)
                if matches!(error.code, Code::Exists | Code::BadRequest) =>
            {
                Failure::from(error).at(&name)
            }
            // The last transaction may have been committed.
            error if again => told(
                error,
                &name,
                "a part may be imported: the command without --again adds the rest",
            ),
            error => told(
                error,
                &name,
                "a part may be imported: the same command adds the rest, and no fact twice",
            ),
        })?;
        LastIndex::load(global, &info).update(imported.index);
        imported.warnings.iter().for_each(|warning| say(format_args!("synod: {warning}")));
        let ImportedFacts { added, skipped, index, .. } = imported;
        let facts = if added == 1 { "fact" } else { "facts" };
        let rest = match (added, skipped) {
            (0, 0) => format!(": {name} has none"),
            (0, _) => format!(
                ": the {skipped} of {name} were imported before; --again adds them once more"
            ),
            (_, 0) => format!(", up to index {index}"),
            _ => format!(
                ", up to index {index}; the other {skipped} were imported before, and --again adds all"
            ),
        };
        global.answer(&imported, format_args!("{added} {facts} imported{rest}"))
    }

    fn print(&self, global: &Global) -> Result<Verdict, Failure> {
        let text: fn(&Term) -> String = match global.out().is_json() {
            true => |fact| format!("{}\n", json!({"term": fact.to_string()})),
            false => |fact| format!("{fact}.\n"),
        };
        std::io::copy(&mut self.file.check(Some(text))?.0.reread()?, &mut std::io::stdout())?;
        Ok(Verdict::Yes)
    }
}

async fn send(
    client: &Client,
    path: &str,
    spool: &mut Spool,
    label: &'static str,
) -> Result<Result<ImportedFacts, CallError>, Failure> {
    let (file, progress) = Watched::new(spool.reread()?, label);
    let ((body, reader), mut signals) = (upload(file), Signals::new()?);
    let reply = async { parse_json(client.post_stream(path, body).await?.into_body()).await };
    let reply = tokio::select! {
        reply = reply => reply,
        () = signals.next() => Err(CallError::NoNode(Failure::error("stopped"))),
    };
    drop(progress);
    if reply.is_ok() {
        // The node may answer early, and this reader would move the position of the next one.
        reader.finish(|why| format!("a temporary file: {why}")).await?;
    }
    Ok(reply)
}

/// Adds to an error what has become of the facts.
fn told(error: CallError, name: &str, state: &str) -> Failure {
    let mut failure = Failure::from(error).at(name);
    if let Failure::Error { details, .. } = &mut failure {
        details.push(state.to_owned());
    }
    failure
}
