# Alert rules for Prometheus. The limits are starting points; `for` suppresses alerts for short peaks.
groups:
  - name: ailurus
    rules:
      - alert: AilurusDown
        expr: up{job="ailurus"} == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} does not answer"
      - alert: AilurusDiskFull
        expr: max by (instance) (ailurus_disk_full) > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} refuses records: its disk is full"
      - alert: AilurusPartitionsOffline
        expr: sum by (instance) (ailurus_logs_offline) > 0 or kafka_controller_kafkacontroller_offlinepartitionscount > 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has {{ $value }} partitions offline; `ailurus cluster health` names them"
      - alert: AilurusNoController
        expr: sum by (job) (kafka_controller_kafkacontroller_activecontrollercount) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The cluster has no controller: topics cannot change, and brokers cannot start"
      - alert: AilurusUnderMinIsr
        expr: kafka_server_replicamanager_underminisrpartitioncount > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} refuses writes with acks=all to {{ $value }} partitions"
      - alert: AilurusUnderReplicated
        expr: kafka_server_replicamanager_underreplicatedpartitions > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} leads {{ $value }} partitions with a replica that is not in sync"
      - alert: AilurusBrokersMissing
        expr: kafka_controller_kafkacontroller_fencedbrokercount > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} sees {{ $value }} brokers that are unreachable or still starting"
      - alert: AilurusDamagedRecords
        expr: sum by (instance, topic, partition) (ailurus_damaged_offsets) > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has {{ $value }} damaged offsets in {{ $labels.topic }}, partition {{ $labels.partition }}; consumers stop before them"
      - alert: AilurusDamagedObjects
        expr: ailurus_remote_damaged_objects > 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} cannot repair {{ $value }} missing or damaged objects of {{ $labels.topic }}; see ailurus cluster health"
      - alert: AilurusObjectsRepaired
        expr: increase(ailurus_remote_repairs_total[1h]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has replaced missing or damaged objects; find out what deletes or changes them"
      - alert: AilurusDiskErrors
        expr: sum by (instance) (increase(ailurus_disk_errors_total[10m])) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} had disk operations that failed"
      - alert: AilurusSlowFlushes
        expr: histogram_quantile(0.99, sum by (instance, le) (rate(ailurus_disk_seconds_bucket{kind="flush"}[5m]))) > 0.25
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: one flush in a hundred takes {{ $value | humanizeDuration }}, and producers wait for it"
      - alert: AilurusConsumerStopped
        expr: kafka_consumergroup_lag > 0 and delta(kafka_consumergroup_current_offset[15m]) == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.consumergroup }} has committed nothing in {{ $labels.topic }} for 15 minutes and is {{ $value }} records behind"
      - alert: AilurusConsumerFallsBehind
        expr: kafka_consumergroup_lag > 10000 and deriv(kafka_consumergroup_lag[15m]) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.consumergroup }} is {{ $value }} records behind in {{ $labels.topic }}, and the lag grows"
      - alert: AilurusCertificateExpiresSoon
        # Lower the limit for certificates that live for less than a month.
        expr: ailurus_tls_certificate_expiry_timestamp_seconds - time() < 7 * 86400
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: a certificate of the listener {{ $labels.listener }} expires in {{ $value | humanizeDuration }}"
      - alert: AilurusCertificateNotReloaded
        expr: ailurus_tls_reload_failing > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot use the changed certificates of the listener {{ $labels.listener }}; its log says why, and it would not start with them"
      - alert: AilurusAuditStalled
        expr: ailurus_audit_wait_seconds > 30
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} cannot write audit records to the {{ $labels.output }}; its log says why"
      - alert: AilurusAuditDropsEvents
        expr: increase(ailurus_audit_dropped_events_total[10m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} dropped audit events ({{ $labels.category }}); records of the type dropped name their sources"
      - alert: AilurusUploadsLate
        expr: ailurus_remote_late_partitions > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is late with the uploads of {{ $labels.topic }}, so its disk fills; see ailurus cluster health"
      - alert: AilurusObjectStoreFails
        expr: increase(ailurus_remote_failures_total[5m]) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} keeps failing to use the object store; its log says why"
      - alert: AilurusObjectStoreRefused
        expr: ailurus_remote_refused > 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} does not write to the object store, which is foreign or newer; see ailurus cluster health"
      - alert: AilurusUnknownObjects
        expr: ailurus_remote_unknown_objects > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The object store has {{ $value }} objects that the cluster does not know; see ailurus storage verify"
      - alert: AilurusMirrorStopped
        expr: sum by (instance, mirror) (ailurus_mirror_stopped_partitions) > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has {{ $value }} stopped partitions in the mirror {{ $labels.mirror }}; see ailurus mirror status"
      - alert: AilurusMirrorUnchecked
        expr: sum by (instance, mirror) (ailurus_mirror_unchecked_partitions) > 0
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has {{ $value }} partitions in the mirror {{ $labels.mirror }} that may differ from their source; see ailurus mirror status"
      - alert: AilurusMirrorIncomplete
        expr: max by (job, mirror) (ailurus_mirror_problems) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The mirror {{ $labels.mirror }} lacks topics, offsets or ACLs of its source; see ailurus mirror status"
      - alert: AilurusMirrorBehind
        # The first copy raises this alert too.
        expr: max by (instance, mirror) (ailurus_mirror_lag_seconds) > 300 unless on (instance, mirror) ailurus_mirror_paused == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: the mirror {{ $labels.mirror }} is {{ $value | humanizeDuration }} behind its source"
      - alert: AilurusTableStopped
        # The series of a table move with the leader of its first partition.
        expr: max without (instance, pod) (ailurus_table_stopped) > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "The table of {{ $labels.topic }} has stopped; see ailurus table describe"
      - alert: AilurusTableWaiting
        expr: max without (instance, pod) (ailurus_table_waiting) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The table of {{ $labels.topic }} waits for its catalog, its store or the registry; see ailurus table describe"
      - alert: AilurusTableBehind
        # This is twice the highest iceberg.target.lag.ms.
        expr: max without (instance, pod) (ailurus_table_lag_seconds unless ailurus_table_backfilling == 1) > 1800
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The table of {{ $labels.topic }} is {{ $value | humanizeDuration }} behind its topic; see ailurus table describe"
      - alert: AilurusTableRejectsRecords
        expr: max without (instance, pod) (delta(ailurus_table_rejected_records[15m])) > 0
        labels: { severity: warning }
        annotations:
          summary: "The table of {{ $labels.topic }} rejects records that cannot be decoded; see ailurus table describe"
      - alert: AilurusTableMissesRecords
        expr: max without (instance, pod) (delta(ailurus_table_missed_records[1h])) > 0
        labels: { severity: critical }
        annotations:
          summary: "The table of {{ $labels.topic }} lacks records that the topic has deleted; see ailurus table describe"
      - alert: AilurusUpgradeNotFinalized
        expr: ailurus_format_level_supported > ailurus_format_level
        for: 14d
        labels: { severity: info }
        annotations:
          summary: "{{ $labels.instance }} has had an open upgrade for two weeks; see ailurus cluster upgrade status"
      - alert: AilurusClientsRefused
        expr: sum by (instance) (increase(ailurus_connections_refused_total[10m])) > 0
        labels: { severity: info }
        annotations:
          summary: "{{ $labels.instance }} refused clients; its log says which ones and why"
