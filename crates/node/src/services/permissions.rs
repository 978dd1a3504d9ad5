//! Permissions of callers. The state machine decides about commands (`State::allows` in `quota`); this module decides
//! about reads, and finds refused commands before they reach the log.

use std::sync::atomic::Ordering;

use api::connect::{CLUSTER_NAME, cluster_name};
use api::status::{self, Reason};
use quota::{
    AccessEntry, CallerId, Change, Command, EditBudget, MemberChange, Origin, Proposal,
    RecordMembers, Refusal, Role, State,
};
use tonic::{Request, Status};

use super::context::Context;
use super::standing::Standing;
use crate::access::Caller;
use crate::raft::MemberError;
use crate::wall_clock::unix_time_ms;

impl Context {
    /// Returns the caller of a request.
    ///
    /// # Errors
    /// If its name is not clear, or it means another cluster.
    pub fn caller<T>(&self, request: &Request<T>) -> Result<Caller, Status> {
        let caller = Caller::of(request).inspect_err(|status| self.log_refused(None, status))?;
        let meant = request.metadata().get(CLUSTER_NAME);
        if let Some(meant) = meant.and_then(|name| name.to_str().ok()) {
            let name = &self.permissions.cluster_name;
            if name.get().is_none()
                && let Some(id) = self.replica.cluster_id()
            {
                let _ = name.set(cluster_name(&id).to_owned());
            }
            if let Some(name) = name.get().filter(|name| *name != meant) {
                let what = format!(
                    "this node belongs to cluster {name:?}, and the caller means {meant:?}"
                );
                let error = Reason::WrongCluster.error(what).with("cluster", name);
                return Err(error.into());
            }
        }
        Ok(caller)
    }

    /// Reads the state for a caller who has any role. Keep `f` short: no entry is applied while it runs.
    ///
    /// # Errors
    /// If the caller has no role, or those of `f`.
    pub fn read<R>(
        &self,
        caller: &Caller,
        f: impl FnOnce(&State) -> Result<R, Refusal>,
    ) -> Result<R, Status> {
        let read = self.replica.with_state(|state| {
            self.permissions.standing(state, caller)?;
            f(state)
        });
        read.map_err(|refusal| self.refused(caller, &refusal))
    }

    /// Returns whether a caller is an admin, as of this node's state.
    pub fn is_admin(&self, state: &State, caller: &Caller) -> bool {
        match self.permissions.standing(state, caller) {
            Ok(Standing::Anyone | Standing::FirstAdmin) => true,
            Ok(Standing::Listed(_, entry)) => entry.role == Role::Admin,
            Err(_) => false,
        }
    }

