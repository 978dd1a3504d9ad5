//! `preau plan` with a plan file. The expected texts are those of release 0.1.0.

use testkit::{Ran, preau_with};

fn plan(input: &str) -> Ran {
    preau_with(&["plan", "-f", "-", "--output", "json"], input)
}

#[test]
fn json_output_has_exactly_these_fields() {
    let input = r#"
        capacity = 120
        [[region]]
        name = "normandie"
        demand = 1000
        held = 0
        nominal = 0
        ceiling = 200
        weight = 1
    "#;
    let expected = concat!(
        r#"{"capacity":120,"granted":120,"regions":["#,
        r#"{"name":"normandie","demand":1000,"granted":120,"borrowed":120}]}"#
    );
    assert_eq!(plan(input).ok(), format!("{expected}\n"));
}

#[test]
fn regions_keep_the_order_of_the_file_and_borrow_by_weight() {
    let input = r#"
        capacity = 100
        [[region]]
        name = "b"
        demand = 100
        nominal = 10
        weight = 2
        [[region]]
        name = "a"
        demand = 100
        nominal = 40
        [[region]]
        name = "c"
        demand = 5
    "#;
    let expected = concat!(
        r#"{"capacity":100,"granted":100,"regions":["#,
        r#"{"name":"b","demand":100,"granted":40,"borrowed":30},"#,
        r#"{"name":"a","demand":100,"granted":55,"borrowed":15},"#,
        r#"{"name":"c","demand":5,"granted":5,"borrowed":5}]}"#
    );
    assert_eq!(plan(input).ok().trim(), expected);
}

#[test]
fn users_of_closed_classes_need_no_slots() {
    let input = "capacity = 10\n[[region]]\nname = \"a\"\ndemand = 10\nclosed = 7\n\
                 [[region]]\nname = \"b\"\ndemand = 10\n";
    let regions = &plan(input).json()["regions"];
    assert_eq!(
        (&regions[0]["granted"], &regions[1]["granted"]),
        (&3.into(), &7.into())
    );
}

#[test]
fn slots_that_do_not_divide_go_by_name_whatever_the_order() {
    let of = |names: [&str; 3]| {
        let regions = names.map(|n| format!("[[region]]\nname = \"{n}\"\ndemand = 9\n"));
        let answer = plan(&format!("capacity = 10\n{}", regions.concat())).json();
        let regions = answer["regions"].as_array().unwrap().clone();
        let mut granted: Vec<_> = regions
            .iter()
            .map(|r| (r["name"].to_string(), r["granted"].as_u64().unwrap()))
            .collect();
        granted.sort();
        granted.into_iter().map(|(_, n)| n).collect::<Vec<_>>()
    };
    assert_eq!(of(["a", "b", "c"]), [4, 3, 3]);
    assert_eq!(of(["c", "b", "a"]), [4, 3, 3]);
}

#[test]
fn the_table_shows_slots_to_give_back() {
    let input = "capacity = 10\n[[region]]\nname = \"a\"\ndemand = 10\nnominal = 8\n\
                 [[region]]\nname = \"b\"\ndemand = 10\nheld = 6\n";
    let expected = "\
REGION  DEMAND  NOMINAL  GRANTED  BORROWED  SHORT  HELD  TO GIVE BACK
a           10        8        9         1      1     0             0
b           10        0        1         1      9     6             5

10 of 10 slots granted
";
    assert_eq!(preau_with(&["plan", "-f", "-"], input).ok(), expected);
}

