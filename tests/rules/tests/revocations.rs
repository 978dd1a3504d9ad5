//! Revoked certificates only accumulate.

use quota::limits::{MAX_ISSUER_BYTES, MAX_ISSUERS, MAX_REVOKED, MAX_SERIAL_BYTES};
use quota::{
    AuditFilter, CertificateId, Command, EditBudget, Layer, LogEntry, Place, Refusal, Restore,
    Revoke, Role, Set, Setting, State,
};

use crate::common::*;

fn revoked(state: &State) -> usize {
    state.revocations().certificates().len()
}

#[test]
fn restore_adds_the_backups_revocations_and_removes_none() {
    let (mut lost, mut state) = (State::default(), State::default());
    run(&mut lost, 1, revoke(None, 0..2)).unwrap();
    // A signal has a field of its own in a snapshot, next to that of the revocations.
    let budget = vec![set_pool("ent", 9), set_region("corse", 1, None, 1)];
    run(&mut lost, 1, configure("budget", budget)).unwrap();
    let signal = Set::new("ent", Place::region("corse"), Layer::Signal);
    let signal = signal.with(Setting::PortalSlots, Some(8));
    run(
        &mut lost,
        1,
        EditBudget::new("signal".to_owned(), vec![signal.into()]).into(),
    )
    .unwrap();
    run(&mut state, 2, revoke(None, 1..4)).unwrap();
    let before = state.revocations().checksum();
    let restore = Command::Restore(Restore {
        request_id: "restore".into(),
        offset: 0,
        part: lost.backup(),
        is_last: true,
        replaces: true,
    });
    run(&mut state, 3, restore).unwrap();
    run(&mut state, 4, Command::RecoverPools).unwrap();

    let restarted = State::restore(&state.snapshot()).unwrap();
    assert_eq!(revoked(&restarted), 4);
    let checksum = restarted.revocations().checksum();
    assert!(checksum == state.revocations().checksum() && checksum != before);
}

#[test]
fn only_an_admin_revokes_and_a_retry_leaves_no_second_record() {
    let mut state = State::default();
    let roles = [("ana", Role::Admin), ("marie", Role::Operator)];
    let roles = roles.map(|(name, role)| set_access(name, role, &[], &[]));
    run(&mut state, 1, configure("roles", roles.into())).unwrap();
    let [ana, marie] = ["ana", "marie"].map(|name| state.caller(name).unwrap());
    let records = |state: &State| state.audit(&AuditFilter::default(), 100).len();
    let before = records(&state);

    let refusal = run_by(&mut state, 2, marie, revoke(Some("ana"), 0..2));
    assert!(matches!(refusal, Err(Refusal::NotAllowed { .. })));
    assert_eq!(revoked(&state), 0);
    for _ in 0..2 {
        run_by(&mut state, 3, ana, revoke(Some("marie"), 0..2)).unwrap();
    }
    assert_eq!((revoked(&state), records(&state)), (2, before + 1));
}

#[test]
fn largest_revocation_fits_a_log_entry_and_one_more_is_refused() {
    let padded = |number: usize, bytes| format!("{number:0bytes$}").into_bytes();
    let certificates = (0..MAX_REVOKED).map(|nth| CertificateId {
        issuer: padded(nth % MAX_ISSUERS, MAX_ISSUER_BYTES),
        serial: padded(nth, MAX_SERIAL_BYTES),
    });
    let largest = Revoke {
        name: None,
        certificates: certificates.collect(),
    };
    let (entry, mut state) = (LogEntry::of(1, [largest.into()]), State::default());
    entry.encode().unwrap();
    state.apply_entry(&entry).remove(0).unwrap();

    let refusal = run(&mut state, 2, revoke(None, 0..1));
    assert!(matches!(refusal, Err(Refusal::TooMany { .. })));
    assert_eq!(revoked(&state), MAX_REVOKED);
}
