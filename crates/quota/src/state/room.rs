//! Makes room for new leases, within the limits of a holder and of the whole state.

use crate::index::{LeaseIndex, PoolIndex, RegionIndex};
use crate::leases::holders::HolderId;
use crate::leases::lease::Phase;
use crate::leases::table::TABLE_SIZE;
use crate::limits::{FEW_LEASES, MAX_LEASES};
use crate::messages::refusal::Refusal;
use crate::state::State;

impl State {
    /// Makes room for one more lease of a known holder, which can have `most`, by forgetting one
    /// that has ended.
    pub(crate) fn make_room_for_holder(
        &mut self,
        pool: PoolIndex,
        id: &HolderId,
        most: usize,
    ) -> Result<(), Refusal> {
        let holder = self.pools[pool].holders.get(id);
        let older = holder.map_or(&[][..], |holder| holder.older());
        if older.len() + 1 < most {
            return Ok(());
        }
        let has_ended = |&&index: &&LeaseIndex| self.leases[index].phase == Phase::Ended;
        match older.iter().find(has_ended).copied() {
            Some(index) => {
                self.forget_lease(index);
                Ok(())
            }
            None => {
                let what = format!("leases of holder {:?} that have not expired", id.name);
                Err(too_many(what, most as u64))
            }
        }
    }

    /// Most leases of the whole state, if the next one is in this region. A region that fills the
    /// table with holders must not lock the others out.
    pub(crate) fn most_leases(&self, pool: PoolIndex, region: RegionIndex) -> usize {
        let has_few = self.pools[pool].regions[region].leases.count < FEW_LEASES;
        match has_few && self.version() >= 5 {
            true => TABLE_SIZE,
            false => MAX_LEASES,
        }
    }

    /// Makes room for one more lease of at most `most`, by forgetting the one that ended first.
    pub(crate) fn make_room(&mut self, most: usize) -> Result<(), Refusal> {
        if self.leases.counting() >= most {
            return Err(too_many("leases", MAX_LEASES as u64));
        }
        if let Some(index) = self.leases.to_forget() {
            self.forget_lease(index);
        }
        Ok(())
    }
}

pub(crate) fn too_many(what: impl Into<String>, most: u64) -> Refusal {
    let what = what.into();
    Refusal::TooMany { what, most }
}
