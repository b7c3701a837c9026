# The module moldau._native: the engine of Streams for Python. It is no part of `product`; tests and the wheel build it.
# A sanitized module can't be loaded into Python.
find_package(Python3 3.15 COMPONENTS Interpreter QUIET)
if(MOLDAU_SANITIZE OR NOT Python3_FOUND)
  return()
endif()
# FindPython would need the headers now, and `./dev up` works without them.
execute_process(COMMAND ${Python3_EXECUTABLE} -c "import sysconfig; print(sysconfig.get_path('include'), end='')"
                OUTPUT_VARIABLE python_headers COMMAND_ERROR_IS_FATAL ANY)

file(GLOB sources CONFIGURE_DEPENDS binding/*.cpp)
add_library(python_binding MODULE ${sources})
if(NOT MOLDAU_TESTS)
  set_property(TARGET python_binding PROPERTY EXCLUDE_FROM_ALL TRUE)
endif()
# The build folder holds the package, made of links, for PYTHONPATH.
set(package ${CMAKE_CURRENT_BINARY_DIR}/moldau)
set(exports ${CMAKE_CURRENT_SOURCE_DIR}/binding/exports.map)
set_target_properties(python_binding PROPERTIES PREFIX "" OUTPUT_NAME _native SUFFIX .abi3.so
                      LIBRARY_OUTPUT_DIRECTORY ${package} LINK_DEPENDS ${exports})
target_include_directories(python_binding PRIVATE ${PROJECT_SOURCE_DIR})
target_include_directories(python_binding SYSTEM PRIVATE ${python_headers})
if(CMAKE_SYSROOT)
  # Debian's pyconfig.h includes a file from there.
  target_compile_options(python_binding PRIVATE -idirafter/usr/include)
endif()
target_link_libraries(python_binding PRIVATE moldau_topology_driver moldau_client_factory moldau_schema_client moldau_values
                      moldau_streams_rows)
target_link_options(python_binding PRIVATE -Wl,--version-script=${exports} -Wl,--gc-sections)
# The process may have loaded an older libstdc++ and libgcc_s, so the module has its own hidden copy of the first. It shares
# the system's unwinder, but takes libgcc's arithmetic from the archive, which -lgcc puts before libgcc_s.
target_link_options(python_binding PRIVATE -static-libstdc++ -lgcc)
# `pip install` copies this file, which must not look for libraries in a folder of the build.
set_property(TARGET python_binding PROPERTY SKIP_BUILD_RPATH ON)
moldau_link_hot_code_first(python_binding streams)
moldau_group_sources(python_binding)

file(MAKE_DIRECTORY ${package}/_program/bin)
file(CREATE_LINK ${CMAKE_RUNTIME_OUTPUT_DIRECTORY}/moldau ${package}/_program/bin/moldau SYMBOLIC)
file(GLOB members CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR}/moldau moldau/*.py*)
foreach(member IN LISTS members ITEMS py.typed streams)
  file(CREATE_LINK ${CMAKE_CURRENT_SOURCE_DIR}/moldau/${member} ${package}/${member} SYMBOLIC)
endforeach()
