cmake_minimum_required(VERSION 4.4)
project(shop LANGUAGES CXX)

if(NOT TARGET moldau::streams)
  find_package(moldau REQUIRED COMPONENTS streams)
endif()
find_package(nlohmann_json REQUIRED)

add_library(shop_topology STATIC revenue.cpp)
target_link_libraries(shop_topology PUBLIC moldau::streams nlohmann_json::nlohmann_json)

add_executable(shop-revenue main.cpp)
target_link_libraries(shop-revenue PRIVATE shop_topology)

add_executable(shop_test revenue_test.cpp)
target_link_libraries(shop_test PRIVATE shop_topology)
