# Alerts for the operator on duty. `critical`: act now, users notice. `warning`: act today.
# `runbook` names the paragraph in this repository that says what to do. alerts_test.yml tests every alert.

groups:
  - name: preau
    rules:
      - alert: PreauUsersHarmed
        # The leader has already waited for the symptom to last.
        expr: max by (pool, region, code) (preau_region_symptom) == 1
        labels: {severity: critical}
        annotations:
          summary: Users of {{ $labels.region }} ({{ $labels.pool }}) suffer {{ $labels.code }}.
          runbook: docs/src/how-to/alerts.md#preauusersharmed

      - alert: PreauGateProblem
        expr: max by (pool, region, code) (preau_region_problem_gates) > 0
        for: 15s
        labels: {severity: warning}
        annotations:
          summary: A gate of {{ $labels.region }} ({{ $labels.pool }}) reports {{ $labels.code }}.
          runbook: docs/src/how-to/alerts.md#preaugateproblem

      - alert: PreauNoLeader
        expr: (max(preau_node_leads) or vector(0)) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: The cluster has no leader with a majority. Gates go on alone for 25 minutes.
          runbook: docs/src/how-to/alerts.md#preaunoleader

      - alert: PreauGateCutOff
        expr: preau_gate_coordinator_connected == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Gate {{ $labels.instance }} reaches no node. It goes on alone for 25 minutes.
          runbook: docs/src/how-to/alerts.md#preaugatecutoff

      - alert: PreauGateDown
        expr: up{job="preau-gates"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Gate {{ $labels.instance }} doesn't answer.
          runbook: docs/src/how-to/alerts.md#preaugatedown

      - alert: PreauLongWaits
        expr: |
          max by (pool, region) (preau_queue_oldest_seconds) > 1800
            and max by (pool, region) (preau_region_open) == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: In {{ $labels.region }} ({{ $labels.pool }}), users have waited for {{ $value | humanizeDuration }}.
          runbook: docs/src/how-to/alerts.md#preaulongwaits

      - alert: PreauPortalSlow
        expr: |
          max by (pool, region) (preau_region_portal_limit_slots)
            / max by (pool, region) (preau_region_nominal_slots) < 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The portal of {{ $labels.region }} ({{ $labels.pool }}) is slow. {{ $value | humanizePercentage }} of its slots are usable.
          runbook: docs/src/how-to/alerts.md#preauportalslow

      - alert: PreauOverBudget
        expr: max by (pool) (preau_pool_held_slots) > max by (pool) (preau_pool_capacity_slots)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Pool {{ $labels.pool }} has {{ $value }} slots out, more than its capacity.
          runbook: docs/src/how-to/alerts.md#preauoverbudget

      - alert: PreauManyErrors
        # Without the errors of an election, which clients retry.
        expr: |
          sum by (reason) (rate(preau_call_errors_total{
            reason!~"NO_LEADER|NOT_LEADER|LEADER_UNREACHABLE|OUTCOME_UNKNOWN|SHUTTING_DOWN|NO_CLUSTER"}[5m])) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Nodes refuse {{ $value | humanize }} calls a second with {{ $labels.reason }}.
          runbook: docs/src/how-to/alerts.md#preaumanyerrors

      - alert: PreauNodeDown
        expr: up{job="preau-nodes"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.instance }} doesn't answer. The cluster works as long as a majority does.
          runbook: docs/src/how-to/alerts.md#preaunodedown

      - alert: PreauNodeLags
        expr: max by (member) (preau_raft_member_lag_entries) > 1000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.member }} is {{ $value | humanize }} log entries behind the leader.
          runbook: docs/src/how-to/alerts.md#preaunodelags

      - alert: PreauDiskSlow
        expr: histogram_quantile(0.99, rate(preau_disk_sync_duration_seconds_bucket[5m])) > 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The disk of node {{ $labels.instance }} takes {{ $value | humanizeDuration }} to store a change.
          runbook: docs/src/how-to/alerts.md#preaudiskslow

      - alert: PreauDiskFull
        expr: preau_disk_free_bytes / preau_disk_size_bytes < 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The disk of node {{ $labels.instance }} has {{ $value | humanizePercentage }} left. The node stops when it is full.
          runbook: docs/src/how-to/alerts.md#preaudiskfull

      - alert: PreauCertificateExpires
        expr: |
          (preau_certificate_expiry_timestamp_seconds or preau_gate_certificate_expiry_timestamp_seconds)
            - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: The certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}.
          runbook: docs/src/how-to/alerts.md#preaucertificateexpires

      - alert: PreauClockWrong
        expr: abs(preau_time_seconds - timestamp(preau_time_seconds)) > 5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The clock of node {{ $labels.instance }} is {{ $value | humanizeDuration }} off. The calendar opens at the wrong time.
          runbook: docs/src/how-to/alerts.md#preauclockwrong

      - alert: PreauGateMissing
        expr: |
          min by (pool, region) (preau_region_silent_gates) > 0
            or max by (pool, region) (preau_region_reporting_gates)
              < max by (pool, region) (preau_region_expected_gates)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: A gate of {{ $labels.region }} ({{ $labels.pool }}) does not report.
          runbook: docs/src/how-to/alerts.md#preaugatemissing

      - alert: PreauStateDiffers
        expr: max by (member) (preau_raft_member_state_differs) == 1
        labels: {severity: critical}
        annotations:
          summary: The state of node {{ $labels.member }} differs from that of another node.
          runbook: docs/src/how-to/alerts.md#preaustatediffers

      - alert: PreauSlotsStuck
        expr: min by (pool, region) (preau_region_stuck_slots) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: Dead leases hold {{ $value }} slots of {{ $labels.region }} ({{ $labels.pool }}).
          runbook: docs/src/how-to/alerts.md#preauslotsstuck

      - alert: PreauPaused
        expr: min by (pool, region) (preau_region_paused) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: In {{ $labels.region }} ({{ $labels.pool }}), a pause is in force.
          runbook: docs/src/how-to/alerts.md#preaupaused

      - alert: PreauNodeNotReady
        expr: preau_node_ready == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.instance }} runs, but can't serve.
          runbook: docs/src/how-to/alerts.md#preaunodenotready

      - alert: PreauDataRolledBack
        expr: preau_raft_lost_entries > 0
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.instance }} started without {{ $value }} entries that it had.
          runbook: docs/src/how-to/alerts.md#preaudatarolledback

      - alert: PreauHistoryIncomplete
        expr: preau_history_incomplete == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.instance }} loses figures for reports ({{ $labels.reason }}).
          runbook: docs/src/how-to/alerts.md#preauhistoryincomplete

      - alert: PreauRegionsLeftOut
        expr: max(preau_regions_left_out) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Regions beyond the first 1,000 have no metrics, and no alerts.
          runbook: docs/src/how-to/alerts.md#preauregionsleftout
