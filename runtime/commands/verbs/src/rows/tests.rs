use super::*;
use proptest::prelude::*;
use std::io::{self, Read};
use synod_term::Term;
use synod_term::text::{self, Dialect};

fn term(text: &str) -> Term {
    text::read(text, Dialect::Scryer).unwrap()
}

fn template(text: &str) -> Template {
    Template::parse(text).unwrap()
}

/// Gives so many bytes at a time.
struct Trickle<'a>(&'a [u8], usize);

impl Read for Trickle<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.read(&mut buffer[..self.1])
    }
}

fn said(e: ReadError) -> String {
    format!("line {}: {}", e.line, e.why)
}

fn read_file(bytes: &[u8], of: Option<&str>) -> Result<Vec<(usize, Term)>, ReadError> {
    Rows::read(bytes, None, of.map(template), None)?.events().collect()
}

fn read_stream(input: impl Read, of: Option<&str>) -> Result<Vec<(usize, Term)>, ReadError> {
    let pieces: Result<Vec<_>, _> =
        RowStream::new(input, None, of.map(template).as_ref(), None).collect();
    Ok(pieces?.concat())
}

/// Reads a file, and checks that a stream gives the same however it is cut.
fn read(bytes: &[u8], of: Option<&str>) -> Result<Vec<String>, String> {
    let events = read_file(bytes, of);
    for size in [1 + bytes.len() / 100 * 20, 4096] {
        assert_eq!(read_stream(Trickle(bytes, size), of), events, "{}", bytes.escape_ascii());
    }
    Ok(events.map_err(said)?.iter().map(|(_, event)| event.to_string()).collect())
}

fn deposits(text: &str) -> Result<Vec<String>, String> {
    read(text.as_bytes(), Some("deposit(Name, Amount)"))
}

const CLEAN: [&str; 2] = ["deposit(alice,100)", "deposit('Bob B.',-2.5)"];

#[test]
fn a_table_without_a_template_is_not_taken_for_terms() {
    for table in ["name,amount\nalice,100\n", "name;amount\nalice;100\n"] {
        let why = read(table.as_bytes(), None).unwrap_err();
        assert!(why.starts_with("line 1: this looks like a row"), "{why}");
    }
    assert_eq!(read(b"(a, b)\nf(a, b)\n", None).unwrap(), ["a,b", "f(a,b)"]);
}

#[test]
fn the_word_term_in_a_file_of_terms_makes_no_header() {
    for (text, count) in [
        ("opened(1).\nopened(2).\npolicy(2,term,200).\npolicy(3,life,300).\n", 4),
        ("policy(1, term, 100).\npolicy(3, life, 300).\n", 2),
        ("search(1,\"Term\",2)\nsearch(2,b,3)\n", 2),
        ("opened(1)\nterm\nopened(3)\n", 3),
        ("stop\nterm\ngo\n", 3),
        ("[a,term,b]\n[c,d,e]\n", 2),
        ("% id, term, sum\npolicy(3,life,300).\n", 1),
    ] {
        let events = read(text.as_bytes(), None).unwrap();
        let lines = text
            .lines()
            .filter(|line| has_term(line))
            .map(|it| text::read_as_written(it, Dialect::Scryer).unwrap().to_string());
        assert_eq!((events.len(), events), (count, lines.collect()), "{text}");
    }
    assert!(read(b"policy(2,term,200.\npolicy(3,life,300).\n", None).is_err());
    for head in ["term", "Term", "\"term\"", "Events of May\nterm", "sep=,\nterm"] {
        assert_eq!(read(format!("{head}\nf(a)\n").as_bytes(), None).unwrap(), ["f(a)"], "{head}");
    }
    assert_eq!(read(b"index,term\n1,f(a)\n", None).unwrap(), ["f(a)"]);
}

#[test]
fn titles_are_counted() {
    let titles = |text: &str| {
        Rows::read(text.as_bytes(), None, Some(template("d(A, B)")), None).unwrap().titles()
    };
    assert_eq!(titles("A,B\n1,2\n"), 0);
    assert_eq!(titles("sep=;\n;\nA;B\n1;2\n"), 0);
    assert_eq!(titles("May\n1,\nA,B\n1,2\n"), 2);
}

