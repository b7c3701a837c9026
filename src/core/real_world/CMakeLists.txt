moldau_library(real_world DEPS rt SYSTEM Threads::Threads)
# The sanitizer's vptr check opens a pipe for each type that it meets first, and takes its failing for a bad object: a
# test that uses up all descriptors can't have it.
target_compile_options(moldau_real_world PRIVATE -fno-sanitize=vptr)
if(TARGET real_world_tests)
  target_compile_options(real_world_tests PRIVATE -fno-sanitize=vptr)
endif()
