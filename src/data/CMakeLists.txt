# Linked into the program and into every connector's plug-in, so it depends on public headers only.
find_package(nlohmann_json REQUIRED)
find_package(date REQUIRED)
# date/ptz.h defines a function that isn't inline, so only one source may include it.
add_subdirectory(pattern)
moldau_library(data DEPS core java_pattern ALONE time_zone.cpp)
target_link_libraries(moldau_data PRIVATE fmt::fmt nlohmann_json::nlohmann_json date::date)
if(TARGET data_tests)
  target_link_libraries(data_tests PRIVATE fmt::fmt)
endif()
