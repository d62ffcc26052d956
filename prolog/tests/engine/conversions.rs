//! JSON and dates, as programs call them.

use super::node::{Node, Options, either};

crate::tests! {
    json_and_dates_cross_to_the_machine_unchanged
}

const PROGRAM: &str = r#"
:- use_module(library(synod)).
again(Text) :- json_text(Json, Text), json_text(Json, Again), Again == Text.
throws(Goal, Formal) :- catch(( Goal, fail ), error(Formal, _), true).
sum(From, Amount, Text) :-
    date_add(From, Amount, "Europe/Berlin", T), date_format(T, "%F %R%:::z", "Europe/Berlin", Text).
parsed(Text, Format, Utc) :- date_parse(Text, Format, 'Europe/Berlin', T), date_format(T, iso, utc, Utc).
"#;

const TRUE: &[&str] = &[
    r#"again("{\"[]\":\"\",\"\":[],\"-\":-1,\"...\":{},\",\":1.0,\"|\":[\"a\",\"b\"],\"{}\":\"...\"}")"#,
    r#"again("[18446744073709551617,-9223372036854775808,5e-324,0.30000000000000004]")"#,
    r#"again("{\"\\u0000a\":\"a\\u0000\\n\\\\😀\"}")"#,
    r#"json_text(J, "\"\\ud83d\\ude00\\u00a0\\ufeff\""), atom_chars(A, J), atom_codes(A, [128512,160,65279])"#,
    r#"json_text(object([a=X]), "{\"a\": 1}"), X == 1, \+ json_text(1.0, "1")"#,
    r#"json_get(object([a=object([b=k])]), [a,b], k), \+ json_get(object([ab=1]), [a,b], _)"#,
    r#"json_get(array(['@again']), 0, '@again'), \+ json_get("plain text", id, _)"#,
    r#"throws(json_text(_, ""), syntax_error(json(_)))"#,
    "throws(json_text(_, _), instantiation_error)",
    "throws(json_text(_, 1), type_error(text, 1))",
    "throws(json_get(object([a=array([_])]), a, _), instantiation_error)",
    r#"sum("2027-03-27T12:00+01", days(1), "2027-03-28 12:00+02")"#,
    r#"sum("2027-03-27T12:00+01", hours(24), "2027-03-28 13:00+02")"#,
    r#"sum("2027-03-27T02:30+01", days(1), "2027-03-28 03:30+02")"#,
    r#"sum("2027-11-01T02:30+01", days(-1), "2027-10-31 02:30+02")"#,
    r#"sum("2027-10-31T02:30+01", days(0), "2027-10-31 02:30+01")"#,
    r#"sum("2028-02-29T00:00+01", years(1), "2029-02-28 00:00+01")"#,
    r#"sum("2028-02-01T00:00+01", [months(1), seconds(-0.5)], "2028-02-29 23:59+01")"#,
    r#"parsed("2027-07-01", iso, "2027-06-30T22:00:00Z")"#,
    r#"parsed("2027-07-01T10:00:00.000001Z", iso, "2027-07-01T10:00:00.000001Z")"#,
    r#"parsed("2027-07-01 10:00[Asia/Tokyo]", iso, "2027-07-01T01:00:00Z")"#,
    r#"parsed("1 Jul 2027 10:00 -0500", "%d %b %Y %R %z", "2027-07-01T15:00:00Z")"#,
    r#"parsed("1969-12-31T23:59:59.75Z", iso, "1969-12-31T23:59:59.75Z")"#,
    r#"parsed("9999-01-01T00:00:01Z", iso, "9999-01-01T00:00:01Z")"#,
    r#"date_parts(-0.25, "+05:30", P), date_parts(T, "+05:30", P), T == -0.25"#,
    r"date_parts(0, utc, [weekday(4), offset(0)]), \+ date_parts(0, utc, [day(2)])",
    r#"throws(parsed("2027-02-29", iso, _), syntax_error(date(_)))"#,
    r#"throws(date_format(0, "YYYY", utc, _), domain_error(date_format, _))"#,
    r#"throws(date_format(0, "%", utc, _), domain_error(date_format, _))"#,
    "throws(date_format(0, iso, mars, _), domain_error(time_zone, mars))",
    "throws(sum(0, days(1.5), _), type_error(integer, 1.5))",
    "throws(sum(0, day(1), _), domain_error(date_amount, day(1)))",
    "throws(sum(0, years(9000), _), domain_error(date_within_year_9999, _))",
    "throws(date_parts(0, utc, [yeer(_)]), domain_error(date_part, yeer))",
    "throws(date_parts(_, utc, [year(2027), month(2), day(29)]), domain_error(date, _))",
    "throws(date_parts(_, utc, _), instantiation_error)",
];

fn json_and_dates_cross_to_the_machine_unchanged() {
    let mut node = Node::start(PROGRAM, Options::side());
    let list = either(
        "throws(json_text([1], _), type_error('array(List)', [1]))",
        r#"json_text([1], T), T == "[1]""#,
    );
    let solved = TRUE.iter().chain([&list]).map(|goal| (goal, node.query(goal)));
    let wrong: Vec<_> = solved.filter(|(_, (answers, _))| answers.len() != 1).collect();
    assert!(wrong.is_empty(), "{wrong:#?}");
}
