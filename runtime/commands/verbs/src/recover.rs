//! `synod space recover`.

use clap::Args;
use std::io::{BufRead, IsTerminal, Write, stderr, stdin};
use synod_api::{Members, RecoverSpace, recovery_words};
use synod_cli::{Client, Failure, Global, Verdict, encode, say};

/// The arguments of `recover`.
#[derive(Debug, Args)]
pub(crate) struct Recover {
    /// Name of the space
    name: String,
    /// Confirm the data loss without a prompt, by giving the words that the prompt asks for
    #[arg(long, value_name = "WORDS")]
    understood: Option<String>,
}

impl Recover {
    pub(crate) async fn run(self, client: &Client, global: &Global) -> Result<Verdict, Failure> {
        let Self { name, understood } = self;
        let understood = match understood {
            Some(words) => words,
            None => ask(&name, client).await?,
        };
        let path = format!("/v1/spaces/{}/recover", encode(&name));
        let members: Members = client.post(&path, &RecoverSpace { understood }).await?;
        crate::members::show(&members, global)
    }
}

const REPAIR: &str = "If the others only have damaged logs, `synod log repair` there loses nothing";

/// Shows what is lost, and asks for a confirmation on the terminal.
async fn ask(name: &str, client: &Client) -> Result<String, Failure> {
    let words = recovery_words(name);
    if !stdin().is_terminal() || !stderr().is_terminal() {
        let why = format!(
            "recovering {name} discards the writes that only other members have: to confirm, add \
             --understood \"{words}\". {REPAIR}"
        );
        return Err(Failure::error(why));
    }
    let path = format!("/v1/spaces/members?space={}", encode(name));
    let members: Members = client.get(&path).await?;
    let others = members.members.iter().filter(|member| !member.is_here);
    let others: Vec<_> = others.map(|member| member.node.as_str()).collect();
    say(format_args!(
        "{name} goes on with this node alone, from index {} on. {} will be members no longer, and what they \
         have acknowledged and this node has not is lost. {REPAIR}.",
        members.index,
        if others.is_empty() { "No others".to_owned() } else { others.join(", ") },
    ));
    let mut stderr = stderr();
    let _ = write!(stderr, "Type `{words}`: ").and_then(|()| stderr.flush());
    let mut line = String::new();
    stdin().lock().read_line(&mut line).map_err(|e| Failure::error(format!("stdin: {e}")))?;
    if line.trim() == words {
        return Ok(words);
    }
    Err(Failure::error(format!("the confirmation does not match: {name} was not changed")))
}
