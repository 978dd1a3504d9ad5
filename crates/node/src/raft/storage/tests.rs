//! openraft's own test suite for a log and a state machine.

use std::sync::Arc;

use openraft::StorageError;
use openraft::testing::log::{StoreBuilder, Suite};
use store::{Options, Storage as _, Store};
use tempfile::TempDir;

use super::{LogStorage, StateMachine};
use crate::raft::latencies::Latencies;
use crate::raft::types::{Disk, TypeConfig};

struct Builder;

/// Closes the store before its directory is removed.
struct Guard(Store, #[allow(dead_code)] TempDir);

impl Drop for Guard {
    fn drop(&mut self) {
        self.0.close();
    }
}

impl StoreBuilder<TypeConfig, LogStorage, StateMachine, Guard> for Builder {
    async fn build(&self) -> Result<(Guard, LogStorage, StateMachine), StorageError<TypeConfig>> {
        let dir = TempDir::new().unwrap();
        let store = Store::open(dir.path(), 1, Options::default()).unwrap();
        let disk: Disk = Arc::new(store.clone());
        let Latencies {
            disk_sync, apply, ..
        } = Latencies::default();
        let log = LogStorage::new(disk.clone(), disk_sync);
        let machine = StateMachine::new(disk, apply);
        Ok((Guard(store, dir), log, machine))
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: opens a store for each case"]
async fn log_and_state_machine_pass_the_suite_of_openraft() {
    Suite::test_all(Builder).await.unwrap();
}
