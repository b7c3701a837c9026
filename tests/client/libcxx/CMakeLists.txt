# The client's public headers with libc++. The program uses only inline code, since the libraries are built with libstdc++.
# The test compiles it; this target gives the linters its flags.
add_library(libcxx_calls OBJECT EXCLUDE_FROM_ALL calls.cpp)
target_link_libraries(libcxx_calls PRIVATE moldau_core)
if(NOT MOLDAU_SANITIZE)
  moldau_test(client.libcxx KIND install UNITTEST test_libcxx PACKAGES test_libcxx READS include tests/client/libcxx)
endif()
