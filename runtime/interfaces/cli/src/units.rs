//! Parsers for the command line: durations, sizes and counts with units, and names.

use clap::builder::FalseyValueParser;
use std::time::Duration;

/// Parses the environment variable of a flag: empty, `0`, `no`, `off` and `false` mean off.
pub fn switch() -> FalseyValueParser {
    FalseyValueParser::new()
}

/// Parses a name that must not be empty. `source` is where such names are shown.
fn name(text: &str, what: &str, source: &str) -> Result<String, String> {
    match text {
        "" => Err(format!("it is empty: give {what}, as {source} shows it")),
        name => Ok(name.to_owned()),
    }
}

/// Parses the name of an agent.
pub fn agent(text: &str) -> Result<String, String> {
    name(text, "the agent's name", "`synod agent list`")
}

/// Parses the name of a module.
pub fn module(text: &str) -> Result<String, String> {
    name(text, "the module's name", "`synod module list`")
}

/// Parses the id of a transaction.
pub fn id(text: &str) -> Result<String, String> {
    name(text, "a transaction's id, as in 12-1", "the command whose outcome was unknown")
}

/// Parses a duration and returns milliseconds: `500ms`, `10s`, `1.5m`, `1h`; a bare number is seconds.
pub fn milliseconds(text: &str) -> Result<u64, String> {
    let scale = |unit: &str| match unit {
        "ms" => Some(1),
        "" | "s" => Some(1_000),
        "m" | "min" => Some(60_000),
        "h" => Some(3_600_000),
        _ => None,
    };
    quantity(text, scale, "expected a duration, as in 500ms, 10s, 2m or 1h")
}

const MAX_BUSY_POLL: Duration = Duration::from_millis(100);

/// Parses how long a thread polls before it sleeps: `200us`, `1ms`, `0`.
pub fn busy_poll(text: &str) -> Result<Duration, String> {
    const EXAMPLES: &str =
        "expected a duration of at most 100ms, as in 200us or 1ms, or 0 to turn polling off";
    let scale = |unit: &str| match unit {
        "us" | "µs" => Some(1),
        "ms" => Some(1_000),
        "" | "s" => Some(1_000_000),
        _ => None,
    };
    let time = Duration::from_micros(quantity(text, scale, EXAMPLES)?);
    if time > MAX_BUSY_POLL {
        return Err(EXAMPLES.to_owned());
    }
    Ok(time)
}

/// Parses a duration as [`milliseconds`] does, also days. The unit is required, since neither seconds nor days would be
/// an obvious default.
pub fn milliseconds_with_unit(text: &str) -> Result<u64, String> {
    let days = text.trim().strip_suffix(['d', 'D']);
    match days {
        _ if text.trim().ends_with(|c: char| c.is_ascii_digit()) => {
            Err("the unit is missing: write it as in 30m, 24h or 7d".to_owned())
        }
        Some(days) => {
            let hours = milliseconds(&format!("{}h", days.trim())).ok();
            let days = hours.and_then(|hours| hours.checked_mul(24));
            days.ok_or_else(|| "expected a duration, as in 30m, 24h or 7d".to_owned())
        }
        None => {
            milliseconds(text).map_err(|_| "expected a duration, as in 30m, 24h or 7d".to_owned())
        }
    }
}

/// Parses a size in bytes: `64k`, `512M`, `1.5GiB`, by powers of 1024.
pub fn bytes(text: &str) -> Result<u64, String> {
    let scale = |unit: &str| match unit {
        "" | "b" => Some(1),
        "k" | "kb" | "kib" => Some(1 << 10),
        "m" | "mb" | "mib" => Some(1 << 20),
        "g" | "gb" | "gib" => Some(1 << 30),
        "t" | "tb" | "tib" => Some(1 << 40),
        _ => None,
    };
    quantity(text, scale, "expected a size, as in 64k, 512M or 1.5GiB")
}

