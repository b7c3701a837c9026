# Code that several connectors share. Each subfolder is an archive of its own, so a plug-in links only the third-party
# libraries that it uses. Its headers are included as "common/<folder>/<file>".
#
# moldau_connector_library(name SYSTEM Pkg::target): the archive moldau_connector_common_<name> of every .cpp in this
# folder, and common_<name>_tests of every .cpp in tests/.
function(moldau_connector_library name)
  cmake_parse_arguments(arg "" "" "SYSTEM;TEST_DEPS" ${ARGN})
  file(GLOB sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.cpp)
  set(target moldau_connector_common_${name})
  add_library(${target} STATIC ${sources})
  target_include_directories(${target} PUBLIC ${PROJECT_SOURCE_DIR}/connectors)
  target_link_libraries(${target} PUBLIC moldau_values moldau_time_zone ${arg_SYSTEM})
  moldau_compile(${target})

  file(GLOB tests CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/tests/*.cpp)
  if(MOLDAU_TESTS AND tests)
    moldau_test_program(common_${name} SOURCES ${tests} DEPS ${target} ${arg_TEST_DEPS})
  endif()
endfunction()

file(GLOB folders CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*/CMakeLists.txt)
foreach(each IN LISTS folders)
  get_filename_component(each ${each} DIRECTORY)
  add_subdirectory(${each})
endforeach()
