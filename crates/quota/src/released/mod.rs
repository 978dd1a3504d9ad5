//! The forms of release 0.2.0, which can't grow, and their conversions into those of the rules.
//!
//! | released | the rules see |
//! | --- | --- |
//! | [`Batch`] | [`LogEntry`](crate::LogEntry) |
//! | [`Call`] | [`Proposal`](crate::Proposal) |
//! | [`Command`](crate::Command) | [`Operation`](crate::Operation), whose first kinds it lists |
//! | [`Configure`](crate::Configure) | [`EditBudget`](crate::EditBudget) |
//! | [`Change`](crate::Change) | [`Edit`](crate::Edit), whose first kinds it lists |
//!
//! The two forms of a row have the same bytes in the log. A new command or setting changes nothing
//! here. The last three types are declared in `messages`, because today's forms contain them.

mod batch;
mod call;
mod command;

pub use batch::Batch;
pub use call::Call;
