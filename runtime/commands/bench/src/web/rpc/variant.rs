//! `synod bench rpc --recording` and `--typed`: the same calls on a node whose program has a feature, and on one whose program
//! lacks it.

use super::{CALLS, Call, PROGRAM, Rpc};
use crate::node::Folder;
use crate::report::Report;
use crate::web::node::WebNode;
use synod_cli::Failure;

impl Rpc {
    /// Returns the name and the program of the variant that is asked for.
    pub(super) fn variant(&self) -> Option<(&'static str, String)> {
        let typed = || {
            PROGRAM
                .replace("wallet/2", "wallet(id:integer, cents:integer) + unique(id)")
                .replace("receipt/2", "receipt(id:integer, note:atom) + unique(id)")
        };
        let recorded = || format!("{PROGRAM}:- agent(record(all)).\n");
        self.typed.then(|| ("typed", typed())).or(self.recording.then(|| ("recorded", recorded())))
    }

    pub(super) async fn compare_with(
        &self,
        (name, variant): (&str, String),
        folder: &Folder,
        report: &mut Report,
    ) -> Result<(), Failure> {
        for (n, engine) in self.subject.engines().into_iter().enumerate() {
            let (mut nodes, mut services) = (Vec::new(), Vec::new());
            for (number, program) in (2 * n..).zip([PROGRAM, &variant]) {
                let web =
                    WebNode::start_of(&self.subject, engine, folder, number, program, &[]).await?;
                services.push(self.service(&web)?);
                nodes.push(web);
            }
            for (call, export, what) in CALLS.into_iter().filter(|it| it.0 != Call::Balance) {
                let measured = self.measure(&services, call, export).await?;
                let [plain, varied] = [0, 1].map(|n| measured[n].rate());
                let what = format!("{what}, {}", engine.name());
                report.figure(&what, plain, "calls/s")?;
                report.figure(&format!("  {name}, {what}"), varied, "calls/s")?;
                report.figure(&format!("  {name} / plain, {what}"), varied / plain, "times")?;
            }
            for web in nodes {
                web.node.stop().await?;
            }
        }
        Ok(())
    }
}
