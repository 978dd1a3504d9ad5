# Tests of alerts.yml: promtool test rules alerts_test.yml

rule_files: [alerts.yml]
evaluation_interval: 15s

tests:
  - name: no alert fires while all is well
    interval: 15s
    input_series:
      - series: 'preau_node_leads{instance="node-1.example:9181", job="preau-nodes"}'
        values: 1x60
      - series: 'preau_gate_coordinator_connected{instance="gate-1.example:9180", job="preau-gates"}'
        values: 1x60
      - series: 'up{instance="gate-1.example:9180", job="preau-gates"}'
        values: 1x60
      - series: 'up{instance="node-1.example:9181", job="preau-nodes"}'
        values: 1x60
      - series: 'preau_queue_oldest_seconds{pool="ent", region="normandie", class="everyone", instance="node-1.example:9181", job="preau-nodes"}'
        values: 60x60
      - series: 'preau_region_open{pool="ent", region="normandie", instance="node-1.example:9181", job="preau-nodes"}'
        values: 1x60
      - series: 'preau_queue_oldest_seconds{pool="ent", region="bretagne", class="everyone", instance="node-1.example:9181", job="preau-nodes"}'
        values: 2700x60
      - series: 'preau_region_open{pool="ent", region="bretagne", instance="node-1.example:9181", job="preau-nodes"}'
        values: 0x60
      - series: 'preau_region_nominal_slots{pool="ent", region="normandie", instance="node-1.example:9181", job="preau-nodes"}'
        values: 1000x60
      - series: 'preau_region_portal_limit_slots{pool="ent", region="normandie", instance="node-1.example:9181", job="preau-nodes"}'
        values: 700x10 _x50
      - series: 'preau_pool_held_slots{pool="ent", instance="node-1.example:9181", job="preau-nodes"}'
        values: 900x60
      - series: 'preau_pool_capacity_slots{pool="ent", instance="node-1.example:9181", job="preau-nodes"}'
        values: 1000x60
      - series: 'preau_call_errors_total{reason="TOO_BUSY", instance="node-1.example:9181", job="preau-nodes"}'
        values: 0+3x60
      - series: 'preau_call_errors_total{reason="NO_LEADER", instance="node-1.example:9181", job="preau-nodes"}'
        values: 0+1500x60
      - series: 'preau_raft_member_lag_entries{member="2", instance="node-1.example:9181", job="preau-nodes"}'
        values: 10x60
      - series: 'preau_disk_sync_duration_seconds_bucket{le="0.1", instance="node-1.example:9181", job="preau-nodes"}'
        values: 0+100x60
      - series: 'preau_disk_sync_duration_seconds_bucket{le="0.5", instance="node-1.example:9181", job="preau-nodes"}'
        values: 0+100x60
      - series: 'preau_disk_sync_duration_seconds_bucket{le="+Inf", instance="node-1.example:9181", job="preau-nodes"}'
        values: 0+100x60
      - series: 'preau_disk_free_bytes{instance="node-1.example:9181", job="preau-nodes"}'
        values: 50e9x60
      - series: 'preau_disk_size_bytes{instance="node-1.example:9181", job="preau-nodes"}'
        values: 100e9x60
      - series: 'preau_certificate_expiry_timestamp_seconds{instance="node-1.example:9181", job="preau-nodes"}'
        values: 2592000x60
      - series: 'preau_gate_certificate_expiry_timestamp_seconds{instance="gate-1.example:9180", job="preau-gates"}'
        values: 2592000x60
      - series: 'preau_time_seconds{instance="node-1.example:9181", job="preau-nodes"}'
        values: 0+15x60
      - series: 'preau_region_silent_gates{pool="ent", region="normandie"}'
        values: 0x60
      - series: 'preau_region_reporting_gates{pool="ent", region="normandie"}'
        values: 2x60
      - series: 'preau_region_expected_gates{pool="ent", region="normandie"}'
        values: 2x60
      - series: 'preau_raft_member_state_differs{member="2"}'
        values: 0x60
      - series: 'preau_region_stuck_slots{pool="ent", region="normandie"}'
        values: 0x60
      - series: 'preau_region_paused{pool="ent", region="normandie"}'
        values: 0x60
      - series: 'preau_node_ready{instance="node-1.example:9181", job="preau-nodes"}'
        values: 1x60
      - series: 'preau_raft_lost_entries{instance="node-1.example:9181", job="preau-nodes"}'
        values: 0x60
      - series: 'preau_history_incomplete{reason="disk_space", instance="node-1.example:9181"}'
        values: 0x60
      - series: 'preau_regions_left_out{instance="node-1.example:9181", job="preau-nodes"}'
        values: 0x60
      - series: 'preau_regions_left_out{instance="node-2.example:9181", job="preau-nodes"}'
        values: 0x60
      - series: 'preau_region_symptom{pool="ent", region="normandie", code="no_admission"}'
        values: 0x60
    alert_rule_test:
      - alertname: PreauUsersHarmed
        eval_time: 10m
      - alertname: PreauGateProblem
        eval_time: 10m
      - alertname: PreauNoLeader
        eval_time: 10m
      - alertname: PreauGateCutOff
        eval_time: 10m
      - alertname: PreauGateDown
        eval_time: 10m
      - alertname: PreauLongWaits
        eval_time: 10m
      - alertname: PreauPortalSlow
        eval_time: 10m
      - alertname: PreauOverBudget
        eval_time: 10m
      - alertname: PreauManyErrors
        eval_time: 10m
      - alertname: PreauNodeDown
        eval_time: 10m
      - alertname: PreauNodeLags
        eval_time: 10m
      - alertname: PreauDiskSlow
        eval_time: 10m
      - alertname: PreauDiskFull
        eval_time: 10m
      - alertname: PreauCertificateExpires
        eval_time: 10m
      - alertname: PreauClockWrong
        eval_time: 10m
      - alertname: PreauGateMissing
        eval_time: 10m
      - alertname: PreauStateDiffers
        eval_time: 10m
      - alertname: PreauSlotsStuck
        eval_time: 10m
      - alertname: PreauPaused
        eval_time: 10m
      - alertname: PreauNodeNotReady
        eval_time: 10m
      - alertname: PreauDataRolledBack
        eval_time: 10m
      - alertname: PreauHistoryIncomplete
        eval_time: 10m
      - alertname: PreauRegionsLeftOut
        eval_time: 10m

  - name: every alert fires when its cause lasts
    interval: 15s
    input_series:
      - series: 'preau_node_leads{instance="node-1.example:9181", job="preau-nodes"}'
        values: 0x60
      - series: 'preau_gate_coordinator_connected{instance="gate-1.example:9180", job="preau-gates"}'
        values: 0x60
      - series: 'up{instance="gate-1.example:9180", job="preau-gates"}'
        values: 0x60
      - series: 'up{instance="node-1.example:9181", job="preau-nodes"}'
        values: 0x60
      - series: 'preau_queue_oldest_seconds{pool="ent", region="normandie", class="everyone", instance="node-1.example:9181", job="preau-nodes"}'
        values: 2700x60
      - series: 'preau_region_open{pool="ent", region="normandie", instance="node-1.example:9181", job="preau-nodes"}'
        values: 1x60
      - series: 'preau_queue_oldest_seconds{pool="ent", region="bretagne", class="everyone", instance="node-1.example:9181", job="preau-nodes"}'
        values: 2700x60
      - series: 'preau_region_open{pool="ent", region="bretagne", instance="node-1.example:9181", job="preau-nodes"}'
        values: 0x60
      - series: 'preau_region_nominal_slots{pool="ent", region="normandie", instance="node-1.example:9181", job="preau-nodes"}'
        values: 1000x60
      - series: 'preau_region_portal_limit_slots{pool="ent", region="normandie", instance="node-1.example:9181", job="preau-nodes"}'
        values: 700x60
      - series: 'preau_pool_held_slots{pool="ent", instance="node-1.example:9181", job="preau-nodes"}'
        values: 1100x60
      - series: 'preau_pool_capacity_slots{pool="ent", instance="node-1.example:9181", job="preau-nodes"}'
        values: 1000x60
      - series: 'preau_call_errors_total{reason="TOO_BUSY", instance="node-1.example:9181", job="preau-nodes"}'
        values: 0+75x60
      - series: 'preau_call_errors_total{reason="NO_LEADER", instance="node-1.example:9181", job="preau-nodes"}'
        values: 0+1500x60
      - series: 'preau_raft_member_lag_entries{member="2", instance="node-1.example:9181", job="preau-nodes"}'
        values: 40000x60
      - series: 'preau_disk_sync_duration_seconds_bucket{le="0.1", instance="node-1.example:9181", job="preau-nodes"}'
        values: 0x60
      - series: 'preau_disk_sync_duration_seconds_bucket{le="0.5", instance="node-1.example:9181", job="preau-nodes"}'
        values: 0+100x60
      - series: 'preau_disk_sync_duration_seconds_bucket{le="+Inf", instance="node-1.example:9181", job="preau-nodes"}'
        values: 0+100x60
      - series: 'preau_disk_free_bytes{instance="node-1.example:9181", job="preau-nodes"}'
        values: 5e9x60
      - series: 'preau_disk_size_bytes{instance="node-1.example:9181", job="preau-nodes"}'
        values: 100e9x60
      - series: 'preau_certificate_expiry_timestamp_seconds{instance="node-1.example:9181", job="preau-nodes"}'
        values: 604800x60
      - series: 'preau_gate_certificate_expiry_timestamp_seconds{instance="gate-1.example:9180", job="preau-gates"}'
        values: 2592000x60
      - series: 'preau_time_seconds{instance="node-1.example:9181", job="preau-nodes"}'
        values: 60+15x60
      - series: 'preau_region_silent_gates{pool="ent", region="normandie"}'
        values: 0x60
      - series: 'preau_region_reporting_gates{pool="ent", region="normandie"}'
        values: 1x60
      - series: 'preau_region_expected_gates{pool="ent", region="normandie"}'
        values: 2x60
      - series: 'preau_raft_member_state_differs{member="2"}'
        values: 1x60
      - series: 'preau_region_stuck_slots{pool="ent", region="normandie"}'
        values: 990x60
      - series: 'preau_region_paused{pool="ent", region="normandie"}'
        values: 1x60
      - series: 'preau_node_ready{instance="node-1.example:9181", job="preau-nodes"}'
        values: 0x60
      - series: 'preau_raft_lost_entries{instance="node-1.example:9181", job="preau-nodes"}'
        values: 7x60
      - series: 'preau_history_incomplete{reason="disk_space", instance="node-1.example:9181"}'
        values: 1x60
      - series: 'preau_regions_left_out{instance="node-1.example:9181", job="preau-nodes"}'
        values: 1x60
      - series: 'preau_regions_left_out{instance="node-2.example:9181", job="preau-nodes"}'
        values: 0x60
      - series: 'preau_region_symptom{pool="ent", region="normandie", code="no_admission"}'
        values: 1x60
      - series: 'preau_region_problem_gates{pool="ent", region="normandie", code="unready"}'
        values: 1x60
    alert_rule_test:
      - alertname: PreauUsersHarmed
        eval_time: 10m
        exp_alerts:
          - exp_labels: {pool: ent, region: normandie, code: no_admission, severity: critical}
            exp_annotations:
              summary: Users of normandie (ent) suffer no_admission.
              runbook: docs/src/how-to/alerts.md#preauusersharmed
      - alertname: PreauGateProblem
        eval_time: 10m
        exp_alerts:
          - exp_labels: {pool: ent, region: normandie, code: unready, severity: warning}
            exp_annotations:
              summary: A gate of normandie (ent) reports unready.
              runbook: docs/src/how-to/alerts.md#preaugateproblem
      - alertname: PreauNoLeader
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: The cluster has no leader with a majority. Gates go on alone for 25 minutes.
              runbook: docs/src/how-to/alerts.md#preaunoleader
      - alertname: PreauGateCutOff
        eval_time: 10m
        exp_alerts:
          - exp_labels: {instance: "gate-1.example:9180", job: preau-gates, severity: critical}
            exp_annotations:
              summary: Gate gate-1.example:9180 reaches no node. It goes on alone for 25 minutes.
              runbook: docs/src/how-to/alerts.md#preaugatecutoff
      - alertname: PreauGateDown
        eval_time: 10m
        exp_alerts:
          - exp_labels: {instance: "gate-1.example:9180", job: preau-gates, severity: critical}
            exp_annotations:
              summary: Gate gate-1.example:9180 doesn't answer.
              runbook: docs/src/how-to/alerts.md#preaugatedown
      - alertname: PreauLongWaits
        eval_time: 10m
        exp_alerts:
          - exp_labels: {pool: ent, region: normandie, severity: critical}
            exp_annotations:
              summary: In normandie (ent), users have waited for 45m 0s.
              runbook: docs/src/how-to/alerts.md#preaulongwaits
      - alertname: PreauPortalSlow
        eval_time: 10m
        exp_alerts:
          - exp_labels: {pool: ent, region: normandie, severity: warning}
            exp_annotations:
              summary: The portal of normandie (ent) is slow. 70% of its slots are usable.
              runbook: docs/src/how-to/alerts.md#preauportalslow
      - alertname: PreauOverBudget
        eval_time: 10m
        exp_alerts:
          - exp_labels: {pool: ent, severity: warning}
            exp_annotations:
              summary: Pool ent has 1100 slots out, more than its capacity.
              runbook: docs/src/how-to/alerts.md#preauoverbudget
      - alertname: PreauManyErrors
        eval_time: 10m
        exp_alerts:
          - exp_labels: {reason: TOO_BUSY, severity: warning}
            exp_annotations:
              summary: Nodes refuse 5 calls a second with TOO_BUSY.
              runbook: docs/src/how-to/alerts.md#preaumanyerrors
      - alertname: PreauNodeDown
        eval_time: 10m
        exp_alerts:
          - exp_labels: {instance: "node-1.example:9181", job: preau-nodes, severity: warning}
            exp_annotations:
              summary: Node node-1.example:9181 doesn't answer. The cluster works as long as a majority does.
              runbook: docs/src/how-to/alerts.md#preaunodedown
      - alertname: PreauNodeLags
        eval_time: 10m
        exp_alerts:
          - exp_labels: {member: "2", severity: warning}
            exp_annotations:
              summary: Node 2 is 40k log entries behind the leader.
              runbook: docs/src/how-to/alerts.md#preaunodelags
      - alertname: PreauDiskSlow
        eval_time: 10m
        exp_alerts:
          - exp_labels: {instance: "node-1.example:9181", job: preau-nodes, severity: warning}
            exp_annotations:
              summary: The disk of node node-1.example:9181 takes 496ms to store a change.
              runbook: docs/src/how-to/alerts.md#preaudiskslow
      - alertname: PreauDiskFull
        eval_time: 10m
        exp_alerts:
          - exp_labels: {instance: "node-1.example:9181", job: preau-nodes, severity: warning}
            exp_annotations:
              summary: The disk of node node-1.example:9181 has 5% left. The node stops when it is full.
              runbook: docs/src/how-to/alerts.md#preaudiskfull
      - alertname: PreauCertificateExpires
        eval_time: 10m
        exp_alerts:
          - exp_labels: {instance: "node-1.example:9181", job: preau-nodes, severity: warning}
            exp_annotations:
              summary: The certificate of node-1.example:9181 expires in 6d 23h 50m 0s.
              runbook: docs/src/how-to/alerts.md#preaucertificateexpires
      - alertname: PreauClockWrong
        eval_time: 10m
        exp_alerts:
          - exp_labels: {instance: "node-1.example:9181", job: preau-nodes, severity: warning}
            exp_annotations:
              summary: The clock of node node-1.example:9181 is 1m 0s off. The calendar opens at the wrong time.
              runbook: docs/src/how-to/alerts.md#preauclockwrong
      - alertname: PreauGateMissing
        eval_time: 10m
        exp_alerts:
          - exp_labels: {pool: ent, region: normandie, severity: critical}
            exp_annotations:
              summary: A gate of normandie (ent) does not report.
              runbook: docs/src/how-to/alerts.md#preaugatemissing
      - alertname: PreauStateDiffers
        eval_time: 10m
        exp_alerts:
          - exp_labels: {member: "2", severity: critical}
            exp_annotations:
              summary: The state of node 2 differs from that of another node.
              runbook: docs/src/how-to/alerts.md#preaustatediffers
      - alertname: PreauSlotsStuck
        eval_time: 10m
        exp_alerts:
          - exp_labels: {pool: ent, region: normandie, severity: warning}
            exp_annotations:
              summary: Dead leases hold 990 slots of normandie (ent).
              runbook: docs/src/how-to/alerts.md#preauslotsstuck
      - alertname: PreauPaused
        eval_time: 10m
        exp_alerts:
          - exp_labels: {pool: ent, region: normandie, severity: warning}
            exp_annotations:
              summary: In normandie (ent), a pause is in force.
              runbook: docs/src/how-to/alerts.md#preaupaused
      - alertname: PreauNodeNotReady
        eval_time: 10m
        exp_alerts:
          - exp_labels: {instance: "node-1.example:9181", job: preau-nodes, severity: warning}
            exp_annotations:
              summary: Node node-1.example:9181 runs, but can't serve.
              runbook: docs/src/how-to/alerts.md#preaunodenotready
      - alertname: PreauDataRolledBack
        eval_time: 10m
        exp_alerts:
          - exp_labels: {instance: "node-1.example:9181", job: preau-nodes, severity: warning}
            exp_annotations:
              summary: Node node-1.example:9181 started without 7 entries that it had.
              runbook: docs/src/how-to/alerts.md#preaudatarolledback
      - alertname: PreauHistoryIncomplete
        eval_time: 10m
        exp_alerts:
          - exp_labels: {instance: "node-1.example:9181", reason: disk_space, severity: warning}
            exp_annotations:
              summary: Node node-1.example:9181 loses figures for reports (disk_space).
              runbook: docs/src/how-to/alerts.md#preauhistoryincomplete
      - alertname: PreauRegionsLeftOut
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: Regions beyond the first 1,000 have no metrics, and no alerts.
              runbook: docs/src/how-to/alerts.md#preauregionsleftout
