//! The documents of UPnP are translated in both directions, and nothing else is.

use super::places::Places;

const RENDERER: &str = "export GST_REGISTRY=$PWD/registry
exec gmediarender --interface-name eth0 --gstout-audiosink fakesink --logfile /dev/stdout";

#[test]
fn files_pass_unchanged_and_a_renderer_plays_a_cast_url_and_sends_its_events() {
    let test =
        "lans::upnp::files_pass_unchanged_and_a_renderer_plays_a_cast_url_and_sends_its_events";
    let Some(mut places) =
        Places::new(test, &["a2", "a10", "b2", "b10"], &["gmediarender", "python3"])
    else {
        return;
    };
    places.serve(&["a2", "b2"], "--preset ssdp");
    let python = |host, steps| {
        let file = places.world(host).program("ends.py", include_str!("upnp.py"));
        places.script(host, &format!("exec python3 -u {file} {steps}"))
    };
    let _store = python("b10", "store");
    let mut controller = python("a10", "download cast");
    controller.until("listening for MediaRenderer");
    let _renderer = places.script("b10", RENDERER);
    controller.until("GET /song");
}
