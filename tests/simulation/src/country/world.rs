//! The machines of a story, and how their time passes.
//!
//! A machine runs when it gets bytes or a signal, when its disk has finished, and otherwise once in
//! each [`DOZE`]. Its own clock and timers stay exact, but other machines may see what a timer has
//! done that much later. Time without events therefore takes few steps.

use std::cell::{Cell, OnceCell, RefCell};
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Write};
use std::path::PathBuf;
use std::rc::Rc;
use std::time::Duration;

use jiff::Timestamp;
use tokio::time::sleep;

use crate::disk::Disk;
use crate::machine::{self, SimulatedMachine};
use crate::net::{MachineId, Net, Quality};
use crate::trace::Trace;
use crate::{files, system_calls};

const MS: u64 = 1_000_000;
/// Longest time for which a machine doesn't run, in nanoseconds.
const DOZE: u64 = 50 * MS;

thread_local! {
    static WORLD: OnceCell<Rc<World>> = const { OnceCell::new() };
    static LOGS: RefCell<BTreeMap<MachineId, File>> = const { RefCell::new(BTreeMap::new()) };
}

struct World {
    net: Net,
    trace: Trace,
    machines: RefCell<BTreeMap<MachineId, Rc<RefCell<Dozing>>>>,
    disks: RefCell<BTreeMap<MachineId, Disk>>,
    /// Machines that the story has just started or signalled.
    called: RefCell<Vec<MachineId>>,
    /// Difference between all wall clocks and true time.
    wall_ns: Cell<i64>,
}

struct Dozing {
    machine: SimulatedMachine,
    /// The true time up to which it has run.
    until_ns: u64,
}

/// Creates the world, without any machine.
pub fn create(trace: Trace) {
    let net = Net::install(fastrand::u64(..), trace.clone());
    // All pieces of a message then arrive together, and wake their machine once.
    net.set_quality(Quality {
        slowest_ns: MS,
        lost_permille: 0,
    });
    let world = World {
        net,
        trace,
        machines: RefCell::default(),
        disks: RefCell::default(),
        called: RefCell::default(),
        wall_ns: 0.into(),
    };
    WORLD.with(|it| _ = it.set(Rc::new(world)));
}

fn world() -> Rc<World> {
    WORLD.with(|it| Rc::clone(it.get().expect("only a story has a world")))
}

/// Returns the network, so that a story can partition, delay and repair it.
pub fn net() -> Net {
    world().net.clone()
}

/// Lets seconds pass.
pub async fn pass(seconds: u64) {
    sleep(Duration::from_secs(seconds)).await;
}

/// Lets time pass until the wall clocks show a moment.
pub async fn pass_until(moment: Timestamp) {
    let left = moment.duration_since(Timestamp::now());
    sleep(left.try_into().unwrap_or_default()).await;
}

/// Sets the wall clocks of all machines. No time passes for leases and sessions.
pub fn set_clocks(moment: Timestamp) {
    let world = world();
    let step_ns = moment.duration_since(Timestamp::now()).as_nanos() as i64;
    world.wall_ns.update(|it| it + step_ns);
    system_calls::set_wall_ns(world.wall_ns.get());
}

/// Starts the process of a machine. Its log goes to `NAME.log`.
pub fn start(id: MachineId, name: &str, process: impl Future<Output = ()> + 'static) {
    let mut options = File::options();
    let log = options
        .create(true)
        .append(true)
        .open(format!("{name}.log"));
    LOGS.with_borrow_mut(|it| it.insert(id, log.unwrap()));
    let new = || Dozing {
        machine: SimulatedMachine::new(id, 0),
        until_ns: system_calls::now_ns(),
    };
    let world = world();
    let mut machines = world.machines.borrow_mut();
    let dozing = machines.entry(id).or_insert_with(|| Rc::new(new().into()));
    let machine = &mut dozing.borrow_mut().machine;
    assert!(!machine.is_up(), "{name} runs already");
    machine.start(process);
    wake(id);
}

/// Lets a machine run in the next step.
pub fn wake(id: MachineId) {
    world().called.borrow_mut().push(id);
}

