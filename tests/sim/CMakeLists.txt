# Scenarios of the whole broker in the simulator; apps/moldau-sim runs them by name and seed.
if(NOT MOLDAU_TESTS OR NOT TARGET moldau_broker)
  return()
endif()
moldau_library(scenarios DEPS broker tiering client_factory sim TEST_SHARDS 4)
moldau_test_code(moldau_scenarios SIMULATOR)
