# Consumers and members of groups against the whole broker, in the simulator.
if(NOT MOLDAU_TESTS OR NOT TARGET moldau_scenarios)
  return()
endif()
file(GLOB tests CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.cpp)
moldau_test_program(groups SOURCES ${tests} DEPS moldau_scenarios moldau_client_factory)
