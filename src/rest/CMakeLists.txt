moldau_library(rest DEPS broker registry COLD .)

moldau_test(rest.listener KIND cli PROGRAM UNITTEST test_listener WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR}/tests TIMEOUT 600)
