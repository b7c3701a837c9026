find_package(spdlog REQUIRED)
find_package(nlohmann_json REQUIRED)

# Every build asks git for the commit; the source changes only when the commit does.
add_custom_target(moldau_version
  COMMAND ${CMAKE_COMMAND} -DSOURCE=${PROJECT_SOURCE_DIR} -DVERSION=${PROJECT_VERSION}
          -DOUT=${CMAKE_CURRENT_BINARY_DIR}/version.cpp -P ${PROJECT_SOURCE_DIR}/cmake/version.cmake
  BYPRODUCTS ${CMAKE_CURRENT_BINARY_DIR}/version.cpp
  COMMENT "Reading the commit"
  VERBATIM)

# The sources that the program shares with the first program of `./dev up`.
set(shared child_processes.cpp log_output.cpp memory_monitor.cpp process.cpp start.cpp start_nodes.cpp
           temporary_folders.cpp watchdog.cpp)
add_library(moldau_app_start STATIC ${shared})
target_link_libraries(moldau_app_start PUBLIC moldau_app_common moldau_broker moldau_real_world fmt::fmt
                      PRIVATE spdlog::spdlog nlohmann_json::nlohmann_json)
moldau_compile(moldau_app_start COLD .)
target_sources(moldau_app_start PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/version.cpp)

# It runs before everything else, including a sanitizer's set-up, and on any processor.
add_library(moldau_cpu_check OBJECT cpu_check.cpp)
if(MOLDAU_X86_64)
  target_compile_options(moldau_cpu_check PRIVATE -mno-sse3 -mno-popcnt -fno-sanitize=all)
endif()

file(GLOB sources CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} *.cpp)
list(REMOVE_ITEM sources ${shared} cpu_check.cpp)
add_executable(moldau ${sources})
moldau_group_sources(moldau COLD .)
target_link_libraries(moldau PRIVATE moldau_app_start moldau_cli moldau_client_factory moldau_connect moldau_registry
                                     moldau_kafka_tools moldau_http_produce moldau_tiering moldau_cpu_check
                                     nlohmann_json::nlohmann_json)
set(record_path broker replica storage wire real_world)
moldau_link_hot_code_first(moldau ${record_path} client_first cli_first connect)
add_subdirectory(first)
add_dependencies(moldau object_store)
add_dependencies(product moldau)
if(NOT MOLDAU_SANITIZE)
  # OPTIONAL, so that a build of the libraries alone can be installed.
  install(TARGETS moldau RUNTIME DESTINATION bin COMPONENT program OPTIONAL)
endif()
