# For `promtool test rules`. All is well for an hour; then every fault begins.
rule_files: [../../../packaging/monitoring/alerts.yml]
tests:
  - interval: 1m
    input_series:
      - {series: 'up{job="moldau",instance="a"}', values: 1x59 0x59}
      - {series: 'moldau_uptime_seconds{job="moldau",instance="a"}', values: 0+60x59 9 8 7+60x57}
      - {series: 'process_open_fds{job="moldau",instance="a"}', values: 80x59 95x59}
      - {series: 'process_max_fds{job="moldau",instance="a"}', values: 100x119}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="moldau",instance="a"}', values: 1x59 0x59}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="moldau",instance="b"}', values: 0x119}
      - {series: 'kafka_controller_kafkacontroller_offlinepartitionscount{job="moldau",instance="a"}', values: 0x59 2x59}
      - {series: 'kafka_controller_kafkacontroller_offlinepartitionscount{job="moldau",instance="b"}', values: 0x59 2x59}
      - {series: 'kafka_server_replicamanager_underminisrpartitioncount{job="moldau",instance="a"}', values: 0x59 2x59}
      - {series: 'kafka_server_replicamanager_underminisrpartitioncount{job="moldau",instance="b"}', values: 0x59 2x59}
      - {series: 'kafka_server_replicamanager_underreplicatedpartitions{job="moldau",instance="a"}', values: 0x50 3x8 3x59}
      - {series: 'kafka_controller_controllerstats_uncleanleaderelections_total{job="moldau",instance="a"}', values: 0x59 1x59}
      - {series: 'kafka_log_logmanager_offlinelogdirectorycount{job="moldau",instance="a"}', values: 0x59 1x59}
      - {series: 'moldau_log_directory_full{job="moldau",instance="a",directory="/d"}', values: 0x59 1x59}
      - {series: 'moldau_log_directory_usable_bytes{job="moldau",instance="a",directory="/d"}', values: 50x59 1x59}
      - {series: 'moldau_log_directory_total_bytes{job="moldau",instance="a",directory="/d"}', values: 100x119}
      - {series: 'moldau_replicas_needing_repair{job="moldau",instance="a"}', values: 0x59 5x59}
      - {series: 'moldau_tiering_failing_replicas{job="moldau",instance="a",topic="t"}', values: 0x59 1x59}
      - {series: 'kafka_server_brokertopicmetrics_remotecopylagbytes{job="moldau",instance="a",topic="t"}', values: 0x59 9+9x59}
      - {series: 'moldau_share_operations_stuck{job="moldau",instance="a"}', values: 0x59 1x59}
      - {series: 'kafka_server_replicamanager_partitionswithlatetransactionscount{job="moldau",instance="a"}', values: 0x59 1x59}
      - {series: 'kafka_log_logflushstats_logflush_seconds_bucket{job="moldau",instance="a",le="0.5"}', values: 0+10x59 590x59}
      - {series: 'kafka_log_logflushstats_logflush_seconds_bucket{job="moldau",instance="a",le="1"}', values: 0+10x119}
      - {series: 'kafka_log_logflushstats_logflush_seconds_bucket{job="moldau",instance="a",le="+Inf"}', values: 0+10x119}
      - {series: 'moldau_connect_task_status{job="moldau-connect",instance="w",connector="c",task="0",state="RUNNING"}', values: 1x59}
      - {series: 'moldau_connect_task_status{job="moldau-connect",instance="w",connector="c",task="0",state="FAILED"}', values: _x60 1x59}
      - {series: 'moldau_connect_connector_status{job="moldau-connect",instance="w",connector="c",state="FAILED"}', values: _x60 1x59}
      - {series: 'moldau_registry_requests_total{job="moldau",instance="a",status="5xx"}', values: 0x59 1+1x59}
      - {series: 'moldau_rest_requests_total{job="moldau",instance="a",status="5xx"}', values: 0x59 1+1x59}
      - {series: 'moldau_rest_dropped_records_total{job="moldau",instance="a",topic="t"}', values: _x60 1x59}
      - {series: 'moldau_group_lag_seconds{job="moldau",instance="a",group="g",topic="t"}', values: 5x59 65+60x59}
      - {series: 'moldau_group_lag_records{job="moldau",instance="a",group="g",topic="t"}', values: 5x119}
      - {series: 'moldau_group_expired_records{job="moldau",instance="a",group="g",topic="t"}', values: 0x59 7x59}
      - {series: 'moldau_group_position{job="moldau",instance="a",group="g",topic="t"}', values: 0+10x59 590x59}
      - {series: 'moldau_group_lag_unknown_partitions{job="moldau",instance="a",group="g"}', values: 0x59 2x59}
      - {series: 'moldau_connect_task_stalled{job="moldau-connect",instance="w",connector="c",task="0"}', values: 0x59 1x59}
      - {series: 'moldau_connect_records_skipped_total{job="moldau-connect",instance="w",connector="c",task="0"}', values: 0x59 1x59}
      - {series: 'moldau_streams_state{job="moldau-streams",instance="s",application="app",state="failed"}', values: 0x59 1x59}
      - {series: 'moldau_streams_lag{job="moldau-streams",instance="s",application="app",task="0_0"}', values: 7x119}
      - {series: 'moldau_streams_records_processed_total{job="moldau-streams",instance="s",application="app"}', values: 0+10x59 590x59}
      - {series: 'moldau_streams_records_skipped_total{job="moldau-streams",instance="s",application="app"}', values: 0x119}
      - {series: 'moldau_streams_dead_letters_total{job="moldau-streams",instance="s",application="app"}', values: 0x59 1x59}
    promql_expr_test:
      - {expr: 'count_over_time(ALERTS{alertstate="firing"}[1h])', eval_time: 59m, exp_samples: []}
    alert_rule_test:
      - alertname: MoldauDown
        eval_time: 65m
        exp_alerts:
          - exp_labels: {severity: critical, job: moldau, instance: a}
            exp_annotations: {summary: "a doesn't serve its metrics."}
      - alertname: MoldauRestarting
        eval_time: 65m
        exp_alerts:
          - exp_labels: {severity: warning, job: moldau, instance: a}
            exp_annotations: {summary: "a has restarted 3 times in 30 minutes."}
      - alertname: MoldauFileDescriptorsLow
        eval_time: 70m
        exp_alerts:
          - exp_labels: {severity: warning, job: moldau, instance: a}
            exp_annotations: {summary: "a uses over 90% of its file descriptors."}
      - alertname: MoldauNoActiveController
        eval_time: 65m
        exp_alerts:
          - exp_labels: {severity: critical, job: moldau}
            exp_annotations: {summary: "moldau has no active controller, so failed leaders aren't replaced."}
      - alertname: MoldauOfflinePartitions
        eval_time: 65m
        exp_alerts:
          - exp_labels: {severity: critical, job: moldau}
            exp_annotations: {summary: "2 partitions of moldau have no leader."}
      - alertname: MoldauUnderMinIsr
        eval_time: 65m
        exp_alerts:
          - exp_labels: {severity: critical, job: moldau}
            exp_annotations: {summary: "4 partitions of moldau refuse writes with acks=all."}
      - alertname: MoldauUnderReplicated
        eval_time: 75m
        exp_alerts:
          - exp_labels: {severity: warning, job: moldau}
            exp_annotations: {summary: "3 partitions of moldau have a replica out of sync."}
      - alertname: MoldauUncleanElection
        eval_time: 65m
        exp_alerts:
          - exp_labels: {severity: critical, job: moldau}
            exp_annotations: {summary: "moldau elected a leader that may lack acknowledged records."}
      - alertname: MoldauLogDirectoryOffline
        eval_time: 65m
        exp_alerts:
          - exp_labels: {severity: critical, job: moldau, instance: a}
            exp_annotations: {summary: "A log directory of a has failed."}
      - alertname: MoldauDiskFull
        eval_time: 65m
        exp_alerts:
          - exp_labels: {severity: critical, job: moldau, instance: a, directory: /d}
            exp_annotations: {summary: "/d on a is full, and refuses producers."}
      - alertname: MoldauDiskSpaceLow
        eval_time: 70m
        exp_alerts:
          - exp_labels: {severity: warning, job: moldau, instance: a, directory: /d}
            exp_annotations: {summary: "/d on a has less than 10% free."}
      - alertname: MoldauReplicasNeedRepair
        eval_time: 95m
        exp_alerts:
          - exp_labels: {severity: warning, job: moldau, instance: a}
            exp_annotations: {summary: "5 replicas on a are still damaged or incomplete."}
      - alertname: MoldauTieringFailing
        eval_time: 70m
        exp_alerts:
          - exp_labels: {severity: warning, job: moldau, instance: a}
            exp_annotations: {summary: "Requests of a to the object store fail; its log says why."}
      - alertname: MoldauUploadsLagging
        eval_time: 95m
        exp_alerts:
          - exp_labels: {severity: warning, job: moldau, instance: a, topic: t}
            exp_annotations: {summary: "The uploads of t on a fall behind, so its disk fills."}
      - alertname: MoldauShareGroupStuck
        eval_time: 70m
        exp_alerts:
          - exp_labels: {severity: warning, job: moldau, instance: a}
            exp_annotations: {summary: "a can't store a share group's state or dead letters; its log says why."}
      - alertname: MoldauHangingTransaction
        eval_time: 70m
        exp_alerts:
          - exp_labels: {severity: warning, job: moldau, instance: a}
            exp_annotations: {summary: "A transaction hangs on a: run moldau transaction find-hanging."}
      - alertname: MoldauSlowDisk
        eval_time: 80m
        exp_alerts:
          - exp_labels: {severity: warning, job: moldau, instance: a}
            exp_annotations: {summary: "Over 1% of the syncs on a take more than half a second."}
      - alertname: MoldauConnectorFailed
        eval_time: 65m
        exp_alerts:
          - exp_labels: {severity: critical, job: moldau-connect, connector: c}
            exp_annotations: {summary: "The connector c has failed."}
      - alertname: MoldauConnectTaskFailed
        eval_time: 65m
        exp_alerts:
          - exp_labels: {severity: critical, job: moldau-connect, connector: c, task: "0"}
            exp_annotations: {summary: "Task 0 of the connector c has failed."}
      - alertname: MoldauConnectTaskStalled
        eval_time: 75m
        exp_alerts:
          - exp_labels: {severity: warning, job: moldau-connect, instance: w, connector: c, task: "0"}
            exp_annotations: {summary: "Task 0 of the connector c is stalled; its status says why."}
      - alertname: MoldauRegistryFailing
        eval_time: 70m
        exp_alerts:
          - exp_labels: {severity: warning, job: moldau, instance: a, status: 5xx}
            exp_annotations: {summary: "The schema registry on a fails requests; its log says why."}
      - alertname: MoldauHttpRecordsDropped
        eval_time: 65m
        exp_alerts:
          - exp_labels: {severity: warning, job: moldau, instance: a, topic: t}
            exp_annotations: {summary: "a has refused records of HTTP producers; its log says why."}
      - alertname: MoldauHttpProducersFailing
        eval_time: 70m
        exp_alerts:
          - exp_labels: {severity: warning, job: moldau, instance: a, status: 5xx}
            exp_annotations: {summary: "a can't write the records of HTTP producers."}
      - alertname: MoldauGroupLagging
        eval_time: 70m
        exp_alerts:
          - exp_labels: {severity: warning, job: moldau, group: g, topic: t}
            exp_annotations: {summary: "The group g is over five minutes behind in t."}
      - alertname: MoldauGroupStalled
        eval_time: 85m
        exp_alerts:
          - exp_labels: {severity: warning, job: moldau, group: g, topic: t}
            exp_annotations: {summary: "Records of t wait for the group g, which commits nothing."}
      - alertname: MoldauGroupMissedRecords
        eval_time: 70m
        exp_alerts:
          - exp_labels: {severity: warning, job: moldau, group: g, topic: t}
            exp_annotations: {summary: "Records of t were deleted before the group g read them."}
      - alertname: MoldauGroupLagUnknown
        eval_time: 75m
        exp_alerts:
          - exp_labels: {severity: warning, job: moldau, group: g}
            exp_annotations: {summary: "The lag of the group g can't be measured in 2 partitions."}
      - alertname: MoldauConnectRecordsSkipped
        eval_time: 65m
        exp_alerts:
          - exp_labels: {severity: warning, job: moldau-connect, connector: c}
            exp_annotations: {summary: "The connector c has skipped bad records."}
      - alertname: MoldauStreamsFailed
        eval_time: 65m
        exp_alerts:
          - exp_labels: {severity: critical, job: moldau-streams, instance: s, application: app, state: failed}
            exp_annotations: {summary: "app has failed on s."}
      - alertname: MoldauStreamsStuck
        eval_time: 80m
        exp_alerts:
          - exp_labels: {severity: warning, job: moldau-streams, instance: s, application: app}
            exp_annotations: {summary: "app has input on s, but processes none."}
      - alertname: MoldauStreamsRecordsSkipped
        eval_time: 65m
        exp_alerts:
          - exp_labels: {severity: warning, job: moldau-streams, application: app}
            exp_annotations: {summary: "app has skipped failed records, or sent them to its dead-letter topic."}
  - interval: 1m
    input_series:
      - {series: 'moldau_user_throttle_milliseconds_total{job="moldau",instance="a",user="u"}', values: 0+600x59 35400+54000x59}
      - {series: 'moldau_user_producer_ids_total{job="moldau",instance="a",user="u"}', values: 0+5x59 295+600x59}
      # A loop that ends by itself, and later one that lasts. Deployments and Connect only raise the counter.
      - {series: 'moldau_group_rebalancing{job="moldau",instance="a",group="g",client_id="slow",host="/h",reason="left"}', values: _x20 1x7 stale _x30 1x59}
      - {series: 'moldau_group_rebalances_total{job="moldau",group="connect-cluster",reason="rejoined"}', values: 0+1x119}
      # One disk loses its last 120 GB in five hours. On another, retention keeps pace.
      - {series: 'moldau_log_directory_usable_bytes{job="moldau",instance="a",directory="/d"}', values: 120x59 120-0.4x119}
      - {series: 'moldau_log_directory_total_bytes{job="moldau",instance="a",directory="/d"}', values: 500x179}
      - {series: 'moldau_log_directory_usable_bytes{job="moldau",instance="b",directory="/d"}', values: 120-0.4x44 120-0.4x44 120-0.4x44 120-0.4x44}
      - {series: 'moldau_log_directory_total_bytes{job="moldau",instance="b",directory="/d"}', values: 500x179}
      # Deleted segments still fill this disk, so its only topic is not the cause.
      - {series: 'moldau_log_directory_usable_bytes{job="moldau",instance="c",directory="/d"}', values: 10x20}
      - {series: 'moldau_log_directory_total_bytes{job="moldau",instance="c",directory="/d"}', values: 500x20}
      - {series: 'kafka_log_log_size{job="moldau",instance="c",topic="tiny",partition="0"}', values: 1x20}
      - {series: 'kafka_log_log_size{job="moldau",instance="a",topic="audit",partition="0"}', values: 2147483648x179}
      - {series: 'kafka_log_log_size{job="moldau",instance="a",topic="audit",partition="1"}', values: 2147483648x179}
      - {series: 'kafka_log_log_size{job="moldau",instance="a",topic="orders",partition="0"}', values: 3221225472x179}
      - {series: 'kafka_log_log_size{job="moldau",instance="b",topic="other",partition="0"}', values: 9221225472x179}
      - {series: 'moldau_certificate_left_seconds{job="moldau",instance="a",listener="L",role="authority",subject="CN=ca"}', values: 9000-60x119}
      - {series: 'moldau_certificate_notice_seconds{job="moldau",instance="a",listener="L",role="authority",subject="CN=ca"}', values: 5400x119}
    alert_rule_test:
      - {alertname: MoldauUserThrottled, eval_time: 59m}
      - {alertname: MoldauUserCreatesManyProducers, eval_time: 59m}
      - {alertname: MoldauGroupRebalancing, eval_time: 28m}
      - {alertname: MoldauGroupRebalancing, eval_time: 59m}
      - {alertname: MoldauCertificateExpiring, eval_time: 59m}
      - alertname: MoldauDiskSpaceLow
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, job: moldau, instance: c, directory: /d}
            exp_annotations: {summary: "/d on c has less than 10% free."}
      - {alertname: MoldauDiskFillingUp, eval_time: 59m}
      - alertname: MoldauDiskFillingUp
        eval_time: 150m
        exp_alerts:
          - exp_labels: {severity: warning, job: moldau, instance: a, directory: /d}
            exp_annotations:
              summary: "/d on a will be full within six hours, at its present growth. The node's largest topic is audit, with 4GiB."
      - alertname: MoldauUserThrottled
        eval_time: 85m
        exp_alerts:
          - exp_labels: {severity: warning, job: moldau, user: u}
            exp_annotations: {summary: "A quota slows the user u down; moldau cluster clients shows its clients."}
      - alertname: MoldauUserCreatesManyProducers
        eval_time: 85m
        exp_alerts:
          - exp_labels: {severity: warning, job: moldau, user: u}
            exp_annotations: {summary: "The user u creates more than one producer a second, instead of reusing them."}
      - alertname: MoldauGroupRebalancing
        eval_time: 72m
        exp_alerts:
          - exp_labels: {severity: warning, job: moldau, group: g, client_id: slow, host: /h, reason: left}
            exp_annotations:
              summary: "The group g keeps rebalancing, because of the client slow at /h: left. It polls later than max.poll.interval.ms, or restarts."
      - alertname: MoldauCertificateExpiring
        eval_time: 85m
        exp_alerts:
          - exp_labels: {severity: warning, job: moldau, instance: a, listener: L, role: authority, subject: CN=ca}
            exp_annotations: {summary: "The authority CN=ca of the listener L on a is near its end, or past it."}
  - interval: 1m
    input_series:
      - {series: 'moldau_mirror_lag_seconds{job="moldau-mirror",topic="t"}', values: 1x59 60+60x59}
      - {series: 'moldau_mirror_offsets_age_seconds{job="moldau-mirror"}', values: 5x59 60+60x59}
      - {series: 'moldau_mirror_stuck_partitions{job="moldau-mirror",topic="t"}', values: 0x59 1x59}
      - {series: 'moldau_mirror_problems{job="moldau-mirror"}', values: 0x119}
    alert_rule_test:
      - {alertname: MoldauMirrorLagging, eval_time: 59m}
      - {alertname: MoldauMirrorOffsetsOld, eval_time: 59m}
      - {alertname: MoldauMirrorStuck, eval_time: 59m}
      - alertname: MoldauMirrorLagging
        eval_time: 75m
        exp_alerts:
          - exp_labels: {severity: warning, job: moldau-mirror, topic: t}
            exp_annotations: {summary: "The copy of t is more than five minutes behind its source."}
      - alertname: MoldauMirrorOffsetsOld
        eval_time: 85m
        exp_alerts:
          - exp_labels: {severity: warning, job: moldau-mirror}
            exp_annotations: {summary: "The groups' offsets at the mirror's destination are more than 15 minutes old."}
      - alertname: MoldauMirrorStuck
        eval_time: 70m
        exp_alerts:
          - exp_labels: {severity: critical, job: moldau-mirror}
            exp_annotations: {summary: "The mirror doesn't copy everything; `moldau mirror status` says why."}
  - interval: 1m
    input_series:
      - {series: 'up{job="kafka",instance="a"}', values: 1x10}
    alert_rule_test:
      - alertname: MoldauNotScraped
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations: {summary: 'No job''s name begins with "moldau", so a process that dies raises no alert.'}
