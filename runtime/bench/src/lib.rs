//! `synod bench`: benchmarks.
//!
//! Each bench starts nodes as processes with folders of their own, and measures them through the control socket, as any
//! client could. Next to each figure stands its *floor*, measured in the same run: what the disk or the processor takes
//! for the same work without Synod. On a machine with other load, the ratio to the floor says more than the figure.

mod call;
mod capabilities;
mod cluster;
mod contended;
mod etcd;
mod export;
mod floor;
mod generated_log;
mod hosts;
mod latency;
mod load;
mod local_cluster;
mod lookup;
mod machine;
mod node;
mod pengines;
mod publish;
mod reach;
mod read;
mod replay;
mod report;
mod rivals;
mod stream;
mod transact;
mod update;
mod web;
mod write;

pub use capabilities::CAPABILITY_BENCHES;
use clap::Subcommand;
pub use hosts::Hosts;
pub use latency::Latencies;
pub use machine::{allow_files, processor_time, resident};
pub use node::{BenchNode, Folder};
pub use report::Report;
pub use rivals::{Processes, is_installed};
use synod_cli::client::block_on;
use synod_cli::{Failure, Global, Signals, Verb, Verdict};

/// The verb `bench`.
pub const BENCH: Verb = Verb {
    path: &["bench"],
    command: || Bench::augment_subcommands(Verb::with_subcommands("bench")),
    run: |matches, global| block_on(Verb::parse::<Bench>(matches)?.run(global)),
    examples: &[
        ("bench write", &["synod bench write"]),
        ("bench read", &["synod bench read"]),
        ("bench publish", &["synod bench publish"]),
        (
            "bench cluster",
            &["synod bench cluster", "synod bench cluster --nodes 5 --in-flight 1000"],
        ),
        ("bench call", &["synod bench call"]),
        ("bench transact", &["synod bench transact"]),
        ("bench update", &["synod bench update"]),
        ("bench lookup", &["synod bench lookup"]),
        ("bench reach", &["synod bench reach"]),
        ("bench export", &["synod bench export"]),
        ("bench replay", &["synod bench replay"]),
        ("bench web", &["synod bench web", "synod bench web --only transfers --time 3s"]),
    ],
    summary: "",
};

/// Measure what Synod does on this machine, with a node of its own; --data chooses the disk
#[derive(Debug, Subcommand)]
enum Bench {
    Write(write::Write),
    Read(read::Read),
    Publish(publish::Publish),
    Cluster(cluster::Cluster),
    Call(call::Call),
    Transact(transact::Transact),
    Update(update::Update),
    Lookup(lookup::Lookup),
    Reach(reach::Reach),
    Export(export::Export),
    Replay(replay::Replay),
    Web(web::Web),
}

impl Bench {
    async fn run(self, global: &Global) -> Result<Verdict, Failure> {
        let name = match self {
            Self::Write(_) => "write",
            Self::Read(_) => "read",
            Self::Publish(_) => "publish",
            Self::Cluster(_) => "cluster",
            Self::Call(_) => "call",
            Self::Transact(_) => "transact",
            Self::Update(_) => "update",
            Self::Lookup(_) => "lookup",
            Self::Reach(_) => "reach",
            Self::Export(_) => "export",
            Self::Replay(_) => "replay",
            Self::Web(_) => "web",
        };
        measure(name, global, async |folder: &Folder, report: &mut Report| match self {
            Self::Write(write) => write.run(folder, report).await,
            Self::Read(read) => read.run(folder, report).await,
            Self::Publish(publish) => publish.run(folder, report).await,
            Self::Cluster(cluster) => cluster.run(folder, report).await,
            Self::Call(call) => call.run(folder, report).await,
            Self::Transact(transact) => transact.run(folder, report).await,
            Self::Update(update) => update.run(folder, report).await,
            Self::Lookup(lookup) => lookup.run(folder, report).await,
            Self::Reach(reach) => reach.run(folder, report).await,
            Self::Export(export) => export.run(folder, report),
            Self::Replay(replay) => replay.run(folder, report).await,
            Self::Web(web) => web.run(folder, report).await,
        })
        .await
    }
}

/// Runs a bench with a temporary folder, and a report that begins with a description of the machine.
pub async fn measure(
    name: &'static str,
    global: &Global,
    bench: impl AsyncFnOnce(&Folder, &mut Report) -> Result<(), Failure>,
) -> Result<Verdict, Failure> {
    let mut signals = Signals::new()?;
    let folder = Folder::create(&global.data()?)?;
    let mut report = Report::new(global.out(), name);
    let measured = async {
        report.machine(folder.path())?;
        bench(&folder, &mut report).await
    };
    tokio::select! {
        measured = measured => measured.map(|()| Verdict::Yes),
        () = signals.next() => Err(Failure::error("stopped before it was done")),
    }
}
