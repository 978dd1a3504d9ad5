//! Calls by callers of the access list.

use quota::{
    Batch, Call, CallerId, Change, Command, MemberChange, Origin, RecordMembers, Restore, Role,
};

use crate::common::*;

fn by(caller: u32, comment: &str, command: Command) -> Call {
    let origin = Origin {
        address: "192.0.2.7:41000".into(),
        unix_ms: 1_617_692_400_000,
        comment: comment.into(),
    };
    Call {
        by: CallerId(caller),
        origin: (!comment.is_empty()).then(|| Box::new(origin)),
        command,
    }
}

/// The numbers of callers follow the order of their names: `gate` has 1, and `spiffe://ent/ana` has 5.
pub fn story() -> Vec<Batch> {
    let gate = set_access("gate.corse", Role::FrontEnd, &["ent"], &["corse"]);
    let changes = vec![
        set_pool("ent", 100),
        set_region("corse", 10, None, 1),
        set_region("normandie", 20, None, 1),
        set_access("spiffe://ent/ana", Role::Admin, &[], &[]),
        gate.clone(),
        set_access("gate", Role::FrontEnd, &[], &[]),
        set_access("luca", Role::Operator, &[], &["corse"]),
        set_access("paul", Role::Viewer, &[], &[]),
    ];
    let remove = |name: &str| Change::RemoveAccess { name: name.into() };
    let again = vec![remove("gate.corse"), remove("paul"), gate];
    let members = |id: &str, change| {
        let request_id = id.into();
        Command::RecordMembers(RecordMembers { request_id, change })
    };
    let add = MemberChange::Add {
        node_id: 4,
        address: "10.0.0.4:4501".into(),
    };
    let lead = MemberChange::TransferLeadership { node_id: None };
    // A part of a larger backup. The rest never comes.
    let part = Command::Restore(Restore {
        request_id: "half".into(),
        offset: 0,
        part: vec![7; 20],
        is_last: false,
        replaces: true,
    });
    let calls = vec![
        by(2, "", take("corse", "bastia", 4, 1, 30)),
        by(1, "", take("corse", "bastia", 9, 1, 5)),
        by(2, "", take("normandie", "bastia", 4, 1, 30)),
        by(1, "", renew(super::nth_lease(1), 2, 0, 0)),
        by(3, "exams", remove_holder("gone", "calvi")),
        by(5, "a new certificate", configure("again", again)),
        by(2, "", renew(super::nth_lease(1), 2, 30, 30)),
        by(5, "a fourth node", members("add", add)),
        by(5, "", members("lead", lead)),
        by(5, "", members("vote", MemberChange::Promote { node_id: 4 })),
        by(5, "", members("leave", MemberChange::Remove { node_id: 2 })),
        by(0, "", members("leads", MemberChange::Lead { node_id: 4 })),
        by(0, "", Command::RecoverPools),
        by(5, "", part),
    ];
    vec![
        Batch::new(1_000, vec![configure("first", changes)]),
        Batch {
            time_ms: 2_000,
            calls,
        },
    ]
}

pub fn tail() -> Vec<Batch> {
    let calls = vec![
        by(6, "", take("corse", "bastia", 1, 1, 30)),
        by(3, "", remove_holder("gone", "bastia")),
        by(0, "", configure("last", vec![set_pool("ent", 50)])),
    ];
    let time_ms = 3_000;
    vec![Batch { time_ms, calls }]
}
