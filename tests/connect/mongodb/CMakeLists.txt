# The MongoDB connectors with a real replica set, a broker and a worker. record.py recorded the Java connectors' output.
foreach(name differential faults)
  moldau_test(mongodb.${name} KIND interop PROGRAM UNITTEST test_${name} TIMEOUT 600
              ENVIRONMENT MOLDAU_CONNECTORS=${CMAKE_BINARY_DIR}/lib/connectors ASAN_OPTIONS=quarantine_size_mb=4)
endforeach()
