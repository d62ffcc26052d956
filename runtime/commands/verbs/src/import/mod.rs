//! `synod import FILE`. It sends all facts each time; the space knows which of them it has.

mod file;
mod input;
mod into;

use super::last_index::LastIndex;
use super::rows::ReadError;
use super::schema::Schema;
use super::space_arg::SpaceArg;
use super::spool::Spool;
use super::swi_terms;
use bytes::Bytes;
use clap::Args;
use file::{FileArgs, Summary};
use input::Watched;
use into::{Destination, IntoArgs};
use serde_json::json;
use synod_api::{Code, ImportedFacts, InvariantInfo, RevisedFacts};
use synod_cli::client::{block_on, parse_json};
use synod_cli::{
    CallError, Client, Failure, Global, Signals, Verb, Verdict, encode, say, upload, whole,
};
use synod_term::Term;

/// The verb `import`.
pub static IMPORT: Verb = Verb {
    path: &["import"],
    command: || Import::augment_args(clap::Command::new("import")),
    run: |given, global| block_on(Verb::parse::<Import>(given)?.run(global)),
    examples: &[(
        "import",
        &[
            "synod import facts.pl",
            "synod import items.csv --term item",
            "synod import prices.csv --term 'price(Sku:atom, Euros)' --decimal-comma",
        ],
    )],
};

/// Import facts from a Prolog, CSV or JSON file
///
/// Adds the rows as facts, so no handler is needed. The whole file is checked first. If the import is interrupted, run
/// it again: it adds the remaining facts, without duplicates. Without a unique key, a file that may repeat or correct
/// earlier facts is refused until an option says which it does. --replace and --update change existing facts, in one
/// atomic step.
///
/// To send events from a file, use `synod broadcast --lines`. To import an exported log, use `synod log import`.
#[derive(Debug, Args)]
pub(crate) struct Import {
    #[command(flatten)]
    file: FileArgs,
    #[command(flatten)]
    columns: IntoArgs,
    #[command(flatten)]
    space: SpaceArg,
    /// Replace all facts of the file's predicates, atomically
    #[arg(long)]
    replace: bool,
    /// Update the facts whose key is in the file and add the other rows, atomically
    #[arg(long)]
    update: bool,
    /// Key of --update: names or numbers of columns [default: the first declared `unique`]
    #[arg(long, value_name = "COLUMNS", value_delimiter = ',', requires = "update")]
    by: Vec<String>,
    /// Add the rows that the space lacks, and skip those that equal its facts
    #[arg(long)]
    #[arg(hide_short_help = true)]
    missing: bool,
    /// Add the rows that no import of this file has added, whatever facts the space has now
    #[arg(long)]
    #[arg(hide_short_help = true)]
    only_new: bool,
    /// Add all facts, even if the space has them
    #[arg(long)]
    #[arg(hide_short_help = true)]
    again: bool,
    /// Write nothing: check and print the facts, or what --replace or --update would change
    #[arg(long)]
    dry_run: bool,
}

impl Import {
    pub(crate) async fn run(self, global: &Global) -> Result<Verdict, Failure> {
        let modes = [self.replace, self.update, self.missing, self.only_new, self.again];
        if modes.iter().filter(|it| **it).count() > 1 {
            return Err(Failure::error(
                "say only one of --replace, --update, --missing, --only-new and --again",
            ));
        }
        let only_prints = self.dry_run && !self.revises();
        let reached = async {
            let client = global.client()?;
            let info = self.space.find(&client).await?;
            Ok::<_, Failure>((Schema::of(&client, &info.name).await?, info, client))
        };
        let (schema, info, client) = match reached.await {
            Err(why) if only_prints && self.columns.into.is_none() => {
                return self.print_unchecked(global, None, &why);
            }
            reached => reached?,
        };
        let destination = self.columns.find(&schema, self.update.then_some(&self.by))?;
        let in_space = format!("?space={}", encode(&info.name));
        match probe(&client, &in_space).await {
            Err(why) if only_prints => return self.print_unchecked(global, destination, &why),
            probed => probed?,
        }
        let mode = self.mode();
        let (mut spool, summary) = match only_prints {
            true => self.print(global, destination)?,
            false => self.file.check(destination, None)?,
        };
        if let Some(line) = summary.swi_line
            && let Some(why) = swi_terms::refusal(&client, &self.space).await?
        {
            return Err(self.file.refusal(&[ReadError { line, why }]));
        }
        let (id, count, again) = (summary.hasher.finalize().to_hex(), summary.count, self.again);
        let path = format!("/v1/import{in_space}&id={}&count={count}&again={again}", &id[..32]);
        let path = path + &mode;
        let imported = if self.revises() {
            self.revise(&client, &(path + &self.revision(&summary, &schema)?), &mut spool).await?
        } else {
            if only_prints {
                return self.rehearse(&client, &path, &mut spool).await.map(|()| Verdict::Yes);
            }
            // Any of its rows may turn out to be in the space.
            let may_be_ambiguous = !modes.contains(&true) && info.facts > 0;
            self.add(&client, (&path, &in_space), &mut spool, &summary, may_be_ambiguous).await?
        };
        LastIndex::load(global, &info).update(imported.index);
        imported.warnings.iter().for_each(|warning| say(format_args!("synod: {warning}")));
        global.answer(&imported, format_args!("{}", self.report(&imported)))
    }

    fn revises(&self) -> bool {
        self.replace || self.update
    }

    /// Returns the part of the query that names the file, and the mode of an addition.
    fn mode(&self) -> String {
        let mode = match () {
            () if self.revises() => "",
            () if self.only_new => "&mode=new",
            () if self.missing || self.again => "&mode=missing",
            () => "&mode=unambiguous",
        };
        format!("&file={}{mode}", encode(&self.file.source()))
    }