#[test]
fn the_row_of_a_forgotten_subject_is_no_event() {
    for text in ["index,term\n1,forgotten\n", "{\"term\":\"a\"}\n{\"term\":\"forgotten\"}"] {
        let why = read(text.as_bytes(), None).unwrap_err();
        assert!(why.starts_with("line 2: `forgotten` stands for"), "{why}");
    }
    assert_eq!(read(b"forgotten\n", None).unwrap(), ["forgotten"]);
}

#[test]
fn a_number_of_json_keeps_its_digits_or_is_refused() {
    let line = |n: &str, of| read(format!("{{\"N\": {n} }}").as_bytes(), Some(of));
    assert_eq!(line("10.10", "p(N:string)").unwrap(), ["p(\"10.10\")"]);
    assert_eq!(line("1e3", "p(N)").unwrap(), ["p(1000.0)"]);
    let long = "1234567890.123456789";
    assert_eq!(line(long, "p(N:atom)").unwrap(), [format!("p('{long}')")]);
    assert!(line(long, "p(N)").unwrap_err().contains("too many digits"));
    assert_eq!(line(long, "p(N:number)").unwrap(), ["p(1234567890.1234567)"]);
}

#[test]
fn tables_read_alike_however_they_are_saved() {
    let clean = "Name,Amount\nalice,100\nBob B.,-2.5\n";
    let utf16 = |text: &str, swap: bool| -> Vec<u8> {
        let units = text.encode_utf16();
        units.flat_map(|u| if swap { u.to_be_bytes() } else { u.to_le_bytes() }).collect()
    };
    for (what, bytes) in [
        ("as written", clean.into()),
        ("a byte-order mark", format!("\u{feff}{clean}").into()),
        ("CRLF", clean.replace('\n', "\r\n").into()),
        ("CR alone", clean.replace('\n', "\r").into()),
        ("no last line break", clean.trim_end().into()),
        ("semicolons", clean.replace(',', ";").into()),
        ("tabs", clean.replace(',', "\t").into()),
        ("Excel's first line", format!("sep=;\r\n{}", clean.replace(',', ";")).into()),
        ("a title and empty rows", format!("Deposits of May,\n,\n\n{clean}\n,\n").into()),
        ("spaces", clean.replace(',', " , ").into()),
        ("another order", "amount,x,NAME\n100,,alice\n-2.5,y,Bob B.\n".into()),
        ("quotes", "\"Name\",\"Amount\"\n\"alice\",\"100\"\n\"Bob B.\",\"-2.5\"\n".into()),
        ("UTF-16 with a mark", utf16(&format!("\u{feff}{clean}"), false)),
        ("UTF-16, big end first", utf16(&format!("\u{feff}{clean}"), true)),
        (
            "JSON",
            "{\"Name\":\"alice\",\"Amount\":100}\n\n{\"amount\":-2.5,\"name\":\"Bob B.\",\"x\":[]}"
                .into(),
        ),
    ] {
        let bytes: Vec<u8> = bytes;
        assert_eq!(read(&bytes, Some("deposit(Name, Amount)")).unwrap(), CLEAN, "{what}");
    }
    let inches = deposits("Name,Amount\n5\" nail,\"1\" \n").unwrap();
    assert_eq!(inches, deposits("Name,Amount\n\"5\"\" nail\",1\n").unwrap());
    let long = deposits("Name,Amount\n\"a\r\nb \"\"c\"\"\",1\n").unwrap();
    assert_eq!(
        long,
        [Term::structure("deposit", [Term::atom("a\r\nb \"c\""), Term::Integer(1)]).to_string()]
    );
}

