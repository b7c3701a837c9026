cmake_minimum_required(VERSION 4.4)
# Only CMake's own FindBoost finds a Boost that consists of headers, such as conda-forge's or an unpacked one.
cmake_policy(SET CMP0167 OLD)
file(STRINGS ${CMAKE_CURRENT_SOURCE_DIR}/src/core/base/release.hpp release REGEX " release = ")
string(REGEX MATCH "[0-9]+\\.[0-9]+\\.[0-9]+" release "${release}")
project(moldau VERSION ${release} LANGUAGES CXX)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS src/core/base/release.hpp)

# These variables and the compile options hold for this folder and below: a project that includes moldau keeps its own.
set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)

option(MOLDAU_TESTS "Build the tests" ${PROJECT_IS_TOP_LEVEL})
option(MOLDAU_FUZZ "Build the libFuzzer targets (clang, with sanitizers)" OFF)
option(MOLDAU_QUICK_SANITIZERS "With sanitizers: optimise libraries a little, and trap on undefined behaviour" OFF)
set(MOLDAU_SANITIZE "" CACHE STRING "Sanitizers, as -fsanitize= takes them")

if(NOT PROJECT_IS_TOP_LEVEL)
  include(cmake/subproject.cmake)
  return()
endif()

set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bin)
include(GNUInstallDirs)
add_subdirectory(cmake/requirements)
include(cmake/moldau.cmake)

# Everything that gets installed.
add_custom_target(product)

add_subdirectory(include)
add_subdirectory(schemas)
foreach(folder
    core/base core/bytes core/values core/rt core/real_world core/http core/wire core/config core/security core/peer
    core/object_store core/schema
    server/storage server/raft server/metadata server/balance server/coord server/replica server/offline server/broker
    server/tiering server/registry server/http_produce
    client streams streams/testing
    sql/records sql/query sql/engine sql/views sql/views/runner sql/views/durable sql/serve
    connect
    admin/copy admin/backup admin/mirror admin/operations sql/views/statements admin/console admin/manifest admin/cli
    admin/kafka_tools)
  add_subdirectory(src/${folder})
endforeach()
foreach(folder connectors testing examples apps python)
  add_subdirectory(${folder})
endforeach()
add_dependencies(product connectors)
if(MOLDAU_TESTS)
  add_subdirectory(tests)
  add_subdirectory(tools)
endif()
add_subdirectory(bench)
# Once every archive is known.
include(cmake/install.cmake)
if(NOT MOLDAU_SANITIZE)
  add_subdirectory(packaging)
endif()
