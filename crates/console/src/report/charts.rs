//! The charts of a report.

use jiff::Timestamp;
use plotters::coord::Shift;
use plotters::prelude::*;

use super::events::Event;
use super::figures::{Figures, Minute};
use super::sharing::Shared;
use crate::words::Language;

/// Class, width and height of each drawing of a chart. Shrunk to a telephone, the wide one would
/// have letters of 5 px.
const SIZES: [(&str, u32, u32); 2] = [("for-wide", 800, 250), ("for-narrow", 400, 260)];
/// Least distance between two times on the axis, in pixels.
const TICK_PX: u32 = 100;
/// Events that are closer than this share a label, in pixels.
const MARK_PX: i32 = 44;
/// A capacity above this many times the most sessions would flatten their line, and isn't drawn.
const MAX_HEADROOM: u64 = 10;
const DAY_S: i64 = 86_400;
const FONT: &str = "sans-serif";
/// Colours that colour-blind readers can tell apart (Okabe and Ito).
const BLUE: RGBColor = RGBColor(0, 114, 178);
const GREEN: RGBColor = RGBColor(0, 158, 115);
const ORANGE: RGBColor = RGBColor(213, 94, 0);

type Drawn<T> = Result<T, Box<dyn std::error::Error>>;

/// A line of a chart.
struct Line {
    name: &'static str,
    colour: RGBColor,
    /// By time.
    points: Vec<(i64, Option<f64>)>,
    /// Longest time between two points without a gap in the record.
    step_s: i64,
    /// A setting jumps from one value to the next.
    is_setting: bool,
    /// Whether it is drawn even if it stays at 0, because that is the news.
    shows_zero: bool,
}

/// The charts as HTML: a legend and SVG images. A chart with nothing to show is `None`.
pub struct Charts {
    pub sessions: Option<String>,
    pub waiting: Option<String>,
    pub waits: Option<String>,
}

impl Charts {
    pub fn new(
        figures: &Figures,
        events: &[Event],
        language: Language,
    ) -> Result<Self, Box<dyn std::error::Error>> {
        let minutes = &figures.minutes;
        let draw = |unit, lines| draw(unit, lines, events, language);
        let line = |french, english, colour, value: fn(&Minute) -> Option<f64>| Line {
            name: language.pick(french, english),
            colour,
            points: minutes.iter().map(|it| (it.unix_s, value(it))).collect(),
            step_s: 60,
            is_setting: colour == BLACK,
            shows_zero: colour == GREEN && minutes.iter().any(|it| it.waiting > 0),
        };
        let mut sessions = vec![line("sessions ouvertes", "open sessions", GREEN, |m| {
            Some(m.in_use as f64)
        })];
        let most = minutes.iter().map(|m| m.in_use).max().unwrap_or(0);
        let mut limits = minutes.iter().filter_map(Minute::limit);
        if limits.any(|slots| (1..=most.saturating_mul(MAX_HEADROOM)).contains(&slots)) {
            sessions.insert(
                0,
                line("capacité", "capacity", BLACK, |m| Some(m.limit()? as f64)),
            );
        }
        if most > 0 && minutes.iter().any(|m| m.guarantee > Some(0)) {
            let guarantee = |m: &Minute| Some(m.guarantee? as f64);
            sessions.insert(0, line("garantie", "guarantee", BLACK, guarantee));
        }
        Ok(Self {
            sessions: draw("sessions", sessions)?,
            waiting: draw(
                language.pick("personnes", "people"),
                vec![line(
                    "personnes en attente",
                    "people waiting",
                    ORANGE,
                    |m| Some(m.waiting as f64),
                )],
            )?,
            waits: draw(
                "minutes",
                vec![
                    line("attente annoncée", "announced wait", BLUE, |m| {
                        wait(m, m.told_s)
                    }),
                    line(
                        "attente réelle, à 1 min près",
                        "real wait, within 1 min",
                        ORANGE,
                        |m| wait(m, m.waited_s),
                    ),
                ],
            )?,
        })
    }
}

/// Draws a region's demand, use and guarantee.
pub fn of_region(region: &Shared, language: Language) -> Drawn<Option<String>> {
    let line = |at: usize, name, colour| Line {
        name,
        colour,
        points: region
            .points
            .iter()
            .map(|it| (it.0, Some(it.1[at] as f64)))
            .collect(),
        step_s: 2 * region.point_s - 1,
        is_setting: colour == BLACK,
        shows_zero: region.most_demand > 0,
    };
    let lines = vec![
        line(2, language.pick("garantie", "guarantee"), BLACK),
        line(0, language.pick("demande", "demand"), ORANGE),
        line(1, language.pick("places utilisées", "slots in use"), GREEN),
    ];
    draw(language.pick("places", "slots"), lines, &[], language)
}

