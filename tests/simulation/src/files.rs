//! The disks below the files of gates and front-ends. The files are real, but a disk can hang.

use std::cell::RefCell;
use std::collections::BTreeMap;

use text_file::errands::Job;

use crate::machine;
use crate::net::MachineId;

thread_local! {
    /// The jobs that wait for each disk that hangs.
    static HUNG: RefCell<BTreeMap<MachineId, Vec<Job>>> = const { RefCell::new(BTreeMap::new()) };
}

/// Runs a job of the running machine at once, or when its disk is back.
pub fn run(job: Job) {
    match machine::running().filter(|&it| is_hung(it)) {
        Some(machine) => HUNG.with_borrow_mut(|it| it.entry(machine).or_default().push(job)),
        None => job(),
    }
}

pub fn is_hung(machine: MachineId) -> bool {
    HUNG.with_borrow(|it| it.contains_key(&machine))
}

pub fn set_hung(machine: MachineId, hangs: bool) {
    let jobs = take(machine).unwrap_or_default();
    if hangs {
        HUNG.with_borrow_mut(|it| it.insert(machine, jobs));
    } else {
        jobs.into_iter().for_each(|job| job());
    }
}

/// Forgets the jobs of a process that has ended.
pub fn drop_jobs(machine: MachineId) {
    let jobs = take(machine);
    set_hung(machine, jobs.is_some());
}

/// Kills a process, which writes nothing more, although its destructors run.
pub fn without_writes(machine: MachineId, kill: impl FnOnce()) {
    let hangs = is_hung(machine);
    set_hung(machine, true);
    kill();
    drop_jobs(machine);
    set_hung(machine, hangs);
}

fn take(machine: MachineId) -> Option<Vec<Job>> {
    HUNG.with_borrow_mut(|it| it.remove(&machine))
}
