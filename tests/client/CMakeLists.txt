# The client library against fake brokers: in the simulator, where faults cost no time, and on real sockets.
if(NOT MOLDAU_TESTS OR NOT TARGET moldau_client_factory)
  return()
endif()
add_library(moldau_playground STATIC EXCLUDE_FROM_ALL playground.cpp)
target_link_libraries(moldau_playground PUBLIC moldau_client_factory moldau_fake_broker_factory moldau_sim)
moldau_test_code(moldau_playground)

file(GLOB tests CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*_test.cpp)
moldau_test_program(client_cluster SOURCES ${tests} DEPS moldau_playground SHARDS 4)
