# The Parquet plug-in of the S3 and Iceberg connectors. Debian has no Apache Arrow, so its libraries are downloaded, and
# lie beside the plug-in. `./dev` builds the target `parquet` after `product`, which must build without that download.
find_package(Python3 REQUIRED COMPONENTS Interpreter)
set(folder ${CMAKE_BINARY_DIR}/lib/connectors/parquet)
set(arrow_libraries ${folder}/libparquet.so.2700 ${folder}/libarrow.so.2700)
add_custom_command(OUTPUT ${arrow_libraries}
  COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/get_arrow.py ${folder} ${CMAKE_CURRENT_BINARY_DIR}/include
          ${CMAKE_SYSTEM_PROCESSOR}
  DEPENDS get_arrow.py requirements.txt
  COMMENT "Getting Apache Arrow's libraries"
  VERBATIM)
add_custom_target(arrow_libraries DEPENDS ${arrow_libraries})

add_library(parquet MODULE EXCLUDE_FROM_ALL column_writer.cpp decoder.cpp encoder.cpp plugin.cpp)
add_dependencies(parquet arrow_libraries)
set_target_properties(parquet PROPERTIES
  PREFIX "" LIBRARY_OUTPUT_DIRECTORY ${folder} CXX_VISIBILITY_PRESET hidden VISIBILITY_INLINES_HIDDEN ON
  BUILD_WITH_INSTALL_RPATH ON INSTALL_RPATH "$ORIGIN")
target_include_directories(parquet PRIVATE ${PROJECT_SOURCE_DIR}/connectors ${PROJECT_SOURCE_DIR}/src)
target_include_directories(parquet SYSTEM PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/include)
# Arrow's headers must declare what its release build has.
target_compile_definitions(parquet PRIVATE NDEBUG)
# CMake would turn the paths of libraries that don't exist yet into -lparquet and -larrow.
target_link_directories(parquet PRIVATE ${folder})
target_link_libraries(parquet PRIVATE moldau_core -l:libparquet.so.2700 -l:libarrow.so.2700)
moldau_group_sources(parquet)
if(NOT MOLDAU_SANITIZE)
  # Only if it was built.
  install(CODE "
    if(EXISTS \"${folder}/parquet.so\")
      file(INSTALL \"${folder}\" DESTINATION \"\${CMAKE_INSTALL_PREFIX}/lib/moldau/connectors\" USE_SOURCE_PERMISSIONS)
    endif()" COMPONENT program)
endif()
