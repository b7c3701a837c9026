# The library that the program loads for tiered storage and backups (src/core/object_store/store.hpp).
moldau_connector_library(object_store SYSTEM moldau_connector_common_s3)
target_include_directories(moldau_connector_common_object_store PUBLIC ${PROJECT_SOURCE_DIR}/src)
add_library(object_store MODULE $<TARGET_OBJECTS:moldau_connector_common_object_store>)
set_target_properties(object_store PROPERTIES
  PREFIX "" LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/lib/moldau LINKER_LANGUAGE CXX BUILD_WITH_INSTALL_RPATH ON
  LINK_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/exports.map)
target_link_libraries(object_store PRIVATE moldau_connector_common_object_store)
target_link_options(object_store PRIVATE -Wl,--version-script=${CMAKE_CURRENT_SOURCE_DIR}/exports.map)
add_dependencies(connectors object_store)
if(NOT MOLDAU_SANITIZE)
  install(TARGETS object_store LIBRARY DESTINATION lib/moldau COMPONENT program OPTIONAL)
endif()
