# Linked into the program and into every connector's plug-in, so it depends on public headers only.
find_package(nlohmann_json REQUIRED)
add_subdirectory(pattern)
moldau_library(values DEPS core java_pattern SYSTEM Boost::headers TEST_DEPS time_zone)
add_subdirectory(zones)
target_link_libraries(moldau_values PRIVATE fmt::fmt nlohmann_json::nlohmann_json)
if(TARGET values_tests)
  target_link_libraries(values_tests PRIVATE fmt::fmt nlohmann_json::nlohmann_json)
endif()
