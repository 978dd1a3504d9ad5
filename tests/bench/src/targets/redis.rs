//! The servers of Redis and Valkey that Préau is compared with, and their settings.

/// A server that speaks Redis's protocol.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Server {
    /// Name in the report.
    pub name: &'static str,
    /// Name of the program, and of its package.
    pub program: &'static str,
}

pub const REDIS: Server = Server {
    name: "Redis",
    program: "redis-server",
};

/// Measured too if it is on the `PATH`. Debian 12 lacks it, and conda-forge has it.
pub const VALKEY: Server = Server {
    name: "Valkey",
    program: "valkey-server",
};

impl Server {
    /// Returns the name of its rows in the report.
    pub fn target(self, sync: Fsync) -> String {
        format!("{}, {}", self.name, sync.name())
    }
}

/// When the server syncs its log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fsync {
    /// Before each answer.
    Always,
    /// Once a second. A power cut loses up to a second of answers.
    EverySecond,
}

impl Fsync {
    pub const ALL: [Self; 2] = [Self::Always, Self::EverySecond];

    /// Returns the value of the option `appendfsync`.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Always => "always",
            Self::EverySecond => "everysec",
        }
    }
}
