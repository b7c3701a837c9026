cmake_minimum_required(VERSION 4.4)
project(outside_streams LANGUAGES CXX)
find_package(moldau 0.4 REQUIRED COMPONENTS streams)
# The guide's own programs.
set(EXAMPLES ${CMAKE_CURRENT_SOURCE_DIR}/../../../../docs/guide/streams/examples)
set(programs word_count clicks_test)
# The headers must not cause visibility warnings. The builds by pkg-config cover the default visibility.
set(CMAKE_CXX_VISIBILITY_PRESET hidden)
foreach(program IN LISTS programs)
  add_executable(${program} ${EXAMPLES}/${program}.cpp)
  target_link_libraries(${program} PRIVATE moldau::streams)
  target_compile_options(${program} PRIVATE -Wall -Wextra -Wpedantic -Werror -Wno-missing-field-initializers)
endforeach()
