use super::fact_tests::found;
use super::tests::terms;
use super::*;
use proptest::collection::vec;
use proptest::prelude::*;
use synod_json::Relation;
use synod_term::Term;
use synod_term::text::{self, Dialect};

const ITEM: &str = "item(id:integer, due_day:optional(integer), done:boolean = false)";

fn declared(text: &str) -> Declared {
    Declared::new(Relation::of(&text::read(text, Dialect::Scryer).unwrap()).unwrap().record)
}

fn read(text: &str, declared: Declared, decimal: Option<Decimal>) -> String {
    let format = if text.starts_with(['{', '[']) { Format::Jsonl } else { Format::Csv };
    let shape = Shape::Declared(declared);
    found(|take| {
        let source = Source::open(text.as_bytes(), None)?;
        let hints = Hints { format, shape: Some(&shape), decimal, has_header: true };
        Table::find(&source.text, hints)?.read(source, take)
    })
}

#[test]
fn names_are_matched_and_no_column_is_dropped() {
    for (text, expected) in [
        ("Items\n\nDONE; Due Day ;ID\nTRUE;7;1\n;;2\n", "item(1,7,true)\nitem(2,null,false)"),
        ("id;done\n1;x,id,done,id\n", "line 2: done: `x,id,done,id` is not a valid boolean"),
        ("id\n1\n", "item(1,null,false)"),
        (r#"[{"dueDay":"7","id":1},{"id":2,"done":true}]"#, "item(1,7,false)\nitem(2,null,true)"),
        (r#"{"id":12345678901234567890123}"#, "item(12345678901234567890123,null,false)"),
        (
            "Items\nid,due\n1,2\n",
            "line 2: item has no column `due`; its columns are id, due_day, done",
        ),
        ("{\"id\":1}\n{\"id\":2,\"x\":1}", "item(1,null,false)\nline 2: item has no column `x`"),
        (",id\n0,1\n", "line 2: cell 1 has no name"),
        ("id,ID\n1,2\n", "line 1: the column id is there twice"),
        ("done\nno\n", "line 1: item needs the column id"),
        ("1,2,no\n", "line 1: no header names"),
        ("id,done\n1.5,no\n", "line 2: id: `1.5` is not a valid integer"),
        ("id,done\n1.2E+11,no\n", "line 2: id: `1.2E+11` is not a valid integer"),
        ("id,done\n,no\n", "line 2: id: the cell is empty"),
        ("id,done\n1,soon\n", "line 2: done: `soon` is not a valid boolean"),
    ] {
        let said = read(text, declared(ITEM), None);
        assert!(said.starts_with(expected), "{text}: {said}");
    }
    let (renamed, ignored) = (vec![("No.".to_owned(), 0)], vec!["*".to_owned()]);
    let told = Declared { renamed, ignored, ..declared(ITEM) };
    assert_eq!(read(",no,x\n0,1,y\n", told, None), "item(1,null,false)");
}

#[test]
fn nested_cells_are_json_or_prolog() {
    for (cell, expected) in [
        (r#"[{"x":1}]"#, "p(1,[at(1)])"),
        ("[at(1)]", "p(1,[at(1)])"),
        ("", "p(1,[])"),
        (r#"[{"x":true}]"#, "line 2: way: [0].x: expected number"),
        (r#"[{"x":1,"y":2}]"#, "has no member y"),
    ] {
        let said = read(
            &format!("id;way\n1;{cell}\n"),
            declared("p(id:integer, way:list(at(x:number)))"),
            None,
        );
        assert!(said.contains(expected), "{cell}: {said}");
    }
}

/// A type, and two of its values.
fn column() -> impl Strategy<Value = (&'static str, Vec<Term>)> {
    let text = || prop_oneof!["[a01.,;'\" \n=+-]{0,3}", "null|NA|c0|c1"];
    let string = move || text().prop_map(|it| Term::String(it.into()));
    let atom = move || text().prop_map(Term::atom);
    let null = || Just(Term::atom("null"));
    let float = || (-9999..9999).prop_map(|n| Term::Float(f64::from(n) / 1000.0));
    prop_oneof![
        (Just("string = \"x\""), vec(string(), 2)),
        (Just("optional(string) = \"x\""), vec(prop_oneof![string(), null()], 2)),
        (Just("optional(atom)"), vec(atom(), 2)),
        (Just("optional(number)"), vec(prop_oneof![float(), null()], 2)),
        (
            Just("optional(list(atom))"),
            vec(prop_oneof![vec(atom(), 0..3).prop_map(Term::List), null()], 2)
        ),
        (Just("json"), vec(prop_oneof![string(), atom(), float()], 2)),
        (Just("optional(term)"), vec(prop_oneof![terms(), null()], 2)),
    ]
}

proptest! {
    #[test]
    fn a_declared_sheet_is_read_again_as_the_same_facts(all in vec(column(), 1..4), has_comma: bool) {
        let types: Vec<_> = all.iter().enumerate().map(|(n, it)| format!("c{n}:{}", it.0)).collect();
        let (declared, style) = (declared(&format!("p({})", types.join(","))), Style { has_comma, has_spellings: true });
        let mut columns: Vec<_> = declared.record.columns.iter().map(SheetColumn::declared).collect();
        let rows = [0, 1].map(|n| all.iter().map(|it| Some(it.1[n].clone())).collect::<Vec<_>>());
        rows.iter().for_each(|row| style.fit(&mut columns, row));
        let mut text = String::new();
        style.write_header(columns.iter(), &mut text);
        rows.iter().for_each(|row| style.write_row(columns.iter().zip(row.clone()), &mut text));
        let facts = rows.map(|row| Term::Compound("p".into(), row.into_iter().flatten().collect()).to_string());
        prop_assert_eq!(read(&text, declared, has_comma.then_some(Decimal::Comma)), facts.join("\n"), "{:?}", text);
    }

    #[test]
    fn any_text_is_read_or_refused(text in r#"(\[|id,done\n)?(\{"id":|[\]\[{}",:+.é0 \n-]){0,12}"#) {
        drop(read(&text, declared(ITEM), None));
    }
}
