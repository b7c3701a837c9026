cmake_minimum_required(VERSION 4.4)
project(word_count_service LANGUAGES CXX)

if(NOT TARGET moldau::streams)
  find_package(moldau REQUIRED COMPONENTS streams)
endif()
if(NOT TARGET Boost::headers)
  find_package(Boost 1.81 REQUIRED CONFIG)
endif()
find_package(nlohmann_json REQUIRED)
find_package(Threads REQUIRED)

add_executable(word-count-service main.cpp routes.cpp http_server.cpp)
target_link_libraries(word-count-service PRIVATE moldau::streams Boost::headers nlohmann_json::nlohmann_json
                      Threads::Threads)
