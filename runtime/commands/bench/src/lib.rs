//! `synod bench`: benchmarks.
//!
//! Each bench starts nodes as processes with folders of their own, and measures them through the control socket, as any
//! client could. Next to each figure stands its *floor*, measured in the same run: what the disk or the processor takes
//! for the same work without Synod. On a machine with other load, the ratio to the floor says more than the figure.

mod call;
mod capabilities;
mod clients;
mod cluster;
mod compute;
mod contended;
pub mod delay;
mod distant;
mod etcd;
mod export;
mod facts;
mod floor;
mod generated_log;
mod hosts;
mod import;
mod latency;
mod load;
mod local_cluster;
mod lookup;
mod lossy_link;
mod machine;
mod node;
mod orders;
mod partitions;
mod pengines;
mod postgres;
mod publish;
mod puts;
mod reach;
mod read;
mod replay;
mod report;
mod rivals;
mod schedules;
mod stream;
mod transact;
mod update;
mod web;
mod write;
use clap::{ArgMatches, Subcommand};
pub use hosts::Hosts;
pub use latency::Latencies;
pub use lossy_link::{Impairment, LossyLink};
pub use machine::{allow_files, processor_time, resident};
pub use node::{BenchNode, Folder};
pub use report::Report;
pub use rivals::{Process, is_installed};
use synod_cli::client::block_on;
use synod_cli::{Failure, Global, Signals, Verb, Verdict};

/// The verb `bench`.
pub static BENCH: Verb = Verb {
    path: &["bench"],
    command: || Bench::augment_subcommands(Verb::with_subcommands("bench")),
    run: |matches, global| block_on(measure(matches, global)),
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
        ("bench compute", &["synod bench compute"]),
        ("bench facts", &["synod bench facts --facts 300k"]),
        ("bench distant", &["synod bench distant"]),
        ("bench update", &["synod bench update"]),
        ("bench lookup", &["synod bench lookup"]),
        ("bench reach", &["synod bench reach"]),
        ("bench import", &["synod bench import", "synod bench import --count 100k --engine swi"]),
        ("bench export", &["synod bench export"]),
        ("bench replay", &["synod bench replay"]),
        (
            "bench orders",
            &["synod bench orders", "synod bench orders --nodes 3 --kill --deadline 2s"],
        ),
        ("bench partitions", &["synod bench partitions"]),
        ("bench schedules", &["synod bench schedules"]),
        ("bench web", &["synod bench web", "synod bench web --only transfers --time 3s"]),
        ("bench rpc", &["synod bench rpc", "synod bench rpc --engine scryer --time 2s"]),
        (
            "bench workflows",
            &["synod bench workflows", "synod bench workflows --count 1M --engine scryer"],
        ),
        ("bench rules", &["synod bench rules", "synod bench rules --rounds 2"]),
        #[cfg(feature = "tunnels")]
        ("bench chain", &["synod bench chain", "synod bench chain --only rates --time 5s"]),
        #[cfg(feature = "tunnels")]
        ("bench tunnel", &["synod bench tunnel", "synod bench tunnel --time 5s"]),
        #[cfg(feature = "mesh")]
        ("bench net", &["synod bench net", "synod bench net --time 5s"]),
        #[cfg(feature = "groups")]
        ("bench groups", &["synod bench groups"]),
        #[cfg(feature = "introducer")]
        (
            "bench introducer",
            &["synod bench introducer", "synod bench introducer --registrations 5000"],
        ),
        #[cfg(feature = "files")]
        ("bench files", &["synod bench files", "synod bench files --size 10GiB"]),
        #[cfg(feature = "gateway")]
        ("bench gateway", &["synod bench gateway"]),
    ],
};

