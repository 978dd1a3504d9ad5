//! Errors of commands, and their exit codes.

use std::process::ExitCode;

use api::status::{NO_QUORUM, Reason, Row, TABLE};
use tonic::{Code, Status};
use tonic_types::StatusExt as _;

/// Why a command failed.
#[derive(Debug)]
pub struct Failure {
    kind: Kind,
    message: String,
    /// Name of the [`Reason`], if a node refused the call.
    reason: Option<String>,
}

/// Kinds of failures; each is the exit code of its number.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    /// The program that read our output has ended, as `head` does. This is not an error.
    OutputClosed = 0,
    Operation = 1,
    Usage = 2,
    Unreachable = 3,
}

impl Failure {
    fn new(kind: Kind, message: impl Into<String>) -> Self {
        Self {
            kind,
            message: input::echo::message(&message.into()),
            reason: None,
        }
    }

    /// The operation was tried and failed.
    pub fn operation(message: impl Into<String>) -> Self {
        Self::new(Kind::Operation, message)
    }

    /// A flag, a file or a value is wrong; nothing was tried.
    pub fn usage(message: impl Into<String>) -> Self {
        Self::new(Kind::Usage, message)
    }

    /// No node could be reached, or none could serve the call.
    pub fn unreachable(message: impl Into<String>) -> Self {
        Self::new(Kind::Unreachable, message)
    }

    /// A write to stdout failed.
    pub(crate) fn stdout(error: &std::io::Error) -> Self {
        let kind = match error.kind() {
            std::io::ErrorKind::BrokenPipe => Kind::OutputClosed,
            _ => Kind::Operation,
        };
        Self::new(kind, format!("can't write to stdout: {error}"))
    }

    /// Adds a line that says what to do.
    #[must_use]
    pub fn hint(mut self, hint: &str) -> Self {
        self.message += &format!("\nhint: {}", input::echo::message(hint));
        self
    }

    /// Adds a list of any length, one line for each item.
    #[must_use]
    pub fn with_lines(mut self, lines: &[String]) -> Self {
        self.message.extend(
            lines
                .iter()
                .map(|it| format!("\n{}", input::echo::message(it))),
        );
        self
    }

    /// Returns the error, and what to do about it if it says so.
    pub fn problem_and_hint(&self) -> (&str, Option<&str>) {
        match self.message.split_once("\nhint: ") {
            Some((problem, hint)) => (problem, Some(hint)),
            None => (&self.message, None),
        }
    }

    /// Whether a node refused the call for this reason.
    pub fn is(&self, reason: Reason) -> bool {
        self.reason.as_deref() == Some(reason.row().name)
    }

    /// Whether a flag, a file or a value is wrong.
    pub fn is_usage(&self) -> bool {
        self.kind == Kind::Usage
    }

    /// Whether no node answered.
    pub fn is_unreachable(&self) -> bool {
        self.kind == Kind::Unreachable
    }

    /// Prints the error to stderr and returns its exit code.
    pub fn report(&self) -> ExitCode {
        ExitCode::from(self.report_with(|text| eprint!("{text}")))
    }

    /// Like [`Failure::report`], but hands the text to `print`.
    pub fn report_with(&self, print: impl FnOnce(&str)) -> u8 {
        if self.kind != Kind::OutputClosed {
            print(&format!("error: {self}\n"));
        }
        self.kind as u8
    }
}

impl std::fmt::Display for Failure {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.message)
    }
}

impl From<Status> for Failure {
    fn from(status: Status) -> Self {
        let reason = status.get_details_error_info().map(|it| it.reason);
        let row = TABLE.iter().find(|row| Some(row.name) == reason.as_deref());
        let mut message = message(&status);
        if let Some(reason) = &reason {
            message += &format!(" [{reason}]");
        }
        match row {
            Some(row) => {
                // A message with advice of its own has it after a semicolon, or names a command.
                let advises = message.contains("; ") || message.contains("preau ");
                let failure = Self {
                    reason,
                    ..Self::new(kind(row), message)
                };
                if lacks_majority(row, &status) {
                    failure.hint("If this lasts, most nodes are out of reach. Run: preau status")
                } else if advises {
                    failure
                } else {
                    failure.hint(row.action)
                }
            }
            // The node's TLS alert has only this name.
            None if message.contains("CertificateRevoked") => {
                Self::unreachable(format!("the nodes refuse your certificate: {message}"))
                    .hint("It is revoked. Ask for a new one: `preau cert new`.")
            }
            None if connection_failed(&status) => {
                Self::unreachable(format!("no node answered: {message}")).hint(
                    "Check that most nodes run, that --nodes or PREAU_NODES names them, and that --tls-ca is set if they \
                     use TLS.",
                )
            }
            None if status.code() == Code::Unimplemented => Self::operation(message).hint(
                "The node does not know this call. Upgrade all nodes, or use the `preau` of their \
                 release.",
            ),
            None => Self::operation(message),
        }
    }
}

/// Whether a node has answered, but reaches too few others to serve the call.
fn lacks_majority(row: &Row, status: &Status) -> bool {
    matches!(row.reason, Reason::LeaderUnreachable) || status.message().contains(NO_QUORUM)
}

/// Returns the kind of failure that a node's refusal is.
fn kind(row: &Row) -> Kind {
    match (row.reason, row.code) {
        // A node answered, so the cluster is not unreachable.
        (Reason::NoCluster | Reason::OutcomeUnknown, _) => Kind::Operation,
        (_, Code::Unavailable | Code::DeadlineExceeded) => Kind::Unreachable,
        _ => Kind::Operation,
    }
}

/// Whether a call failed without an answer. If the connection breaks during a call, the client library makes up the status,
/// with a cause and any code.
fn connection_failed(status: &Status) -> bool {
    matches!(status.code(), Code::Unavailable | Code::DeadlineExceeded)
        || std::error::Error::source(status).is_some()
}

/// Returns a status's message with its causes, or the description of its code if it has none.
fn message(status: &Status) -> String {
    let mut message = match status.message() {
        "" => status.code().description().to_owned(),
        message => message.to_owned(),
    };
    let mut cause = std::error::Error::source(status);
    while let Some(error) = cause {
        let text = error.to_string();
        // "transport error" says nothing that its cause does not.
        if text != "transport error" && !message.contains(&text) {
            message = format!("{message}: {text}");
        }
        cause = error.source();
    }
    message
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_status_has_its_exit_code() {
        let kind = |status: Status| Failure::from(status).kind;
        assert_eq!(kind(Status::unavailable("x")), Kind::Unreachable);
        assert_eq!(kind(Status::deadline_exceeded("x")), Kind::Unreachable);
        assert_eq!(kind(Status::not_found("x")), Kind::Operation);
        assert_eq!(kind(Status::invalid_argument("x")), Kind::Operation);
        let said = Failure::from(Status::not_found("pool \"x\" does not exist")).to_string();
        assert_eq!(said, "pool \"x\" does not exist");
    }

    #[test]
    fn a_refusal_gets_a_hint_unless_it_gives_advice() {
        let text = |message| {
            let status = Status::from(Reason::NoLeader.error(message));
            Failure::from(status).to_string()
        };
        assert_eq!(
            text("no leader"),
            format!(
                "no leader [NO_LEADER]\nhint: {}",
                Reason::NoLeader.row().action
            )
        );
        assert_eq!(
            text("no leader; try again"),
            "no leader; try again [NO_LEADER]"
        );
    }
}
