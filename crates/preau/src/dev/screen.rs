//! Progress of `preau dev`: a live table on a terminal, else one line a second on stderr.

use std::io::{IsTerminal as _, Write as _};

use admin::failure::Failure;
use admin::output::Output;
use admin::output::screen::redraw;
use crossterm::cursor::{Hide, Show};
use crossterm::execute;
use crossterm::terminal::{
    DisableLineWrap, EnableLineWrap, EnterAlternateScreen, LeaveAlternateScreen,
};

use super::summary::Summary;

/// Dropping this restores the terminal.
pub enum Screen {
    Table,
    Lines,
}

impl Screen {
    /// Takes over the terminal if there is one and the output format is a table.
    pub fn new(output: Output) -> Self {
        let mut stdout = std::io::stdout();
        let live = output == Output::Table && stdout.is_terminal();
        if live && execute!(stdout, EnterAlternateScreen, Hide, DisableLineWrap).is_ok() {
            Self::Table
        } else {
            Self::Lines
        }
    }

    /// Shows the figures as they are now.
    pub fn draw(&self, summary: &Summary) -> Result<(), Failure> {
        match self {
            Self::Table => {
                let size = crossterm::terminal::size();
                let (columns, rows) = size.unwrap_or((u16::MAX, u16::MAX));
                redraw(&summary.screen(columns.into(), rows.into()))
            }
            Self::Lines => {
                // Progress is not worth an error.
                let _ = writeln!(std::io::stderr(), "{}", summary.line());
                Ok(())
            }
        }
    }
}

impl Drop for Screen {
    fn drop(&mut self) {
        if matches!(self, Self::Table) {
            let _ = execute!(
                std::io::stdout(),
                EnableLineWrap,
                Show,
                LeaveAlternateScreen
            );
        }
    }
}
