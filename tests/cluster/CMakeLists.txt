# Clusters of several nodes, each a process of its own, through starts, kills and replaced disks.
set(common PROGRAM ENVIRONMENT MOLDAU_FAULT_LOAD=$<TARGET_FILE:fault_load> TIMEOUT 600)
foreach(suite nodes start_nodes failover guide members memory metrics recovery secure)
  moldau_test(cluster.${suite} KIND faults UNITTEST test_${suite} ${common})
endforeach()

# With other clients, or Apache Kafka itself, which tests/interop installs.
foreach(suite groups clients formatted beside_kafka leaving_kafka moves disks backup)
  moldau_test(cluster.${suite} KIND interop UNITTEST test_${suite} REQUIRES interop_peers ${common})
endforeach()
# It downloads MinIO.
moldau_test(cluster.tiering KIND interop UNITTEST test_tiering REQUIRES interop_peers ${common})