    /// Returns what the query of a replacement or an update has beside that of any import.
    fn revision(&self, summary: &Summary, schema: &Schema) -> Result<String, Failure> {
        // An export that has failed leaves an empty file, which must not remove all facts.
        let empty = || {
            Failure::error("it has no facts and no header, so nothing was changed")
                .at(&self.file.name())
        };
        let of = summary.predicates.first().ok_or_else(empty)?;
        let query =
            format!("&check={}&predicate={}%2F{}", self.dry_run, encode(&of.name), of.arity);
        if self.replace {
            return Ok(query + "&mode=replace");
        }
        let key = into::key(&self.by, schema.get(of), &summary.names)?;
        let key: Vec<_> = key.iter().map(|n| (n + 1).to_string()).collect();
        Ok(format!("{query}&mode=update&key={}", key.join(",")))
    }

    async fn revise(
        &self,
        client: &Client,
        path: &str,
        spool: &mut Spool,
    ) -> Result<ImportedFacts, Failure> {
        send(client, path, spool, "importing").await?.map_err(|error| {
            let state = match &error {
                CallError::ErrorReply(it)
                    if matches!(it.code, Code::Refused | Code::BadRequest | Code::TooLarge) =>
                {
                    "nothing was changed"
                }
                _ => "either all or nothing was changed: it is safe to run the same command again",
            };
            told(error, &self.file.name(), state)
        })
    }

    /// Has the node check an addition, and write nothing.
    async fn rehearse(
        &self,
        client: &Client,
        path: &str,
        spool: &mut Spool,
    ) -> Result<(), Failure> {
        let sent = send(client, &format!("{path}&check=true"), spool, "checking against the space")
            .await?;
        sent.map(drop).map_err(|error| told(error, &self.file.name(), "nothing was imported"))
    }

    async fn add(
        &self,
        client: &Client,
        (path, in_space): (&str, &str),
        spool: &mut Spool,
        summary: &Summary,
        may_be_ambiguous: bool,
    ) -> Result<ImportedFacts, Failure> {
        let name = self.file.name();
        let invariants: Vec<InvariantInfo> =
            client.get(&format!("/v1/invariants{in_space}")).await?;
        let is_guarded = |of: String| invariants.iter().any(|it| it.guards.contains(&of));
        // Of several predicates, a later one may have been migrated.
        if may_be_ambiguous
            || summary.predicates.len() > 1
            || summary.predicates.iter().map(ToString::to_string).any(is_guarded)
        {
            self.rehearse(client, path, spool).await?;
        }
        let sent = send(client, path, spool, "importing").await?;
        sent.map_err(|error| match error {
            CallError::ErrorReply(error)
                if matches!(error.code, Code::Exists | Code::BadRequest) =>
            {
                Failure::from(error).at(&name)
            }
            // The last transaction may have been committed.
            error if self.again => told(
                error,
                &name,
                "a part may be imported: the command without --again adds the rest",
            ),
            error => told(
                error,
                &name,
                "a part may be imported: the same command adds the rest, and no fact twice",
            ),
        })
    }

    fn report(
        &self,
        &ImportedFacts { added, skipped, index, revised, .. }: &ImportedFacts,
    ) -> String {
        let (name, facts) = (self.file.name(), if added == 1 { "fact" } else { "facts" });
        if let Some(RevisedFacts { updated, removed, unchanged }) = revised {
            let others = if self.update {
                format!("{updated} updated")
            } else {
                format!("{removed} removed")
            };
            return match self.dry_run {
                true => format!("{added} {facts} would be added, {others}, {unchanged} unchanged"),
                false => format!(
                    "{added} {facts} added, {others}, {unchanged} unchanged, up to index {index}"
                ),
            };
        }
        let known = "were imported before or are in the space";
        let rest = match (added, skipped) {
            (0, 0) => format!(": {name} has none"),
            (0, _) => format!(": the {skipped} of {name} {known}; --again adds them once more"),
            (_, 0) => format!(", up to index {index}"),
            _ => {
                format!(", up to index {index}; the other {skipped} {known}, and --again adds all")
            }
        };
        format!("{added} {facts} imported{rest}")
    }

    /// Checks the file, and prints its facts if no line is wrong.
    fn print(
        &self,
        global: &Global,
        destination: Option<Destination>,
    ) -> Result<(Spool, Summary), Failure> {
        let text: fn(&Term) -> String = match global.out().is_json() {
            true => |fact| format!("{}\n", json!({"term": fact.to_string()})),
            false => |fact| format!("{fact}.\n"),
        };
        self.file.check(destination, Some(text))
    }

    /// A dry run shows how a file is read also without a node, or without the right to import.
    fn print_unchecked(
        &self,
        global: &Global,
        destination: Option<Destination>,
        why: &Failure,
    ) -> Result<Verdict, Failure> {
        self.print(global, destination)?;
        if let Failure::Error { line, .. } | Failure::No(line) = why {
            say(format_args!("synod: the facts were not checked against a space: {line}"));
        }
        Ok(Verdict::Yes)
    }
}

/// Has a token refused before the file is read, and without a long body, in which the answer could get lost.
async fn probe(client: &Client, in_space: &str) -> Result<(), Failure> {
    let nothing = format!("/v1/import{in_space}&id=0&count=0&check=true&mode=unambiguous");
    Ok(client.post_stream(&nothing, whole(Bytes::new())).await.map(drop)?)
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
        reader.finish(|why| format!("cannot read a temporary file: {why}")).await?;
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
