//! Checks the reference of the budget file, and makes its tables of settings.

use std::collections::{BTreeMap, BTreeSet};

use admin::budget_file::class_options::{OPTIONS, named};

use admin::budget_file::keys;
use quota::{Kind, Setting};

use crate::markdown::{table, with_separators};
use crate::pages::page;

/// Every kind of table, in a file that sets an unknown key there.
const TABLES: [(&str, &str); 10] = [
    ("[[pool.host]]", "[[pool.host]]\nname = 'a'\ncapacity = 1"),
    (
        "[[pool.booking]]",
        "[[pool.booking]]\nname = 'a'\nfor_each_region = true\nat = '2027-04-06'\nends = '9:00'",
    ),
    ("[[access]]", "[[access]]\nname = \"a\"\nrole = \"admin\""),
    ("[[pool]]", ""),
    ("[pool.session]", "[pool.session]"),
    ("[[pool.class]]", "[[pool.class]]\nname = \"a\""),
    (
        "[[pool.calendar]]",
        "[[pool.calendar]]\nname = \"a\"\ndays = \"mon\"\ntime = \"08:45\"\naction = \"close\"\nreason = \"a\"",
    ),
    (
        "[[pool.calendar]]",
        "[[pool.calendar]]\nname = \"a\"\nat = \"2027-04-06 08:45\"\naction = \"capacity\"\ncapacity = 1",
    ),
    (
        "[[pool.region]]",
        "[[pool.region]]\nname = \"a\"\nnominal = 0",
    ),
    (
        "[[pool.region.holder]]",
        "[[pool.region]]\nname = \"a\"\nnominal = 0\n[[pool.region.holder]]\nname = \"a\"\nreserve = 1",
    ),
];

pub fn table_of_pools() -> String {
    let others = [
        ("session", "Time limits of sessions."),
        (
            "class",
            "Priority classes. Without any, the pool has the class `everyone`.",
        ),
        ("calendar", "Changes at set times."),
        ("booking", "Slots that are free for a region at set times."),
        ("region", "Regions."),
        ("host", "Regions that share servers."),
        (
            "school_calendar",
            "A file or a list of files with [the holidays](#school-days) of all regions, relative to the budget file.",
        ),
    ];
    table_of_settings(
        Some("pool"),
        keys::in_table(Setting::of_pools(), ""),
        &others,
    )
}

pub fn table_of_sessions() -> String {
    table_of_settings(None, keys::in_table(Setting::of_pools(), "session"), &[])
}

pub fn table_of_hosts() -> String {
    table_of_settings(Some("host"), Setting::of_hosts(), &[])
}

pub fn table_of_regions() -> String {
    let others = [
        (
            "school_zone",
            "Its zone, académie, département or territory in [the school calendar](#school-days), and its school levels if it has only some: `\"A\"`, `\"Rennes\"`, `\"Zone B, lycées\"`. By default, the region's name.",
        ),
        (
            "school_calendar",
            "A file or a list of files with its holidays, besides those of the pool.",
        ),
        ("holder", "Front-ends with a reserve of their own."),
    ];
    table_of_settings(Some("region"), Setting::of_regions(), &others)
}

/// `others` are the keys that are no settings, with their meanings.
fn table_of_settings(
    named: Option<&str>,
    all: impl Iterator<Item = Setting>,
    others: &[(&str, &str)],
) -> String {
    let name = named
        .map(|it| ["`name`", "required", "", &format!("Name of the {it}.")].map(str::to_owned));
    let settings = all.map(|setting| {
        let it = setting.declared();
        let default = match keys::toml(setting, &setting.default_value()) {
            _ if it.is_required => "required".into(),
            Some(value) => value.to_string(),
            None => keys::unset(setting).into(),
        };
        let mut range = keys::expected(setting).replace("a whole number, ", "");
        if let Kind::Number(unit, own) = &it.kind {
            let end = format!("to {}", own.end());
            range = range.replace(&end, format!("{end} {}", keys::symbol(*unit)).trim_end());
        }
        [
            format!("`{}`", keys::split(setting).1),
            with_separators(&default),
            with_separators(&range.replace(", or", " , or")).replace(" , or", ", or"),
            it.meaning.into(),
        ]
    });
    let others = others
        .iter()
        .map(|it| [&format!("`{}`", it.0), "", "", it.1].map(str::to_owned));
    table(
        ["key", "default", "range", "meaning"],
        name.into_iter().chain(settings).chain(others),
    )
}

pub fn table_of_class_options() -> String {
    let name = ["`name`", "required", "", "Name of the class."].map(str::to_owned);
    let options = OPTIONS.iter().map(|option| {
        let (key, default) = (format!("`{}`", option.key), option.json(&named("")));
        [
            key,
            default.to_string(),
            with_separators(&option.range()),
            option.meaning.into(),
        ]
    });
    table(
        ["key", "default", "range", "meaning"],
        std::iter::once(name).chain(options),
    )
}

#[test]
fn budget_file_reference_has_every_key_and_no_other() {
    let page = page("reference/budget-file");
    let mut known: BTreeMap<&str, BTreeSet<String>> = BTreeMap::new();
    for (table, text) in TABLES {
        let file = format!("[[pool]]\nname = \"ent\"\ncapacity = 1\n{text}\nno_such_key = 1");
        let error = preau::fuzzing::budget(&file).unwrap_err();
        let (_, keys) = error
            .split_once("no_such_key: unknown field; expected one of ")
            .unwrap_or_else(|| panic!("{table}: {error}"));
        let own = known.entry(table).or_default();
        own.extend(keys.split(", ").map(str::to_owned));
    }
    for (table, keys) in known {
        let heading = format!("## `{table}`\n");
        let (_, section) = page.text.split_once(&heading).expect(&heading);
        let section = section.split("\n## ").next().unwrap();
        let rows = section
            .lines()
            .skip_while(|line| !line.starts_with("| key |"));
        let cells = rows.map_while(|line| line.split('|').nth(1));
        let listed = cells.flat_map(|cell| cell.split('`').skip(1).step_by(2));
        assert_eq!(
            listed.map(str::to_owned).collect::<BTreeSet<_>>(),
            keys,
            "{table}"
        );
    }
}
