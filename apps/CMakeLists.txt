add_library(moldau_app_common STATIC common/system.cpp)
target_include_directories(moldau_app_common PUBLIC ${PROJECT_SOURCE_DIR})
target_link_libraries(moldau_app_common PRIVATE fmt::fmt)

add_subdirectory(moldau)
add_subdirectory(moldau-demo)
add_subdirectory(moldau-sim)
add_subdirectory(moldau-view)
