cmake_minimum_required(VERSION 4.4)
project(fetches_moldau LANGUAGES CXX)

include(FetchContent)
FetchContent_Declare(moldau GIT_REPOSITORY ${REPOSITORY} GIT_TAG ${COMMIT})
FetchContent_MakeAvailable(moldau)

add_executable(outside ../outside/main.cpp)
target_link_libraries(outside PRIVATE moldau::client)
if(MOLDAU_STREAMS)
  add_executable(word_count ../../../../docs/guide/streams/examples/word_count.cpp)
  target_link_libraries(word_count PRIVATE moldau::streams)
endif()
# It links nothing, so nothing of moldau may reach its flags.
add_library(unrelated OBJECT EXCLUDE_FROM_ALL ../outside/main.cpp)
