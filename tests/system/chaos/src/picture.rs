//! A run as a picture: a row for each worker, from left to right the time.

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

const LEFT: f64 = 90.0;
const TOP: f64 = 70.0;
const ROW: f64 = 44.0;
/// A second.
const SECOND: f64 = 70.0;

/// What is shown, and in which colour.
const LEGEND: [(&str, &str); 7] = [
    ("holds the lock", "#9ecae1"),
    ("stopped", "#bdbdbd"),
    ("slow answers, or none", "#dadaeb"),
    ("killed, cut off, or a server's fault", "#252525"),
    ("wrote", "#31a354"),
    ("refused by a fence", "#e6550d"),
    ("overwritten without a fence", "#de2d26"),
];

/// Draws it into the target folder.
pub(crate) fn draw(
    plan: &Plan,
    started: u64,
    events: &[(usize, Event)],
    suffered: &[(u64, Fault)],
    overwritten: &BTreeSet<String>,
) -> Result<PathBuf> {
    let [holds, stopped, slow, sudden, wrote, refused, lost] = LEGEND.map(|(_, colour)| colour);
    let x = |micros: u64| {
        LEFT + SECOND * Duration::from_micros(micros.saturating_sub(started)).as_secs_f64()
    };
    let last = events.iter().map(|(_, event)| event.micros).max().unwrap_or(started);
    let rows = events.iter().map(|&(worker, _)| worker + 1).max().unwrap_or_default();
    let y = |row: usize| TOP + ROW * f64::from(u32::try_from(row).unwrap_or_default());

    let (mut back, mut front) = (String::new(), String::new());
    for &(at, fault) in suffered {
        let (left, long) = (x(at), |time: Duration| SECOND * time.as_secs_f64());
        match fault {
            Fault::Stop { worker, time } => {
                bar(&mut back, left, y(worker) + 4.0, long(time), 30.0, stopped)?
            }
            Fault::Delay { worker, time } | Fault::HalfOpen { worker, time } => {
                bar(&mut back, left, y(worker) + 4.0, long(time), 30.0, slow)?;
            }
            Fault::Kill { worker } | Fault::Cut { worker } => {
                bar(&mut front, left, y(worker) + 2.0, 2.0, 34.0, sudden)?;
                label(&mut front, left + 4.0, y(worker) + 40.0, &fault.to_string())?;
            }
            Fault::Freeze { time, .. } => {
                bar(&mut back, left, y(rows) - 4.0, long(time), 4.0, sudden)?;
                label(&mut front, left, y(rows) + 12.0, &fault.to_string())?;
            }
            Fault::Restart { .. } | Fault::Flush | Fault::Failover => {
                bar(&mut front, left, TOP, 2.0, y(rows) - TOP, sudden)?;
                label(&mut front, left + 4.0, y(rows) + 12.0, &fault.to_string())?;
            }
        }
    }
    for (number, &(worker, ref event)) in events.iter().enumerate() {
        let (left, top) = (x(event.micros), y(worker));
        match event.act {
            Act::Holds => {
                let mut later = events[number + 1..].iter().filter(|&&(at, _)| at == worker);
                let end = later.find(|(_, later)| matches!(later.act, Act::Ends | Act::Holds));
                let width = x(end.map_or(event.micros, |(_, end)| end.micros)) - left;
                bar(&mut back, left, top + 10.0, width.max(1.0), 18.0, holds)?;
            }
            Act::Wrote if event.register == UNFENCED => {
                if overwritten.contains(&event.entry) {
                    bar(&mut front, left, top + 6.0, 2.0, 26.0, lost)?;
                }
            }
            Act::Wrote => bar(&mut front, left, top + 14.0, 1.5, 10.0, wrote)?,
            Act::Refused => bar(&mut front, left - 2.0, top + 16.0, 5.0, 6.0, refused)?,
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

    let (width, height) = (x(last) + 40.0, y(rows) + 50.0);
    let mut svg = format!(
        "<svg xmlns='http://www.w3.org/2000/svg' width='{width:.0}' height='{height:.0}' \
         font-family='sans-serif' font-size='11'>\n<rect width='100%' height='100%' fill='white'/>\n\
         <text x='10' y='20' font-size='15'>{}, seed {}</text>\n",
        plan.store.name, plan.seed,
    );
    for (number, (what, colour)) in (0_u32..).zip(LEGEND) {
        let left = 10.0 + 215.0 * f64::from(number);
        bar(&mut svg, left, 32.0, 12.0, 12.0, colour)?;
        label(&mut svg, left + 16.0, 42.0, what)?;
    }
    for row in 0..rows {
        label(&mut svg, 10.0, y(row) + 24.0, &format!("worker {}", row + 1))?;
    }
    let seconds = Duration::from_micros(last.saturating_sub(started)).as_secs();
    for second in 0..=seconds {
        let left = x(started + second * 1_000_000);
        bar(&mut svg, left, TOP, 0.5, y(rows) - TOP, "#d9d9d9")?;
        label(&mut svg, left, y(rows) + 30.0, &format!("{second} s"))?;
    }
    svg.push_str(&back);
    svg.push_str(&front);
    svg.push_str("</svg>\n");

    let path = gallery()?.join(format!("{}.svg", plan.store.name));
    let told = events.iter().map(|(worker, event)| format!("{} {event}\n", worker + 1));
    fs::write(path.with_extension("log"), told.collect::<String>())?;
    fs::write(&path, svg)?;
    Ok(path)
}

fn bar(svg: &mut String, x: f64, y: f64, width: f64, height: f64, colour: &str) -> Result<()> {
    let size = format!("width='{width:.1}' height='{height:.1}'");
    Ok(writeln!(svg, "<rect x='{x:.1}' y='{y:.1}' {size} fill='{colour}'/>")?)
}

fn label(svg: &mut String, x: f64, y: f64, text: &str) -> Result<()> {
    Ok(writeln!(svg, "<text x='{x:.1}' y='{y:.1}'>{text}</text>")?)
}

/// Where the pictures are: `chaos` in the target folder, where this program is too.
pub(crate) fn gallery() -> Result<PathBuf> {
    let program = env::current_exe()?;
    let target = program.parent().and_then(Path::parent).context("no target folder")?;
    let gallery = target.join("chaos");
    fs::create_dir_all(&gallery)?;
    Ok(gallery)
}
