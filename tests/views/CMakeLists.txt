# Materialized views in real processes: a broker, Connect's workers and `moldau sql`.
if(NOT TARGET moldau)
  return()
endif()
set(common SLOW PROGRAM NEEDS sql_engine moldau-view connectors READS tests/sql)
set(python PYTHON ../sql/with_duckdb.py -W ignore::ResourceWarning -m unittest -v)
moldau_test(views.recovery KIND cli ${common} ${python} test_recovery)
moldau_test(views.many_failures KIND cli ${common} ${python} test_recovery ENVIRONMENT MOLDAU_VIEW_FAILURES=200
            TIMEOUT 1800)
moldau_test(views.statements KIND cli ${common} ${python} test_statements test_inputs test_readers test_follow
            test_failover test_restore)
moldau_test(views.lifecycle KIND cli ${common} ${python} test_lifecycle test_history)
moldau_test(views.chains KIND cli ${common} ${python} test_chains)
moldau_test(views.many_chains KIND cli ${common} ${python} test_chains.Chains ENVIRONMENT MOLDAU_VIEW_CHAINS=50
            TIMEOUT 3600)
moldau_test(views.postgres KIND cli ${common} ${python} test_captured_join PACKAGES test_databases)
moldau_test(views.kafka KIND interop ${common} ${python} test_recovery test_statements
            ENVIRONMENT MOLDAU_INTEROP_BROKER=kafka REQUIRES interop_peers)
