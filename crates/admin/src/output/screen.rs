//! Live output on a terminal.

use std::io::Write as _;

use crossterm::cursor::MoveTo;
use crossterm::queue;
use crossterm::style::Print;
use crossterm::terminal::{self, Clear, ClearType, DisableLineWrap, EnableLineWrap};

use crate::failure::Failure;

/// Replaces the terminal's content with `text`, cut to the terminal's height.
pub fn redraw(text: &str) -> Result<(), Failure> {
    let rows = terminal::size().map_or(usize::MAX, |(_, rows)| rows.into());
    let mut out = std::io::stdout().lock();
    let drawn = || -> std::io::Result<()> {
        queue!(out, MoveTo(0, 0), DisableLineWrap)?;
        let mut lines = text.lines().take(rows.saturating_sub(1));
        lines.try_for_each(|line| {
            queue!(
                out,
                Print(input::echo::in_order(line)),
                Clear(ClearType::UntilNewLine),
                Print("\r\n")
            )
        })?;
        queue!(out, Clear(ClearType::FromCursorDown), EnableLineWrap)?;
        out.flush()
    }();
    drawn.map_err(|e| Failure::stdout(&e))
}
