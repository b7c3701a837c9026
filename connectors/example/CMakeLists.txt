# The smallest connector, and a template for others. Copied to a folder of its own it is built by itself:
#
#   cmake -B build -DMOLDAU_INCLUDE=/path/to/moldau/include && cmake --build build
#
# and found by a worker whose plugin.path names the build folder.
if(COMMAND moldau_connector)
  moldau_connector(example)
  return()
endif()

cmake_minimum_required(VERSION 4.4)
project(example_connector LANGUAGES CXX)
add_library(example MODULE counter.cpp)
target_include_directories(example PRIVATE ${MOLDAU_INCLUDE})
# Only the plug-in's one function is visible, so that nothing of it meets the worker's own code.
set_target_properties(example PROPERTIES
  PREFIX "" CXX_STANDARD 23 CXX_STANDARD_REQUIRED ON CXX_VISIBILITY_PRESET hidden VISIBILITY_INLINES_HIDDEN ON)
