//! What `synod workflow` asks a node, and what it makes of the answers.

use super::lines;
use crate::last_index::LastIndex;
use crate::page::Page;
use crate::space_arg::SpaceArg;
use futures_util::{StreamExt, stream};
use std::collections::BTreeSet;
use std::time::Duration;
use synod_api::Code;
use synod_api::workflows::{
    MAX_LISTED, MAX_WAIT_MS, WorkflowCommand, WorkflowCommandRequest, WorkflowCommanded,
    WorkflowInfo, WorkflowRequest, WorkflowStatus, Workflows, WorkflowsRequest,
};
use synod_cli::table::Table;
use synod_cli::{CallError, Client, Failure, Global, Verdict, say};
use synod_term::text::{Dialect, read_as_written};
use tokio::time::sleep;

/// The pause before a node that went away is asked again.
const PAUSE: Duration = Duration::from_millis(500);
/// How many parked workflows `--all` fetches at a time, and how many of their commands are under way.
const PAGE: u64 = 1000;
const MAX_UNDER_WAY: usize = 16;

pub(super) struct Asker<'a> {
    global: &'a Global,
    client: Client,
    space: Option<String>,
    space_id: String,
    agent: Option<String>,
}

impl<'a> Asker<'a> {
    pub(super) async fn new(
        global: &'a Global,
        space: SpaceArg,
        agent: Option<String>,
    ) -> Result<Self, Failure> {
        let client = global.client()?;
        let (space, info) = space.for_goal(&client, agent.as_deref()).await?;
        Ok(Self { global, client, space: space.space, space_id: info.id, agent })
    }

    async fn find(
        &self,
        agent: Option<String>,
        pattern: Option<String>,
        status: Vec<WorkflowStatus>,
        limit: Option<u64>,
    ) -> Result<Workflows, Failure> {
        let request = WorkflowsRequest { space: self.space.clone(), agent, pattern, status, limit };
        let found = self.client.post("/v1/workflows", &request).await;
        found.map_err(|e| failure(e, request.pattern.as_deref().unwrap_or_default()))
    }

    pub(super) async fn list(
        &self,
        pattern: Option<String>,
        status: Vec<WorkflowStatus>,
        limit: Option<u64>,
    ) -> Result<Verdict, Failure> {
        let (is_search, page) = (pattern.is_some(), Page::of(limit, self.global));
        let limit = page.limit(MAX_LISTED);
        let found = self.find(self.agent.clone(), pattern, status, limit).await?;
        let mut table = Table::new(["KEY", "AGENT", "STATUS", "DETAIL"]);
        for it in &found.workflows {
            let row =
                [it.key.clone(), it.agent.clone(), it.status.name().to_owned(), lines::summary(it)];
            table.highlighted_row(it.status == WorkflowStatus::Parked, row);
        }
        table.answer(&found.workflows, &mut self.global.out())?;
        lines::tell_of_more(&found, page)?;
        Ok(if is_search && table.is_empty() && !found.more { Verdict::No } else { Verdict::Yes })
    }

    async fn fetch(&self, key: String) -> Result<WorkflowInfo, Failure> {
        let (space, agent) = (self.space.clone(), self.agent.clone());
        let request = WorkflowRequest { key, space, agent, wait_ms: None, after: None };
        self.client.post("/v1/workflows/show", &request).await.map_err(|e| failure(e, &request.key))
    }

    pub(super) async fn show(&self, key: String) -> Result<Verdict, Failure> {
        let it = self.fetch(key).await?;
        self.global.out().either(&it, lines::details(&it))?;
        Ok(Verdict::Yes)
    }

    pub(super) async fn result(&self, key: String, waits: bool) -> Result<Verdict, Failure> {
        let it = self.fetch(key).await?;
        self.print_result(&if waits { self.wait(it).await? } else { it })
    }

    pub(super) async fn start_and_wait(
        &self,
        key: String,
        goal: String,
    ) -> Result<Verdict, Failure> {
        let done = self.send(self.agent.clone(), key, WorkflowCommand::Start, Some(goal)).await?;
        if !done.is_read {
            say(format_args!("synod: {}", unread(&done.workflow)));
        }
        self.print_result(&self.wait(done.workflow).await?)
    }

    /// The node answers as soon as the workflow ends. A workflow outlasts restarts of nodes, and so does this wait.
    async fn wait(&self, mut it: WorkflowInfo) -> Result<WorkflowInfo, Failure> {
        let mut is_away = false;
        while it.result.is_none() && (it.status != WorkflowStatus::Parked || !it.mail.is_empty()) {
            let request = WorkflowRequest {
                key: it.key.clone(),
                space: self.space.clone(),
                agent: Some(it.agent.clone()),
                wait_ms: Some(MAX_WAIT_MS),
                after: Some(it.index),
            };
            match self.client.post("/v1/workflows/show", &request).await {
                Ok(now) => (it, is_away) = (now, false),
                Err(CallError::ErrorReply(why)) if !(502..=504).contains(&why.code.status()) => {
                    return Err(CallError::ErrorReply(why).or_no());
                }
                Err(_) => {
                    if !std::mem::replace(&mut is_away, true) {
                        say(format_args!(
                            "synod: the node cannot answer; retrying until it is back"
                        ));
                    }
                    sleep(PAUSE).await;
                }
            }
        }
        Ok(it)
    }

