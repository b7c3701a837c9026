# `moldau serve` in real processes, with a broker and a worker.
if(NOT TARGET moldau)
  return()
endif()
set(common SLOW PROGRAM NEEDS sql_engine moldau-view connectors)
moldau_test(serve.http KIND cli ${common} UNITTEST test_http test_logins test_topics READS tests/console/services.py)
moldau_test(serve.failures KIND cli ${common} UNITTEST test_failures)
moldau_test(serve.kafka KIND interop ${common} UNITTEST test_http test_failures READS tests/console/services.py
            ENVIRONMENT MOLDAU_INTEROP_BROKER=kafka REQUIRES interop_peers)
moldau_test(serve.postgres KIND cli ${common} PYTHON with_drivers.py -m unittest -v test_postgres test_captured
            PACKAGES test_databases)
moldau_test(serve.drivers KIND interop ${common} PYTHON with_drivers.py -m unittest -v test_drivers PACKAGES test_databases)
