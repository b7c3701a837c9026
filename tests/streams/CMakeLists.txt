# Whole applications: in this process, and as processes of their own against a broker.
moldau_tests(streams_whole DEPS streams client_factory fake_broker_factory sim)
foreach(program word_count seen_numbers store_rows timed_visits)
  add_executable(streams_${program} ${program}.cpp)
  target_include_directories(streams_${program} PRIVATE ${CMAKE_SOURCE_DIR})
  target_link_libraries(streams_${program} PRIVATE moldau_streams moldau_client_factory)
  moldau_test_code(streams_${program})
  list(APPEND applications streams_${program})
endforeach()

# For the long run of tests/soak, and for cluster.installation.
add_executable(streams_counted_records counted_records.cpp)
target_include_directories(streams_counted_records PRIVATE ${CMAKE_SOURCE_DIR})
target_link_libraries(streams_counted_records PRIVATE moldau_streams moldau_client_factory)
moldau_test_code(streams_counted_records)

moldau_test(streams.wrong_types KIND unit PYTHON test_wrong_types.py ENVIRONMENT MOLDAU_CXX=${CMAKE_CXX_COMPILER}
            READS src/streams TIMEOUT 200)

add_subdirectory(comparison)
add_subdirectory(python)
add_subdirectory(sim)
add_subdirectory(upgrade)

# The guide's programs link the shared library, as users' programs do. A sanitized build has only the archives.
if(MOLDAU_SANITIZE)
  set(example_libraries moldau_streams_rows moldau_topology_driver moldau_client_factory)
else()
  set(example_libraries moldau_streams_shared moldau_core)
endif()
file(GLOB examples CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/docs/guide/streams/examples/*.cpp)
set(programs)
foreach(source IN LISTS examples)
  get_filename_component(name ${source} NAME_WE)
  add_executable(streams_example_${name} ${source})
  target_link_libraries(streams_example_${name} PRIVATE ${example_libraries})
  list(APPEND programs streams_example_${name})
endforeach()
add_custom_target(streams_examples DEPENDS ${programs})
moldau_test_code(${programs})

set(common PROGRAM TIMEOUT 300 NEEDS ${applications} ENVIRONMENT MOLDAU_STREAMS_PROGRAMS=${CMAKE_BINARY_DIR}/bin)
moldau_test(streams.processes KIND faults UNITTEST test_processes test_full_disk ${common})
moldau_test(streams.exactly_once_moldau KIND faults UNITTEST test_exactly_once.OnThreeNodes ${common})
moldau_test(streams.exactly_once_kafka KIND interop UNITTEST test_exactly_once.OnKafka REQUIRES interop_peers ${common})
moldau_test(streams.readers KIND interop UNITTEST test_readers REQUIRES interop_peers LOCKS maven ${common}
            ENVIRONMENT MOLDAU_STREAMS_JARS=${CMAKE_CURRENT_BINARY_DIR}/jars)
moldau_test(streams.query_service KIND faults PROGRAM UNITTEST test_query_service TIMEOUT 300
            ENVIRONMENT MOLDAU_QUERY_SERVICE=$<TARGET_FILE:word-count-service>)

# With Apache Kafka for the broker too.
foreach(broker moldau kafka)
  moldau_test(streams.examples_${broker} KIND interop PROGRAM NEEDS streams_examples UNITTEST test_examples
              ENVIRONMENT MOLDAU_STREAMS_EXAMPLES=${CMAKE_BINARY_DIR}/bin MOLDAU_INTEROP_BROKER=${broker}
              REQUIRES interop_peers TIMEOUT 300)
endforeach()