#[test]
fn what_cannot_be_read_for_sure_is_named_with_its_line() {
    for (text, expected) in [
        (
            "Name,Amount\na,1\n\n\nb,x\n",
            "line 5: Amount: `x` is a text, and `1` in line 2 is a number; say",
        ),
        ("Name,Amount\na,\n", "line 2: Amount: the cell is empty; say Amount:atom"),
        ("Name;Amount\na;1,50\n", "line 2: Amount: `1,50` may be a number or a text"),
        ("Name;Amount\na;1.234\n", "line 2: Amount: `1.234` may be a number or a text"),
        ("Name,Amount\na,\"1,234,567\"\n", "line 2: Amount: `1,234,567` may be"),
        (
            "Name,Amount\nSmith, John,1\n",
            "line 2: there are more cells than the header has, as `1`",
        ),
        ("Name,Amount\na,$100\n", "line 2: Amount: `$100` may be"),
        ("Name,Amount\na,1.2E+11\n", "line 2: Amount: `1.2E+11` may be"),
        ("{\"Name\":\"a\",\"Amount\":\"100\"}", "line 1: Amount: `100` may be a number or a text"),
        ("Name,Amount\na\n", "line 2: the row has fewer cells"),
        ("Amount,Name\r\n1,a\r\n\r\n2,\"b\r\n3,c\r\n", "line 4: a quote is never closed"),
        ("Amount,Name\n1,\"a\"\"\n2,b\n", "line 2: a quote is never closed"),
        (
            "Amount,Name\n1,\"a\n2,b\n3,\"c\"\n",
            "line 2: a quote is not closed at the end of its cell",
        ),
        ("Name,Amount,\"Note\na,1,x\n", "line 1: in the header, a quote is never closed"),
        (
            "Who,Amount\na,1\n",
            "line 1: no header names each of these columns once: Name, Amount; the first row is: Who, Amount",
        ),
        ("name,NAME,Amount\na,b,1\n", "line 1: no header"),
        ("Name,Amount,Amount\na,1,2\n", "line 1: no header names each of these columns once"),
        ("May,\na,1\nName,Amount\nb,2\n", "line 2 is above the header, and looks like data"),
        ("Name,Amount\na,b\n\u{feff}Name,Amount\nc,d\n", "line 3: this is the header again"),
        (
            "{\"Name\":\"a\",\"Amount\":1,\"Amount\":2}",
            "line 1: the object must have each of Name, Amount once",
        ),
        ("Name,Amount,Note\na,1\nb,10", "line 3: the last row has fewer cells"),
        ("", "line 1: the file is empty"),
        (
            "{\"Name\":\"a\"}",
            "line 1: the object must have each of Name, Amount once, but has: Name",
        ),
        ("{\"Name\":\"a\",\"Amount\":1}\n{\"Name\"", "line 2: not a JSON object: EOF"),
        ("{\"Name\":\"a\",\"Amount\":12345678901234567890123}", "too large to be exact"),
        ("{\"Name\":\"a\",\"Amount\":null}", "line 1: Amount: the cell is empty"),
        ("[{\"Name\":\"a\",\"Amount\":1}]", "jq -c"),
    ] {
        let said = deposits(text).unwrap_err();
        assert!(said.contains(expected), "{text:?}: {said}");
    }
    let latin = read(b"Name,Amount\na,1\nJos\xe9,2\n", Some("deposit(Name, Amount)"));
    assert!(latin.unwrap_err().contains("line 3: this is not UTF-8"));
}

#[test]
fn a_template_can_say_the_types() {
    let text = "Name,Amount\n007,1.234\n\"x, y\",2\n";
    let with = |of| read(text.as_bytes(), Some(of)).unwrap();
    assert_eq!(with("p(Name:string, Amount:number)"), ["p(\"007\",1.234)", "p(\"x, y\",2)"]);
    assert_eq!(
        with("p(Amount:atom, [Name:atom|t])"),
        ["p('1.234',['007'|t])", "p('2',['x, y'|t])"]
    );
    assert_eq!(with("p(Amount, Amount)"), ["p(1.234,1.234)", "p(2,2)"]);
    let empty = read(b"Name,Amount\n,3\n", Some("p(Name:string, Amount)"));
    assert_eq!(empty.unwrap(), ["p(\"\",3)"]);
    for (wrong, expected) in [
        ("p(Name:text)", "text is not a type: use string, atom, integer, number"),
        ("p(a)", "one variable per column"),
        ("Name", "one variable per column"),
        ("p(", "syntax error"),
    ] {
        let said = Template::parse(wrong).unwrap_err();
        assert!(said.contains(expected), "{said}");
    }
}