/// Parses a count: `5000`, `20k`, `2M`, by powers of 1000.
pub fn count(text: &str) -> Result<u64, String> {
    let scale = |unit: &str| match unit {
        "" => Some(1),
        "k" => Some(1_000),
        "m" => Some(1_000_000),
        "g" => Some(1_000_000_000),
        _ => None,
    };
    quantity(text, scale, "expected a count, as in 5000, 20k or 2M")
}

/// Parses a number with at most three decimal places and multiplies it by the scale of its unit.
fn quantity(
    text: &str,
    scale: impl Fn(&str) -> Option<u64>,
    examples: &str,
) -> Result<u64, String> {
    let is_numeric = |c: char| c.is_ascii_digit() || c == '.';
    let end = text.find(|c| !is_numeric(c)).unwrap_or(text.len());
    let (number, unit) = text.split_at(end);
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    let parsed = || -> Option<u64> {
        if number.ends_with('.') || whole.is_empty() || fraction.len() > 3 {
            return None;
        }
        let thousandths = format!("{fraction:0<3}").parse::<u64>().ok()?;
        let scale = scale(&unit.trim().to_ascii_lowercase())?;
        let whole = whole.parse::<u64>().ok()?.checked_mul(scale)?;
        whole.checked_add(u64::try_from(u128::from(thousandths) * u128::from(scale) / 1000).ok()?)
    };
    parsed().ok_or_else(|| examples.to_owned())
}

/// Reads a claim of a user: `NAME=TEXT`, or `NAME:=JSON` for any other value.
pub fn claim(text: &str) -> Result<(String, serde_json::Value), String> {
    let hint = r#"write it as in role=admin, or with JSON as in 'roles:=["admin"]'"#;
    let (name, value) = text.split_once('=').ok_or(hint)?;
    let Some(name) = name.strip_suffix(':') else { return Ok((name.to_owned(), value.into())) };
    let value = serde_json::from_str(value).map_err(|why| format!("{why}: {hint}"))?;
    Ok((name.to_owned(), value))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quantities_with_units_are_parsed() {
        assert_eq!(milliseconds("500ms"), Ok(500));
        assert_eq!(milliseconds("10"), Ok(10_000));
        assert_eq!(milliseconds("1.5m"), Ok(90_000));
        assert_eq!(milliseconds_with_unit("90s"), Ok(90_000));
        assert_eq!(milliseconds_with_unit("1.5d"), Ok(36 * 3_600_000));
        assert_eq!(bytes("1.5GiB"), Ok(3 << 29));
        assert_eq!(busy_poll("0"), Ok(Duration::ZERO));
        assert_eq!(busy_poll("1.5ms"), Ok(Duration::from_micros(1500)));
        assert_eq!(busy_poll("250us"), Ok(Duration::from_micros(250)));
        assert_eq!(bytes("64 k"), Ok(64 << 10));
        assert_eq!(bytes("0"), Ok(0));
        assert_eq!(count("2M"), Ok(2_000_000));
        assert_eq!(count("0.25k"), Ok(250));
    }

    #[test]
    fn what_is_no_quantity_is_refused() {
        for text in ["", "s", "-1s", "1x", "1.s", ".5s", "1.2345s", "1.2.3s", "1e9s"] {
            assert!(milliseconds(text).is_err(), "{text}");
            assert!(milliseconds_with_unit(text).is_err(), "{text}");
        }
        assert_eq!(
            milliseconds_with_unit("5").unwrap_err(),
            "the unit is missing: write it as in 30m, 24h or 7d"
        );
        assert!(
            milliseconds_with_unit("d").is_err()
                && milliseconds_with_unit("99999999999999999d").is_err()
        );
        assert!(bytes("99999999999T").is_err());
        assert!(busy_poll("1").unwrap_err().contains("100ms"), "a second");
        assert!(bytes("20000000000000000000000").is_err());
    }
}
