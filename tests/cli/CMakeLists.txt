# The tool against a broker of its own build: every subcommand, what it prints and how it ends.
foreach(suite profiles topics records consume groups queues configs access users cluster offline usage perf mirror progress transactions
              streams_groups)
  moldau_test(cli.${suite} KIND cli PROGRAM UNITTEST test_${suite} TIMEOUT 300)
endforeach()

moldau_test(cli.everyday KIND cli PROGRAM UNITTEST test_everyday TIMEOUT 300
            ENVIRONMENT MOLDAU_CONNECTORS=${CMAKE_BINARY_DIR}/lib/connectors)

# The same with Apache Kafka for the broker, or for the source of a mirror. One process, so that the suites share one Kafka.
moldau_test(interop.cli KIND interop PROGRAM UNITTEST test_topics test_records test_groups test_mirror test_configs
            ENVIRONMENT MOLDAU_INTEROP_BROKER=kafka REQUIRES interop_peers)

foreach(suite apply apply_random bundle)
  moldau_test(cli.${suite} KIND cli PROGRAM UNITTEST test_${suite} TIMEOUT 300 READS docs/guide/apply.md)
endforeach()
moldau_test(cli.tenants KIND cli PROGRAM UNITTEST test_tenants TIMEOUT 300)
moldau_test(interop.apply KIND interop PROGRAM UNITTEST test_apply.Brokers TIMEOUT 300 READS docs/guide/apply.md
            ENVIRONMENT MOLDAU_INTEROP_BROKER=kafka REQUIRES interop_peers)
moldau_test(interop.apply_connectors KIND interop PROGRAM UNITTEST test_apply.Connectors TIMEOUT 300
            READS docs/guide/apply.md ENVIRONMENT MOLDAU_INTEROP_BROKER=kafka REQUIRES interop_peers)
