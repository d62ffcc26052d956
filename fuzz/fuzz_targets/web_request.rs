//! What a client of the web sends: only the node's own names and pages get in, and a bound value stays one term.
#![no_main]

// The crate itself would bring a server with it.
extern crate self as axum;

use http::{HeaderMap, HeaderValue, header};
use libfuzzer_sys::fuzz_target;
use std::collections::BTreeMap;
use synod_term::Term;
use synod_term::text::{self, Dialect};

mod http {
    pub use ::http::*;
}

#[path = "../../runtime/interfaces/capability/src/site/origin.rs"]
#[allow(dead_code)]
mod origin;

const LISTED: &str = "https://app.example.org";

fuzz_target!(|bytes: &[u8]| {
    let Some((first, second)) = std::str::from_utf8(bytes).ok().and_then(|it| it.split_once('\t'))
    else {
        return;
    };
    check_door(first, second);
    check_binding(first, second);
});

fn check_door(host: &str, page: &str) {
    let _ = origin::Door::new("http", vec![page.to_owned()], "");
    let [Ok(name), Ok(of)] = [host, page].map(|it| HeaderValue::from_bytes(it.as_bytes())) else {
        return;
    };
    let headers = HeaderMap::from_iter([(header::HOST, name), (header::ORIGIN, of)]);
    let door = origin::Door::new("http", vec![LISTED.to_owned()], "").expect("an origin");
    match door.admit(&headers) {
        Ok(Some(other)) => assert_eq!(other, LISTED),
        Ok(None) => assert_eq!(page.strip_prefix("http://"), Some(host)),
        Err(_) => {}
    }
}

fn check_binding(goal: &str, value: &str) {
    let bound = |value: &str| {
        let bindings = BTreeMap::from([("X".to_owned(), Term::string(value))]);
        text::read(&text::bind(goal, &bindings).ok()?, Dialect::Scryer).ok()
    };
    let (Ok(_), Some(plain)) = (text::read(goal, Dialect::Scryer), bound("x")) else { return };
    if !value.is_empty() {
        assert_eq!(shape(&bound(value).expect("it is read with any value")), shape(&plain));
    }
}

/// Returns the names of a term's compounds, and its variables.
fn shape(term: &Term) -> Vec<String> {
    let (mut pending, mut found) = (vec![term], Vec::new());
    while let Some(term) = pending.pop() {
        pending.extend(term.parts());
        match term {
            Term::Compound(name, arguments) => found.push(format!("{name}/{}", arguments.len())),
            Term::Var(n) => found.push(n.to_string()),
            _ => {}
        }
    }
    found
}
