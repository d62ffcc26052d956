use super::tests::terms;
use super::*;
use proptest::collection::vec;
use proptest::prelude::*;
use synod_term::Term;

/// The facts and the errors that a reader finds.
pub(super) fn found(
    read: impl FnOnce(&mut dyn FnMut(Row) -> bool) -> Result<(), ReadError>,
) -> String {
    let mut all = Vec::new();
    let ended = read(&mut |(line, fact)| {
        all.push(fact.map_or_else(|why| format!("line {line}: {why}"), |it| it.to_string()));
        true
    });
    all.extend(ended.err().map(|e| format!("line {}: {}", e.line, e.why)));
    all.join("\n")
}

fn clauses(text: &str) -> String {
    found(|take| read_clauses(Source::open(text.as_bytes(), None)?, take))
}

fn table(text: &str, shape: &str, decimal: Option<Decimal>, has_header: bool) -> String {
    let format = if text.starts_with(['{', '[']) { Format::Jsonl } else { Format::Csv };
    let shape = Shape::parse(shape).ok();
    found(|take| {
        let source = Source::open(text.as_bytes(), None)?;
        let hints = Hints { format, shape: shape.as_ref(), decimal, has_header };
        Table::find(&source.text, hints)?.read(source, take)
    })
}

#[test]
fn clauses_end_where_prolog_ends_them_however_the_file_is_cut() {
    let text =
        ":- dynamic p/1, q/2.\r\n/* a. */ p('a. b'). p(1.5).% it's\np(0'.). q(a =.. b,\n \"é\").";
    let facts = "p('a. b')\np(1.5)\np(46)\nq(a=..b,\"é\")";
    for cut in 0..=text.len() {
        let comment = "x".repeat((256 << 10) - 5 - cut);
        assert_eq!(clauses(&format!("\n/*{comment}*/{text}")), facts, "{cut}");
    }
}

#[test]
fn each_wrong_clause_has_its_line() {
    let said = clauses("p('a).\np(1).\n\np(2,\n3 4).\np(Bob).\n:- dynamic p/1\np(5).\np(6)");
    let lines: Vec<_> = said.lines().filter_map(|it| it.split(':').next()).collect();
    assert_eq!(lines, ["line 1", "p(1)", "line 5", "line 6", "line 7", "line 9"], "{said}");
    assert!(clauses("p(1).\n/* p(2).\n").contains("line 2: this does not end"));
}

#[test]
fn a_number_is_read_by_the_convention_that_is_named_or_else_only_if_it_is_clear() {
    for (cell, unnamed, point, comma) in [
        ("-12", "-12", "-12", "-12"),
        ("1.5", "1.5", "1.5", ""),
        ("0.125", "0.125", "0.125", ""),
        ("1,5", "", "", "1.5"),
        ("1.234", "", "1.234", "1234"),
        ("1,234", "", "1234", "1.234"),
        ("-1.234,50", "", "", "-1234.5"),
        ("1\u{a0}234,5", "", "", "1234.5"),
        ("1'234.5", "", "1234.5", ""),
        ("12.34,5", "", "", ""),
    ] {
        for (decimal, value) in
            [(None, unnamed), (Some(Decimal::Point), point), (Some(Decimal::Comma), comma)]
        {
            for text in [
                format!("a;b\nx;{cell}\n"),
                format!("a\tb\nx\t{cell}\n"),
                format!("b\n\"{cell}\"\n"),
            ] {
                let said = table(&text, "p(B:number)", decimal, true);
                let expected =
                    if value.is_empty() { "line 2: ".to_owned() } else { format!("p({value})") };
                assert!(said.starts_with(&expected), "{text} {decimal:?}: {said}");
            }
        }
    }
}

#[test]
fn a_name_takes_all_columns_and_loses_no_row_or_member() {
    for (text, has_header, expected) in [
        ("sep=;\nZip;Name, first, last:string\n01067;\"a\nb\"\n", true, "p('01067',\"a\\nb\")"),
        ("1,\"a;b\"\n2,\"c;d\"\n", false, "p(1,'a;b')\np(2,'c;d')"),
        ("1,tea\n2,milk\n", true, "line 1: `1` is not a valid name"),
        ("Stock\nid;name\n1;tea\n", true, "line 1: rows have more cells"),
        ("a:term,b:term\n_,_\n", true, "line 2: a fact from a table cannot contain variables"),
        (
            "{\"b\":1,\"a\":2}\n{\"a\":3,\"b\":4}\n{\"a\":5,\"b\":6,\"c\":7}",
            true,
            "p(1,2)\np(4,3)\nline 3: the object has more",
        ),
    ] {
        let said = table(text, "p", None, has_header);
        assert!(said.starts_with(expected), "{text}: {said}");
    }
}