#[test]
fn a_decimal_is_rounded_only_in_a_column_that_is_said_to_have_numbers() {
    let with = |of, amount: &str| read(format!("Amount\n{amount}\n").as_bytes(), Some(of));
    for long in ["12345678901234567.89", "-9007199254740993.0", "\" 1.000000000000000001\""] {
        let said = with("p(Amount)", long).unwrap_err();
        assert!(said.contains("is rounded to") && said.contains("Amount:string"), "{said}");
        assert!(with("p(Amount:number)", long).is_ok(), "{long}");
    }
    for kept in
        ["100.0", "-0.0", "0.30000000000000004", "0.10000000000000001", "0.100000000000000000"]
    {
        assert!(with("p(Amount)", kept).is_ok(), "{kept}");
    }
}

#[test]
fn an_object_is_not_taken_for_one_of_its_members() {
    let moved = |to: &str| read(format!("{{\"to\":{to}}}").as_bytes(), Some("moved(To)"));
    assert_eq!(moved(r#"{"number":"12"}"#).unwrap(), ["moved(12)"]);
    for object in [
        r#"{"street":"Main St","number":"12"}"#,
        r#"[{"type":"mobile","number":"0170"}]"#,
        r#"{"functor":"f","args":[1],"id":2}"#,
    ] {
        let event = Term::structure("moved", [synod_json::from_text(object).unwrap()]);
        assert_eq!(moved(object).unwrap(), [event.to_string()]);
    }
}

#[test]
fn a_column_of_json_has_one_form() {
    let column = |of, cells: &[&str]| {
        let text: String = cells.iter().map(|cell| format!("{{\"x\":{cell}}}\n")).collect();
        read(text.as_bytes(), Some(of)).map(|events| events.join(" "))
    };
    assert_eq!(column("p(X)", &["[]", r#"["ab"]"#]).unwrap(), "p([]) p([ab])");
    assert_eq!(
        column("p(X)", &["[{}]", "[]", "null"]).unwrap(),
        "p(array([object([])])) p(array([])) p(null)"
    );
    assert!(column("p(X)", &["[]", "[{}]"]).unwrap_err().contains("add :json"));
    assert_eq!(
        column("p(X:json)", &["[]", r#""1""#, r#"{"number":"1"}"#]).unwrap(),
        r#"p(array([])) p("1") p(object([number="1"]))"#
    );
    assert_eq!(column("p(All:line, X)", &["1"]).unwrap(), "p(object([x=1]),1)");
    assert_eq!(read(b"[1]\n2", Some("p(X:line)")).unwrap(), ["p(array([1]))", "p(2)"]);
}

#[test]
fn a_column_of_json_is_exported_as_it_was_read() {
    for json in [r#"{"b":[18446744073709551617,1.0],"a":"","b":[]}"#, r#""=1""#, "-1", "null"] {
        let events = [Term::structure("p", [synod_json::from_text(json).unwrap()])];
        let of = Some("p(X:json)");
        assert!(written(Format::Jsonl, of, &events).ends_with(&format!(",\"X\":{json}}}\n")));
        for format in [Format::Csv, Format::Jsonl] {
            let file = written(format, of, &events);
            assert_eq!(read(file.as_bytes(), of).unwrap(), [events[0].to_string()]);
        }
    }
}

#[test]
fn a_stream_yields_a_row_without_reading_on() {
    for (first, of) in [
        ("a\n", None),
        ("{\"term\":\"a\"}\n", None),
        ("May\nA;B\r\n5\" nail;\"x\ny\"\r\n", Some("p(A, B)")),
    ] {
        let text = format!("{first}more");
        let mut input = Trickle(text.as_bytes(), 1);
        let events = RowStream::new(&mut input, None, of.map(template).as_ref(), None).next();
        assert_eq!((events, input.0), (Some(read_file(first.as_bytes(), of)), &b"more"[..]));
    }
}

#[test]
fn a_stream_is_cut_between_characters_and_has_no_endless_row() {
    let text = "\u{feff}A\n😀\n\u{feff}é\n";
    let utf16: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
    assert_eq!(read(&utf16, Some("p(A)")).unwrap(), read(text.as_bytes(), Some("p(A)")).unwrap());
    let endless = b"A\nx\n\"".chain(io::repeat(b'\n'));
    let why = said(read_stream(endless, Some("p(A)")).unwrap_err());
    assert!(why.starts_with("line 3: the row is longer than 16 MiB"), "{why}");
}

#[test]
fn spaces_in_quotes_belong_to_a_text() {
    let text = b"A,B\n\" a \" ,\" 1 \"\n b ,\" 1e2\"\n\" 12\",3\n";
    let events = read(text, Some("p(A:string, B:number)")).unwrap();
    assert_eq!(events, ["p(\" a \",1)", "p(\"b\",100.0)", "p(\" 12\",3)"]);
}

#[test]
fn text_of_a_file_is_never_code() {
    let hostile = "x), halt, p(";
    let read = deposits(&format!("Name,Amount\n\"{hostile}\",1\n")).unwrap();
    assert_eq!(
        read,
        [Term::structure("deposit", [Term::atom(hostile), Term::Integer(1)]).to_string()]
    );
}

#[test]
fn terms_are_read_a_line_each() {
    let terms = read(b"% two\nopen(alice).\n\n  deposit(alice, 100)\n", None).unwrap();
    assert_eq!(terms, ["open(alice)", "deposit(alice,100)"]);
    let said = read(b"open(alice)\nopen(Bob)\n", None).unwrap_err();
    assert!(said.contains("line 2: Bob is a variable") && said.contains("'Bob'"), "{said}");
    let said = read(b"open(_{a:1})\nopen([_])\n", None).unwrap_err();
    assert!(said.contains("line 2: _ is a variable"), "{said}");
}

fn row(event: Term) -> EventRow {
    let (space, by) = ("=1".to_owned(), "+cli".to_owned());
    EventRow { space, index: 7, n: 1, micros: 951_827_696_789_000, by, event }
}

fn written(format: Format, of: Option<&str>, events: &[Term]) -> String {
    let mut writer = RowWriter::new(format, of.map(template)).unwrap();
    for event in events {
        writer.add(&row(event.clone())).unwrap();
    }
    String::from_utf8(writer.take(Vec::new())).unwrap()
}

#[test]
fn formulas_stay_text_and_numbers_stay_numbers() {
    let events = [
        term("pay('=HYPERLINK(\"http://x\")', -5)"),
        term("pay(\"+49 170\", 2.5)"),
        term("pay('\\'=a', 'x')"),
        term("other"),
    ];
    let text = written(Format::Csv, Some("pay(Who, Sum)"), &events);
    let lines: Vec<&str> = text.split("\r\n").collect();
    assert_eq!(lines[0], "space,index,n,time,by,term,Who,Sum");
    let start = "'=1,7,1,2000-02-29T12:34:56.789000Z,'+cli,";
    assert!(lines[1..4].iter().all(|line| line.starts_with(start)), "{text}");
    assert!(lines[1].ends_with(",\"'=HYPERLINK(\"\"http://x\"\")\",-5"), "{text}");
    assert!(lines[2].ends_with(",'+49 170,2.5"), "{text}");
    assert!(lines[3].ends_with(",''=a,x"), "{text}");
    assert_eq!(lines[4..], [""]);
    let back = read(text.as_bytes(), Some("pay(Who:atom, Sum:term)")).unwrap();
    assert_eq!(back[0], events[0].to_string());
    assert_eq!(back[2], events[2].to_string());
}

#[test]
fn a_cell_that_was_edited_after_its_export_keeps_its_type() {
    let (of, event) = (Some("c(Zip, Who, Sum)"), term("c('10115', \"erika\", 77)"));
    let csv = written(Format::Csv, of, std::slice::from_ref(&event))
        .replace(",10115,erika,77", ",20095,max,2.5");
    let json = written(Format::Jsonl, of, &[event]).replace(":\"10115", ":\"20095");
    let json = json.replace(":\"erika", ":\"max").replace(":77", ":2.5");
    for file in [csv, json] {
        assert_eq!(read(file.as_bytes(), of).unwrap(), ["c('20095',\"max\",2.5)"], "{file}");
    }
}

/// Terms with text that some reader or writer of tables may misread.
pub(super) fn terms() -> impl Strategy<Value = Term> {
    let text = prop_oneof![
        "\\PC{0,6}",
        "['\"=+@,;\\-\t\r\n \u{feff}a-]{0,6}",
        "[a-z]{1,4}",
        "-?[0-9]{1,30}"
    ];
    let leaf = prop_oneof![
        text.clone().prop_map(Term::atom),
        text.prop_map(Term::string),
        any::<i64>().prop_map(Term::Integer),
        any::<f64>().prop_filter_map("finite", |f| Term::float(f).ok()),
        any::<i128>().prop_map(Term::integer),
    ];
    leaf.prop_recursive(3, 12, 4, |inner| {
        prop_oneof![
            (proptest::collection::vec(inner.clone(), 1..4), "\\PC{0,3}")
                .prop_map(|(args, name)| Term::compound(name, args).unwrap()),
            proptest::collection::vec(inner, 0..4).prop_map(Term::list),
        ]
    })
}

proptest! {
    #[test]
    fn what_is_exported_is_read_again(events in proptest::collection::vec(terms(), 1..5)) {
        let expected: Vec<String> = events.iter().map(Term::to_string).collect();
        for format in [Format::Csv, Format::Jsonl] {
            let text = written(format, None, &events);
            let rows = Rows::read(text.as_bytes(), None, None, None).unwrap();
            let back: Vec<Term> = rows.events().map(|row| row.unwrap().1).collect();
            prop_assert_eq!(&back, &events, "{:?}", text);
            prop_assert_eq!(read(text.as_bytes(), None).unwrap(), expected.clone());
        }
    }

    #[test]
    fn what_is_exported_by_a_template_is_read_again_by_it(pairs in proptest::collection::vec((terms(), terms()), 1..4)) {
        let events: Vec<Term> = pairs.into_iter().map(|(a, b)| Term::structure("p", [a, b])).collect();
        let expected: Vec<String> = events.iter().map(Term::to_string).collect();
        for format in [Format::Csv, Format::Jsonl] {
            let file = written(format, Some("p(A, B)"), &events);
            prop_assert_eq!(read(file.as_bytes(), Some("p(A, B)")), Ok(expected.clone()), "{:?}", file);
        }
    }

    #[test]
    fn an_exported_text_is_read_again(text in "['\"=,\\-\t\r\n a1]{0,6}") {
        let event = Term::structure("p", [Term::String(text.into())]);
        for format in [Format::Csv, Format::Jsonl] {
            let of = Some("p(Text:string)");
            let file = written(format, of, std::slice::from_ref(&event));
            prop_assert_eq!(read(file.as_bytes(), of).unwrap(), [event.to_string()], "{:?}", file);
        }
    }

    #[test]
    fn any_file_is_read_or_refused(bytes: Vec<u8>, text in "[a,;\"\n\r{}:1\t|]{0,30}") {
        for of in [None, Some("p(A)"), Some("p(A, B)")] {
            for bytes in [&bytes, text.as_bytes()] {
                drop((read_file(bytes, of), read_stream(Trickle(bytes, 7), of)));
            }
        }
        drop(read(format!("A,B\n{text}").as_bytes(), Some("p(A:string, B:string)")));
    }
}
