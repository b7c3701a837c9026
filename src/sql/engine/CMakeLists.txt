# The SQL engine, which the program loads on use. Debian has no DuckDB, so its library is downloaded, and lies beside the
# engine. `./dev` builds the target `sql_engine` after `product`, which must build without that download.
find_package(Python3 REQUIRED COMPONENTS Interpreter)
set(folder ${CMAKE_BINARY_DIR}/lib/moldau/sql)
set(headers ${CMAKE_CURRENT_BINARY_DIR}/include)
add_custom_command(OUTPUT ${folder}/libduckdb.so ${headers}/duckdb_v2.h
  COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/get_duckdb.py ${folder} ${headers}
          $<IF:$<BOOL:${MOLDAU_X86_64}>,x86_64,aarch64>
  DEPENDS get_duckdb.py
  COMMENT "Getting DuckDB's library"
  VERBATIM)
add_custom_target(duckdb_library DEPENDS ${folder}/libduckdb.so)

file(GLOB sources CONFIGURE_DEPENDS *.cpp)
# JSON files get their types from the same code as topics.
list(APPEND sources ../query/column_buffer.cpp ../query/inference.cpp ../query/interval_text.cpp ../query/numbers.cpp
     ../query/text_census.cpp)
add_library(sql_engine MODULE EXCLUDE_FROM_ALL ${sources})
add_dependencies(sql_engine duckdb_library)
set_target_properties(sql_engine PROPERTIES
  PREFIX "" OUTPUT_NAME engine LIBRARY_OUTPUT_DIRECTORY ${folder} BUILD_WITH_INSTALL_RPATH ON INSTALL_RPATH "$ORIGIN")
target_include_directories(sql_engine SYSTEM PRIVATE ${headers})
target_compile_definitions(sql_engine PRIVATE DUCKDB_V2_API_ALLOW_UNSTABLE=1)
target_link_directories(sql_engine PRIVATE ${folder})
target_link_libraries(sql_engine PRIVATE moldau_base moldau_values moldau_connector_common_text fmt::fmt -l:libduckdb.so)
moldau_group_sources(sql_engine)
target_sources(sql_engine PRIVATE typed/allocation_limit.cpp typed/jsonb_operators.cpp typed/narrow_columns.cpp
               typed/postgres_operators.cpp typed/typed_results.cpp)
if(NOT MOLDAU_SANITIZE)
  target_link_options(sql_engine PRIVATE -Wl,-z,defs)
  # Only if it was built.
  install(CODE "
    if(EXISTS \"${folder}/engine.so\")
      file(INSTALL \"${folder}\" DESTINATION \"\${CMAKE_INSTALL_PREFIX}/lib/moldau\" USE_SOURCE_PERMISSIONS)
    endif()" COMPONENT program)
endif()
