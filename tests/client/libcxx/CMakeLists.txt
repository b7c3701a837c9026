# The client's public headers with libc++. The program uses only inline code, since the libraries are built with libstdc++.
if(NOT MOLDAU_TESTS OR MOLDAU_SANITIZE)
  return()
endif()
add_library(libcxx_calls OBJECT EXCLUDE_FROM_ALL calls.cpp)
target_link_libraries(libcxx_calls PRIVATE moldau_core)
moldau_test(client.libcxx KIND install UNITTEST test_libcxx PACKAGES test_libcxx READS include tests/client/libcxx)
