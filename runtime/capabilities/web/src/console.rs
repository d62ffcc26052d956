//! The console: static files in this program. They need no token, and the page asks for one.

use axum::Router;
use axum::body::Body;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::http::header::{CONTENT_SECURITY_POLICY, CONTENT_TYPE};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use serde_json::{Value, json};
use std::sync::Arc;
use synod_api::Code;
use synod_capability::site::content_type;
use synod_capability::{ApiError, Tab};

/// What the page may load, and who may show it in a frame. The hash is that of its import map, which cannot be a file.
const POLICY: &str = "default-src 'self'; img-src 'self' data:; base-uri 'none'; form-action 'none'; \
                      script-src 'self' 'sha256-UvzbxLaxabYck5zNEtCmOBjPdjk6S6fw/G4ji7pHjXY='; \
                      frame-ancestors 'none'";

/// What browsers ask for by themselves, and would show as refused.
const ICON: &str = "/favicon.ico";

macro_rules! file {
    ($name:literal) => {
        ($name, include_str!(concat!("../console/", $name)))
    };
}

const INDEX: &str = include_str!("../console/index.html");
/// The other files, at `/console/NAME`.
const FILES: &[(&str, &str)] = &[
    file!("acting.js"),
    file!("address.js"),
    file!("answers.js"),
    file!("bar.js"),
    file!("calls.js"),
    file!("cells.js"),
    file!("chart.js"),
    file!("cluster.js"),
    file!("command.js"),
    file!("complete.js"),
    file!("console.css"),
    file!("deployments.js"),
    file!("dialog.js"),
    file!("dom.js"),
    file!("event-form.js"),
    file!("export-calls.js"),
    file!("export-form.js"),
    file!("fact-change.js"),
    file!("fact-editor.js"),
    file!("facts.js"),
    file!("form.js"),
    file!("format.js"),
    file!("inputs.js"),
    file!("insights.js"),
    file!("internal.js"),
    file!("letters.js"),
    file!("lines.js"),
    file!("link.js"),
    file!("main.js"),
    file!("parts.js"),
    file!("past.js"),
    file!("proof.js"),
    file!("relations.js"),
    file!("report.js"),
    file!("rollback.js"),
    file!("roster.js"),
    file!("session.js"),
    file!("sheet.js"),
    file!("syntax.js"),
    file!("table.js"),
    file!("tabs/agents.js"),
    file!("tabs/ask.js"),
    file!("tabs/facts.js"),
    file!("tabs/forms.js"),
    file!("tabs/gossip.js"),
    file!("tabs/list.js"),
    file!("tabs/log.js"),
    file!("tabs/overview.js"),
    file!("tabs/pending.js"),
    file!("tabs/schema.js"),
    file!("tabs/workflows.js"),
    file!("timeline.js"),
    file!("values.js"),
    file!("whole.js"),
    file!("workflow-chart.js"),
    file!("workflow.js"),
    file!("write.js"),
];

/// Whether a path is that of one of the files.
pub(crate) fn has(path: &str) -> bool {
    path == "/" || path == ICON || path.starts_with("/console/")
}

/// Returns the routes of the console, with the tabs that capabilities add.
pub(crate) fn router(tabs: Vec<Tab>) -> Router {
    let index: Arc<str> = index(&tabs).into();
    Router::new()
        .route("/", get(async move || page("index.html", index.to_string())))
        .route(ICON, get(async || StatusCode::NO_CONTENT))
        .route("/console/{*name}", get(file))
        .with_state(tabs.into())
}

/// Returns the page, which names the tabs that are added.
fn index(tabs: &[Tab]) -> String {
    let tabs: Vec<_> = tabs
        .iter()
        .map(|tab| json!({ "id": tab.id, "title": tab.title, "list": tab.list }))
        .collect();
    let tabs = Value::from(tabs).to_string().replace('&', "&amp;").replace('"', "&quot;");
    let place = "<meta name=\"tabs\" content=\"";
    INDEX.replace(place, &format!("{place}{tabs}"))
}

async fn file(
    State(tabs): State<Arc<[Tab]>>,
    Path(name): Path<String>,
) -> Result<Response, ApiError> {
    let of_tab = |tab: &&Tab| name == format!("tabs/{}.js", tab.id);
    let found = FILES.iter().find(|(known, _)| *known == name).map(|(_, text)| *text);
    let text = found.or_else(|| tabs.iter().find(of_tab).map(|tab| tab.module));
    let text =
        text.ok_or_else(|| ApiError::new(Code::NotFound, format!("the console has no {name}")))?;
    Ok(page(&name, text))
}

fn page(name: &str, text: impl Into<Body>) -> Response {
    let kind = content_type(name);
    ([(CONTENT_TYPE, kind), (CONTENT_SECURITY_POLICY, POLICY)], text.into()).into_response()
}

#[cfg(test)]
mod tests {
    use super::super::files::MODULES;
    use super::*;
    use std::path::{Component, Path};

    /// Returns the path of a file that a module in `folder` imports.
    fn resolve(folder: &Path, import: &str) -> String {
        let mut path = folder.to_owned();
        for part in Path::new(import).components() {
            match part {
                Component::ParentDir => drop(path.pop()),
                Component::Normal(name) => path.push(name),
                _ => {}
            }
        }
        path.to_string_lossy().into_owned()
    }

    #[test]
    fn every_module_that_is_imported_is_served_and_all_are_small() {
        let size: usize = FILES.iter().map(|(_, text)| text.len()).sum();
        assert!(size + INDEX.len() <= 240 << 10, "{size}");
        let is_served = |name: &str| FILES.iter().any(|(known, _)| *known == name);
        for (name, text) in FILES.iter().filter(|(name, _)| name.ends_with(".js")) {
            let folder = Path::new(name).parent().unwrap();
            let imports = text.lines().filter(|line| line.starts_with("import "));
            for import in imports.filter_map(|line| line.split('\'').nth(1)) {
                let path = resolve(folder, import);
                let is_client = |(known, _): &(&str, &str)| import == format!("/client/{known}");
                assert!(is_served(&path) || MODULES.iter().any(is_client), "{name} imports {path}");
            }
        }
        let added = Tab { id: "more", title: "\"More\"", module: "", list: "/v1/more" };
        let text = index(&[added]);
        assert!(text.contains("&quot;title&quot;:&quot;\\&quot;More\\&quot;&quot;"), "{text}");
        for link in INDEX.split("=\"./console/").skip(1) {
            assert!(is_served(link.split('"').next().unwrap()), "{link}");
        }
    }
}
