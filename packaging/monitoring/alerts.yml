# Prometheus alert rules for moldau's nodes, Connect workers and Streams applications.
# Give each cluster a job of its own, and begin the names of all these jobs with "moldau". Scrape /metrics.
groups:
  - name: moldau-processes
    rules:
      - alert: MoldauNotScraped
        expr: absent(up{job=~"moldau.*"})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: No job's name begins with "moldau", so a process that dies raises no alert.
      - alert: MoldauDown
        expr: up{job=~"moldau.*"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} doesn't serve its metrics."
      - alert: MoldauRestarting
        expr: resets(moldau_uptime_seconds[30m]) >= 3
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has restarted {{ $value }} times in 30 minutes."
      - alert: MoldauFileDescriptorsLow
        expr: process_open_fds{job=~"moldau.*"} / process_max_fds{job=~"moldau.*"} > 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses over 90% of its file descriptors."

  - name: moldau-cluster
    rules:
      - alert: MoldauNoActiveController
        expr: sum by (job) (kafka_controller_kafkacontroller_activecontrollercount) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} has no active controller, so failed leaders aren't replaced."
      - alert: MoldauOfflinePartitions
        # Every node reports the whole cluster's count.
        expr: max by (job) (kafka_controller_kafkacontroller_offlinepartitionscount) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions of {{ $labels.job }} have no leader."
      - alert: MoldauUnderMinIsr
        expr: sum by (job) (kafka_server_replicamanager_underminisrpartitioncount) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions of {{ $labels.job }} refuse writes with acks=all."
      - alert: MoldauUnderReplicated
        expr: sum by (job) (kafka_server_replicamanager_underreplicatedpartitions) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} partitions of {{ $labels.job }} have a replica out of sync."
      - alert: MoldauUncleanElection
        expr: sum by (job) (increase(kafka_controller_controllerstats_uncleanleaderelections_total[15m])) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} elected a leader that may lack acknowledged records."
      - alert: MoldauLogDirectoryOffline
        expr: kafka_log_logmanager_offlinelogdirectorycount > 0
        labels: {severity: critical}
        annotations:
          summary: "A log directory of {{ $labels.instance }} has failed."
      - alert: MoldauDiskFull
        expr: moldau_log_directory_full == 1
        labels: {severity: critical}
        annotations:
          summary: >-
            {{ $labels.directory }} on {{ $labels.instance }} is full, and refuses producers.
            {{- with printf "topk(1, sum by (topic) (kafka_log_log_size{job=%[1]q,instance=%[2]q})) > scalar(max(moldau_log_directory_total_bytes{job=%[1]q,instance=%[2]q,directory=%[3]q} - moldau_log_directory_usable_bytes)) / 100" $labels.job $labels.instance $labels.directory | query }}
            The node's largest topic is {{ . | first | label "topic" }}, with {{ . | first | value | humanize1024 }}B.{{ end }}
      - alert: MoldauDiskSpaceLow
        expr: moldau_log_directory_usable_bytes / moldau_log_directory_total_bytes < 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.directory }} on {{ $labels.instance }} has less than 10% free.
            {{- with printf "topk(1, sum by (topic) (kafka_log_log_size{job=%[1]q,instance=%[2]q})) > scalar(max(moldau_log_directory_total_bytes{job=%[1]q,instance=%[2]q,directory=%[3]q} - moldau_log_directory_usable_bytes)) / 100" $labels.job $labels.instance $labels.directory | query }}
            The node's largest topic is {{ . | first | label "topic" }}, with {{ . | first | value | humanize1024 }}B.{{ end }}
      - alert: MoldauDiskFillingUp
        expr: >-
          moldau_log_directory_usable_bytes / moldau_log_directory_total_bytes < 0.4
          and predict_linear(moldau_log_directory_usable_bytes[1h], 6 * 3600) < 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.directory }} on {{ $labels.instance }} will be full within six hours, at its present growth.
            {{- with printf "topk(1, sum by (topic) (kafka_log_log_size{job=%[1]q,instance=%[2]q})) > scalar(max(moldau_log_directory_total_bytes{job=%[1]q,instance=%[2]q,directory=%[3]q} - moldau_log_directory_usable_bytes)) / 100" $labels.job $labels.instance $labels.directory | query }}
            The node's largest topic is {{ . | first | label "topic" }}, with {{ . | first | value | humanize1024 }}B.{{ end }}
      - alert: MoldauReplicasNeedRepair
        expr: moldau_replicas_needing_repair > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} replicas on {{ $labels.instance }} are still damaged or incomplete."
      - alert: MoldauTieringFailing
        expr: >-
          sum by (job, instance) (moldau_tiering_failing_replicas) > 0
          or sum by (job, instance) (rate(kafka_server_brokertopicmetrics_remotefetcherrors_total[2m])) > 0
          or sum by (job, instance) (rate(kafka_server_brokertopicmetrics_remotedeleteerrors_total[2m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Requests of {{ $labels.instance }} to the object store fail; its log says why."
      - alert: MoldauUploadsLagging
        expr: >-
          min_over_time(kafka_server_brokertopicmetrics_remotecopylagbytes[30m]) > 0
          and delta(kafka_server_brokertopicmetrics_remotecopylagbytes[30m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "The uploads of {{ $labels.topic }} on {{ $labels.instance }} fall behind, so its disk fills."
      - alert: MoldauShareGroupStuck
        expr: moldau_share_operations_stuck > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} can't store a share group's state or dead letters; its log says why."
      - alert: MoldauHangingTransaction
        expr: kafka_server_replicamanager_partitionswithlatetransactionscount > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A transaction hangs on {{ $labels.instance }}: run moldau transaction find-hanging."
      - alert: MoldauSlowDisk
        expr: histogram_quantile(0.99, sum by (job, instance, le) (rate(kafka_log_logflushstats_logflush_seconds_bucket[5m]))) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Over 1% of the syncs on {{ $labels.instance }} take more than half a second."
      - alert: MoldauRegistryFailing
        expr: rate(moldau_registry_requests_total{status="5xx"}[2m]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The schema registry on {{ $labels.instance }} fails requests; its log says why."
      - alert: MoldauHttpProducersFailing
        expr: rate(moldau_rest_requests_total{status="5xx"}[2m]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} can't write the records of HTTP producers."
      - alert: MoldauHttpRecordsDropped
        # A topic's series begins with its first dropped record.
        expr: >-
          increase(moldau_rest_dropped_records_total[15m]) > 0
          or (moldau_rest_dropped_records_total > 0 unless moldau_rest_dropped_records_total offset 15m)
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has refused records of HTTP producers; its log says why."
      - alert: MoldauCertificateExpiring
        expr: moldau_certificate_left_seconds < moldau_certificate_notice_seconds
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The {{ $labels.role }} {{ $labels.subject }} of the listener {{ $labels.listener }} on {{ $labels.instance }} is near its end, or past it."

  - name: moldau-users
    rules:
      - alert: MoldauUserThrottled
        # Its connections' pauses add up to half of the time. Leave out the users that are meant to run at their quota.
        expr: sum by (job, user) (rate(moldau_user_throttle_milliseconds_total[5m])) > 500
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "A quota slows the user {{ $labels.user }} down; moldau cluster clients shows its clients."
      - alert: MoldauUserCreatesManyProducers
        # Brokers remember each producer id for a day.
        expr: sum by (job, user) (rate(moldau_user_producer_ids_total[5m])) > 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The user {{ $labels.user }} creates more than one producer a second, instead of reusing them."

  # A group's series move with its coordinator, so these rules leave out the instance.
  - name: moldau-groups
    rules:
      - alert: MoldauGroupLagging
        # By the records' timestamps. Leave out the groups that replay old records.
        expr: max by (job, group, topic) (moldau_group_lag_seconds) > 300
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The group {{ $labels.group }} is over five minutes behind in {{ $labels.topic }}."
      - alert: MoldauGroupStalled
        expr: >-
          max by (job, group, topic) (moldau_group_lag_records) > 0
          and max by (job, group, topic) (changes(moldau_group_position[10m])) == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Records of {{ $labels.topic }} wait for the group {{ $labels.group }}, which commits nothing."
      - alert: MoldauGroupMissedRecords
        expr: max by (job, group, topic) (moldau_group_expired_records) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Records of {{ $labels.topic }} were deleted before the group {{ $labels.group }} read them."
      - alert: MoldauGroupRebalancing
        # The coordinator judges this, for the console and the tool too. A `for` would begin anew with each new cause.
        expr: >-
          max by (job, group, client_id, host, reason) (moldau_group_rebalancing) == 1
          and on (job, group) moldau_group_rebalancing offset 10m
        labels: {severity: warning}
        annotations:
          summary: >-
            The group {{ $labels.group }} keeps rebalancing, because of the client {{ $labels.client_id }} at {{ $labels.host }}: {{ $labels.reason }}.
            {{- if eq $labels.reason "left" }} It polls later than max.poll.interval.ms, or restarts.{{ end }}
      - alert: MoldauGroupLagUnknown
        expr: max by (job, group) (moldau_group_lag_unknown_partitions) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The lag of the group {{ $labels.group }} can't be measured in {{ $value }} partitions."

  - name: moldau-connect
    rules:
      - alert: MoldauConnectorFailed
        expr: max by (job, connector) (moldau_connect_connector_status{state="FAILED"}) == 1
        labels: {severity: critical}
        annotations:
          summary: "The connector {{ $labels.connector }} has failed."
      - alert: MoldauConnectTaskFailed
        # Every worker reports the tasks of all workers.
        expr: max by (job, connector, task) (moldau_connect_task_status{state="FAILED"}) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Task {{ $labels.task }} of the connector {{ $labels.connector }} has failed."
      - alert: MoldauConnectTaskStalled
        expr: moldau_connect_task_stalled == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Task {{ $labels.task }} of the connector {{ $labels.connector }} is stalled; its status says why."
      - alert: MoldauConnectRecordsSkipped
        expr: sum by (job, connector) (increase(moldau_connect_records_skipped_total[15m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "The connector {{ $labels.connector }} has skipped bad records."

  - name: moldau-mirror
    rules:
      - alert: MoldauMirrorLagging
        expr: max by (job, topic) (moldau_mirror_lag_seconds) > 300
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The copy of {{ $labels.topic }} is more than five minutes behind its source."
      - alert: MoldauMirrorOffsetsOld
        expr: max by (job) (moldau_mirror_offsets_age_seconds) > 900
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The groups' offsets at the mirror's destination are more than 15 minutes old."
      - alert: MoldauMirrorStuck
        expr: sum by (job) (moldau_mirror_stuck_partitions) > 0 or sum by (job) (moldau_mirror_problems) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The mirror doesn't copy everything; `moldau mirror status` says why."

  - name: moldau-streams
    rules:
      - alert: MoldauStreamsFailed
        expr: moldau_streams_state{state="failed"} == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.application }} has failed on {{ $labels.instance }}."
      - alert: MoldauStreamsStuck
        expr: >-
          sum by (job, instance, application) (moldau_streams_lag) > 0
          and sum by (job, instance, application) (rate(moldau_streams_records_processed_total[5m])) == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.application }} has input on {{ $labels.instance }}, but processes none."
      - alert: MoldauStreamsRecordsSkipped
        expr: >-
          sum by (job, application) (increase(moldau_streams_records_skipped_total[15m])
          + increase(moldau_streams_dead_letters_total[15m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.application }} has skipped failed records, or sent them to its dead-letter topic."
