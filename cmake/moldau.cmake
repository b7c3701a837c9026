# How every folder of the project becomes a target: one static archive, one namespace, one test binary beside it.

find_package(Threads REQUIRED)
find_package(Boost 1.81 REQUIRED)
find_package(fmt REQUIRED)
find_package(PkgConfig REQUIRED)
if(MOLDAU_TESTS)
  enable_testing()
  find_package(GTest REQUIRED)
  include(GoogleTest)
endif()

if(MOLDAU_FUZZ)
  # Clang builds the fuzzers, with GCC's standard library.
  execute_process(COMMAND g++ -print-libgcc-file-name OUTPUT_VARIABLE libgcc COMMAND_ERROR_IS_FATAL ANY)
  cmake_path(GET libgcc PARENT_PATH gcc)
  add_compile_options(--gcc-install-dir=${gcc} -fsanitize=fuzzer-no-link -w)
  add_link_options(--gcc-install-dir=${gcc})
  set(toolchain_options --gcc-install-dir=${gcc})
endif()
if(PROJECT_IS_TOP_LEVEL)
  add_compile_options(-Wall -Wextra -Wpedantic -Wnon-virtual-dtor -Wno-missing-field-initializers)
  # GCC reports these for correct code: in groups of sources, in coroutines, and after inlining the standard library.
  add_compile_options(-Wno-subobject-linkage -Wno-maybe-uninitialized -Wno-dangling-reference -Wno-mismatched-new-delete
                      -Wno-array-bounds -Wno-stringop-overflow -Wno-stringop-overread -Wno-free-nonheap-object)
  add_link_options(-fuse-ld=lld)
  # Programs in the build folder load the compiler's libstdc++, which may be newer than the system's.
  execute_process(COMMAND ${CMAKE_CXX_COMPILER} ${toolchain_options} -print-file-name=libstdc++.so.6
                  OUTPUT_VARIABLE runtime OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
  cmake_path(GET runtime PARENT_PATH runtime)
  file(REAL_PATH "${runtime}" MOLDAU_CXX_RUNTIME)
  list(APPEND CMAKE_BUILD_RPATH ${MOLDAU_CXX_RUNTIME})
  # The compiler is faster with this allocator, and with huge pages.
  find_file(MOLDAU_COMPILER_ALLOCATOR libjemalloc.so.2 PATHS /usr/lib/${CMAKE_LIBRARY_ARCHITECTURE} NO_DEFAULT_PATH)
  if(MOLDAU_COMPILER_ALLOCATOR)
    list(PREPEND CMAKE_CXX_COMPILER_LAUNCHER env LD_PRELOAD=${MOLDAU_COMPILER_ALLOCATOR} MALLOC_CONF=thp:always)
  endif()
else()
  # The other project's warnings, and its -Werror, are meant for its own code.
  add_compile_options(-w)
endif()
# Only declarations with MOLDAU_API leave a shared library.
set(CMAKE_CXX_VISIBILITY_PRESET hidden)
set(CMAKE_VISIBILITY_INLINES_HIDDEN ON)
add_compile_options(-fno-omit-frame-pointer)
if(CMAKE_SYSTEM_PROCESSOR MATCHES "^(x86_64|AMD64|amd64)$")
  set(MOLDAU_X86_64 ON)
  add_compile_options(-msse4.2)
elseif(CMAKE_SYSTEM_PROCESSOR MATCHES "^(aarch64|arm64)$")
  set(MOLDAU_X86_64 OFF)
  # As on x86-64, so that hashes, comparisons of text and rounding give the same results on both.
  add_compile_options(-fsigned-char -ffp-contract=off)
else()
  message(FATAL_ERROR "moldau supports x86-64 and arm64, and this processor is ${CMAKE_SYSTEM_PROCESSOR}")
endif()
if(MOLDAU_SANITIZE)
  add_compile_options(-fsanitize=${MOLDAU_SANITIZE} -fno-sanitize-recover=all)
  add_link_options(-fsanitize=${MOLDAU_SANITIZE})
  execute_process(COMMAND ${CMAKE_CXX_COMPILER} -print-file-name=libasan.so
                  OUTPUT_VARIABLE sanitizers OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
  file(REAL_PATH "${sanitizers}" sanitizers)
  cmake_path(GET sanitizers PARENT_PATH sanitizers)
  list(APPEND CMAKE_BUILD_RPATH ${sanitizers})
endif()
if(MOLDAU_SANITIZE MATCHES undefined AND MOLDAU_QUICK_SANITIZERS)
  # Descriptions of the checks would be relocated at each start of a program. A trap is reported as SIGILL with its stack.
  add_compile_options(-fsanitize-trap=undefined)
  # The address sanitizer finds the faults of these checks, which would add much to the compile time.
  add_compile_options(-fno-sanitize=null,object-size,vptr)
  # The optimised build reports the same warnings.
  add_compile_options(-w)
endif()
# Unoptimised, every small function of the standard library gets its own instrumented stack frame. Test code stays
# unoptimised: it is large, and runs little.
set(MOLDAU_LIBRARY_OPTIONS)
if(MOLDAU_QUICK_SANITIZERS)
  set(MOLDAU_LIBRARY_OPTIONS -Og)
endif()
include(${CMAKE_CURRENT_LIST_DIR}/unity.cmake)
include(${CMAKE_CURRENT_LIST_DIR}/tests.cmake)

# moldau_compile(library ...): compiles a library's sources in groups, as moldau_group_sources says.
function(moldau_compile target)
  target_compile_options(${target} PRIVATE ${MOLDAU_LIBRARY_OPTIONS})
  moldau_group_sources(${target} ${ARGN})
endfunction()

# moldau_library(name DEPS a b SYSTEM Pkg::target): the archive moldau_<name> of every .cpp directly in this folder,
# and <name>_tests of every .cpp in tests/. SYSTEM names third-party targets; unity.cmake explains ALONE, TESTS_ALONE,
# COLD and HOT; TEST_SHARDS is SHARDS of moldau_test_program. Sources whose names begin with a FIRST pattern are also
# the object library moldau_<name>_first, for the first program of `./dev up` (apps/moldau/first).
function(moldau_library name)
  cmake_parse_arguments(arg "" "TEST_SHARDS" "DEPS;SYSTEM;SOURCES;TEST_DEPS;ALONE;TESTS_ALONE;COLD;HOT;FIRST" ${ARGN})
  file(GLOB sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.cpp)
  list(APPEND sources ${arg_SOURCES})
  set(how ALONE ${arg_ALONE} COLD ${arg_COLD} HOT ${arg_HOT})
  if(arg_FIRST)
    list(JOIN arg_FIRST "|" pattern)
    set(first ${sources})
    list(FILTER first INCLUDE REGEX "/(${pattern})[^/]*$")
    list(REMOVE_ITEM sources ${first})
    # It gets the library's flags without linking anything, so building it builds nothing else.
    add_library(moldau_${name}_first OBJECT ${first})
    foreach(property INCLUDE_DIRECTORIES COMPILE_DEFINITIONS)
      set_property(TARGET moldau_${name}_first PROPERTY ${property} $<TARGET_PROPERTY:moldau_${name},${property}>)
    endforeach()
    add_dependencies(moldau_${name}_first wire_generated)
    moldau_compile(moldau_${name}_first ${how})
  endif()
  if(sources)
    add_library(moldau_${name} STATIC ${sources})
    moldau_compile(moldau_${name} ${how})
    if(arg_FIRST)
      target_sources(moldau_${name} PRIVATE $<TARGET_OBJECTS:moldau_${name}_first>)
    endif()
    set(scope PUBLIC)
  else()
    add_library(moldau_${name} INTERFACE)
    set(scope INTERFACE)
  endif()
  target_include_directories(moldau_${name} ${scope} ${PROJECT_SOURCE_DIR}/src)
  set(deps ${arg_DEPS})
  list(TRANSFORM deps PREPEND moldau_)
  target_link_libraries(moldau_${name} ${scope} ${deps} ${arg_SYSTEM})
  moldau_tests(${name} DEPS ${name} ${arg_TEST_DEPS} ALONE ${arg_TESTS_ALONE} SHARDS ${arg_TEST_SHARDS})
endfunction()

# moldau_offer(name archive...): moldau::<name>. Programs see the public headers only, as with an installed library.
function(moldau_offer name)
  add_library(moldau_${name}_public INTERFACE)
  add_library(moldau::${name} ALIAS moldau_${name}_public)
  target_include_directories(moldau_${name}_public SYSTEM INTERFACE ${PROJECT_SOURCE_DIR}/include)
  target_compile_features(moldau_${name}_public INTERFACE cxx_std_23)
  foreach(archive IN LISTS ARGN)
    target_link_libraries(moldau_${name}_public INTERFACE $<LINK_ONLY:moldau_${archive}>)
  endforeach()
endfunction()
