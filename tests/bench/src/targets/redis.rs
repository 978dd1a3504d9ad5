//! The Redis server that Préau is compared with, and its settings.

/// Name of the program.
pub const PROGRAM: &str = "redis-server";
/// Package that installs it.
pub const PACKAGE: &str = "redis-server";

/// When Redis syncs its log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fsync {
    /// Before each answer.
    Always,
    /// Once a second. A power cut loses up to a second of answers.
    EverySecond,
}

impl Fsync {
    pub const ALL: [Self; 2] = [Self::Always, Self::EverySecond];

    /// Returns the name in the report.
    pub const fn target(self) -> &'static str {
        match self {
            Self::Always => "Redis, always",
            Self::EverySecond => "Redis, everysec",
        }
    }
}