#[test]
fn each_error_names_region_and_field() {
    let region = |fields: &str| format!("capacity = 120\n[[region]]\n{fields}\n");
    let a = |fields: &str| region(&format!("name = \"a\"\ndemand = 5\n{fields}"));
    let slots = "expected a whole number, 0 to 1000000000000";
    let name = "expected 1 to 128 bytes of printable text";
    let cases = [
        (
            "[[region]]".into(),
            format!("capacity: nothing given, {slots}"),
        ),
        (
            "capacity = -1".into(),
            format!("line 1: capacity: -1 given, {slots}"),
        ),
        (
            "capacity = 1.5".into(),
            format!("line 1: capacity: 1.5 given, {slots}"),
        ),
        (
            "capacity = \"9,5\"".into(),
            format!("line 1: capacity: \"9,5\" given, {slots}"),
        ),
        (
            "capacity = 1000000000001".into(),
            format!("line 1: capacity: 1000000000001 given, {slots}"),
        ),
        (
            "capacity = 1\nregions = 2".into(),
            "line 2: regions: unknown field; expected one of capacity, region".into(),
        ),
        (
            "capacity = 1\nregion = 2".into(),
            "line 2: region: 2 given, expected [[region]] tables".into(),
        ),
        (
            region("demand = 1"),
            format!("region 1: name: nothing given, {name}"),
        ),
        (
            region("name = \"\"\ndemand = 1"),
            format!("line 3: region 1: name: \"\" given, {name}"),
        ),
        (
            region("name = \" \"\ndemand = 1"),
            format!("region 1: name: \" \" given, {name}"),
        ),
        (
            region("name = 7\ndemand = 1"),
            format!("region 1: name: 7 given, {name}"),
        ),
        (
            region("name = \"a\""),
            format!("region \"a\": demand: nothing given, {slots}"),
        ),
        (
            region("name = \"a\"\ndemand = -3"),
            format!("line 4: region \"a\": demand: -3 given, {slots}"),
        ),
        (
            region("name = \"a\"\ndemand = 99999999999999999999999"),
            format!("region \"a\": demand: 99999999999999999999999 given, {slots}"),
        ),
        (
            a("held = true"),
            format!("region \"a\": held: true given, {slots}"),
        ),
        (
            a("nominal = 2.0"),
            format!("region \"a\": nominal: 2.0 given, {slots}"),
        ),
        (
            a("ceiling = 1_000_000_000_001"),
            format!("region \"a\": ceiling: 1_000_000_000_001 given, {slots}"),
        ),
        (
            a("nominal = 7\nceiling = 6"),
            "region \"a\": ceiling: 6 given, expected at least the nominal of 7".into(),
        ),
        (
            a("weight = 0"),
            "region \"a\": weight: 0 given, expected a whole number, 1 to 1000000".into(),
        ),
        (
            a("weight = 1000001"),
            "region \"a\": weight: 1000001 given, expected a whole number, 1 to 1000000".into(),
        ),
        (
            a("closed = 6"),
            "region \"a\": closed: 6 given, expected a whole number, 0 to 5".into(),
        ),
        (
            a("demnad = 1"),
            "line 5: region \"a\": demnad: unknown field; expected one of name, nominal, ceiling, \
             weight, demand, closed, held"
                .into(),
        ),
        (
            a("[[region]]\nname = \"a\"\ndemand = 1"),
            "region \"a\": name: \"a\" given twice, expected a different name for each region"
                .into(),
        ),
        (
            a("nominal = 100\n[[region]]\nname = \"b\"\ndemand = 1\nnominal = 21"),
            "capacity: 120 given, expected at least 121, the sum of the regions' nominals; \
             region \"a\" has the largest"
                .into(),
        ),
        ("capacity = ".into(), "TOML parse error at line 1".into()),
    ];
    for (input, expected) in cases {
        let err = plan(&input).failed(2);
        assert!(
            err.contains(&expected),
            "{input}\n{err}\nexpected: {expected}"
        );
        assert!(err.starts_with("error: stdin: "), "{err}");
    }
}

#[test]
fn too_many_regions_and_flags_for_budget_files_are_refused() {
    let regions: String = (0..4_097)
        .map(|i| format!("[[region]]\nname = \"r{i}\"\ndemand = 1\n"))
        .collect();
    let err = plan(&format!("capacity = 1\n{regions}")).failed(2);
    assert!(err.contains("region: 4097 given, expected [[region]] tables, at most 4096"));
    let err = preau_with(&["plan", "-f", "-", "--pool", "ent"], "capacity = 1").failed(2);
    assert!(
        err.contains("a plan file given, expected a budget file"),
        "{err}"
    );
}
