file(GLOB sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.cpp)
if(NOT MOLDAU_TESTS OR NOT sources)
  return()
endif()
moldau_test_program(connect_worker SOURCES ${sources} DEPS moldau_connect moldau_client_factory moldau_fake_broker_factory
                    SHARDS 2)

moldau_test(connect.template KIND unit PYTHON template_test.py ${CMAKE_SOURCE_DIR} READS connectors/example TIMEOUT 300)

# Workers of their own processes, beside Kafka's or killed.
set(common PROGRAM TIMEOUT 300 ENVIRONMENT ASAN_OPTIONS=quarantine_size_mb=4)
foreach(suite check commands secrets access https)
  moldau_test(connect.${suite} KIND cli UNITTEST test_${suite} ${common})
endforeach()
foreach(suite kills exactly_once)
  moldau_test(connect.${suite} KIND faults UNITTEST test_${suite} ${common})
endforeach()
moldau_test(connect.first_start KIND cli SLOW UNITTEST test_first_start ${common})
moldau_test(connect.stops KIND faults SLOW UNITTEST test_stops ${common})
foreach(suite rest kafka)
  moldau_test(connect.${suite} KIND interop UNITTEST test_${suite} REQUIRES interop_peers ${common}
              ENVIRONMENT MOLDAU_CONNECTORS=${CMAKE_BINARY_DIR}/lib/connectors)
endforeach()
moldau_test(connect.secured_kafka KIND interop UNITTEST test_secured_kafka REQUIRES interop_peers ${common}
            ENVIRONMENT MOLDAU_WORD_COUNT=$<TARGET_FILE:streams_word_count>)
