//! The settings that a change sets, in the words of their declarations.

use admin::budget_file::class_options;
use api::v1;
use api::v1::change::Change;
use jiff::Timestamp;
use quota::limits::MAX_SLOTS;
use quota::{Kind, Setting, Unit, Value};

use super::Language;

/// Labels and their values.
type List = Vec<(String, String)>;

/// Returns each setting that differs: `plafond : 60 places (avant : 50 places)`.
pub fn changed_settings(
    all: &[(Setting, Option<Value>, Value)],
    language: Language,
) -> Vec<String> {
    let old = all
        .iter()
        .flat_map(|it| it.1.iter().flat_map(|old| of_setting(it.0, old, language)));
    let new = all.iter().flat_map(|it| of_setting(it.0, &it.2, language));
    changed(old.collect(), new.collect(), language)
}

/// The same for a pass, or the reserve of a front-end.
pub fn changed_item(before: Option<&Change>, after: &Change, language: Language) -> Vec<String> {
    let new = of_item(after, language);
    let old = before
        .filter(|_| !new.is_empty())
        .map(|it| of_item(it, language));
    changed(old.unwrap_or_default(), new, language)
}

fn changed(old: List, new: List, language: Language) -> Vec<String> {
    let find = |among: &[(String, String)], label: &str| {
        let found = among.iter().find(|(other, _)| other == label);
        found.map(|(_, value)| value.clone())
    };
    let changed = new.iter().filter_map(|(label, value)| {
        let now = language.labelled(label, value);
        match find(&old, label) {
            None => Some(now),
            Some(was) if was == *value => None,
            Some(was) => Some(format!(
                "{now} ({} {was})",
                language.pick("avant\u{a0}:", "was")
            )),
        }
    });
    // Only classes come and go.
    let gone = old.iter().filter(|(label, _)| find(&new, label).is_none());
    let gone = gone.map(|(label, _)| language.labelled(label, language.pick("retirée", "removed")));
    changed.chain(gone).collect()
}

fn of_setting(setting: Setting, value: &Value, language: Language) -> List {
    let (it, t) = (setting.declared(), |(french, english)| {
        language.pick(french, english)
    });
    let text = match (&it.kind, value) {
        (_, Value::Classes(all)) => {
            return Vec::from_iter(all.iter().zip(1..).map(|(class, rank)| {
                let options = class_options::in_words(class, t, |it| language.number(it));
                let name = language.quoted(language.class(&class.name));
                let rank = format!("{} {rank}, {options}", t(("rang", "rank")));
                (format!("{} {name}", t(it.label)), rank)
            }));
        }
        (_, Value::Text(text)) => text.clone(),
        (_, Value::Regions(all)) => {
            Vec::from_iter(all.iter().map(|it| super::region_name(it))).join(", ")
        }
        (Kind::Number(unit, _), &Value::Number(number)) => quantity(number, *unit, language),
        (Kind::Choice(all), &Value::Number(at)) => {
            all.get(at as usize).map_or("", |it| t(it.1)).into()
        }
        (Kind::Flag, Value::Number(1)) => t(("activé", "on")).into(),
        (Kind::Flag, _) => t(("désactivé", "off")).into(),
        _ => t(it.unset).into(),
    };
    vec![(t(it.label).into(), text)]
}

fn quantity(number: u64, unit: Unit, language: Language) -> String {
    let unit = match unit {
        Unit::Seconds => return language.duration(number.saturating_mul(1_000)),
        Unit::Millis => return language.duration(number),
        Unit::Count => return language.number(number),
        Unit::Slots if number >= MAX_SLOTS => {
            return language.pick("sans limite", "no limit").into();
        }
        Unit::Slots if language.is_singular(number) => language.pick("place", "slot"),
        Unit::Slots => language.pick("places", "slots"),
        Unit::Ppm => "ppm",
    };
    format!("{}\u{a0}{unit}", language.number(number))
}

fn of_item(change: &Change, language: Language) -> List {
    let t = |french, english| language.pick(french, english).to_owned();
    match change {
        Change::SetReserve(it) if !it.holder.is_empty() => {
            let label = t("réserve de ", "reserve of ") + &language.quoted(&it.holder);
            vec![(label, quantity(it.slots, Unit::Slots, language))]
        }
        Change::SetPass(v1::SetPass {
            pass: Some(pass), ..
        }) => {
            let users = language.number(pass.max_users.into());
            let mut all = vec![
                (t("classe", "class"), language.class(&pass.class).into()),
                (t("nombre maximal de personnes", "most users"), users),
            ];
            if let Ok(until) = Timestamp::from_second(pass.until_unix_s) {
                let until = admin::zone::local().to_datetime(until);
                let until = until.strftime("%d/%m/%Y %H:%M").to_string();
                all.push((t("fin de validité", "valid until"), until));
            }
            all
        }
        // The sentence of the event says all about the others.
        _ => List::new(),
    }
}
