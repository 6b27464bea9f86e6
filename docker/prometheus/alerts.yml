# Alerts for clusters of mys3d, each a job of Prometheus whose name begins with mys3d.
# critical: people cannot work, or data is at stake. warning: look at it today.
groups:
  - name: mys3d
    rules:
      - alert: Mys3dNodeDown
        expr: up{job=~"mys3d.*"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "The node {{ $labels.instance }} does not answer."
          description: >-
            Start it, or its machine. If `mys3d status` shows it as running, Prometheus does not reach its admin port or
            sends another token than admin.metrics_token.

      - alert: Mys3dAllNodesDown
        expr: sum by (job) (up{job=~"mys3d.*"}) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No node of {{ $labels.job }} answers."
          description: >-
            Clients cannot read or write. Start the nodes; everything that was acknowledged is on their disks.

      - alert: Mys3dNoLeader
        expr: max by (job) (mys3d_raft_has_leader) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} cannot write: its nodes have no leader."
          description: >-
            Most nodes are down, or do not reach each other on the peers port (9002). Start them and look at the network.
            Only if most of them are lost for good: `mys3d recover`.

      - alert: Mys3dRegistryStalled
        expr: mys3d_registry_stalled == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot write its registry."
          description: >-
            The disk with its registry is full or very slow. Free space on it; the node then continues by itself.

      - alert: Mys3dObjectsLost
        expr: sum by (job) (mys3d_unfound_blobs) > 0
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} has no good copy of parts of some objects."
          description: >-
            `mys3d lost` lists the objects, and the nodes and disks that are away and may still have them: bring those
            back first.

      - alert: Mys3dCopiesMissing
        expr: sum by (job) (mys3d_missing_blobs - mys3d_coming_blobs) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} has lacked {{ $value | humanize }} copies for an hour."
          description: >-
            Objects can be read, but another failure may make some unreadable. `mys3d status` says what prevents the copies:
            a node that is away, or full disks. Replace a node that is gone for good: `mys3d replace NODE`.

      - alert: Mys3dShardsMissing
        expr: sum by (job) (mys3d_missing_shards) + max by (job) (mys3d_away_shards) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} has lacked about {{ $value | humanize }} shards for an hour."
          description: >-
            Another failure may make erasure-coded objects unreadable. `mys3d status` says whether the shards are being
            rebuilt, or which disk or node is needed for that.

      - alert: Mys3dWritesOnOneMachine
        expr: max by (job) (mys3d_single_machine_blobs) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanize }} blobs of {{ $labels.job }} are on one machine only."
          description: >-
            That machine acknowledged them while the other was down, and they are lost with it. Start the other one;
            `mys3d status` says why it does not fetch them.

      - alert: Mys3dDiskOffline
        expr: mys3d_disk_offline == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.directory }} on {{ $labels.instance }} is out of service."
          description: >-
            Its disk failed or is not mounted. `mys3d disk list` gives the reason and the next step: mount it or a new one
            and run `mys3d disk replace`, or remove it.

      - alert: Mys3dDiskCopiesMissing
        expr: mys3d_disk_copies_least < mys3d_disk_copies_wanted
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has kept some objects on too few of its disks for an hour."
          description: >-
            It survives fewer failures than the setting `survive` promises. `mys3d survive` shows the progress, or what
            is in the way: too few disks, or too little room.

      - alert: Mys3dUnprotected
        expr: max by (job) (mys3d_problems{kind="unprotected"}) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The loss of one disk of {{ $labels.job }} would lose data."
          description: "Its one machine keeps one copy of everything. `mys3d status` says how to protect it."

      - alert: Mys3dDiskDamages
        expr: increase(mys3d_disk_damaged_blobs_total[1d]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.directory }} on {{ $labels.instance }} returned damaged data."
          description: >-
            Good copies replace what was damaged, so no client notices. Look at the disk (`smartctl -a`), and replace it if
            this happens again.

      - alert: Mys3dDiskFull
        expr: mys3d_disk_free_bytes / (mys3d_disk_size_bytes > 0) < 0.1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.directory }} on {{ $labels.instance }} has {{ $value | humanizePercentage }} free."
          description: >-
            Add a disk or join a node, or delete objects and their snapshots, and run `mys3d reclaim`.

      - alert: Mys3dDiskTakesNothing
        expr: (mys3d_disk_writable == 0 and mys3d_disk_offline == 0) unless mys3d_disk_leaving == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.directory }} on {{ $labels.instance }} takes no new copies."
          description: >-
            It is full. Other disks and nodes take the copies while they have space: add one, or delete objects.

      - alert: Mys3dDiskFullSoon
        expr: max by (job) (mys3d_problems{kind="disk-filling"}) > 0
        for: 2h
        labels: {severity: warning}
        annotations:
          summary: "A disk of {{ $labels.job }} will be full within 14 days."
          description: "`mys3d status` says which and when. Add a disk or join a node before it is."

      - alert: Mys3dRequestsFail
        expr: >-
          sum by (job) (rate(mys3d_s3_requests_total{status=~"5.."}[5m]))
          / sum by (job) (rate(mys3d_s3_requests_total[5m])) > 0.05
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the requests to {{ $labels.job }} fail."
          description: >-
            Look at `mys3d status` first. Where the code in mys3d_s3_errors_total is SlowDown, the nodes have more work than
            they can do: add nodes.

      - alert: Mys3dCommitsSlow
        expr: histogram_quantile(0.99, sum by (job, le) (rate(mys3d_raft_commit_seconds_bucket[10m]))) > 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Writes to {{ $labels.job }} wait {{ $value | humanizeDuration }} for their commit."
          description: >-
            A disk with a registry is slow, or the network between the nodes. Compare the nodes on the dashboard.

      - alert: Mys3dNodeBehind
        expr: >-
          max by (job) (mys3d_raft_commit_index) - on (job) group_right () mys3d_raft_applied_index > 1000
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is {{ $value | humanize }} changes behind the others."
          description: >-
            It serves requests late. Its disk or its network is slow, or its machine has too much to do.

      - alert: Mys3dLeaderChanges
        expr: max by (job) (changes(mys3d_raft_term[1h])) > 5
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} has elected {{ $value | humanize }} leaders within an hour."
          description: >-
            Each election delays writes by about a second. A node restarts again and again, or the network loses packets: look
            at the logs of the nodes.

      - alert: Mys3dDutyFails
        expr: mys3d_duty_failing == 1
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "The background work \"{{ $labels.duty }}\" of {{ $labels.instance }} fails."
          description: "`mys3d status --json` says why, under duties."

      - alert: Mys3dDamageRemains
        expr: mys3d_scrub_open_blobs > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanize }} damaged copies that nothing replaced yet."
          description: >-
            The nodes with good copies are away: start them. `mys3d lost` lists objects without any good copy.

      - alert: Mys3dEventsWait
        expr: max by (job, target) (mys3d_events_oldest_seconds) > 600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Events have waited for the target {{ $labels.target }} for {{ $value | humanizeDuration }}."
          description: "`mys3d target list` shows why. They take space in the registry until it accepts them."

      - alert: Mys3dScrubLate
        expr: time() - (mys3d_scrub_finished_timestamp_seconds > 0) > 30 * 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has not read all its data again for {{ $value | humanizeDuration }}."
          description: >-
            A round should take 14 days. It was paused (`mys3d scrub resume`), or the disks are too busy.

      - alert: Mys3dQuotaNearlyFull
        expr: max by (job, of) (mys3d_quota_used_ratio) > 0.9
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "A {{ $labels.of }} has used over 90 % of its quota."
          description: "`mys3d usage` and `mys3d usage --users` show which. Raise it with `mys3d quota`, or free space."

      - alert: Mys3dReplicationBehind
        expr: max by (job, target) (mys3d_replication_lag_seconds) > 900
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Replication to {{ $labels.target }} is more than 15 minutes behind."
          description: "`mys3d replicate status` shows the bucket and the reason."

      - alert: Mys3dFewFilesLeft
        expr: process_open_fds{job=~"mys3d.*"} / process_max_fds{job=~"mys3d.*"} > 0.9
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has nearly as many files open as it may."
          description: "Raise its limit: LimitNOFILE= in systemd, `ulimit -Hn` elsewhere."

      - alert: Mys3dReplicationFails
        expr: max by (job) (mys3d_problems{kind="replication-fails"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "A bucket of {{ $labels.job }} cannot be replicated."
          description: "`mys3d replicate status` shows the bucket and the reason."

      - alert: Mys3dEventsFail
        expr: max by (job) (mys3d_problems{kind="events-fail"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} cannot deliver events to a target."
          description: "`mys3d target list` shows the target and the reason."

      - alert: Mys3dEventsBacklog
        expr: max by (job) (mys3d_problems{kind="events-backlog"}) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The backlog of a target of {{ $labels.job }} is at least half full."
          description: "At the limit, events are dropped. `mys3d status` names the target and the remedy."

      - alert: Mys3dEventsDropped
        expr: max by (job) (mys3d_problems{kind="events-dropped"}) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} has dropped events."
          description: "`mys3d target list` shows the target, how many, and from when to when."

      - alert: Mys3dBackupFails
        expr: max by (job, kind) (mys3d_problems{kind=~"backup-fails|backup-overdue|backup-unverified"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "A scheduled backup of {{ $labels.job }} needs attention: {{ $labels.kind }}."
          description: "`mys3d backup schedule list` shows the age of the last complete backup, and the reason."

      - alert: Mys3dKeyServerFails
        expr: max by (job) (mys3d_problems{kind="key-server-fails"}) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "A node of {{ $labels.job }} gets no key from the key server."
          description: "Requests for encrypted objects fail. `mys3d status` gives the node and the reason."

      - alert: Mys3dCertificateExpires
        expr: max by (job) (mys3d_problems{kind="certificate-expires"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "A certificate of {{ $labels.job }} expires within 14 days, or has expired."
          description: "`mys3d status` names the file. Renew it; the node loads it without a restart."

      - alert: Mys3dAccessKeyExpires
        expr: max by (job) (mys3d_problems{kind="access-key-expires"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "An access key in use on {{ $labels.job }} expires within 14 days, or just has."
          description: "`mys3d status` names the key, and the commands that extend or delete it."

      # All other kinds of problems, also those of later releases. The kinds that are left out have an alert above, but
      # for no-witness: two machines without a witness are a choice.
      - alert: Mys3dUnavailable
        expr: max by (job, kind) (mys3d_problems{severity="critical"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Requests to {{ $labels.job }} fail: {{ $labels.kind }}."
          description: "`mys3d status` says what is wrong, what is at risk, and what to do."

      - alert: Mys3dDegraded
        expr: max by (job, kind) (mys3d_problems{severity="degraded"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} is degraded: {{ $labels.kind }}."
          description: "`mys3d status` says what is wrong, what is at risk, and what to do."

      - alert: Mys3dWarning
        expr: >-
          max by (job, kind) (mys3d_problems{
            severity="warning",
            kind!~"disk-filling|replication-fails|events-fail|key-server-fails|certificate-expires|access-key-expires",
            kind!~"events-backlog|events-dropped",
            kind!~"unprotected|no-witness",
            kind!~"backup-fails|backup-overdue|backup-unverified",
          }) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} needs attention: {{ $labels.kind }}."
          description: "`mys3d status` says what is wrong, what is at risk, and what to do."
