# The first program of `./dev up`: the broker, `produce` and `consume`. It isn't installed. `./dev up` builds it with
# the preset `first`, and the tests link it from the whole program's objects.
# Every library that is added here delays a newcomer's first message: tests/packaging/first/test_first.py lists them.
add_executable(moldau-first EXCLUDE_FROM_ALL main.cpp ${PROJECT_SOURCE_DIR}/src/client/factory/loop_thread.cpp)
moldau_group_sources(moldau-first COLD .)
target_sources(moldau-first PRIVATE $<TARGET_OBJECTS:moldau_cli_first> $<TARGET_OBJECTS:moldau_client_first>)
target_link_libraries(moldau-first PRIVATE moldau_app_start moldau_cpu_check)
moldau_link_hot_code_first(moldau-first ${record_path})
set_target_properties(moldau-first PROPERTIES OUTPUT_NAME moldau RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/first)