fn draw(
    unit: &str,
    mut lines: Vec<Line>,
    events: &[Event],
    language: Language,
) -> Drawn<Option<String>> {
    lines.retain(|line| {
        let mut values = line.points.iter().filter_map(|it| it.1);
        values.clone().count() > 1 && values.any(|value| value > 0.0 || line.shows_zero)
    });
    if lines.is_empty() {
        return Ok(None);
    }
    let mut html = legend(&lines);
    let names: Vec<&str> = lines.iter().map(|line| line.name).collect();
    let label = language.labelled(language.pick("Graphique", "Chart"), &names.join(", "));
    for (class, width, height) in SIZES {
        let mut image = String::new();
        let area = SVGBackend::with_string(&mut image, (width, height)).into_drawing_area();
        chart(events, &lines, unit, language, &area)?;
        area.present()?;
        drop(area);
        // Without a fixed size, the image scales with the page.
        let fixed = format!(r#"<svg width="{width}" height="{height}""#);
        let tag = format!(r#"<svg class="{class}" role="img" aria-label="{label}""#);
        html += &image.replacen(&fixed, &tag, 1);
    }
    Ok(Some(html))
}

/// Returns a wait in minutes. Without a queue it is 0, where a gap would say "unknown".
fn wait(minute: &Minute, seconds: Option<f64>) -> Option<f64> {
    Some(if minute.waiting == 0 {
        0.0
    } else {
        seconds? / 60.0
    })
}

/// Returns the legend. Inside the image, it would cover the lines.
fn legend(lines: &[Line]) -> String {
    let keys = lines.iter().map(|line| {
        let RGBColor(red, green, blue) = line.colour;
        let name = line.name;
        format!(r#"<span style="--key: rgb({red} {green} {blue})">{name}</span>"#)
    });
    format!(
        r#"<p class="legend">{}</p>"#,
        keys.collect::<Vec<_>>().join(" ")
    )
}

/// Returns about `most` times from `from` to `to` that are round in a zone `offset_s` ahead of UTC.
pub fn ticks(from: i64, to: i64, offset_s: i64, most: i64) -> Vec<i64> {
    let steps = [1, 2, 5, 10, 15, 30, 60, 120, 180, 360, 720].map(|minutes| minutes * 60);
    let step = steps.into_iter().find(|step| to - from <= step * most);
    let step = step.unwrap_or(((to - from) / most / DAY_S + 1) * DAY_S);
    let first = from + (-from - offset_s).rem_euclid(step);
    let ticks = (0..).map(|nth| first + nth * step);
    ticks.take_while(|&tick| tick <= to).collect()
}

fn chart(
    events: &[Event],
    lines: &[Line],
    unit: &str,
    language: Language,
    area: &DrawingArea<SVGBackend<'_>, Shift>,
) -> Result<(), Box<dyn std::error::Error>> {
    let Some(&[(from, _), .., (to, _)]) = lines.first().map(|it| &it.points[..]) else {
        return Ok(());
    };
    let values = lines.iter().flat_map(|it| &it.points).filter_map(|it| it.1);
    let most = 1.1 * values.fold(1.0, f64::max);
    let zone = admin::zone::local();
    let offset_s = zone.to_offset(Timestamp::from_second(from)?).seconds();
    let most_ticks = area.dim_in_pixel().0 / TICK_PX;
    let ticks = ticks(from, to, offset_s.into(), most_ticks.into());
    let time = |unix_s: &i64| match Timestamp::from_second(*unix_s).map(|at| zone.to_datetime(at)) {
        Ok(at) if (at.hour(), at.minute()) == (0, 0) => at.strftime("%d/%m").to_string(),
        // After a change to or from summer time, steps of days miss midnight by an hour.
        Ok(at) if to - from > 7 * DAY_S => at.strftime("%d/%m").to_string(),
        _ => clock(*unix_s),
    };
    let mut chart = ChartBuilder::on(area)
        .margin_right(24)
        .margin_top(28)
        .x_label_area_size(30)
        .y_label_area_size(84)
        .build_cartesian_2d((from..to).with_key_points(ticks), 0.0..most)?;
    chart
        .configure_mesh()
        .x_label_formatter(&time)
        // With more labels, the steps would be fractions.
        .y_labels((most as usize + 1).min(6))
        .y_label_formatter(&|value| language.number(value.round() as u64))
        .label_style((FONT, 15))
        .light_line_style(TRANSPARENT)
        .draw()?;
    area.draw(&Text::new(unit.to_owned(), (0, 4), (FONT, 14)))?;
    // Position, first number and last number of each label.
    let mut labels: Vec<(i32, usize, usize)> = Vec::new();
    for (number, event) in (1..).zip(events) {
        let at = event.unix_s;
        if (from..=to).contains(&at) {
            let line = PathElement::new([(at, 0.0), (at, most)], BLACK.mix(0.35));
            chart.draw_series([line])?;
            let (x, _) = chart.backend_coord(&(at, most));
            match labels.last_mut() {
                Some((left, _, last)) if x - *left < MARK_PX => *last = number,
                _ => labels.push((x, number, number)),
            }
        }
    }
    for (x, first, last) in labels {
        let text = if first == last {
            first.to_string()
        } else {
            format!("{first}–{last}")
        };
        area.draw(&Text::new(text, (x - 4, 12), (FONT, 14)))?;
    }
    for line in lines {
        let style = line.colour.stroke_width(3);
        // A gap in the record is a gap in the line.
        let parts = line
            .points
            .chunk_by(|a, b| b.0 - a.0 <= line.step_s && a.1.is_some() == b.1.is_some());
        for part in parts {
            let mut points = Vec::new();
            for (at, value) in part.iter().filter_map(|it| Some((it.0, it.1?))) {
                if let Some(&(_, before)) = points.last().filter(|_| line.is_setting) {
                    points.push((at, before));
                }
                points.push((at, value));
            }
            // A month has fifty minutes in a pixel.
            points.dedup_by_key(|it| chart.backend_coord(it));
            // A line through a single point is invisible.
            if let [at] = points[..] {
                chart.draw_series([Circle::new(at, 3, line.colour.filled())])?;
            } else {
                chart.draw_series(LineSeries::new(points, style))?;
            }
        }
    }
    Ok(())
}

/// Formats a time in the time zone of this machine: `09:05`.
pub fn clock(unix_s: i64) -> String {
    let time = Timestamp::from_second(unix_s).ok();
    time.map_or_else(String::new, |time| {
        let local = admin::zone::local().to_datetime(time);
        local.strftime("%H:%M").to_string()
    })
}
