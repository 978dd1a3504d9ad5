//! Lessons and timetables, as an admin and the operators of two regions set them.

use jiff::{Timestamp, ToSpan as _};
use serde_json::Value;
use testkit::Cluster;

use crate::class_bookings::{run, with_operators};

const HOURS: &str = "[[pool]]\nname = 'ent'\ncapacity = 5_000
    class = [{ name = 'everyone' }, { name = 'lessons' }]
    region = [{ name = 'normandie', nominal = 2_000 }, { name = 'la-reunion', nominal = 3_000 }]
    [[pool.calendar]]\nname = 'day'\nfor_each_region = true\ndays = 'mon-sun'\ntime = '7:00'
    ends = '19:00'\naction = 'open'\nreason = 'nuit'";

/// Returns a day of next week.
fn day(format: &str) -> String {
    let now = Timestamp::now().in_tz("Europe/Paris").unwrap();
    (&now + 7.days()).strftime(format).to_string()
}

async fn with_hours() -> Cluster {
    let cluster = Cluster::start(1).await;
    cluster.preau_with(&["apply", "-f", "-"], HOURS).ok();
    cluster
}

fn import(cluster: &Cluster, flags: &str, file: &str) -> testkit::Ran {
    let line = format!("booking import - {flags}");
    cluster.preau_with(&Vec::from_iter(line.split_whitespace()), file)
}

fn lessons(cluster: &Cluster) -> Vec<Value> {
    let mut all = cluster.json(&["booking", "list"])["bookings"]
        .as_array()
        .unwrap()
        .clone();
    all.retain(|it| it["lesson"] == true);
    all
}

#[tokio::test]
async fn two_commands_in_either_order_make_the_same_lesson_as_one() {
    let cluster = with_operators().await;
    let times = format!(
        "--class lessons --slots 10 --at {}_8h --ends 8h15",
        day("%F")
    );
    let pass = "--class lessons --region corse --until 1h --most 40 --output json";
    let book = |name: &str| {
        run(
            &cluster,
            "corse",
            &format!("booking set ent corse {name} {times} --output json"),
        )
        .json()
    };
    let add = |name: &str| run(&cluster, "corse", &format!("pass add {name} {pass}")).json();
    let code = book("a --pass")["code"].take();
    book("b");
    assert_eq!(add("b")["until_unix_s"], book("a")["until_unix_s"]);
    add("c");
    book("c");
    assert_eq!(
        (&book("A --pass")["code"], &add("a")["code"]),
        (&code, &code)
    );

    let (mut listed, mut passes) = (
        lessons(&cluster),
        cluster.json(&["pass", "list"])["passes"].take(),
    );
    for all in [&mut listed, passes.as_array_mut().unwrap()] {
        all.iter_mut().for_each(|it| it["name"] = Value::Null);
        assert!(
            all.len() == 3 && all.iter().all(|it| *it == all[0]),
            "{all:?}"
        );
    }
    assert_eq!(
        cluster.json(&["booking", "list", "--region", "corse"])["bookings"]
            .as_array()
            .unwrap()
            .len(),
        4
    );

    // A code that has leaked gets replaced.
    run(&cluster, "corse", "pass remove a").ok();
    assert!(![code, Value::Null].contains(&add("a")["code"]));
    let export = cluster.run(&["export"]);
    assert!(!export.contains("with code"), "{export}");
    let applied = cluster
        .preau_with(&["apply", "-f", "-", "--prune"], &export)
        .ok();
    assert!(
        applied.contains("nothing to change") && lessons(&cluster).len() == 3,
        "{applied}"
    );
    let refusal = run(&cluster, "admin", "pool set ent --class everyone").failed(1);
    assert!(refusal.contains("class of lesson \"a\""), "{refusal}");
}

