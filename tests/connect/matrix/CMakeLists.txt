# Every writer against every reader, and the tutorial that crosses Connect and Streams.
add_executable(matrix_copy_rows copy_rows.cpp)
target_include_directories(matrix_copy_rows PRIVATE ${CMAKE_SOURCE_DIR})
target_link_libraries(matrix_copy_rows PRIVATE moldau_streams_rows moldau_schema_client moldau_client_factory)
moldau_test_code(matrix_copy_rows)
if(NOT TARGET python_binding)
  return()
endif()
set(common PROGRAM NEEDS python_binding READS python/moldau PACKAGES test_databases TIMEOUT 900
           ENVIRONMENT MOLDAU_CONNECTORS=${CMAKE_BINARY_DIR}/lib/connectors
                       PYTHONPATH=${PROJECT_BINARY_DIR}/python:${PROJECT_SOURCE_DIR}/testing/python:${PROJECT_SOURCE_DIR})
moldau_test(matrix.tutorial KIND cli SLOW UNITTEST test_tutorial ${common} READS docs/guide/streams README.md
            NEEDS sql_engine moldau-view)
moldau_test(matrix.first_pipelines KIND cli SLOW UNITTEST test_first_pipelines ${common} NEEDS sql_engine)
list(APPEND common PACKAGES test_mqtt ENVIRONMENT MOLDAU_COPY_ROWS=$<TARGET_FILE:matrix_copy_rows>)
moldau_test(matrix.light KIND cli SLOW UNITTEST test_matrix.Light ${common})
# It downloads the servers of all other connectors.
moldau_test(matrix.whole KIND interop UNITTEST test_matrix.Whole ${common} NEEDS parquet PACKAGES test_java)
