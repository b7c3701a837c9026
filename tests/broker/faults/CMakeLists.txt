# Kills, damaged files, full disks and hostile clients, each against a broker of its own process.
if(NOT TARGET moldau)
  return()
endif()
add_executable(fault_load load.cpp)
target_link_libraries(fault_load PRIVATE moldau_client_factory fmt::fmt)
moldau_test_code(fault_load)

set(common KIND faults PROGRAM ENVIRONMENT MOLDAU_FAULT_LOAD=$<TARGET_FILE:fault_load> ASAN_OPTIONS=quarantine_size_mb=4)
if(NOT MOLDAU_SANITIZE)
  moldau_test(faults.recovery_memory UNITTEST test_recovery_memory ${common})
  moldau_test(faults.idle_memory UNITTEST test_network.Network.test_ten_thousand_idle_connections ${common}
              ENVIRONMENT MOLDAU_OPTIMISED=1)
  moldau_test(faults.compaction_memory UNITTEST test_memory_limits.Compaction ${common})
  moldau_test(faults.small_requests UNITTEST test_small_requests ${common})
  moldau_test(faults.stalled_tls SLOW UNITTEST test_memory_limits.StalledTlsConsumers ${common})
  # The sanitizer needs descriptors of its own.
  moldau_test(faults.descriptors UNITTEST test_descriptors ${common})
  if(MOLDAU_X86_64)
    moldau_test(faults.quotas SLOW UNITTEST test_quotas.Host PACKAGES test_quotas ${common})
  endif()
  # Real file systems on loop devices; these need root.
  moldau_test(faults.power_cuts SLOW UNITTEST test_power_cuts.PowerCuts PACKAGES test_disks ${common})
  moldau_test(faults.real_disks SLOW UNITTEST test_power_cuts.Shortages PACKAGES test_disks ${common})
endif()
moldau_test(faults.kills UNITTEST test_kills ${common})
moldau_test(faults.journal UNITTEST test_journal ${common})
moldau_test(faults.disk UNITTEST test_disk ${common})
# These start hundreds of brokers or connect thousands of clients.
moldau_test(faults.network SLOW UNITTEST test_network ${common})
moldau_test(faults.torn_writes SLOW UNITTEST test_damage.TornWrites ${common})
moldau_test(faults.damaged_indexes SLOW UNITTEST test_damage.Indexes ${common})
moldau_test(faults.damaged_logs SLOW UNITTEST test_damage.Logs ${common})
moldau_test(faults.damaged_metadata SLOW UNITTEST test_damage.Checkpoints test_damage.Metadata test_damage.Remedies ${common})
