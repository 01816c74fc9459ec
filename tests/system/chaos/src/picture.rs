//! Draws a run as an SVG timeline, with one row for each worker.

use std::{
    collections::BTreeSet,
    env,
    fmt::Write as _,
    fs,
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::{Context as _, Result};

use crate::{
    faults::Fault,
    log::{Act, Event},
    run::Plan,
    worker::UNFENCED,
};

// The layout, in pixels.
const LEFT_MARGIN: f64 = 90.0;
const TOP_MARGIN: f64 = 70.0;
const ROW_HEIGHT: f64 = 44.0;
const PIXELS_PER_SECOND: f64 = 70.0;

const HOLDS: &str = "#9ecae1";
const STOPPED: &str = "#bdbdbd";
const SLOW: &str = "#dadaeb";
const SUDDEN: &str = "#252525";
const WROTE: &str = "#31a354";
const REFUSED: &str = "#e6550d";
const LOST: &str = "#de2d26";
const GRID: &str = "#d9d9d9";

/// The meaning of each colour.
const LEGEND: [(&str, &str); 7] = [
    ("holds the lock", HOLDS),
    ("stopped", STOPPED),
    ("slow answers, or none", SLOW),
    ("killed, cut off, or a server's fault", SUDDEN),
    ("wrote", WROTE),
    ("refused by a fence", REFUSED),
    ("overwritten without a fence", LOST),
];

/// Writes the picture and the log of a run into the target folder. Returns the picture's path.
pub(crate) fn draw(
    plan: &Plan,
    started: u64,
    events: &[(usize, Event)],
    faults: &[(u64, Fault)],
    overwritten: &BTreeSet<String>,
) -> Result<PathBuf> {
    let mut timeline = Timeline {
        started,
        ended: events.iter().map(|(_, event)| event.micros).max().unwrap_or(started),
        rows: events.iter().map(|&(worker, _)| worker + 1).max().unwrap_or_default(),
        back: String::new(),
        front: String::new(),
    };
    for &(at, fault) in faults {
        timeline.draw_fault(at, fault)?;
    }
    timeline.draw_events(events, overwritten)?;
    let svg = timeline.to_svg(plan)?;

    let path = output_folder()?.join(format!("{}.svg", plan.store.name));
    let lines = events.iter().map(|(worker, event)| format!("{} {event}\n", worker + 1));
    fs::write(path.with_extension("log"), lines.collect::<String>())?;
    fs::write(&path, svg)?;
    Ok(path)
}

struct Timeline {
    /// The times of the run's start and of its last event, in microseconds.
    started: u64,
    ended: u64,
    rows: usize,
    /// The SVG elements of long bars, which are drawn first.
    back: String,
    /// The SVG elements of marks and labels, which are drawn on top.
    front: String,
}

impl Timeline {
    fn x(&self, micros: u64) -> f64 {
        LEFT_MARGIN + width_of(Duration::from_micros(micros.saturating_sub(self.started)))
    }

    fn draw_fault(&mut self, at: u64, fault: Fault) -> Result<()> {
        let left = self.x(at);
        let bottom = y(self.rows);
        match fault {
            Fault::Stop { worker, time } => {
                bar(&mut self.back, left, y(worker) + 4.0, width_of(time), 30.0, STOPPED)
            }
            Fault::Delay { worker, time } | Fault::HalfOpen { worker, time } => {
                bar(&mut self.back, left, y(worker) + 4.0, width_of(time), 30.0, SLOW)
            }
            Fault::Kill { worker } | Fault::Cut { worker } => {
                bar(&mut self.front, left, y(worker) + 2.0, 2.0, 34.0, SUDDEN)?;
                label(&mut self.front, left + 4.0, y(worker) + 40.0, &fault.to_string())
            }
            Fault::Freeze { time, .. } => {
                bar(&mut self.back, left, bottom - 4.0, width_of(time), 4.0, SUDDEN)?;
                label(&mut self.front, left, bottom + 12.0, &fault.to_string())
            }
            Fault::Restart { .. } | Fault::Flush | Fault::Failover => {
                bar(&mut self.front, left, TOP_MARGIN, 2.0, bottom - TOP_MARGIN, SUDDEN)?;
                label(&mut self.front, left + 4.0, bottom + 12.0, &fault.to_string())
            }
        }
    }

    fn draw_events(
        &mut self,
        events: &[(usize, Event)],
        overwritten: &BTreeSet<String>,
    ) -> Result<()> {
        for (number, &(worker, ref event)) in events.iter().enumerate() {
            let left = self.x(event.micros);
            let top = y(worker);
            match event.act {
                Act::Holds => {
                    // A killed holder reports no end, so its bar ends at its row's next grant.
                    let mut later = events[number + 1..].iter().filter(|&&(row, _)| row == worker);
                    let end = later.find(|(_, later)| matches!(later.act, Act::Ends | Act::Holds));
                    let width = self.x(end.map_or(event.micros, |(_, end)| end.micros)) - left;
                    bar(&mut self.back, left, top + 10.0, width.max(1.0), 18.0, HOLDS)?;
                }
                Act::Wrote if event.register == UNFENCED => {
                    if overwritten.contains(&event.entry) {
                        bar(&mut self.front, left, top + 6.0, 2.0, 26.0, LOST)?;
                    }
                }
                Act::Wrote => bar(&mut self.front, left, top + 14.0, 1.5, 10.0, WROTE)?,
                Act::Refused => bar(&mut self.front, left - 2.0, top + 16.0, 5.0, 6.0, REFUSED)?,
                Act::Waits
                | Act::Valid
                | Act::Read
                | Act::Torn
                | Act::Writes
                | Act::Failed
                | Act::Stops
                | Act::Ends => {}
            }
        }
        Ok(())
    }

    /// Returns the whole document: the title, the legend, the axes and both layers.
    fn to_svg(&self, plan: &Plan) -> Result<String> {
        let bottom = y(self.rows);
        let width = self.x(self.ended) + 40.0;
        let height = bottom + 50.0;
        let mut svg = format!(
            "<svg xmlns='http://www.w3.org/2000/svg' width='{width:.0}' height='{height:.0}' \
             font-family='sans-serif' font-size='11'>\n\
             <rect width='100%' height='100%' fill='white'/>\n\
             <text x='10' y='20' font-size='15'>{}, seed {}</text>\n",
            plan.store.name, plan.seed,
        );

        for (number, (meaning, colour)) in (0_u32..).zip(LEGEND) {
            let left = 10.0 + 215.0 * f64::from(number);
            bar(&mut svg, left, 32.0, 12.0, 12.0, colour)?;
            label(&mut svg, left + 16.0, 42.0, meaning)?;
        }
        for row in 0..self.rows {
            label(&mut svg, 10.0, y(row) + 24.0, &format!("worker {}", row + 1))?;
        }
        let seconds = Duration::from_micros(self.ended.saturating_sub(self.started)).as_secs();
        for second in 0..=seconds {
            let left = self.x(self.started + second * 1_000_000);
            bar(&mut svg, left, TOP_MARGIN, 0.5, bottom - TOP_MARGIN, GRID)?;
            label(&mut svg, left, bottom + 30.0, &format!("{second} s"))?;
        }

        svg.push_str(&self.back);
        svg.push_str(&self.front);
        svg.push_str("</svg>\n");
        Ok(svg)
    }
}

/// Returns the top edge of `row`.
fn y(row: usize) -> f64 {
    TOP_MARGIN + ROW_HEIGHT * f64::from(u32::try_from(row).unwrap_or_default())
}

fn width_of(time: Duration) -> f64 {
    PIXELS_PER_SECOND * time.as_secs_f64()
}

fn bar(svg: &mut String, x: f64, y: f64, width: f64, height: f64, colour: &str) -> Result<()> {
    let size = format!("width='{width:.1}' height='{height:.1}'");
    Ok(writeln!(svg, "<rect x='{x:.1}' y='{y:.1}' {size} fill='{colour}'/>")?)
}

fn label(svg: &mut String, x: f64, y: f64, text: &str) -> Result<()> {
    Ok(writeln!(svg, "<text x='{x:.1}' y='{y:.1}'>{text}</text>")?)
}

/// Creates and returns the folder for pictures and logs: `chaos` in this program's target folder.
pub(crate) fn output_folder() -> Result<PathBuf> {
    let program = env::current_exe()?;
    let target = program.parent().and_then(Path::parent).context("no target folder")?;
    let output_folder = target.join("chaos");
    fs::create_dir_all(&output_folder)?;
    Ok(output_folder)
}