#[test]
fn numbers_are_read_as_open_data_has_them() {
    for (cell, shape, value) in [
        (".097", "p", "0.097"),
        ("-.5", "p", "-0.5"),
        ("+5", "p", "5"),
        ("−5.", "p", "-5.0"),
        ("2.5e-03", "p", "0.0025"),
        ("", "p", "null"),
        ("+491701234567", "p", "'+491701234567'"),
        ("007", "p", "'007'"),
        ("007", "p(A, B:integer)", "7"),
        ("42.0", "p(A, B:optional(integer))", "42"),
        ("N/A", "p(A, B:optional(number))", "null"),
        ("NA", "p(A, B:optional(atom))", "'NA'"),
        ("+5", "p(A, B:atom)", "'+5'"),
    ] {
        for text in [format!("a,b\nx,{cell}\n"), format!("a;b\nx;{cell}\n")] {
            assert_eq!(table(&text, shape, None, true), format!("p(x,{value})"), "{text}");
        }
    }
    assert_eq!(table("a;b\n+1,5;,5\n", "p", Some(Decimal::Comma), true), "p(1.5,0.5)");
    assert_eq!(table("a:boolean,b:optional(integer)\nYes,\n", "p", None, true), "p(true,null)");
    assert_eq!(table(r#"[{"a":1},{"a":null,"b":2}]"#, "p", None, true), "p(1,null)\np(null,2)");
}

#[test]
fn an_array_of_json_is_read_however_the_file_is_cut() {
    let rest = "{\"a\": -1.5e1,\n \"b\": \"],é\"} ,\n{\"a\":\"x\"}]\n";
    let expected = "p(1,x)\np(-15.0,'],é')\nline 4: object 3: a: `x` is a text";
    for cut in 0..=rest.len() {
        let gap = " ".repeat((256 << 10) - 18 - cut);
        let said = table(&format!("[{{\"a\":1,\"b\":\"x\"}},\n{gap}{rest}"), "p", None, true);
        assert!(said.starts_with(expected) && said.lines().count() == 3, "{cut}: {said}");
    }
    for (text, end) in [
        ("{\n\"a\":1}\n{\n\"a\":2}", "p(2)"),
        ("[{\"a\":1}", "cut off?"),
        ("[{\"a\":1},{\"a", "cut off?"),
        ("[{\"a\":1}{\"a\":1}]", "`,` or `]`"),
        ("[{\"a\":1},\n{\n\"a\" 1}]", "line 3: invalid JSON: expected `:`"),
    ] {
        let said = table(text, "p", None, true);
        assert!(said.starts_with("p(1)\n") && said.ends_with(end), "{text}: {said}");
    }
    assert_eq!(table("[ ]", "p", None, true), "");
}

fn columns() -> impl Strategy<Value = Vec<Vec<Term>>> {
    let text = || "[A01.,;|'\" \r\n\t=e$-]{0,5}";
    let column = prop_oneof![
        vec(terms(), 2),
        vec(text().prop_map(Term::atom), 2),
        vec(text().prop_map(Term::string), 2),
        vec((1..9999).prop_map(|n| Term::Float(f64::from(n) / 1000.0)), 2),
    ];
    vec(column, 1..4)
}

proptest! {
    #[test]
    fn a_sheet_is_read_again_as_the_same_facts(values in columns(), has_comma: bool) {
        let style = Style { has_comma, has_spellings: true };
        let names = &["A", "B", "C"][..values.len()];
        let mut columns: Vec<_> = names.iter().map(|it| SheetColumn::new((*it).to_owned())).collect();
        let rows = [0, 1].map(|n| values.iter().map(|it| Some(it[n].clone())).collect::<Vec<_>>());
        rows.iter().for_each(|row| style.fit(&mut columns, row));
        let mut text = String::new();
        style.write_header(columns.iter(), &mut text);
        rows.iter().for_each(|row| style.write_row(columns.iter().zip(row.clone()), &mut text));
        let facts = rows.map(|row| Term::Compound("p".into(), row.into_iter().flatten().collect()).to_string());
        for shape in ["p".to_owned(), format!("p({})", names.join(","))] {
            prop_assert_eq!(table(&text, &shape, has_comma.then_some(Decimal::Comma), true), facts.join("\n"), "{:?}", text);
        }
    }

    #[test]
    fn any_text_is_read_or_refused(text in "[aé0'\"\\\\%/*.,;:{\n\r (-]{0,20}", has_header: bool) {
        drop((clauses(&text), table(&text, "p", None, has_header), table(&text, "p(A)", None, has_header)));
    }
}