#[tokio::test]
async fn operator_can_change_neither_the_admins_exam_nor_another_region() {
    let cluster = with_operators().await;
    let times = format!(
        "--class lessons --slots 10 --at {}_8h --ends 8h15",
        day("%F")
    );
    run(
        &cluster,
        "admin",
        &format!("booking set ent corse bac --pass {times}"),
    )
    .ok();
    run(
        &cluster,
        "admin",
        &format!("booking set ent corse oral {times}"),
    )
    .ok();
    let before = cluster.json(&["booking", "list"]);
    for name in ["bac", "oral"] {
        for line in [
            format!("booking remove ent corse {name}"),
            format!("booking set ent corse {name} {times} --pass"),
            format!(
                "booking set ent corse {name} {}",
                times.replace("10 ", "1 ")
            ),
            format!("pass add {name} --class lessons --region corse --until 1h --most 9"),
            format!("pass remove {name}"),
            format!("booking set ent bretagne {name} {times} --pass"),
        ] {
            let ran = run(&cluster, "corse", &line);
            assert!(ran.code == 1 && !ran.out.contains("code"), "{line}: {ran}");
        }
    }
    assert_eq!(cluster.json(&["booking", "list"]), before);
    assert_eq!(
        cluster.json(&["pass", "list"])["passes"]
            .as_array()
            .unwrap()
            .len(),
        1
    );
}

#[tokio::test]
async fn timetable_reads_alike_however_it_is_saved_and_keeps_its_codes() {
    let cluster = with_hours().await;
    let file = format!(
        "Emploi du temps;;;;;\r\n;;;;;\r\nNom;Région;Date;Début;Fin;Places\r\n\
         latin-4e-A;Normandie;{0};8h00;8h15;30\r\n=brevet blanc;Normandie;{0};13:30;14:00;1\u{a0}200\r\n\
         ;;;;;\r\nanglais;La Réunion;mardi, jeudi;10h;10h15;25\r\n",
        day("%d/%m/%Y")
    );
    assert!(
        import(&cluster, "--dry-run", &file)
            .ok()
            .contains("3 added")
    );
    assert!(lessons(&cluster).is_empty());
    let revision = || cluster.json(&["pool", "list"])["revision"].take();
    let (before, codes) = (
        revision(),
        import(&cluster, "--portal https://ent.example", &file).ok(),
    );
    let line = codes.lines().nth(2).unwrap();
    assert!(
        line.starts_with("'=brevet blanc;Normandie;")
            && line.contains(";https://ent.example/preau/pass#code="),
        "{codes}"
    );
    assert_eq!(
        (revision(), &lessons(&cluster)[2]["slots"]),
        (before, &1_200.into())
    );

    let first = import(&cluster, "--output json", &file).json();
    let audit = cluster.run(&["audit"]);
    assert!(
        audit.contains("2 lessons added (\"latin-4e-A\", \"=brevet blanc\")"),
        "{audit}"
    );
    for other in [
        codes.clone(),
        file.replace(';', "\t")
            .replace(&day("%d/%m/%Y"), &day("%F")),
        file.replace(", ", " et ")
            .replace(';', ",")
            .replace(&day("%d/%m/%Y"), &day("%d/%m/%y")),
        file.replace(
            "Nom;Région;Date;Début;Fin;Places",
            "name;region;day;begins;ends;seats",
        )
        .replace("latin-4e-A", "Latin 4e A"),
    ] {
        let again = import(&cluster, "--output json", &other).json();
        let codes = |it: &Value| [0, 1, 2].map(|at| it["lessons"][at]["code"].clone());
        assert_eq!(
            (&again["changed"], codes(&again)),
            (&false.into(), codes(&first)),
            "{other}"
        );
    }
    assert_eq!(cluster.run(&["audit"]), audit);

    let corrected = import(
        &cluster,
        "--output json",
        &file.replace("8h15;30", "8h20;31"),
    )
    .json();
    let it = &corrected["lessons"][0];
    assert_eq!(
        (&it["result"], &it["code"]),
        (&"changed".into(), &first["lessons"][0]["code"])
    );
    assert!(
        import(&cluster, "--remove", &file)
            .ok()
            .contains("3 removed")
    );
    assert!(lessons(&cluster).is_empty());
}

