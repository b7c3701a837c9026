moldau_library(http_produce DEPS broker registry COLD .)

moldau_test(http_produce.listener KIND cli PROGRAM UNITTEST test_listener WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR}/tests TIMEOUT 600)
