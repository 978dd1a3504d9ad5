//! Short ways to make commands and apply them.
#![allow(dead_code, clippy::expect_used, clippy::panic, missing_docs)]

pub mod audit;
pub mod gates;
pub mod report;
pub mod story;

pub use self::report::{Report, is_open};

use proptest::prelude::ProptestConfig;
use proptest::test_runner::RngSeed;
use quota::{
    AccessEntry, CallerId, Change, Command, EditBudget, Grant, LeaseId, LogEntry, Outcome,
    Proposal, QueueGrant, RemoveHolder, Renew, Reply, Return, Role, SetPool, SetRegion, State,
    Take,
};

/// A number of random cases, always the same ones. To run other ones, and more: `PROPTEST_CASES=1000000
/// PROPTEST_RNG_SEED=7 cargo test --release -p rules`.
pub fn cases(by_default: u32) -> ProptestConfig {
    let given = ProptestConfig::default();
    let cases = match std::env::var("PROPTEST_CASES") {
        Ok(_) => given.cases,
        Err(_) => by_default,
    };
    let rng_seed = match given.rng_seed {
        RngSeed::Random => RngSeed::Fixed(1),
        fixed => fixed,
    };
    ProptestConfig {
        cases,
        rng_seed,
        max_shrink_iters: 20_000,
        failure_persistence: None,
        ..given
    }
}

/// Time to live of the leases in most tests. It is short, so that they soon expire.
pub const SHORT_TTL_MS: u64 = 10_000;

pub fn set_pool(name: &str, capacity: u64) -> Change {
    Change::SetPool(SetPool {
        name: name.into(),
        capacity,
        ttl_ms: Some(SHORT_TTL_MS),
        drift_ppm: None,
    })
}

pub fn set_region(name: &str, nominal: u64, ceiling: Option<u64>, weight: u32) -> Change {
    Change::SetRegion(SetRegion {
        pool: "ent".into(),
        name: name.into(),
        nominal,
        ceiling,
        weight,
    })
}

pub fn configure(id: &str, changes: Vec<Change>) -> Command {
    Command::EditBudget(EditBudget {
        request_id: id.into(),
        expected_revision: None,
        changes: changes.into_iter().map(Into::into).collect(),
    })
}

pub fn take(region: &str, holder: &str, epoch: u64, seq: u64, wanted: u64) -> Command {
    let (pool, region, holder) = ("ent".into(), region.into(), holder.into());
    Command::Take(Take {
        pool,
        region,
        holder,
        epoch,
        seq,
        wanted,
        kept: 0,
    })
}

pub fn renew(lease: LeaseId, seq: u64, kept: u64, wanted: u64) -> Command {
    Command::Renew(Renew {
        lease,
        seq,
        kept,
        wanted,
        queue: None,
    })
}

pub fn give_back(lease: LeaseId, seq: u64) -> Command {
    Command::Return(Return { lease, seq })
}

pub fn remove_holder(id: &str, holder: &str) -> Command {
    Command::RemoveHolder(RemoveHolder {
        request_id: id.into(),
        holder: holder.into(),
        pool: None,
        is_stopped: false,
    })
}

/// Gives a caller access to some pools and regions, or to all if there are none.
/// Revokes the certificates of one authority that have these serial numbers.
pub fn revoke(name: Option<&str>, serials: std::ops::Range<u32>) -> Command {
    let certificates = serials.map(|serial| quota::CertificateId {
        issuer: b"authority".to_vec(),
        serial: serial.to_be_bytes().to_vec(),
    });
    Command::from(quota::Revoke {
        name: name.map(Into::into),
        certificates: certificates.collect(),
    })
}

pub fn set_access(name: &str, role: Role, pools: &[&str], regions: &[&str]) -> Change {
    let names = |list: &[&str]| list.iter().map(|&name| name.to_owned()).collect();
    Change::SetAccess(AccessEntry {
        name: name.into(),
        role,
        pools: names(pools),
        regions: names(regions),
    })
}

/// Applies a command of the cluster itself.
pub fn run(state: &mut State, time_ms: u64, command: Command) -> Outcome {
    run_by(state, time_ms, CallerId::CLUSTER, command)
}

/// Encodes a batch with one call like the log does, and applies it.
pub fn run_by(state: &mut State, time_ms: u64, by: CallerId, command: Command) -> Outcome {
    let call = Proposal {
        by,
        ..command.into()
    };
    let batch = LogEntry::new(time_ms, vec![call]);
    assert_eq!(
        LogEntry::decode(&batch.encode().expect("it fits")).as_ref(),
        Ok(&batch)
    );
    state
        .apply_entry(&batch)
        .pop()
        .expect("one outcome for one command")
}

pub fn tick(state: &mut State, time_ms: u64) {
    assert!(
        state
            .apply_entry(&LogEntry::of(time_ms, Vec::new()))
            .is_empty()
    );
}

pub fn queue_grant(reply: Reply) -> QueueGrant {
    match reply {
        Reply::QueueGrant(grant) => *grant,
        other => panic!("expected a grant with a queue, got {other:?}"),
    }
}

pub fn granted(outcome: Outcome) -> Grant {
    match outcome {
        Ok(Reply::Grant(grant)) => grant,
        other => panic!("expected a grant, got {other:?}"),
    }
}
