cmake_minimum_required(VERSION 4.4)
project(outside_tests LANGUAGES CXX)
# As a project may ask that was written for releases 0.1 to 0.3.
find_package(moldau 0.1.0 EXACT REQUIRED COMPONENTS testing)
add_compile_options(-Wall -Wextra -Wpedantic -Werror -Wno-missing-field-initializers)
foreach(program in_memory simulated)
  add_executable(${program} ${program}.cpp)
  target_link_libraries(${program} PRIVATE moldau::testing)
endforeach()