#[tokio::test]
async fn codes_file_has_the_users_own_cells_and_a_correction_loses_nothing_silently() {
    let cluster = with_hours().await;
    let headings = "École;Matière;Jour;Début;Fin;Nombre d'élèves;Code;Téléphone;Du";
    let row = format!(
        "0760001A;latin;mardi;8h;8h15;30;LAT4A;02 35 00 00 00;{}",
        day("%d/%m/%Y")
    );
    let flags = "--region normandie --portal ent.example";
    let again = |row: &str| import(&cluster, flags, &format!("{headings}\n{row}"));
    let codes = again(&row).ok();
    let start = format!("\u{feff}{headings};code;lien\r\n{row};");
    assert!(
        codes.starts_with(&start) && codes.contains(";https://ent.example/"),
        "{codes}"
    );
    assert_eq!(import(&cluster, flags, &codes).ok(), codes);
    assert_eq!(again(&format!("{row}\n;;;;;;à confirmer")).ok(), codes);

    let said = again(&row.replace(";30;", ";31;")).err;
    assert!(
        said.contains("31 slots") && said.contains("it had 30 slots"),
        "{said}"
    );
    for (wrong, expected) in [
        (
            row.replace("mardi", "12/01/2021"),
            "is booked for a coming one",
        ),
        (
            format!("{row}\n;grec;mardi;8h;8h15;30"),
            "École: nothing given",
        ),
        (format!("{row}\n{row}"), "several days in one row"),
    ] {
        let said = again(&wrong).failed(2);
        assert!(said.contains(expected), "{said}");
    }
    let said = import(&cluster, flags, "Titre\nNom;Jour;Début;Fin;Combien").failed(2);
    assert!(said.contains("line 2: no heading Places"), "{said}");
}

#[tokio::test]
async fn import_names_each_wrong_row_and_takes_none() {
    let cluster = with_hours().await;
    let rows = [
        ("ok;normandie;DAY;8h;8h15;30", ""),
        ("a;normandy;DAY;8h;8h15;30", "did you mean \"normandie\""),
        ("b;normandie;31/02/2031;8h;8h15;30", "no such day"),
        ("c;normandie;DAY;8h;7h;30", "Fin: \"7h\" given"),
        ("d;normandie;DAY;8h;8h15;trente", "Places: \"trente\" given"),
        ("OK;normandie;DAY;9h;9h15;30", "as in line 2"),
        ("e;normandie;DAY;22h;22h15;30", "closes the portal"),
        ("f;normandie;lundi;3h;3h15;30", "closes the portal"),
        ("g;normandie;DAY;11h;11h15;1500", "at most 2000"),
        ("h;normandie;tous les jours;11h10;11h20;501", "at most 2000"),
        ("i;normandie;DAY;11h20;11h30;2000", ""),
    ];
    let file = rows
        .map(|it| it.0)
        .join("\n")
        .replace("DAY", &day("%d/%m/%Y"));
    let said = import(
        &cluster,
        "",
        &format!("Nom;Région;Date;Début;Fin;Places\n{file}"),
    )
    .failed(2);
    for (line, (row, expected)) in (2..).zip(rows) {
        let own = said
            .lines()
            .find(|it| it.contains(&format!(": line {line}: ")));
        assert!(
            own.map_or(expected.is_empty(), |it| !expected.is_empty()
                && it.contains(expected)),
            "{row}: {said}"
        );
    }
    assert!(lessons(&cluster).is_empty());
    let line = format!(
        "booking set ent normandie nuit --class lessons --slots 3 --at {}_22:00 --ends 23h",
        day("%F")
    );
    assert!(
        run(&cluster, "admin", &line)
            .failed(1)
            .contains("closes the portal")
    );
}
