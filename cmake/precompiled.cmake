# Headers that most sources include are parsed once a build. `debug` does without, so that a source which forgets an
# include is found.
option(MOLDAU_PRECOMPILE "Precompile the headers that most sources include" ON)
# Cold code and the simulator have their own -O. Clang 19 lets them share the header, and clang 22 refuses that.
if(CMAKE_CXX_COMPILER_VERSION VERSION_GREATER_EQUAL 20)
  set(MOLDAU_PRECOMPILE OFF)
endif()
if(MOLDAU_PRECOMPILE)
  set(common <algorithm> <array> <atomic> <charconv> <chrono> <cmath> <condition_variable> <coroutine> <cstdint>
             <cstring> <deque> <expected> <filesystem> <functional> <limits> <list> <map> <memory> <mutex> <numeric>
             <optional> <random> <ranges> <set> <source_location> <span> <sstream> <stop_token> <string> <string_view>
             <thread> <tuple> <unordered_map> <unordered_set> <utility> <variant> <vector> <fmt/format.h> <fmt/ranges.h>)
  # Everything in a library is position-independent and everything in a program too, in another way: one of each.
  file(CONFIGURE OUTPUT ${PROJECT_BINARY_DIR}/precompiled.cpp CONTENT "int main() {}\n")
  add_library(precompiled_library OBJECT ${PROJECT_BINARY_DIR}/precompiled.cpp)
  target_precompile_headers(precompiled_library PRIVATE ${common})
  if(PROJECT_IS_TOP_LEVEL)
    target_precompile_headers(precompiled_library PRIVATE <${CMAKE_CURRENT_LIST_DIR}/precompiled_json.hpp>)
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${CMAKE_CURRENT_LIST_DIR}/precompiled_json.hpp)
    add_library(precompiled_json OBJECT EXCLUDE_FROM_ALL ${CMAKE_CURRENT_LIST_DIR}/precompiled_json.cpp)
  endif()
  target_compile_options(precompiled_library PRIVATE ${MOLDAU_LIBRARY_OPTIONS})
  set(precompiled precompiled_library)
  if(MOLDAU_TESTS)
    add_executable(precompiled_test ${PROJECT_BINARY_DIR}/precompiled.cpp)
    target_precompile_headers(precompiled_test PRIVATE ${common} <gmock/gmock.h> <gtest/gtest.h>)
    target_link_libraries(precompiled_test PRIVATE GTest::gmock)
    # The flags of moldau_test_code.
    target_compile_options(precompiled_test PRIVATE "$<$<CONFIG:Release>:-O0;-g0>")
    list(APPEND precompiled precompiled_test)
  endif()
  # The compiler cache takes a .sum for the precompiled header, which names this folder: what it was made of doesn't.
  # New packages can bring new headers.
  if(EXISTS /var/lib/dpkg/status)
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS /var/lib/dpkg/status)
  endif()
  foreach(each IN LISTS precompiled)
    target_link_libraries(${each} PRIVATE fmt::fmt)
    target_compile_options(${each} PRIVATE "SHELL:-Xclang -fno-pch-timestamp")
    get_target_property(headers ${each} PRECOMPILE_HEADERS)
    list(TRANSFORM headers REPLACE "(.+)" "#include \\1\n")
    string(JOIN "" headers ${headers})
    file(WRITE ${PROJECT_BINARY_DIR}/${each}.hpp "${headers}")
    execute_process(COMMAND ${CMAKE_CXX_COMPILER} ${MOLDAU_TOOLCHAIN_FLAGS} -std=c++23
                            -E -P -MD -MF ${PROJECT_BINARY_DIR}/${each}.d -x c++ ${PROJECT_BINARY_DIR}/${each}.hpp
                    OUTPUT_VARIABLE text COMMAND_ERROR_IS_FATAL ANY)
    string(SHA256 sum "${text}")
    set(pch ${PROJECT_BINARY_DIR}/CMakeFiles/${each}.dir/cmake_pch.hxx.pch)
    # The compiler also refuses it if only a header's comments have changed its size.
    file(READ ${PROJECT_BINARY_DIR}/${each}.d included)
    string(REGEX MATCHALL " /usr/[^ \n]+" included "${included}")
    set(state "${sum}")
    foreach(header IN LISTS included)
      string(STRIP "${header}" header)
      file(SIZE "${header}" size)
      string(APPEND state " ${size}")
    endforeach()
    set(before "")
    if(EXISTS ${pch}.state AND EXISTS ${pch}.sum)
      file(READ ${pch}.state before)
    endif()
    if(NOT before STREQUAL state)
      # A new package's headers are older than what was built of the former ones: ninja wouldn't build it again, and the
      # compiler refuses it.
      file(REMOVE ${pch})
      file(WRITE ${pch}.sum "${sum}\n")
      file(WRITE ${pch}.state "${state}")
    endif()
  endforeach()
endif()
