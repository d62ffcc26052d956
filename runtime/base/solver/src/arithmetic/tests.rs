//! Where the dialects differ. `prolog/tests/engine/invariants/dialects.rs` compares with the engines themselves.

use super::evaluate;
use crate::dialect::Dialect;
use crate::stop::Stop;
use crate::store::Store;
use synod_term::Term;
use synod_term::text::{self, read_as_written};

fn value(dialect: Dialect, is_check: bool, text: &str) -> String {
    let mut store = Store::new(dialect);
    store.is_check = is_check;
    let term = read_as_written(text, text::Dialect::Scryer).unwrap();
    let cell = store.import(&term, &mut Vec::new()).unwrap();
    match evaluate(dialect, cell, &mut store) {
        Ok(value) => format!("{:#}", store.export(value).unwrap()),
        Err(Stop::Throw(ball)) if is_check => ball.parts().next().map(Term::to_string).unwrap(),
        Err(Stop::Throw(ball)) => ball.to_string(),
        Err(Stop::Beyond) => "?".to_owned(),
    }
}

#[test]
fn each_dialect_has_its_own_values() {
    let [no_power, no_float] = ["type_error(evaluable,(**)/2)", "type_error(float,2)"];
    let overflow = "evaluation_error(float_overflow)";
    for (text, wanted) in [
        ("4/2", ["2.0", "2", "2", "2.0"]),
        ("7/2", ["3.5"; 4]),
        ("2**3", ["8.0", "8", "8", no_power]),
        ("2^ -1", [no_float, no_float, "0.5", no_float]),
        ("2.0^0", ["1.0", "1.0", "1", "1.0"]),
        ("max(1, 1.0)", ["1.0", "1.0", "1.0", "1"]),
        ("0 * -1.0", ["0.0", "0.0", "-0.0", "0.0"]),
        ("rdiv(1,2) / 2", ["0.25", "0.25", "1r4", "0.25"]),
        ("rdiv(1,2) + rdiv(1,2)", ["1"; 4]),
        ("(rdiv(1,2) + rdiv(1,2)) / 4", ["0.25", "?", "1r4", "0.25"]),
        ("1 / 10^400", [overflow, overflow, overflow, "0.0"]),
        ("-9223372036854775808 // -1", ["9223372036854775808"; 4]),
        ("7 mod -2 + -7 div 2", ["-5"; 4]),
        ("round(-2.5) + round(rdiv(5,2))", ["0"; 4]),
        ("float(rdiv(9007199254740995, 9007199254740992))", ["1.0000000000000004"; 4]),
        ("2^(2^40)", ["?"; 4]),
    ] {
        let all = [Dialect::Scryer, Dialect::ScryerSwi, Dialect::Swi, Dialect::Legacy];
        assert_eq!(all.map(|it| value(it, true, text)), wanted, "{text}");
    }
}

#[test]
fn an_error_is_scryers_own_or_left_to_it() {
    for (text, wanted) in [
        ("1 / 0", "error(evaluation_error(zero_divisor),(/)/2)"),
        ("1 div 0", "error(evaluation_error(zero_divisor),(mod)/2)"),
        ("2.5 // 1", "error(type_error(integer,2.5),(//)/2)"),
        ("foo + 1", "error(type_error(evaluable,foo/0),(is)/2)"),
        ("X + Y", "error(instantiation_error,(is)/2)"),
        ("0 ** -1", "error(evaluation_error(undefined),_0)"),
        ("X + 1 / 0", "?"),
        ("[1] + 1", "?"),
        ("rdiv(4, 2)", "?"),
        ("floor(36028797018963968.0)", "36028797018963968"),
        ("-1 >> 64", "-1"),
    ] {
        assert_eq!(value(Dialect::Scryer, false, text), wanted, "{text}");
    }
}

#[test]
fn what_versions_of_swi_prolog_differ_in_is_undecided() {
    assert_eq!(value(Dialect::Swi, true, "max(inf, inf)"), "?");
    assert_eq!(value(Dialect::Swi, true, "min(inf, 1)"), "1");
}
