//! `synod publish TOPIC TERM` and `synod subscribe TOPIC`.

use super::transact::LabelArg;
use clap::Args;
use serde_json::Value;
use synod_api::{PublishTerm, PublishedLines, TopicMessage};
use synod_cli::client::block_on;
use synod_cli::{
    CallError, Events, Failure, Global, Out, Verb, Verdict, client::parse_json, encode, say,
    until_stopped, upload,
};

/// The verb `publish`.
pub static PUBLISH: Verb = Verb {
    path: &["publish"],
    command: || Publish::augment_args(clap::Command::new("publish")),
    run: |given, global| block_on(Verb::parse::<Publish>(given)?.run(global)),
    examples: &[("publish", &["synod publish news 'hello'", "synod publish numbers -"])],
};

/// Publish a message to the subscribers of a topic
///
/// The message is gossiped to subscribers on all nodes. Delivery is unordered and at most once.
#[derive(Debug, Args)]
pub(crate) struct Publish {
    /// Topic to publish to
    topic: String,
    /// Message, as a Prolog term; `-` reads one message per line from stdin
    term: String,
    #[command(flatten)]
    label: LabelArg,
}

/// The verb `subscribe`.
pub static SUBSCRIBE: Verb = Verb {
    path: &["subscribe"],
    command: || Subscribe::augment_args(clap::Command::new("subscribe")),
    run: |given, global| block_on(Verb::parse::<Subscribe>(given)?.run(global)),
    examples: &[("subscribe", &["synod subscribe news", "synod subscribe news --count 1 --json"])],
};

/// Print the messages of a topic as they arrive
///
/// Runs until you press Ctrl-C, or until --count messages have arrived.
///
/// Any peer can publish, under any name. A message from outside the node's default space begins with `stranger` and the
/// id of the peer that has signed it.
#[derive(Debug, Args)]
pub(crate) struct Subscribe {
    /// Topic to subscribe to
    topic: String,
    /// Exit after this many messages
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    count: Option<u64>,
}

impl Publish {
    pub(crate) async fn run(self, global: &Global) -> Result<Verdict, Failure> {
        let client = global.client()?;
        let Self { topic, term, label } = self;
        if term == "-" {
            let (body, reader) = upload(crate::line_feeds::stdin());
            let from = encode(&label.label);
            let path = format!("/v1/publish/lines?topic={}&from={from}", encode(&topic));
            let reply = client.post_stream(&path, body).await?;
            reader.finish(|why| format!("stdin: {why}")).await?;
            let PublishedLines { published } = parse_json(reply.into_body()).await?;
            global.out().line(format_args!("{published} terms published"))?;
            return Ok(Verdict::Yes);
        }
        let request = PublishTerm { topic, term, from: Some(label.label) };
        let published: Result<Value, CallError> = client.post("/v1/publish", &request).await;
        published.map(|_| Verdict::Yes).map_err(|error| error.in_text(&request.term))
    }
}

impl Subscribe {
    pub(crate) async fn run(self, global: &Global) -> Result<Verdict, Failure> {
        let client = global.client()?;
        let path = format!("/v1/subscribe?topic={}", encode(&self.topic));
        let events = client.get_events(&path).await?;
        until_stopped(print(&mut global.out(), events, self.count)).await
    }
}

async fn print(
    out: &mut Out,
    mut events: Events<TopicMessage>,
    count: Option<u64>,
) -> Result<Verdict, Failure> {
    let mut printed = 0;
    while let Some(event) = events.next().await? {
        if out.is_json() {
            out.json(&event)?;
        }
        match &event {
            TopicMessage::Message { from, node, stranger, term, .. } => {
                if !out.is_json() {
                    let label = format!("{from}@{node}");
                    // A line feed in a label would begin a line that looks like a member's.
                    let mark = |peer| format!("stranger {peer} as {}", label.escape_debug());
                    let sender = stranger.as_ref().map(mark);
                    out.line(format_args!("{}: {term}", sender.as_ref().unwrap_or(&label)))?;
                }
                printed += 1;
            }
            TopicMessage::Missed { messages } => {
                say(format_args!("synod: {messages} messages were missed: they came too fast"));
            }
        }
        if count == Some(printed) {
            return Ok(Verdict::Yes);
        }
    }
    Err(Failure::error(
        "the connection to the node was lost; see whether the node still runs: synod status",
    ))
}
