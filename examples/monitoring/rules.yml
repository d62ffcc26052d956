# Alerts for Synod. Each says what is wrong and what to do.
#
# Prometheus gets the metrics from a node's control socket, by node_exporter's textfile collector. Run this every 15 s,
# for instance by a systemd timer, as the user of the node:
#
#     curl -s -m 10 --unix-socket $SYNOD_DATA/control.sock http://synod/metrics > synod.prom.new
#     mv synod.prom.new /var/lib/prometheus/node-exporter/synod.prom
#
# Move the file also if curl fails: a node that does not answer then counts as down.
#
# The dashboard in grafana.json shows the same series.

groups:
  - name: synod
    rules:
      - alert: SynodAgentSkipsEvents
        expr: increase(synod_agent_skipped_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.agent }} has refused {{ $value | printf \"%.0f\" }} events that would have broken an invariant"
          description: "Their senders had asked for the result. See synod agent logs {{ $labels.agent }}."

      - alert: SynodAgentMissesEvents
        expr: synod_agent_missed_commands_total > 0
        labels: {severity: critical}
        annotations:
          summary: "Retention has deleted {{ $value }} commands that {{ $labels.agent }} had not handled"
          description: "Its facts lack what would have come of them. synod agent logs {{ $labels.agent }} says which."

      - alert: SynodAgentsEcho
        expr: increase(synod_agent_echoes_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.agent }} and another agent answer each other's datagrams without end"
          description: "Its answers are dropped. See synod agent logs {{ $labels.agent }}"

      - alert: SynodAgentPaused
        expr: synod_agent_paused == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.agent }} has paused after too many errors in a row"
          description: "Fix its program, then: synod agent reload {{ $labels.agent }}"

      - alert: SynodAgentDown
        expr: synod_agent_up + synod_agent_paused + synod_agent_standby == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.agent }} does not run on this node"
          description: "synod status says why."

      - alert: SynodAgentLetters
        expr: synod_agent_letters > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} events are put aside as letters of {{ $labels.agent }}"
          description: "synod agent letters {{ $labels.agent }}"

      - alert: SynodWorkflowsParked
        expr: synod_space_workflows{status="parked"} > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} workflows in {{ $labels.space }} are parked, and wait for an operator"
          description: "synod workflow list names them, and synod workflow show says why."

      - alert: SynodAgentBehind
        expr: synod_agent_lag_seconds > 60
        labels: {severity: warning}
        annotations:
          summary: "The oldest event of {{ $labels.agent }} has waited for {{ $value | printf \"%.0f\" }} s"
          description: "It handles events more slowly than they come, or one of them takes long."

      - alert: SynodEnginesDie
        expr: increase(synod_agent_engine_deaths_total[10m]) >= 3
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | printf \"%.0f\" }} engines of {{ $labels.agent }} have died in ten minutes"
          description: "synod agent logs {{ $labels.agent }} says of what: time, memory, or a crash."

      - alert: SynodNodeDown
        expr: max_over_time(synod_info[1d]) unless on (node) synod_info
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.node }} has had metrics within the last day, and has none"
          description: "The node does not run, or is not asked."

      - alert: SynodNoLeader
        expr: synod_space_leader_known == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.space }} has no leader: nothing can be written"
          description: "synod space members {{ $labels.space }} shows which voters are missing."

      - alert: SynodVoterMissing
        expr: synod_space_voters_reachable < synod_space_voters
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} voters of {{ $labels.space }} can be reached, and that is not all"
          description: "When half of them are missing, the space accepts no writes."

      # Every member reports the whole space, so these four fire once for all. The space "local" is another one on each node.
      - alert: SynodMemberMissing
        expr: min by (space, member) (synod_space_member_up) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.member }} is not heard by all members of {{ $labels.space }}"
          description: "Start it, check its network, or: synod space remove {{ $labels.member }}"

      - alert: SynodSlowDisk
        expr: max by (space, member) (synod_space_member_sync_seconds) >= 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "A write to the disk of {{ $labels.member }} takes {{ $value | humanizeDuration }}"
          description: "Give the data folder a faster disk, or one of its own."

      - alert: SynodAgentNowhere
        expr: max by (space, agent) (synod_space_agent_up{space!="local"}) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No member of {{ $labels.space }} runs {{ $labels.agent }}"
          description: "synod status says why. With synod deploy, other members stand by for it."

      - alert: SynodAgentStalled
        expr: max by (space, agent) (synod_space_agent_stalled_seconds) >= 15
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.agent }} has work, and has finished none for {{ $value | humanizeDuration }}"
          description: "See synod agent logs {{ $labels.agent }}."

      - alert: SynodTwoVoters
        expr: synod_space_voters == 2
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.space }} has two voters: it accepts no writes if either fails"
          description: "Have a third node join, or keep one voter by synod space voters."

      - alert: SynodMemberBehind
        expr: synod_space_member_lag_entries > 10000
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.member }} lacks {{ $value }} entries of {{ $labels.space }}"
          description: "Its disk or its network is slower than the writes."

      - alert: SynodSlowWrites
        expr: histogram_quantile(0.99, rate(synod_space_write_seconds_bucket[5m])) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "One of 100 writes to {{ $labels.space }} takes more than a second"
          description: "synod bench write measures the disk beside it."

      - alert: SynodReadOnly
        expr: synod_space_read_only == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.space }} refuses writes on this node"
          description: "synod status says why: mostly a full disk."

      - alert: SynodDiskFull
        expr: synod_space_disk_free_bytes < 2 * synod_space_disk_reserve_bytes
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.space }} is nearly full"
          description: "Writes are refused below {{ $labels.space }}'s reserve. synod space retain keeps less of the past."

      - alert: SynodDiskFilling
        expr: synod_disk_full_in_seconds < 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The disk will be full in {{ $value | humanizeDuration }}"
          description: "Make room, or keep less history with synod space retain NAME SIZE --all-members."

      - alert: SynodSnapshotDamaged
        expr: synod_space_damaged_snapshots_total > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} snapshots of {{ $labels.space }} were found damaged"
          description: "The node takes a new one. Check its disk."

      - alert: SynodTableDamaged
        expr: synod_space_damaged_tables_total > 0
        labels: {severity: warning}
        annotations:
          summary: "Tables of facts of {{ $labels.space }} were found damaged {{ $value }} times"
          description: "The node rebuilds them from its snapshot and log. Check its disk."

      - alert: SynodExportErrors
        expr: increase(synod_export_calls_total{outcome="error"}[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "Calls of an export have ended in an error"
          description: "The console's tab Agents has the errors and their places."

      - alert: SynodRejoined
        expr: synod_rejoins_total > 0
        labels: {severity: warning}
        annotations:
          summary: "This node has joined a space anew, since its log was damaged or had lost entries"
          description: "The node's log says why. Check its disk."

      - alert: SynodDataLoss
        expr: synod_data_losses > 0
        labels: {severity: critical}
        annotations:
          summary: "Acknowledged writes are lost, or cannot be read"
          description: "synod status says which, and what to do."

      - alert: SynodDuplicateIdentity
        expr: synod_duplicate_identities > 0
        labels: {severity: critical}
        annotations:
          summary: "Two nodes use one identity: one of them is a copy"
          description: "Start the copy with synod up --restored."
