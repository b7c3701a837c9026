# moldau_connector(name SYSTEM Pkg::target): the plug-in <build>/lib/connectors/<name>.so of every .cpp in this folder and its PARTS,
# and <name>_connector_tests of every .cpp in tests/. SYSTEM names third-party targets; unity.cmake explains COLD and HOT.
#
# Only `moldau_connect_library` is visible from outside: two plug-ins, and the worker, may hold different versions of the
# same thing.
function(moldau_connector name)
  cmake_parse_arguments(arg "" "" "PARTS;SYSTEM;TEST_DEPS;COLD;HOT" ${ARGN})
  file(GLOB sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.cpp)
  foreach(part IN LISTS arg_PARTS)
    file(GLOB more CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/${part}/*.cpp)
    list(APPEND sources ${more})
  endforeach()
  set(target moldau_connector_${name})
  # The plug-in, its tests and its fuzz target share one compilation.
  add_library(${target}_code STATIC ${sources})
  target_link_libraries(${target}_code PUBLIC moldau_values moldau_time_zone ${arg_SYSTEM})
  moldau_compile(${target}_code COLD ${arg_COLD} HOT ${arg_HOT})
  add_library(${target} MODULE $<TARGET_OBJECTS:${target}_code>)
  set_target_properties(${target} PROPERTIES
    PREFIX "" OUTPUT_NAME ${name} LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/lib/connectors LINKER_LANGUAGE CXX
    BUILD_WITH_INSTALL_RPATH ON)
  target_link_libraries(${target} PRIVATE ${target}_code)
  target_link_options(${target} PRIVATE -Wl,--version-script=${CMAKE_SOURCE_DIR}/connectors/exports.map)
  set_target_properties(${target} PROPERTIES LINK_DEPENDS ${CMAKE_SOURCE_DIR}/connectors/exports.map)
  add_dependencies(connectors ${target})
  if(NOT MOLDAU_SANITIZE)
    # The program looks here, whatever the system calls its folder of libraries.
    install(TARGETS ${target} LIBRARY DESTINATION lib/moldau/connectors COMPONENT program OPTIONAL)
  endif()

  file(GLOB tests CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/tests/*.cpp)
  if(MOLDAU_TESTS AND tests)
    moldau_test_program(${name}_connector SOURCES ${tests} DEPS ${target}_code ${arg_TEST_DEPS})
  endif()
endfunction()

# All of them: what a worker's tests need.
add_custom_target(connectors)
file(GLOB folders CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*/CMakeLists.txt)
foreach(each IN LISTS folders)
  get_filename_component(each ${each} DIRECTORY)
  add_subdirectory(${each})
endforeach()
