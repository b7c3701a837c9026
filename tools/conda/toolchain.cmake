# The compiler, sysroot and libraries that libraries.py has installed: for the preset `portable`, and for every preset
# in a checkout without apt or root.
get_filename_component(toolchain ${CMAKE_CURRENT_LIST_DIR}/../../build/conda/libraries ABSOLUTE)
if(NOT EXISTS ${toolchain}/installed.txt)
  message(FATAL_ERROR "${toolchain} is missing; ./dev package portable installs it")
endif()
set(MOLDAU_TOOLCHAIN ${toolchain} CACHE PATH "The folder from which pack.py takes the libraries")
set(MOLDAU_GLIBC 2.28 CACHE STRING "pack.py refuses symbols of a later glibc")
# conda-forge has no static library of this version.
set(MOLDAU_PROTOBUF_ARCHIVE ${toolchain}/lib/libprotobuf.so CACHE FILEPATH "")

# The machine's own GCC may need a later glibc.
set(CMAKE_CXX_COMPILER ${toolchain}/bin/x86_64-conda-linux-gnu-g++ CACHE FILEPATH "" FORCE)
set(CMAKE_SYSROOT ${toolchain}/x86_64-conda-linux-gnu/sysroot)
# Before 2.34, glibc has threads and dlopen in separate libraries.
set(CMAKE_CXX_FLAGS_INIT "-isystem \"${toolchain}/include\" -pthread")
foreach(kind EXE MODULE SHARED)
  set(CMAKE_${kind}_LINKER_FLAGS_INIT "-fuse-ld=lld \"-L${toolchain}/lib\" \"-Wl,-rpath,${toolchain}/lib\" -ldl")
endforeach()

# Nothing but programs may come from this machine.
set(CMAKE_PREFIX_PATH ${toolchain})
set(CMAKE_FIND_ROOT_PATH ${toolchain})
set(CMAKE_FIND_ROOT_PATH_MODE_PROGRAM NEVER)
foreach(kind INCLUDE LIBRARY PACKAGE)
  set(CMAKE_FIND_ROOT_PATH_MODE_${kind} ONLY)
endforeach()
set(ENV{PKG_CONFIG_LIBDIR} ${toolchain}/lib/pkgconfig:${toolchain}/share/pkgconfig)
unset(ENV{PKG_CONFIG_PATH})
