# The schema libraries, the registry, its converters and its serdes.
file(GLOB sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*_test.cpp)
moldau_test_program(registry SOURCES ${sources}
                    DEPS moldau_registry moldau_connect moldau_client_factory moldau_fake_broker_factory moldau_sim
                         moldau_topology_driver)

if(NOT TARGET moldau)
  return()
endif()
moldau_test(registry.tool KIND cli PROGRAM UNITTEST test_tool TIMEOUT 600)
moldau_test(registry.nodes KIND faults PROGRAM UNITTEST test_nodes TIMEOUT 600)
moldau_test(registry.validation KIND faults SLOW PROGRAM UNITTEST test_validation TIMEOUT 600)
moldau_test(registry.serializers KIND interop PROGRAM REQUIRES interop_peers TIMEOUT 600
            PYTHON with_serializers.py -m unittest -v test_serializers test_avro_peers)

set(example ${CMAKE_SOURCE_DIR}/docs/guide/client/examples/avro.cpp)
if(MOLDAU_SANITIZE)
  # This build has no shared libraries; the linters still read the example.
  add_library(example_avro OBJECT EXCLUDE_FROM_ALL ${example})
  target_link_libraries(example_avro PRIVATE moldau_core)
  return()
endif()
# It measures memory, which a sanitizer multiplies.
moldau_test(registry.limits KIND faults SLOW PROGRAM UNITTEST test_limits TIMEOUT 600)
add_executable(example_avro ${example})
target_link_libraries(example_avro PRIVATE moldau_core moldau_schema_shared)
moldau_test_code(example_avro)
moldau_test(registry.example KIND install PROGRAM UNITTEST test_example TIMEOUT 600
            ENVIRONMENT MOLDAU_EXAMPLE=$<TARGET_FILE:example_avro>)