/// Measure Synod's performance on this machine
///
/// Each benchmark starts its own nodes. Use --data to choose the disk that they write to.
#[derive(Debug, Subcommand)]
enum Bench {
    Write(write::Write),
    Read(read::Read),
    Publish(publish::Publish),
    Cluster(cluster::Cluster),
    Call(call::Call),
    Transact(transact::Transact),
    Compute(compute::Compute),
    Facts(facts::Facts),
    Distant(distant::Distant),
    Update(update::Update),
    Lookup(lookup::Lookup),
    Reach(reach::Reach),
    Import(import::Import),
    Export(export::Export),
    Replay(replay::Replay),
    Orders(orders::Orders),
    Partitions(partitions::Partitions),
    Schedules(schedules::Schedules),
    Web(web::Web),
    Rpc(web::rpc::Rpc),
    Workflows(web::workflows::Workflows),
    Rules(web::rules::Rules),
    #[cfg(feature = "tunnels")]
    Chain(capabilities::chain::Chain),
    #[cfg(feature = "tunnels")]
    Tunnel(capabilities::tunnels::Tunnel),
    #[cfg(feature = "mesh")]
    Net(capabilities::mesh::Net),
    #[cfg(feature = "groups")]
    Groups(capabilities::groups::Bench),
    #[cfg(feature = "introducer")]
    Introducer(capabilities::introducer::Introducer),
    #[cfg(feature = "files")]
    Files(capabilities::files::Bench),
    #[cfg(feature = "gateway")]
    Gateway(capabilities::gateway::Bench),
}

impl Bench {
    async fn run(self, folder: &Folder, report: &mut Report) -> Result<(), Failure> {
        match self {
            Self::Write(write) => write.run(folder, report).await,
            Self::Read(read) => read.run(folder, report).await,
            Self::Publish(publish) => publish.run(folder, report).await,
            Self::Cluster(cluster) => cluster.run(folder, report).await,
            Self::Call(call) => call.run(folder, report).await,
            Self::Transact(transact) => transact.run(folder, report).await,
            Self::Compute(compute) => compute.run(folder, report).await,
            Self::Facts(facts) => facts.run(folder, report).await,
            Self::Distant(distant) => distant.run(folder, report).await,
            Self::Update(update) => update.run(folder, report).await,
            Self::Lookup(lookup) => lookup.run(folder, report).await,
            Self::Reach(reach) => reach.run(folder, report).await,
            Self::Import(import) => import.run(folder, report).await,
            Self::Export(export) => export.run(folder, report),
            Self::Replay(replay) => replay.run(folder, report).await,
            Self::Orders(orders) => orders.run(folder, report).await,
            Self::Partitions(bench) => bench.run(folder, report).await,
            Self::Schedules(schedules) => schedules.run(folder, report).await,
            Self::Web(web) => web.run(folder, report).await,
            Self::Rpc(rpc) => rpc.run(folder, report).await,
            Self::Workflows(bench) => bench.run(folder, report).await,
            Self::Rules(rules) => rules.run(folder, report).await,
            #[cfg(feature = "tunnels")]
            Self::Chain(bench) => bench.run(folder, report).await,
            #[cfg(feature = "tunnels")]
            Self::Tunnel(bench) => bench.run(folder, report).await,
            #[cfg(feature = "mesh")]
            Self::Net(bench) => bench.run(folder, report).await,
            #[cfg(feature = "groups")]
            Self::Groups(bench) => bench.run(folder, report).await,
            #[cfg(feature = "introducer")]
            Self::Introducer(bench) => bench.run(folder, report).await,
            #[cfg(feature = "files")]
            Self::Files(bench) => bench.run(folder, report).await,
            #[cfg(feature = "gateway")]
            Self::Gateway(bench) => bench.run(report).await,
        }
    }
}

/// Runs a bench with a temporary folder, and a report that begins with a description of the machine.
async fn measure(matches: &ArgMatches, global: &Global) -> Result<Verdict, Failure> {
    let bench: Bench = Verb::parse(matches)?;
    let mut signals = Signals::new()?;
    let folder = Folder::create(&global.data()?)?;
    let mut report = Report::new(global.out(), matches.subcommand_name().unwrap_or_default());
    let measured = async {
        report.machine(folder.path())?;
        bench.run(&folder, &mut report).await
    };
    tokio::select! {
        measured = measured => measured.map(|()| Verdict::Yes),
        () = signals.next() => Err(Failure::error("the benchmark was interrupted")),
    }
}
