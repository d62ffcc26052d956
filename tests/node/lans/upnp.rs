//! The documents of UPnP are translated in both directions, and nothing else is.

use super::places::Places;
use crate::world::Process;

const RENDERER: &str = "export GST_REGISTRY=$PWD/registry
exec gmediarender --interface-name eth0 --gstout-audiosink fakesink --logfile /dev/stdout";

/// Starts one end on a host, with the steps that it takes.
fn python(places: &Places, host: &str, steps: &str) -> Process {
    let file = places.world(host).program("ends.py", include_str!("upnp.py"));
    places.script(host, &format!("exec python3 -u {file} {steps}"))
}

/// Returns two sites, and the store of files at one of them.
fn with_store(test: &str, programs: &[&str]) -> Option<(Places, Process)> {
    let mut places = Places::new(test, &["a2", "a10", "b2", "b10"], programs)?;
    places.serve(&["a2", "b2"], "--preset ssdp");
    let store = python(&places, "b10", "store");
    Some((places, store))
}

#[test]
fn files_pass_unchanged() {
    let test = "lans::upnp::files_pass_unchanged";
    let Some((places, _store)) = with_store(test, &["python3"]) else { return };
    python(&places, "a10", "download").until("finished download");
}

#[test]
#[ignore = "needs gmediarender; tests/long/stock runs it"]
fn a_renderer_plays_a_cast_url_and_sends_its_events() {
    let test = "lans::upnp::a_renderer_plays_a_cast_url_and_sends_its_events";
    let Some((places, _store)) = with_store(test, &["gmediarender", "python3"]) else { return };
    let mut controller = python(&places, "a10", "download cast");
    controller.until("listening for MediaRenderer");
    let _renderer = places.script("b10", RENDERER);
    controller.until("GET /song");
}
