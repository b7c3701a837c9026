# Runs the scenarios of tests/sim by name and seed.
if(NOT MOLDAU_TESTS OR NOT TARGET moldau_broker)
  return()
endif()
add_executable(moldau-sim main.cpp)
target_link_libraries(moldau-sim PRIVATE moldau_scenarios fmt::fmt)
moldau_test_code(moldau-sim SIMULATOR)
# MOLDAU_SIM_SEEDS says how many seeds each takes. `./dev release` reads these lists too.
set(broker_scenarios storm power_cuts kills failing_disk network unflushed trims compaction groups calm transactions shares
    share_defaults share_turns)
set(client_scenarios client_changes client_storm client_kills client_network client_calm)
set(cluster_scenarios three_calm three_brokers five_brokers absences operations rollbacks moves disks tiering
    overload handovers)
foreach(part broker client cluster)
  foreach(scenario IN LISTS ${part}_scenarios)
    moldau_test(sim.${scenario} PART ${part} KIND sim COMMAND moldau-sim run ${scenario})
  endforeach()
endforeach()
