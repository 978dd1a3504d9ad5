//! How a user stands: in the queue, in the portal, or why neither. The page, the API and the metrics all show it.

use serde::{Deserialize, Serialize};

use quota::Wait;

/// How a user stands, in one word.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum State {
    /// In the queue.
    Waiting,
    /// It is the user's turn, and they are away. They have a slot for a short time.
    Called,
    /// In the queue before the region opens. The order is drawn by lot when it does.
    Before,
    /// In the queue while the operator has paused admission.
    Paused,
    /// The token is from another gate or from before a restart, and the gate is asking the coordinator about it.
    Checking,
    /// Many strangers are coming, and the user's browser has to work before it gets a place.
    Working,
    /// The gate can't reach the coordinator. Places are kept.
    Unreachable,
    /// Users can neither enter nor queue.
    NoEntry,
    /// The gate's queue is full.
    Full,
    /// The browser refuses cookies, and so can't keep a place.
    NoCookies,
    /// The rate limit refused the request.
    TooMany,
    /// The user left the queue, or lost the place after too long without a poll.
    Lost,
    /// The session is over.
    Over,
    /// In the portal.
    Seated,
    /// In the portal, and the session ends soon.
    Ending,
}

impl State {
    /// Every state.
    pub(crate) const ALL: [Self; 15] = [
        Self::Waiting,
        Self::Called,
        Self::Before,
        Self::Paused,
        Self::Checking,
        Self::Working,
        Self::Unreachable,
        Self::NoEntry,
        Self::Full,
        Self::NoCookies,
        Self::TooMany,
        Self::Lost,
        Self::Over,
        Self::Seated,
        Self::Ending,
    ];

    /// Name of the state in the API, on the page and in metrics.
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Waiting => "waiting",
            Self::Called => "called",
            Self::Before => "before",
            Self::Paused => "paused",
            Self::Checking => "checking",
            Self::Working => "working",
            Self::Unreachable => "unreachable",
            Self::NoEntry => "no-entry",
            Self::Full => "full",
            Self::NoCookies => "no-cookies",
            Self::TooMany => "too-many",
            Self::Lost => "lost",
            Self::Over => "over",
            Self::Seated => "seated",
            Self::Ending => "ending",
        }
    }

    /// Whether the user may use the portal.
    pub(crate) const fn is_in(self) -> bool {
        matches!(self, Self::Seated | Self::Ending)
    }

    /// Whether the user had a place or a session, and it is gone.
    pub(crate) const fn is_gone(self) -> bool {
        matches!(self, Self::Over | Self::Lost)
    }

    /// Whether the user has a place in this gate's queue.
    pub(crate) const fn is_queued_here(self) -> bool {
        matches!(
            self,
            Self::Waiting | Self::Called | Self::Before | Self::Paused
        )
    }

    /// Whether the user has a place in the queue of this gate or, as far as it knows yet, of another one.
    pub(crate) const fn is_queued(self) -> bool {
        self.is_queued_here() || matches!(self, Self::Checking)
    }
}

/// The form for the code of a pass.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum PassForm {
    /// The waiting page has a link to it.
    Link,
    /// The user has yet to give a code.
    Field,
    /// The code that the user typed gives no class.
    Wrong,
    /// It is that of a lesson, and works from this time on, in seconds since 1970.
    Early(i64),
    /// Its lesson has ended.
    Over,
    /// Other users have all seats of its lesson.
    Full,
    /// The gate can't ask the cluster about it.
    Unchecked,
}

/// How a user stands, with everything that the page and the API show.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UserStatus {
    /// The status in one word.
    pub state: State,
    /// Users who are ahead, at all gates of the region.
    pub ahead: Option<u64>,
    /// Estimated wait.
    pub wait: Option<Wait>,
    /// The operator's reason why fewer users or none are admitted; empty if there is none.
    pub reason: String,
    /// Whether more users are in than the lease now allows. The gate admits no others until enough of them have left.
    pub fewer: bool,
    /// Time until the next poll, in seconds; `None` if polling is pointless.
    pub ask_in_s: Option<u32>,
    /// When the calendar opens the region again, in seconds since 1970.
    pub opens_unix_s: Option<i64>,
    /// Time left of the session, or to enter, in seconds; `None` without a time limit.
    pub left_s: Option<u32>,
    /// Text for which the user's browser has to find a number, if it has to work.
    pub work: Option<String>,
    /// Set if the pool has passes.
    pub pass_form: Option<PassForm>,
    /// Whether a waiting user has their class by a pass.
    #[serde(default)]
    pub has_pass: bool,
}

impl UserStatus {
    /// Creates a status that says nothing but the state.
    pub const fn new(state: State) -> Self {
        Self {
            state,
            ahead: None,
            wait: None,
            reason: String::new(),
            fewer: false,
            ask_in_s: None,
            opens_unix_s: None,
            left_s: None,
            work: None,
            pass_form: None,
            has_pass: false,
        }
    }
}
