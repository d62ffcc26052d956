//! JSON texts and their terms.
#![allow(clippy::unwrap_used, reason = "a test that cannot go on has failed")]

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use synod_json::{Error, MAX_BYTES, MAX_DEPTH, from_text, get, to_text};
use synod_term::text::{Dialect, read, read_as_written};
use synod_term::{BigInt, Term};

fn term(text: &str) -> Term {
    read(text, Dialect::Scryer).unwrap()
}

#[test]
fn texts_and_terms_correspond() {
    for (text, json) in [
        (r#"{"b":1,"a":1.0,"b":null}"#, "object([b=1,a=1.0,b=null])"),
        (r#"["",[],{},"[]"]"#, r#"array(["",array([]),object([]),"[]"])"#),
        (r#"[["a","b"],"ab",true,"true"]"#, r#"array([array(["a","b"]),"ab",true,"true"])"#),
        (r#"{"[]":1,"":2,"null":3}"#, "object(['[]'=1,''=2,null=3])"),
        (
            r#"{"$serde_json::private::RawValue":"1"}"#,
            r#"object(['$serde_json::private::RawValue'="1"])"#,
        ),
        ("18446744073709551615", "18446744073709551615"),
        ("18446744073709551617", "18446744073709551617"),
        ("-9223372036854775808", "-9223372036854775808"),
        ("-9223372036854775809", "-9223372036854775809"),
    ] {
        assert_eq!(from_text(text).ok(), read_as_written(json, Dialect::Scryer).ok());
        assert_eq!(to_text(&term(json)).unwrap(), text);
    }
}

#[test]
fn other_spellings_are_understood() {
    assert_eq!(from_text("\u{feff} \"\\ud83d\\ude00\\u0000\"\n"), Ok(Term::string("😀\0")));
    assert_eq!(from_text("[-0, -0.0, 1E2, 1e20]"), Ok(term("array([0,0.0,100.0,1.0e20])")));
    assert_eq!(to_text(&term("array([paid,array([a,b])])")).unwrap(), r#"["paid",["a","b"]]"#);
}

#[test]
fn what_is_not_json_is_refused() {
    for text in ["", "1 2", "[1,]", "01", "NaN", "1e999", r#""\ud83d""#, &"9".repeat(400)] {
        assert!(matches!(from_text(text), Err(Error::Syntax(_))), "{text}");
    }
    for (json, formal) in [
        ("object([a=[1,2]])", "type_error('array(List)',[1,2])"),
        ("[a=1]", "type_error('object(Pairs)',[a=1])"),
        ("object([a-1])", "type_error('Key=Value',a-1)"),
        ("object([1=1])", "type_error(atom,1)"),
        ("array(x)", "type_error(list,x)"),
        ("f(x)", "type_error(json,f(x))"),
        ("rdiv(1,3)", "type_error(json,rdiv(1,3))"),
        ("array([1|_])", "instantiation_error"),
        ("object([a=_])", "instantiation_error"),
    ] {
        assert_eq!(to_text(&term(json)).unwrap_err().formal(), term(formal));
    }
}

#[test]
fn limits_are_the_same_both_ways() {
    let nested = |depth| "[".repeat(depth) + &"]".repeat(depth);
    let deepest = from_text(&nested(MAX_DEPTH)).unwrap();
    assert_eq!(to_text(&deepest), Ok(nested(MAX_DEPTH)));
    assert_eq!(from_text(&nested(MAX_DEPTH + 1)), Err(Error::TooDeep));
    assert_eq!(
        to_text(&Term::structure("array", [Term::list(vec![deepest])])),
        Err(Error::TooDeep)
    );
    let long = "x".repeat(MAX_BYTES - 1);
    assert_eq!(from_text(&format!("\"{long}\"")), Err(Error::TooLong));
    assert_eq!(to_text(&Term::string(long)), Err(Error::TooLong));
}

#[test]
fn paths_lead_to_values() {
    let json = term(r#"object([a=object([b=1]),ab=2,ab=3,list=array([x,y]),[]=null,s="xy"])"#);
    for (path, value) in [("[a,b]", "1"), ("ab", "3"), ("[list,1]", "y"), ("[[]]", "null")] {
        assert_eq!(get(&json, &term(path)), Ok(Some(term(value))), "{path}");
    }
    for path in ["b", "0", "[list,2]", "[list,-1]", "[list,x]", "[s,0]", "[ab,c]"] {
        assert_eq!(get(&json, &term(path)), Ok(None), "{path}");
    }
    for path in ["_", "[a|_]", "[absent,_]", "a/b", "1.0"] {
        assert!(get(&json, &term(path)).is_err(), "{path}");
    }
    assert_eq!(get(&json, &Term::EMPTY), Ok(Some(json)));
}

fn values() -> impl Strategy<Value = Term> {
    let text = || prop_oneof![r#"["\\0-9e\[\]-]{0,6}"#, "(?s).{0,6}"];
    let leaf = prop_oneof![
        "true|false|null".prop_map(Term::atom),
        "-?[0-9]{1,40}".prop_map(|n| Term::integer(n.parse::<BigInt>().unwrap())),
        any::<f64>().prop_filter_map("finite", |x| Term::float(x).ok()),
        text().prop_map(Term::string),
    ];
    leaf.prop_recursive(4, 60, 8, move |value| {
        let pair = (text(), value.clone())
            .prop_map(|(key, value)| Term::structure("=", [Term::atom(key), value]));
        prop_oneof![
            vec(value, 0..8).prop_map(|items| Term::structure("array", [Term::list(items)])),
            vec(pair, 0..8).prop_map(|pairs| Term::structure("object", [Term::list(pairs)])),
        ]
    })
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn a_term_comes_back_from_its_text(json in values()) {
        prop_assert_eq!(from_text(&to_text(&json).unwrap()).map(Term::normalized), Ok(json));
    }

    #[test]
    fn a_damaged_text_is_judged_as_by_serde_json(json in values(), at in any::<usize>()) {
        let mut chars: Vec<char> = to_text(&json).unwrap().chars().collect();
        chars.remove(at % chars.len());
        let text = String::from_iter(chars);
        let is_json = serde_json::from_str::<serde_json::Value>(&text).is_ok();
        prop_assert_eq!(from_text(&text).is_ok_and(|json| json.encode().is_ok()), is_json);
    }
}

#[test]
fn dicts_are_objects_and_lists_are_arrays() {
    let json = read_as_written(r#"_{b:[[a],[],""],1:object([c=t{}])}"#, Dialect::Swi).unwrap();
    assert_eq!(
        to_text(&synod_json::from_dicts(&json)).unwrap(),
        r#"{"1":{"c":{}},"b":[["a"],[],""]}"#
    );
}