    /// Returns the caller's entry of the access list, unless they are an admin.
    pub fn limited_role<'a>(&self, state: &'a State, caller: &Caller) -> Option<&'a AccessEntry> {
        match self.permissions.standing(state, caller) {
            Ok(Standing::Listed(_, entry)) if entry.role != Role::Admin => Some(entry),
            _ => None,
        }
    }

    /// Returns the entry of the access list that limits an operator to some regions, if any.
    ///
    /// # Errors
    /// If the caller is neither an operator nor an admin.
    pub fn operator<'a>(
        &self,
        state: &'a State,
        caller: &Caller,
        action: &str,
    ) -> Result<Option<&'a AccessEntry>, Refusal> {
        match self.permissions.standing(state, caller)? {
            Standing::Anyone | Standing::FirstAdmin => Ok(None),
            Standing::Listed(_, entry) => match entry.role {
                Role::Operator | Role::Admin => Ok(Some(entry)),
                Role::Viewer | Role::FrontEnd => Err(Refusal::NotAllowed {
                    caller: entry.name.clone(),
                    action: action.into(),
                    who: "an operator or admin".into(),
                }),
            },
        }
    }

    /// Checks that a caller may change the members. Returns a future that records the change in the audit trail. Await
    /// it before you make the change.
    ///
    /// # Errors
    /// If the caller is no admin.
    pub async fn authorize_members(
        &self,
        caller: &Caller,
        change: MemberChange,
    ) -> Result<impl Future<Output = Result<(), MemberError>>, Status> {
        let mut id = [0; 8];
        getrandom::fill(&mut id).map_err(|error| {
            let what = format!("the system has no random numbers: {error}");
            Status::from(Reason::Internal.error(what))
        })?;
        let command = Command::RecordMembers(RecordMembers {
            request_id: format!("members-{:016x}", u64::from_le_bytes(id)),
            change,
        });
        let call = self.authorize(caller, command).await?;
        Ok(async {
            let outcome = self.replica.propose(call).await?;
            Ok(outcome.map(drop)?)
        })
    }

    /// Lets only admins through, as of this node's state.
    ///
    /// # Errors
    /// If the caller is none.
    pub fn check_admin(&self, caller: &Caller, action: &str) -> Result<(), Status> {
        self.read(caller, |state| self.require_admin(state, caller, action))
    }

    /// Lets only admins through, as of a state.
    ///
    /// # Errors
    /// If the caller is none.
    pub fn require_admin(
        &self,
        state: &State,
        caller: &Caller,
        action: &str,
    ) -> Result<(), Refusal> {
        match self.is_admin(state, caller) {
            true => Ok(()),
            false => Err(Refusal::NotAllowed {
                caller: caller.name.as_deref().unwrap_or_default().into(),
                action: action.into(),
                who: "an admin".into(),
            }),
        }
    }

    /// Lets only front-ends through, as of this node's state.
    pub(super) fn require_front_end(&self, caller: &Caller) -> Result<(), Refusal> {
        let Some(name) = &caller.name else {
            return Ok(());
        };
        self.replica
            .with_state(|state| match self.permissions.standing(state, caller)? {
                Standing::Listed(_, entry) if entry.role == Role::FrontEnd => Ok(()),
                _ => Err(Refusal::NotAllowed {
                    caller: name.to_string(),
                    action: "hold leases".into(),
                    who: "a front-end".into(),
                }),
            })
    }

    /// Returns the call that a caller makes with a command.
    ///
    /// # Errors
    /// If the caller may not give the command.
    pub(super) async fn authorize(
        &self,
        caller: &Caller,
        command: Command,
    ) -> Result<Proposal, Status> {
        if caller.name.is_none() {
            return Ok(self.call(caller, CallerId::CLUSTER, command));
        }
        let mut allowed = self.allows(caller, &command);
        if !matches!(allowed, Ok(Some(_))) {
            // A new leader may not have applied the caller's role yet.
            self.catch_up().await?;
            allowed = self.allows(caller, &command);
        }
        if let Ok(None) = allowed {
            Box::pin(self.add_first_admin(caller)).await?;
            allowed = self.allows(caller, &command);
        }
        match allowed.and_then(|by| by.ok_or(Refusal::NoAccess)) {
            Ok(by) => Ok(self.call(caller, by, command)),
            Err(refusal) => Err(self.refused(caller, &refusal)),
        }
    }

    /// Returns the caller's number if the caller may give a command, and `None` for the first admin, who has none yet.
    fn allows(&self, caller: &Caller, command: &Command) -> Result<Option<CallerId>, Refusal> {
        self.replica
            .with_state(|state| match self.permissions.standing(state, caller)? {
                Standing::Anyone => Ok(Some(CallerId::CLUSTER)),
                Standing::FirstAdmin => Ok(None),
                Standing::Listed(by, _) => state.allows(by, command).map(|()| Some(by)),
            })
    }

    fn call(&self, caller: &Caller, by: CallerId, command: Command) -> Proposal {
        let is_operators = matches!(
            command,
            Command::EditBudget(_)
                | Command::RemoveHolder(_)
                | Command::RecordMembers(_)
                | Command::Restore(_)
                | Command::Revoke(_)
                | Command::SetLessons(_)
        );
        let origin = is_operators.then(|| {
            let address = caller.address.map(|address| address.to_string());
            let origin = Origin {
                address: address.unwrap_or_default(),
                unix_ms: unix_time_ms(),
                comment: caller.comment.clone().unwrap_or_default(),
            };
            Box::new(origin.with_account(caller.account.as_deref()))
        });
        // A renewal may have a gate declared stopped, which the audit trail must date.
        let time = || Origin {
            unix_ms: unix_time_ms(),
            ..Origin::default()
        };
        let is_fenced = matches!(command, Command::RenewFenced(_));
        let origin = origin.or_else(|| is_fenced.then(time).map(Box::new));
        Proposal::new(by, origin, command)
    }

    /// Puts the first admin into the empty access list.
    async fn add_first_admin(&self, caller: &Caller) -> Result<(), Status> {
        let name = caller.name.as_deref().unwrap_or_default().to_owned();
        let revision = self.replica.with_state(State::revision);
        let command = Command::EditBudget(EditBudget {
            request_id: format!("first-admin-{revision}"),
            // Refused if another node has added its first admin meanwhile.
            expected_revision: Some(revision),
            changes: vec![
                Change::SetAccess(AccessEntry {
                    name,
                    role: Role::Admin,
                    pools: Vec::new(),
                    regions: Vec::new(),
                })
                .into(),
            ],
        });
        let call = self.call(caller, CallerId::CLUSTER, command);
        match self.replica.propose(call).await {
            Ok(outcome) => outcome
                .map(drop)
                .map_err(|refusal| status::refused(&refusal)),
            Err(error) => Err(self.request_failed(error)),
        }
    }

    /// Converts a refusal. Counts and logs it if it is about permissions.
    pub(super) fn refused(&self, caller: &Caller, refusal: &Refusal) -> Status {
        let name = caller.name.as_deref().unwrap_or_default();
        let status = match refusal {
            Refusal::NoAccess => {
                let is_revoked = |state: &State| self.permissions.is_revoked(state, caller);
                let what = match self.replica.cluster_id() {
                    _ if self.replica.with_state(is_revoked) => {
                        "has shown a revoked certificate; make a new one: `preau cert new`"
                    }
                    Some(_) => {
                        "has no role in this cluster; an admin can give it one: `preau access grant`"
                    }
                    None => {
                        "is not the first_admin in this node's settings; no one else can call a node without a cluster"
                    }
                };
                Reason::NoAccess.error(format!("{name:?} {what}")).into()
            }
            refusal => status::refused(refusal),
        };
        let about_permissions = matches!(
            refusal,
            Refusal::NoAccess | Refusal::NotAllowed { .. } | Refusal::NotOwner { .. }
        );
        if about_permissions {
            self.log_refused(Some(caller), &status);
        }
        status
    }

    pub fn log_refused(&self, caller: Option<&Caller>, status: &Status) {
        self.permissions.refused.fetch_add(1, Ordering::Relaxed);
        if let Some(others) = self.permissions.log.pass() {
            let name = caller.and_then(|caller| caller.name.as_deref());
            let address = caller.and_then(|caller| caller.address);
            let why = status.message();
            tracing::warn!(name, ?address, why, others, "refused a call");
        }
    }
}
