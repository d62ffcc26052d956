//! `synod facts PATTERN`.

use super::csv_out::{CsvArgs, arguments};
use super::last_index::LastIndex;
use super::schema::Schema;
use super::space_arg::SpaceArg;
use clap::Args;
use synod_api::{Code, Facts as Found, FactsRequest};
use synod_cli::client::block_on;
use synod_cli::{CallError, Client, Events, Failure, Global, Verb, Verdict, say};
use synod_term::Term;
use synod_term::text::{self, Dialect};

/// The verb `facts`.
pub static FACTS: Verb = Verb {
    path: &["facts"],
    command: || Facts::augment_args(clap::Command::new("facts")),
    run: |given, global| block_on(Verb::parse::<Facts>(given)?.run(global)),
    examples: &[(
        "facts",
        &[
            "synod facts 'account(alice, X)'",
            "synod facts --limit 5 'account(_, _)'",
            "synod facts --csv 'account(Name, Balance)'",
        ],
    )],
};

/// Print the facts that match a pattern
///
/// Reads the space directly, so no agent or program is needed. Prints one fact per line, as a clause. Exits with 1 if
/// no fact matches.
///
/// The read is linearizable: it sees every write that was acknowledged earlier on any node, unless you pass --local.
#[derive(Debug, Args)]
pub(crate) struct Facts {
    /// Pattern such as 'account(alice, _)', or NAME or NAME/ARITY for all facts of a replicated predicate
    pattern: String,
    #[command(flatten)]
    space: SpaceArg,
    /// Maximum number of facts to print
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    limit: Option<u64>,
    /// Read this node's copy, which may be stale; works without a quorum
    #[arg(long)]
    local: bool,
    #[command(flatten)]
    table: CsvArgs,
}

impl Facts {
    pub(crate) async fn run(self, global: &Global) -> Result<Verdict, Failure> {
        let client = global.client()?;
        let space = self.space.find(&client).await?;
        let mut last_index = LastIndex::load(global, &space);
        let mut request = FactsRequest {
            pattern: self.pattern,
            space: self.space.space.clone(),
            limit: self.limit,
            // `--local` accepts facts older than those seen before.
            min_index: if self.local { 0 } else { last_index.get() },
            local: self.local,
            all: false,
        };
        let (mut found, mut rest) =
            read(&client, &request).await.map_err(|e| e.in_text(&request.pattern))?;
        if let Some(pattern) = by_name(&client, &space.name, &request.pattern, &found).await? {
            request.pattern = pattern;
            (found, rest) = read(&client, &request).await?;
        }
        last_index.update_by_read(found.index, found.stale_ms.is_some());
        let columns = || arguments(&request.pattern);
        let mut sheet = self.table.sheet(global, &client, &self.space, columns).await?;
        if let Some(sheet) = &mut sheet
            && let Some(relation) =
                Schema::of(&client, &space.name).await?.find(&request.pattern)?
        {
            sheet.declare(&relation.record);
        }
        let verdict = if found.facts.is_empty() { Verdict::No } else { Verdict::Yes };
        let (mut out, mut left) = (global.out(), self.limit.unwrap_or(u64::MAX));
        loop {
            for (fact, _) in found.facts.iter().zip(0..left) {
                match &mut sheet {
                    Some(sheet) => sheet.add_fact(&fact.text)?,
                    None => out.either(fact, format_args!("{}.", fact.text))?,
                }
            }
            left = left.saturating_sub(found.facts.len() as u64);
            let Some(rest) = rest.as_mut().filter(|_| found.more && left > 0) else { break };
            let broke_off =
                || Failure::error("the connection to the node was lost before the last fact");
            found = rest.next().await?.ok_or_else(broke_off)?;
        }
        sheet.map_or(Ok(()), |sheet| sheet.print(&mut out))?;
        if !found.is_known {
            let meant = match found.similar.as_slice() {
                [] => String::new(),
                similar => format!("; did you mean {}?", similar.join(" or ")),
            };
            say(format_args!(
                "synod: no fact of this predicate was ever written in the space{meant}"
            ));
        }
        if let Some(stale) = found.stale_ms {
            say(format_args!(
                "synod: this is what the node knew {:.1} s ago: others may have written since",
                stale as f64 / 1e3
            ));
        }
        Ok(verdict)
    }
}

/// Returns the `NAME/ARITY` that a bare name stands for, if the space has no `NAME/0`.
async fn by_name(
    client: &Client,
    space: &str,
    pattern: &str,
    found: &Found,
) -> Result<Option<String>, Failure> {
    let (Ok(Term::Atom(name)), false) = (text::read(pattern, Dialect::Scryer), found.is_known)
    else {
        return Ok(None);
    };
    let declared = Schema::of(client, space).await?.find(pattern)?.map(|it| it.arity());
    let mut known = found
        .similar
        .iter()
        .filter_map(|it| it.strip_prefix(&*name)?.strip_prefix('/')?.parse().ok());
    let arity = declared.or_else(|| known.next().filter(|_| known.next().is_none()));
    Ok(arity.map(|n| {
        Term::structure("/", [Term::Atom(name.clone()), Term::integer(n as u64)]).to_string()
    }))
}

/// Returns the first facts, and a stream of the others if one reply cannot have all that are wanted.
async fn read(
    client: &Client,
    request: &FactsRequest,
) -> Result<(Found, Option<Events<Found>>), CallError> {
    match client.post::<Found>("/v1/facts", request).await {
        Ok(found) if !found.more || request.limit == Some(found.facts.len() as u64) => {
            return Ok((found, None));
        }
        Ok(_) => {}
        Err(CallError::ErrorReply(error)) if error.code == Code::TooLarge => {}
        Err(error) => return Err(error),
    }
    let all = FactsRequest { all: true, ..request.clone() };
    let mut parts = client.post_events("/v1/facts", &all).await?;
    let first = parts.next().await?;
    Ok((
        first
            .ok_or_else(|| CallError::NoReply("the connection to the node was lost".to_owned()))?,
        Some(parts),
    ))
}
