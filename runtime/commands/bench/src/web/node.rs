//! A node that serves the API over the network, and its clients.

use crate::node::{BenchNode, Folder, WEB};
use crate::rivals::engines;
use clap::Args;
use std::path::PathBuf;
use std::process::Command;
use synod_api::EngineKind;
use synod_cli::{Client, EngineArg, Failure};

/// What a bench measures: which build of Synod, on which engines.
#[derive(Debug, Args)]
pub(super) struct Subject {
    /// Measure the nodes of another synod executable, such as an earlier release
    #[arg(long, value_name = "FILE")]
    executable: Option<PathBuf>,
    #[command(flatten)]
    engine: EngineArg,
}

impl Subject {
    pub(super) fn engines(&self) -> Vec<EngineKind> {
        engines(self.engine)
    }
}

/// A node, and a token for it.
#[derive(Debug)]
pub(super) struct WebNode {
    pub(super) node: BenchNode,
    pub(super) url: String,
    pub(super) token: String,
}

impl WebNode {
    /// Starts node number `n` with an agent.
    pub(super) async fn start(folder: &Folder, n: usize, program: &str) -> Result<Self, Failure> {
        Self::serve(BenchNode::start_with(folder, n, &WEB)?, program).await
    }

    /// The same for a subject on one of its engines, with further arguments.
    pub(super) async fn start_of(
        subject: &Subject,
        engine: EngineKind,
        folder: &Folder,
        n: usize,
        program: &str,
        more: &[&str],
    ) -> Result<Self, Failure> {
        let arguments = [&WEB[..], more].concat();
        let mut node = match &subject.executable {
            Some(executable) => {
                BenchNode::start_by(Command::new(executable), folder, n, &arguments)
            }
            None => BenchNode::start_with(folder, n, &arguments),
        }?;
        node.engine = engine;
        Self::serve(node, program).await
    }

    async fn serve(node: BenchNode, program: &str) -> Result<Self, Failure> {
        node.run(program).await?;
        let (url, token) = node.web_access().await?;
        Ok(Self { node, url, token })
    }

    /// Returns a client that asks over the network.
    pub(super) fn client(&self) -> Result<Client, Failure> {
        Client::remote(&self.url, Some(&self.token), None)
    }
}
