//! The adapter for the messages that only gates of releases up to 0.3.0 send.
//! `front_end::gates::legacy` adapts their pulls.

use client::FrontEnd;

use super::messages::Message;

/// Acts on such a message, and returns whether it has.
pub fn obey(front_end: &FrontEnd, message: &Message<'_>) -> bool {
    let peers = front_end.peers();
    match message {
        Message::GiveUp(_, id) => return peers.with(|gate, now| gate.leave(now, *id)),
        Message::TakeOver(users) => peers.take_over(users),
        Message::Release(key) => front_end.leave_by_key(*key),
        _ => return false,
    }
    true
}
