# The guide's examples of connectors, run by a worker of its own process, which is killed meanwhile.
set(common PROGRAM ENVIRONMENT MOLDAU_CONNECTORS=${CMAKE_BINARY_DIR}/lib/connectors)
moldau_test(connectors.examples KIND faults UNITTEST test_examples PACKAGES test_databases TIMEOUT 300 ${common})
moldau_test(connectors.http KIND faults UNITTEST test_http TIMEOUT 300 ${common})
moldau_test(connectors.datagen KIND faults UNITTEST test_datagen TIMEOUT 300 ${common})
moldau_test(connectors.mqtt KIND faults UNITTEST test_mqtt PACKAGES test_mqtt ${common})
set(pipelines KIND cli SLOW NEEDS sql_engine PACKAGES test_databases TIMEOUT 600 ${common})
moldau_test(connectors.pipelines ${pipelines}
            UNITTEST test_defaults test_rows test_migrations test_formats test_operation test_warnings)
moldau_test(connectors.guide ${pipelines} UNITTEST test_guide)
# They download MongoDB, and the second also MinIO, DuckDB and Iceberg's Java library.
moldau_test(connectors.whole_copy ${pipelines} UNITTEST test_whole_copy.WholeCopy)
moldau_test(connectors.whole_copy_pairs KIND interop UNITTEST test_whole_copy.EveryPair test_whole_copy.ToLakes
            NEEDS sql_engine parquet PACKAGES test_databases test_java TIMEOUT 900 ${common})
# It downloads MongoDB, chDB and OpenSearch.
moldau_test(connectors.whole_copy_analytics KIND interop LOCKS maven REQUIRES interop_peers
            UNITTEST test_whole_copy.ToClickHouse test_whole_copy.ToSearch test_analytics
            NEEDS sql_engine PACKAGES test_databases TIMEOUT 900 ${common})
moldau_test(connectors.lakes KIND interop UNITTEST test_lakes
            NEEDS sql_engine parquet PACKAGES test_databases test_java TIMEOUT 600 ${common})
# It downloads chDB, which is large.
moldau_test(connectors.clickhouse KIND interop UNITTEST test_clickhouse ${common}
            ENVIRONMENT MOLDAU_CLICKHOUSE_TESTS=$<TARGET_FILE:clickhouse_connector_tests>)
# It downloads OpenSearch, which is Java, and would wait for the peers' installation to do so.
moldau_test(connectors.search KIND interop UNITTEST test_search LOCKS maven TIMEOUT 300 ${common}
            ENVIRONMENT MOLDAU_SEARCH_TESTS=$<TARGET_FILE:search_connector_tests> REQUIRES interop_peers)
# It downloads MinIO and DuckDB.
moldau_test(connectors.s3 KIND interop UNITTEST test_s3 NEEDS parquet ${common})
# It downloads Iceberg's Java library, MinIO and DuckDB.
moldau_test(connectors.iceberg KIND interop UNITTEST test_iceberg NEEDS parquet PACKAGES test_databases test_java ${common})
# It uses the servers of the tests above, and MongoDB.
moldau_test(connectors.sink_contract KIND interop UNITTEST test_sink_contract NEEDS parquet
            PACKAGES test_databases test_java test_mqtt ${common})
# Its cheap part, which also checks that no stock sink is missing.
moldau_test(connectors.sink_contract_sample KIND interop ${common}
            UNITTEST test_sink_contract.File test_sink_contract.Mongo)
# It also downloads MongoDB.
moldau_test(connectors.copies KIND interop UNITTEST test_copies NEEDS parquet PACKAGES test_databases test_java ${common})
