find_package(CLI11 REQUIRED)
find_package(nlohmann_json REQUIRED)
file(GLOB parts CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*/*.cpp)
list(FILTER parts EXCLUDE REGEX "/tests/[^/]*$")
moldau_library(cli DEPS backup balance client mirror offline records security SOURCES ${parts}
               SYSTEM CLI11::CLI11 nlohmann_json::nlohmann_json fmt::fmt TEST_DEPS client_factory fake_broker_factory
               COLD . FIRST consume context escapes format io.cpp io_clock io_progress io_sources io_systemd jaas_login json_
                            produce record_text record_types run suggest table timestamps tree.cpp tree_records tree_start
               HOT records/consume records/format records/produce records/record_text io/io.cpp)
target_link_libraries(moldau_cli PRIVATE moldau_console moldau_manifest moldau_operations moldau_serve moldau_sql moldau_views_statements)
