find_package(nlohmann_json REQUIRED)
find_package(Python3 REQUIRED COMPONENTS Interpreter)

# service.cpp has the content type of each of these.
set(patterns html js css svg png ico txt)
list(TRANSFORM patterns PREPEND ${CMAKE_CURRENT_SOURCE_DIR}/pages/*.)
file(GLOB pages CONFIGURE_DEPENDS ${patterns})
list(JOIN pages "|" joined)
set(embedded ${CMAKE_CURRENT_BINARY_DIR}/embedded_pages.cpp)
add_custom_command(
  OUTPUT ${embedded}
  COMMAND ${CMAKE_COMMAND} -DFILES=${joined} -DOUT=${embedded} -P ${CMAKE_CURRENT_SOURCE_DIR}/embed.cmake
  DEPENDS ${pages} embed.cmake
  COMMENT "Embedding the console's pages"
  VERBATIM)

moldau_library(console DEPS client mirror operations records security SYSTEM nlohmann_json::nlohmann_json fmt::fmt
               SOURCES ${embedded} ALONE embedded_pages.cpp TEST_DEPS client_factory COLD .)
target_link_libraries(moldau_console PRIVATE moldau_connect moldau_real_world moldau_sql moldau_views_statements)

moldau_test(console.api KIND cli PROGRAM UNITTEST test_api WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR}/tests TIMEOUT 600)