fn with_machine<R>(id: MachineId, work: impl FnOnce(&mut SimulatedMachine) -> R) -> Option<R> {
    let dozing = world().machines.borrow().get(&id).cloned()?;
    Some(work(&mut dozing.borrow_mut().machine))
}

pub fn is_up(id: MachineId) -> bool {
    with_machine(id, |it| it.is_up()) == Some(true)
}

/// Ends a machine's process as SIGKILL does.
pub fn kill(id: MachineId) {
    assert!(is_up(id), "machine {id} has no process");
    files::without_writes(id, || _ = with_machine(id, |it| it.kill(0)));
}

/// Stops or continues a machine's process, as SIGSTOP and SIGCONT do.
pub fn set_frozen(id: MachineId, is_frozen: bool) {
    with_machine(id, |it| {
        it.paused_until_ns = if is_frozen { u64::MAX } else { 0 }
    });
}

/// Returns a machine's disk. A new one is empty, and belongs to the node with this id.
pub fn disk(node: MachineId, node_id: u64) -> Disk {
    let world = world();
    let new = || {
        let mut dirs = (1..).map(|nth| PathBuf::from(format!("node-{node}-disk-{nth}")));
        let dir = std::path::absolute(dirs.find(|it| !it.exists()).unwrap())?;
        Disk::new(node_id, &dir, fastrand::u64(..), world.trace.clone())
    };
    let mut disks = world.disks.borrow_mut();
    disks.entry(node).or_insert_with(|| new().unwrap()).clone()
}

/// Takes a node's disk out, and puts another in its place. Without one, it gets an empty disk.
pub fn swap_disk(node: MachineId, other: Option<Disk>) -> Disk {
    assert!(!is_up(node), "node {node} is running");
    let world = world();
    let mut disks = world.disks.borrow_mut();
    let own = disks.remove(&node).unwrap();
    disks.extend(other.map(|it| (node, it)));
    own
}

/// Moves time to the next event, and runs the machines that it concerns.
pub fn step() {
    let world = world();
    let disks = world.disks.borrow().clone();
    let mut events = world.net.arrivals();
    events.extend(
        disks
            .iter()
            .filter_map(|(&id, it)| Some((it.due_ns()?, id))),
    );
    events.extend(world.called.take().into_iter().map(|id| (0, id)));
    let earliest_ns = system_calls::now_ns() + MS;
    let due_ns = events.iter().map(|it| it.0).min().unwrap_or(u64::MAX);
    let now_ns = due_ns
        .clamp(earliest_ns, earliest_ns.next_multiple_of(DOZE))
        .next_multiple_of(MS);
    events.retain(|it| it.0 <= now_ns);
    let mut woken = Vec::from_iter(events.iter().map(|it| it.1));
    woken.sort_unstable();
    woken.dedup();

    // A machine must not see an event while its clock is still in the past.
    system_calls::set_now_ns(now_ns - MS);
    for &id in &woken {
        world.run(id, now_ns - MS);
    }
    system_calls::set_now_ns(now_ns);
    world.net.step(now_ns);
    disks.values().for_each(|it| it.step(now_ns));
    if now_ns.is_multiple_of(DOZE) {
        woken = Vec::from_iter(world.machines.borrow().keys().copied());
    }
    for id in woken {
        world.run(id, now_ns);
    }
}

impl World {
    fn run(&self, id: MachineId, until_ns: u64) {
        let dozing = Rc::clone(&self.machines.borrow()[&id]);
        let dozing = &mut *dozing.borrow_mut();
        if until_ns > dozing.until_ns {
            dozing.machine.wall_ns = self.wall_ns.get();
            dozing.machine.step(until_ns - dozing.until_ns);
            dozing.until_ns = until_ns;
        }
    }
}

/// The log of the machine that is running.
pub struct Log;

impl Write for Log {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        LOGS.with_borrow_mut(|logs| {
            let file = machine::running().and_then(|it| logs.get_mut(&it));
            file.map_or(Ok(line.len()), |it| it.write(line))
        })
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
