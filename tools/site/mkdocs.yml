# The site of ./dev docs. Every page below docs/ must be in `nav`.
site_name: moldau
docs_dir: ../../docs
site_dir: ../../build/site
# Links name files, so that they work on file://.
use_directory_urls: false
hooks: [hooks.py]
strict: true
plugins: []
theme:
  name: null
  custom_dir: theme
  static_templates: [search.html]
validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn
markdown_extensions:
  - mdx_truly_sane_lists
  - pymdownx.highlight
  - pymdownx.superfences

# index.md is README.md, and changelog.md is CHANGELOG.md.
# hooks.py replaces CONNECTORS and HEADERS with the generated pages.
nav:
  - Home: index.md
  - guide/index.md
  - Start:
      - guide/getting-started.md
      - guide/install.md
      - guide/demo.md
      - guide/console.md
      - guide/everyday.md
      - guide/limits.md
      - guide/how-it-is-tested.md
  - Concepts:
      - guide/concepts/topics.md
      - guide/concepts/producers.md
      - guide/concepts/replicas.md
      - guide/concepts/groups.md
      - guide/concepts/connect.md
      - guide/concepts/processing.md
      - guide/glossary.md
  - SQL:
      - guide/sql.md
      - guide/views.md
      - guide/serving.md
      - guide/connect/sql-transform.md
  - Build:
      - Connect:
          - guide/connect/index.md
          - guide/connect/runtime.md
          - guide/connect/exactly-once.md
          - guide/connect/kafka-worker.md
          - guide/connect/transforms.md
          - guide/connect/formats.md
          - guide/connect/registry-converters.md
          - guide/connect/files.md
          - guide/connect/sql.md
          - guide/connect/cdc.md
          - guide/connect/cdc-postgres.md
          - guide/connect/cdc-mysql.md
          - guide/connect/cdc-signals.md
          - guide/connect/s3-sink.md
          - guide/connect/s3-source.md
          - guide/connect/http-sink.md
          - guide/connect/http-source.md
          - guide/connect/iceberg.md
          - guide/connect/postgres-to-iceberg.md
          - guide/connect/clickhouse.md
          - guide/connect/search.md
          - guide/connect/mqtt.md
          - guide/connect/mongodb.md
          - guide/connect/datagen.md
      - Streams:
          - guide/streams/index.md
          - guide/streams/operators.md
          - guide/streams/tables.md
          - guide/streams/processors.md
          - guide/streams/queries.md
          - guide/streams/testing.md
          - guide/streams/python.md
          - guide/streams/rows.md
          - guide/streams/pipeline.md
          - guide/streams/running.md
      - C++ client:
          - guide/client/index.md
          - guide/client/first-programs.md
          - guide/client/producers.md
          - guide/client/consumers.md
          - guide/client/share-consumer.md
          - guide/client/transactions.md
          - guide/client/admin.md
          - guide/client/errors.md
          - guide/client/serdes.md
          - guide/client/registry-serdes.md
          - guide/client/engines.md
          - guide/client/tuning.md
          - guide/client/testing.md
          - guide/client/from-librdkafka.md
      - With any client:
          - guide/python-client.md
          - guide/schema-registry.md
          - guide/queues.md
          - guide/transactions.md
          - guide/http.md
          - guide/python.md
  - Operate:
      - Deploy:
          - guide/cluster.md
          - Security: guide/security.md
          - guide/containers.md
          - guide/kubernetes.md
          - guide/upgrading.md
          - changelog.md
      - Replace Kafka:
          - guide/migrating.md
          - internals/differences.md
      - Manage and monitor:
          - guide/topics.md
          - guide/groups.md
          - guide/apply.md
          - guide/profiles.md
          - guide/metrics.md
          - guide/bug-reports.md
      - Backup and recovery:
          - guide/backup.md
          - guide/standby.md
          - guide/recovery.md
      - Capacity and speed:
          - guide/sizing.md
          - guide/scaling.md
          - guide/disks.md
          - guide/tiered-storage.md
          - guide/performance.md
  - Reference:
      - Overview: reference/index.md
      - reference/broker.md
      - reference/topic.md
      - reference/group.md
      - reference/client.md
      - reference/client-behaviour.md
      - reference/streams.md
      - reference/streams-behaviour.md
      - reference/streams-operation.md
      - reference/streams-python.md
      - reference/sql.md
      - reference/views.md
      - reference/schema-registry.md
      - Connect worker: reference/connect-worker.md
      - Connectors: [CONNECTORS]
      - reference/sql-connectors.md
      - reference/sql-parameters.md
      - reference/change-capture.md
      - reference/sinks.md
      - reference/connect-behaviour.md
      - Transforms: reference/transforms.md
      - Converters: reference/converters.md
      - reference/commands.md
      - reference/metrics.md
      - Operations:
          - reference/install.md
          - reference/cluster.md
          - reference/containers.md
          - reference/http.md
          - reference/security.md
          - reference/migration.md
          - reference/backup.md
          - reference/recovery.md
          - reference/disks.md
          - reference/tiered-storage.md
          - reference/capacity.md
          - reference/monitoring.md
          - reference/apply.md
          - reference/profiles.md
          - reference/console.md
          - reference/serving.md
      - reference/test-coverage.md
      - C++ API:
          - Headers: reference/api.md
          - HEADERS
  - Internals:
      - internals/ARCHITECTURE.md
      - internals/build.md
      - internals/checks.md
      - internals/documentation.md
      - internals/dependencies.md
      - internals/benchmarks.md
      - internals/journal.md
      - internals/disk-errors.md
      - internals/tiered-storage.md
      - internals/mirror.md
      - internals/groups.md
      - internals/share-groups.md
      - internals/transactions.md
      - internals/client-recovery.md
      - internals/console.md
      - internals/sql.md
      - internals/views.md
      - internals/views-runner.md
      - internals/serving.md
      - internals/views-chains.md
      - internals/kafka-suite.md
