# What `./dev bench` measures with: built on demand only, in the release preset.
add_executable(bench_raw EXCLUDE_FROM_ALL raw/main.cpp raw/frames.cpp raw/load.cpp raw/serve.cpp raw/socket.cpp
               raw/responses.cpp raw/relay.cpp raw/relay_connection.cpp raw/relay_log.cpp raw/relay_node.cpp)
target_include_directories(bench_raw PRIVATE ${CMAKE_SOURCE_DIR})
target_link_libraries(bench_raw PRIVATE moldau_wire Threads::Threads fmt::fmt)

add_executable(bench_limits EXCLUDE_FROM_ALL limits/main.cpp limits/disk.cpp limits/network.cpp)
target_include_directories(bench_limits PRIVATE ${CMAKE_SOURCE_DIR})
target_link_libraries(bench_limits PRIVATE Threads::Threads fmt::fmt)

add_executable(bench_client EXCLUDE_FROM_ALL client/main.cpp client/allocations.cpp client/consume.cpp client/latency.cpp client/produce.cpp client/usage.cpp client/values.cpp
               client/record_checker.cpp client/shape.cpp)
target_include_directories(bench_client PRIVATE ${CMAKE_SOURCE_DIR})
target_link_libraries(bench_client PRIVATE moldau_client moldau_client_factory Threads::Threads fmt::fmt)

add_executable(bench_streams EXCLUDE_FROM_ALL streams/main.cpp streams/pass.cpp streams/prompt.cpp streams/topics.cpp streams/workload.cpp
               streams/failover.cpp streams/nexmark/generator.cpp streams/nexmark/json_lines.cpp streams/nexmark/model.cpp streams/nexmark/queries.cpp client/usage.cpp client/values.cpp)
target_include_directories(bench_streams PRIVATE ${CMAKE_SOURCE_DIR})
target_link_libraries(bench_streams PRIVATE moldau_streams moldau_client_factory Threads::Threads fmt::fmt)

add_executable(bench_controller EXCLUDE_FROM_ALL controller/main.cpp)
target_link_libraries(bench_controller PRIVATE moldau_metadata fmt::fmt)

moldau_test(bench.method KIND tools PYTHON -m unittest discover -s tests -p test_*.py TIMEOUT 60)
