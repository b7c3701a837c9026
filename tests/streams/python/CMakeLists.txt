# moldau.streams for Python, from the package that python/CMakeLists.txt lays out in the build folder.
if(NOT TARGET python_binding)
  return()
endif()
set(common NEEDS python_binding
           ENVIRONMENT PYTHONPATH=${PROJECT_BINARY_DIR}/python:${PROJECT_SOURCE_DIR}/testing/python:${PROJECT_SOURCE_DIR})
moldau_test(streams.python KIND unit ${common} UNITTEST test_recorded_runs test_values test_steps test_example.Page
            test_keys test_time test_python_steps test_results test_rows test_state_types test_fingerprints
            test_plain_values)
moldau_test(streams.python_libraries KIND unit SLOW ${common} PYTHON with_libraries.py TIMEOUT 600)
moldau_test(streams.python_types KIND unit SLOW ${common} UNITTEST test_types TIMEOUT 600)
list(APPEND common PROGRAM TIMEOUT 600)
moldau_test(streams.python_cluster KIND faults SLOW ${common} UNITTEST test_application test_example.OnMoldau
            test_example.Commands test_rows_in_cluster)
moldau_test(streams.python_changes KIND faults SLOW ${common} UNITTEST test_changed_programs test_released_state
            test_state_warnings)
moldau_test(streams.python_new_versions KIND faults SLOW ${common} UNITTEST test_new_versions)
moldau_test(streams.python_lifetime KIND faults SLOW ${common} UNITTEST test_lifetime)
moldau_test(streams.python_stalls KIND faults SLOW ${common} UNITTEST test_stalled_writer)
moldau_test(streams.python_kills KIND faults SLOW ${common} UNITTEST test_kills.OnThreeNodes)
moldau_test(streams.python_kafka KIND interop REQUIRES interop_peers ${common}
            UNITTEST test_example.OnKafka test_kills.OnKafka)
