//! What an agent's program exports.

use super::meter::Meter;
use super::webhooks::senders;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use synod_api::{Credential, ExportInfo, FieldInfo, Visitor};
use synod_json::{Field, Signature};
use synod_prolog::frame::Export;
use synod_prolog::lint::uses::Heads;
use synod_term::Term;

/// The most exports of one agent whose calls are measured. Each adds 25 series to the metrics.
const MAX_METERS: usize = 512;

/// The declarations of a program.
#[derive(Debug, Default)]
pub struct Exports {
    pub(crate) infos: Vec<ExportInfo>,
    /// The typed ones, each with all that is declared of its predicate.
    pub routes: Vec<(Signature, ExportInfo)>,
    /// The name in each `result/1`, by the predicate that has the option.
    results: BTreeMap<String, String>,
    /// One for each exported predicate.
    pub meters: Vec<Arc<Meter>>,
    /// The turn of the calls that run again only for the list of failures. Each that waits has a clone.
    pub sampling: Arc<tokio::sync::Mutex<()>>,
    /// Held while a call runs again to find where it has thrown, so that many errors at once occupy only one engine.
    pub locating: tokio::sync::Mutex<()>,
    /// Where errors were last found, by the export's name and the error without its values.
    pub places: Mutex<BTreeMap<(String, String), String>>,
    /// The heads of the webhooks that have failed, by name.
    pub heads: Mutex<BTreeMap<String, Arc<Heads>>>,
}

impl Exports {
    /// `before` are the exports of the program that this one replaces.
    pub fn of(exports: Vec<Export>, before: &Self) -> Self {
        let field = |it: &Field| FieldInfo {
            name: it.column.name.clone(),
            input: it.is_input,
            kind: it.column.kind.to_string(),
            schema: it.column.schema(),
        };
        let mut all = Self::default();
        for Export { predicate, about, to, writes, signature, result } in exports {
            all.results.extend(result.map(|it| (predicate.clone(), it)));
            let signature =
                signature.and_then(|it| Signature::of(&Term::decode_spelled(&it).ok()?).ok());
            let fields = signature.as_ref().map(|it| it.fields.iter().map(field).collect());
            let info = ExportInfo { predicate, about, to, writes, fields };
            if all.routes.iter().all(|it| it.1.predicate != info.predicate) {
                all.routes.extend(signature.map(|it| (it, info.clone())));
            }
            let is_its = |it: &&Arc<Meter>| it.predicate == info.predicate;
            // `exported([])` declares true/0.
            let is_new = info.predicate != "true/0" && !all.meters.iter().any(|it| is_its(&it));
            if is_new && all.meters.len() < MAX_METERS {
                let kept = before.meters.iter().find(is_its).inspect(|it| it.expire_samples());
                all.meters
                    .push(kept.cloned().unwrap_or_else(|| Meter::new(&info.predicate).into()));
            }
            all.infos.push(info);
        }
        for (_, route) in &mut all.routes {
            let same = all.infos.iter().filter(|it| it.predicate == route.predicate);
            (route.writes, route.to) =
                (same.clone().any(|it| it.writes), same.flat_map(|it| it.to.clone()).collect());
        }
        all
    }

    /// Returns the typed export with a name.
    pub fn route(&self, name: &str) -> Option<&(Signature, ExportInfo)> {
        self.routes.iter().find(|it| it.0.name == name)
    }

    /// Returns the route that has the result of an export.
    pub fn result_of(&self, export: &ExportInfo) -> Option<&(Signature, ExportInfo)> {
        self.route(self.results.get(&export.predicate)?)
    }

    /// Returns the figures of an export.
    pub fn meter(&self, (name, arity): (&str, usize)) -> Option<&Arc<Meter>> {
        self.meters.iter().find(|it| it.arity == arity && it.name == name)
    }

    /// Returns the figures of the typed export with a name.
    pub fn meter_of_route(&self, name: &str) -> Option<&Arc<Meter>> {
        self.meter((name, self.route(name)?.0.fields.len()))
    }

    /// Whether a typed export has a secret input. Without a name: whether any has.
    pub fn has_secret(&self, name: Option<&str>) -> bool {
        let meant = self.routes.iter().filter(|it| name.is_none_or(|name| it.0.name == name));
        meant.flat_map(|it| &it.0.fields).any(|it| it.is_secret)
    }

    /// Returns the numbers of all calls and of all errors.
    pub fn totals(&self) -> (u64, u64) {
        self.meters
            .iter()
            .map(|it| it.totals())
            .fold((0, 0), |sum, it| (sum.0 + it.0, sum.1 + it.1))
    }
}

/// Whether a client may use a route. The engine checks it again.
pub fn is_open_to(route: &ExportInfo, visitor: Option<&Visitor>) -> bool {
    let has = |who: &str| route.to.iter().any(|it| it == who);
    match visitor.map(|it| &it.credential) {
        None => true,
        Some(Credential::User(_) | Credential::Acted(_)) => has("users"),
        Some(Credential::Webhook(_)) => {
            senders(&route.to).any(|it| visitor.is_some_and(|by| by.name == it.scheme.name()))
        }
        Some(Credential::Member(role)) if has(&format!("role({role})")) => true,
        Some(_) => has("members") || has("anyone"),
    }
}
