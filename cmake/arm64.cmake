# The preset `arm64`: conda-forge's cross compiler and Debian 12's libraries, which tools/compile/sysroot.py has installed.
set(CMAKE_SYSTEM_NAME Linux)
set(CMAKE_SYSTEM_PROCESSOR aarch64)
get_filename_component(arm64 ${CMAKE_CURRENT_LIST_DIR}/../build/arm64 ABSOLUTE)
set(CMAKE_CXX_COMPILER ${arm64}/compiler/bin/aarch64-conda-linux-gnu-g++ CACHE FILEPATH "" FORCE)
set(CMAKE_SYSROOT ${arm64}/sysroot)
if(NOT EXISTS ${CMAKE_SYSROOT}/installed.txt)
  message(FATAL_ERROR "${CMAKE_SYSROOT} is missing; ./dev build arm64 installs it")
endif()
# The compiler doesn't know Debian's folders for each architecture.
set(CMAKE_LIBRARY_ARCHITECTURE aarch64-linux-gnu)
set(CMAKE_CXX_FLAGS_INIT "-idirafter=/usr/include/aarch64-linux-gnu \"-B${CMAKE_SYSROOT}/usr/lib/aarch64-linux-gnu\"")
foreach(kind EXE MODULE SHARED)
  set(CMAKE_${kind}_LINKER_FLAGS_INIT -fuse-ld=lld)
endforeach()
# For ctest, and for the manual pages, which the program writes.
set(CMAKE_CROSSCOMPILING_EMULATOR qemu-aarch64 -L ${CMAKE_SYSROOT})

# Nothing but programs may come from this machine.
set(CMAKE_FIND_ROOT_PATH_MODE_PROGRAM NEVER)
foreach(kind INCLUDE LIBRARY PACKAGE)
  set(CMAKE_FIND_ROOT_PATH_MODE_${kind} ONLY)
endforeach()
set(ENV{PKG_CONFIG_SYSROOT_DIR} ${CMAKE_SYSROOT})
set(ENV{PKG_CONFIG_LIBDIR} ${CMAKE_SYSROOT}/usr/lib/aarch64-linux-gnu/pkgconfig:${CMAKE_SYSROOT}/usr/share/pkgconfig)
unset(ENV{PKG_CONFIG_PATH})
