//! Declarations, and the values of their types.

use super::*;
use crate::{Relation, Signature, from_text, to_text};
use proptest::prelude::*;
use synod_term::text::{Dialect, read_as_written};

fn term(text: &str) -> Term {
    read_as_written(text, Dialect::Scryer).unwrap()
}

/// A type, and JSON of it.
fn typed_json() -> impl Strategy<Value = (String, String)> {
    let plain = prop::sample::select(vec![
        ("string", r#""""#),
        ("string", r#""ab""#),
        ("string", r#""null""#),
        ("atom", r#""a""#),
        ("oneof([a,b])", r#""b""#),
        ("integer", "123456789012345678901234567890"),
        ("number", "0.5"),
        ("boolean", "true"),
        ("date", r#""2024-02-29""#),
        ("time", r#""2027-01-31T09:00:00.000001Z""#),
        ("time", r#""1969-12-31T23:59:59.5Z""#),
        ("time", r#""9998-12-31T23:59:59Z""#),
        ("json", r#"{"a":["",[],{},"ab"]}"#),
        ("json", r#""""#),
        ("term", r#""f('A b',1+2)""#),
    ]);
    plain.prop_map(|(kind, json)| (kind.to_owned(), json.to_owned())).prop_recursive(
        4,
        16,
        2,
        |inner| {
            prop_oneof![
                (inner.clone(), 0..3_usize).prop_map(|((kind, json), n)| {
                    (format!("list({kind})"), format!("[{}]", vec![json; n].join(",")))
                }),
                (inner.clone(), any::<bool>()).prop_map(|((kind, json), is_null)| {
                    (format!("optional({kind})"), if is_null { "null".into() } else { json })
                }),
                (inner.clone(), inner).prop_map(|(x, y)| {
                    (format!("r(x:{},y:{})", x.0, y.0), format!(r#"{{"x":{},"y":{}}}"#, x.1, y.1))
                }),
            ]
        },
    )
}

proptest! {
    #[test]
    fn a_type_restores_what_the_normal_form_loses((kind, json) in typed_json()) {
        let kind = Type::of(&term(&kind)).unwrap();
        prop_assert_eq!(&Type::of(&kind.term().normalized()).unwrap(), &kind);
        let value = kind.read(&from_text(&json).unwrap()).unwrap();
        let mut stored = value.clone().normalized();
        prop_assert_eq!((kind.check(&value), kind.check(&stored)), (Ok(()), Ok(())));
        prop_assert_eq!(to_text(&kind.write(&stored, false).unwrap()).unwrap(), json);
        kind.spell(&mut stored);
        prop_assert_eq!(stored.to_string(), value.to_string());
    }
}

#[test]
fn a_mismatch_names_the_way_to_the_value() {
    let record =
        Relation::of(&term("p(tags:list(string), at:optional(point(x:number)))")).unwrap().record;
    for (fact, why, may_fit) in [
        (r#"p(["a",b],null)"#, "tags[1]: expected string, found b", false),
        (r#"p("tea",null)"#, r#"tags: expected list(string), found "tea""#, false),
        ("p([],point(a))", "at.x: expected number, found a", false),
        ("p([],none)", "at: expected point(x:number), found none", false),
        (r#"p(["a"|_],null)"#, "tags: expected list(string)", true),
        ("p([],point(_))", "at.x: expected number", true),
    ] {
        let found = record.check(&term(fact)).unwrap_err().to_string();
        assert!(found.starts_with(why), "{found}");
        assert_eq!(record.check_pattern(&term(fact)).is_ok(), may_fit, "{fact}");
    }
}

#[test]
fn a_declaration_is_read_again_from_its_text_and_a_wrong_one_says_what_to_write() {
    let text = r#"p(a:string="", b:list(atom)=[x], (dynamic):integer= -1)+ordered(3)+unique([a,b])+references(a,q(k))"#;
    let relation = Relation::of(&term(text)).unwrap();
    assert_eq!((&relation.unique[0][..], &relation.ordered[..]), (&[0, 1][..], &[2][..]));
    assert_eq!(Relation::of(&term(&relation.to_string()).normalized()), Ok(relation));
    for (wrong, hint) in [
        ("p(a:int)", "int is not a type"),
        ("p(a:integer, b)", "write name:Type"),
        ("p(a:integer, a:atom)", "a name of its own"),
        ("p(a:integer = x)", "a default of the type integer"),
        ("p(a:integer)+unique(id)", "one of the columns a"),
        ("p(a:integer)+key(2)", "one of the columns a"),
        ("p(a:integer)+references(a, q/1)", "as many columns"),
        ("p(a:integer)+index(a)", "use unique("),
    ] {
        let found = Relation::of(&term(wrong)).unwrap_err().to_string();
        assert!(found.contains(hint), "{found}");
    }
}

#[test]
fn inputs_have_defaults() {
    let signature =
        Signature::of(&term("p(+n:integer = 20, +a:optional(atom), +t:term = x)")).unwrap();
    let goal = |body| signature.goal(body).map_or_else(|why| why, |it| it.to_string());
    assert_eq!(goal(""), "p(20,null,x)");
    assert_eq!(goal(r#"{"n":1,"a":"b","t":"f(1)"}"#), "p(1,b,f(1))");
    assert_eq!(goal(r#"{"n":null}"#), "n: expected integer, found null");
    assert!(goal(r#"{"a":"null"}"#).contains("cannot tell"));
    assert!(goal(r#"{"t":"f(X)"}"#).contains("without variables"));
}

#[test]
fn a_field_that_is_close_to_an_omitted_one_is_refused() {
    let declared = "p(+is_private:boolean = false, +tag:atom = a, +tags:optional(atom), +id:integer = 0, \
                    +at:optional(list(point(height:number = 0))))";
    let signature = Signature::of(&term(declared)).unwrap();
    for (body, refused) in [
        (r#"{"is_privat":true}"#, Some("is_privat is")),
        (r#"{"isPrivate":true}"#, Some("isPrivate is")),
        (r#"{"is_pirvat":true}"#, Some("is_pirvat is")),
        (r#"{"ID":1}"#, Some("ID is")),
        (r#"{"at":[{},{"heigth":1}]}"#, Some("at[1].heigth is")),
        (r#"{"is_privat":true,"is_private":true}"#, None),
        (r#"{"tag":"b"}"#, None),
        (r#"{"ip":1,"bags":1,"privacy":1,"at":null}"#, None),
    ] {
        assert!(signature.goal(body).is_ok(), "{body}");
        match (signature.goal_unless_misspelt(body), refused) {
            (Ok(goal), None) => assert_eq!(Ok(goal), signature.goal(body)),
            (Err(why), Some(start)) => assert!(why.starts_with(start), "{why}"),
            other => panic!("{body}: {other:?}"),
        }
    }
}

#[test]
fn a_date_has_one_form_and_a_time_needs_its_offset() {
    let signature = Signature::of(&term("p(+d:optional(date), +t:optional(time))")).unwrap();
    let goal = |body: &str| signature.goal(body).map_or_else(|why| why, |it| it.to_string());
    let body = r#"{"d":"2027-07-01","t":"2027-07-01T14:00:00+02:00"}"#;
    assert_eq!(goal(body), r#"p("2027-07-01",1814443200.0)"#);
    for wrong in ["2027-02-29", "20270701", "2027-7-1", "2027-07-01T00:00", ""] {
        assert!(goal(&format!(r#"{{"d":"{wrong}"}}"#)).contains("is no date"), "{wrong}");
    }
    for wrong in ["2027-07-01T14:00:00", "2027-07-01", "1814443200"] {
        assert!(goal(&format!(r#"{{"t":"{wrong}"}}"#)).contains("with its offset"), "{wrong}");
    }
    assert!([term("1814443200"), term("1.0e18")].iter().all(|it| Type::Time.check(it).is_err()));
}
