# Clusters of several nodes, each a process of its own, through starts, kills and replaced disks.
set(common PROGRAM ENVIRONMENT MOLDAU_FAULT_LOAD=$<TARGET_FILE:fault_load> TIMEOUT 600)
foreach(suite nodes listeners start_nodes failover guide members memory metrics recovery secure)
  moldau_test(cluster.${suite} KIND faults UNITTEST test_${suite} ${common})
endforeach()

# With other clients, or Apache Kafka itself, which tests/interop installs.
foreach(suite groups clients formatted beside_kafka kafka_4_4 leaving_kafka moves disks backup)
  moldau_test(cluster.${suite} KIND interop UNITTEST test_${suite} REQUIRES interop_peers ${common})
endforeach()
# It downloads MinIO.
moldau_test(cluster.tiering KIND interop UNITTEST test_tiering REQUIRES interop_peers ${common})

# Backups and restores of simulated clusters. MOLDAU_SIM_SEEDS sets the seeds of the model test.
if(TARGET moldau_scenarios)
  file(GLOB backup_tests CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/backup/*.cpp)
  moldau_test_program(backup_model SOURCES ${backup_tests} DEPS moldau_backup moldau_scenarios moldau_client_factory)
endif()
