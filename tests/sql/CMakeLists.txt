# `moldau sql` against a broker. Plain DuckDB for Python judges the answers.
if(NOT TARGET moldau)
  return()
endif()
set(common SLOW PROGRAM NEEDS sql_engine)
set(python PYTHON with_duckdb.py -W ignore::ResourceWarning -m unittest -v)
moldau_test(sql.command KIND cli ${common} ${python} test_command test_fallback_types test_into test_open_transactions
            test_shell)
set(record_tests test_where test_transform)
# A sanitizer's own memory would exceed the console's limit for queries.
if(NOT MOLDAU_SANITIZE)
  list(APPEND record_tests test_console test_console_views test_record_counts)
endif()
moldau_test(sql.records KIND cli ${common} connectors moldau-view ${python} ${record_tests})
moldau_test(sql.formats KIND cli ${common} ${python} test_histories test_untidy)
moldau_test(sql.queries KIND cli ${common} ${python} test_queries test_spellings)
# With sanitizers, these seeds take too long for a part of the release check. The tests above run the first of them there.
if(NOT MOLDAU_SANITIZE)
  moldau_test(sql.many_histories KIND cli ${common} ${python} test_histories ENVIRONMENT MOLDAU_SQL_HISTORIES=200
              TIMEOUT 1800)
  moldau_test(sql.many_queries KIND cli ${common} ${python} test_queries test_spellings ENVIRONMENT MOLDAU_SQL_QUERIES=150
              TIMEOUT 1800)
endif()
moldau_test(sql.postgres KIND cli ${common} ${python} test_postgres PACKAGES test_databases
            ENVIRONMENT MOLDAU_CONNECTORS=${CMAKE_BINARY_DIR}/lib/connectors)
moldau_test(sql.kafka KIND interop ${common} ${python} test_queries ENVIRONMENT MOLDAU_INTEROP_BROKER=kafka
            REQUIRES interop_peers)
