//! The log of a node, on stderr.

use std::io;
use synod_cli::{Failure, Global};
use synod_node::log_level;
use tracing::level_filters::LevelFilter;
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;

pub(super) fn begin(
    global: &Global,
    default_level: LevelFilter,
    is_json: bool,
) -> Result<(), Failure> {
    let setting = std::env::var("SYNOD_LOG").unwrap_or_default();
    let level = level(&setting, global.verbosity(), default_level)?;
    let is_terminal = io::IsTerminal::is_terminal(&io::stderr());
    let has_colour = is_terminal && std::env::var_os("NO_COLOR").is_none_or(|no| no.is_empty());
    let log = tracing_subscriber::fmt::layer().with_writer(io::stderr).with_ansi(has_colour);
    // A line that cannot be written, as on a full disk, would be reported on stderr again, by a macro that panics then.
    let log = log.log_internal_errors(false);
    let (log, filtered) =
        (log.with_target(false), tracing_subscriber::registry().with(log_level::filter(level)));
    match is_json {
        true => filtered.with(log.json().flatten_event(true)).init(),
        false => filtered.with(log).init(),
    }
    Ok(())
}

/// Returns the level of the node's log: that of `SYNOD_LOG`, else the verb's default, raised by `-v`.
fn level(setting: &str, verbose: u8, default: LevelFilter) -> Result<LevelFilter, Failure> {
    if setting.is_empty() {
        return Ok(match (verbose, default) {
            (0, level) => level,
            (1, LevelFilter::WARN) => LevelFilter::INFO,
            (1, _) | (2, LevelFilter::WARN) => LevelFilter::DEBUG,
            (2.., _) => LevelFilter::TRACE,
        });
    }
    log_level::parse(setting)
        .map_err(|why| Failure::error(format!("SYNOD_LOG is {setting:?}; {why}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_log_level_follows_the_variable_and_the_flags() {
        let level = |setting, verbose, default| level(setting, verbose, default).ok();
        assert_eq!(level("", 0, LevelFilter::WARN), Some(LevelFilter::WARN));
        assert_eq!(level("", 1, LevelFilter::WARN), Some(LevelFilter::INFO));
        assert_eq!(level("", 2, LevelFilter::INFO), Some(LevelFilter::TRACE));
        assert_eq!(level("debug", 0, LevelFilter::WARN), Some(LevelFilter::DEBUG));
        assert_eq!(level("OFF", 2, LevelFilter::WARN), Some(LevelFilter::OFF));
        assert_eq!(level("loud", 0, LevelFilter::WARN), None);
        assert_eq!(level("3", 0, LevelFilter::WARN), None);
    }
}
