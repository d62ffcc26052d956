//! What an agent's program exports.

use std::collections::BTreeMap;
use std::sync::Mutex;
use synod_api::{Credential, ExportInfo, FieldInfo, Visitor};
use synod_json::{Field, Signature};
use synod_prolog::frame::Export;
use synod_term::Term;

/// The declarations of a program.
#[derive(Debug, Default)]
pub(crate) struct Exports {
    pub(crate) infos: Vec<ExportInfo>,
    /// The typed ones, each with all that is declared of its predicate.
    pub(crate) routes: Vec<(Signature, ExportInfo)>,
    /// Held while a call runs again to find where it has thrown, so that many errors at once occupy only one engine.
    pub(crate) locating: tokio::sync::Mutex<()>,
    /// Where errors were last found, by the export's name and the error without its values.
    pub(crate) places: Mutex<BTreeMap<(String, String), String>>,
}

impl Exports {
    pub(super) fn of(exports: Vec<Export>) -> Self {
        let field = |it: &Field| FieldInfo {
            name: it.column.name.clone(),
            input: it.is_input,
            kind: it.column.kind.to_string(),
            schema: it.column.schema(),
        };
        let mut all = Self::default();
        for Export { predicate, about, to, writes, signature } in exports {
            let signature =
                signature.and_then(|it| Signature::of(&Term::decode_spelled(&it).ok()?).ok());
            let fields = signature.as_ref().map(|it| it.fields.iter().map(field).collect());
            let info = ExportInfo { predicate, about, to, writes, fields };
            if all.routes.iter().all(|it| it.1.predicate != info.predicate) {
                all.routes.extend(signature.map(|it| (it, info.clone())));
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
}

/// Whether a client may use a route. The engine checks it again.
pub(crate) fn is_open_to(route: &ExportInfo, visitor: Option<&Visitor>) -> bool {
    let has = |who: &str| route.to.iter().any(|it| it == who);
    match visitor.map(|it| &it.credential) {
        None => true,
        Some(Credential::User(_) | Credential::Acted(_)) => has("users"),
        Some(Credential::Member(role)) if has(&format!("role({role})")) => true,
        Some(_) => has("members") || has("anyone"),
    }
}
