//! Passes: users show a code once, and get its class without a login.

use crate::tokens::PassCode;

use super::SharedQueue;

impl SharedQueue {
    /// Lets a user take the pass with the code that they typed. Returns a proof for any front-end
    /// of the region, and the seconds until the pass ends. With the `proof` that they have already,
    /// a user counts only once.
    ///
    /// Returns `None` if no pass has this code, or the pass has ended or is used up.
    pub fn take_pass(&self, unix_s: i64, code: &str, proof: Option<&str>) -> Option<(String, u32)> {
        let code_hash = PassCode::parse(code)?.hash();
        let taken = proof.and_then(|proof| self.read_pass(proof));
        let left_s = {
            let inner = &mut *self.lock();
            let known = inner.rules.pass(code_hash)?;
            let left_s = known.pass.until_s.saturating_sub(unix_s);
            let is_new = taken != Some(code_hash);
            if left_s <= 0 || (is_new && known.is_used_up()) {
                return None;
            }
            if is_new {
                known.users += 1;
                inner.gate.queue.count_pass(code_hash);
            }
            u32::try_from(left_s).unwrap_or(u32::MAX)
        };
        let proof = self.keys.with(|keys| self.scope.sign_pass(keys, code_hash));
        Some((proof, left_s))
    }

    /// Returns the class of a user who took a pass; `None` if that has ended, or the proof is invalid.
    pub fn pass_class(&self, unix_s: i64, proof: &str) -> Option<String> {
        let code_hash = self.read_pass(proof)?;
        let mut inner = self.lock();
        let known = inner.rules.pass(code_hash)?;
        (unix_s < known.pass.until_s).then(|| known.pass.class.clone())
    }

    /// See [`QueueStatus::has_passes`](crate::QueueStatus::has_passes).
    pub(crate) fn has_passes(&self, unix_s: i64) -> bool {
        let inner = self.lock();
        let mut passes = inner.rules.passes.iter();
        passes.any(|known| unix_s < known.pass.until_s) || inner.rules.has_lessons()
    }

    /// Returns the hash of a pass's code, if a front-end of this region has signed the proof.
    pub fn read_pass(&self, proof: &str) -> Option<u64> {
        let read = self.keys.with(|keys| self.scope.read_pass(keys, proof));
        read.ok()
    }
}