    fn print_result(&self, it: &WorkflowInfo) -> Result<Verdict, Failure> {
        LastIndex::of_id(self.global, &self.space_id).update(it.index);
        let mut out = self.global.out().for_verdict();
        let Some(result) = &it.result else {
            if out.is_json() {
                out.json(it)?;
            }
            return Err(Failure::No(match it.why_parked() {
                Some(why) => format!(
                    "the workflow {} is parked after {why}: fix the cause, then run `synod workflow resume`",
                    it.key
                ),
                None => {
                    format!("the workflow {} is still {}: add --wait", it.key, it.status.name())
                }
            }));
        };
        out.either(it, &result.text)?;
        if !result.untaken_signals.is_empty() {
            say(format_args!(
                "synod: it has not taken these signals: {}",
                result.untaken_signals.join(", ")
            ));
        }
        Ok(if result.ok { Verdict::Yes } else { Verdict::No })
    }

    async fn send(
        &self,
        agent: Option<String>,
        key: String,
        command: WorkflowCommand,
        term: Option<String>,
    ) -> Result<WorkflowCommanded, Failure> {
        let request =
            WorkflowCommandRequest { key, command, term, space: self.space.clone(), agent };
        self.client.post("/v1/workflows/command", &request).await.map_err(|error| match error {
            CallError::NoReply(why) => Failure::error(format!(
                "{why}; the command may be committed: see `synod workflow show`"
            )),
            // The node reads the key first.
            error => {
                let term = request
                    .term
                    .as_ref()
                    .filter(|_| read_as_written(&request.key, Dialect::Scryer).is_ok());
                failure(error, term.unwrap_or(&request.key))
            }
        })
    }

    pub(super) async fn command(
        &self,
        key: String,
        command: WorkflowCommand,
        term: Option<String>,
    ) -> Result<Verdict, Failure> {
        self.report(command, self.send(self.agent.clone(), key, command, term).await?)
    }

    fn report(
        &self,
        command: WorkflowCommand,
        done: WorkflowCommanded,
    ) -> Result<Verdict, Failure> {
        let it = &done.workflow;
        LastIndex::of_id(self.global, &self.space_id).update(it.index);
        let line = format!("{}  {}  {}", it.key, it.status.name(), lines::summary(it));
        self.global.out().for_verdict().either(&done, line)?;
        match command {
            _ if done.is_read => {}
            // These have done all that they promise once they are stored.
            WorkflowCommand::Start | WorkflowCommand::Signal => {
                say(format_args!("synod: {}", unread(it)))
            }
            _ => return Err(Failure::error(unread(it))),
        }
        done.setback.map_or(Ok(Verdict::Yes), |why| Err(Failure::No(why)))
    }

    /// Gives each parked workflow the command once. One that is parked again moves to the end of its agent's list.
    pub(super) async fn command_parked(
        &self,
        command: WorkflowCommand,
    ) -> Result<Verdict, Failure> {
        let agents = match &self.agent {
            Some(agent) => vec![agent.clone()],
            None => self.find(None, None, Vec::new(), Some(0)).await?.agents,
        };
        let (mut count, mut left) = (0, 0);
        for agent in agents {
            let mut tried = BTreeSet::new();
            loop {
                let mut page = self
                    .find(Some(agent.clone()), None, vec![WorkflowStatus::Parked], Some(PAGE))
                    .await?;
                page.workflows.retain(|it| tried.insert(it.key.clone()));
                if page.workflows.is_empty() {
                    (count, left) = (count + tried.len(), left + page.total.unwrap_or(0));
                    break;
                }
                let all = stream::iter(page.workflows)
                    .map(|it| self.send(Some(it.agent), it.key, command, None));
                let mut all = all.buffered(MAX_UNDER_WAY);
                while let Some(done) = all.next().await {
                    match done.and_then(|done| self.report(command, done)) {
                        Err(Failure::No(why)) => say(format_args!("synod: {why}")),
                        reported => drop(reported?),
                    }
                }
            }
        }
        say(format_args!("synod: {count} tried, {left} still parked"));
        Ok(if left == 0 { Verdict::Yes } else { Verdict::No })
    }
}

fn unread(it: &WorkflowInfo) -> String {
    if let Some(letter) = it.dead_letters.first() {
        return format!(
            "the command is stored, and waits behind the dead letter at {}: see `synod agent letters {}`",
            letter.position, it.agent
        );
    }
    format!(
        "the command is stored, and takes effect when the agent {} reads it: see `synod status`",
        it.agent
    )
}

/// An unknown key and a command that does not apply are negative answers.
fn failure(error: CallError, text: &str) -> Failure {
    match error {
        CallError::ErrorReply(why)
            if matches!(why.code, Code::NotFound | Code::Exists | Code::Refused) =>
        {
            Failure::No(why.message)
        }
        error => error.in_text(text),
    }
}
