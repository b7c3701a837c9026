# Today's build opens the recorded data of each release, and takes over a running cluster of the last one.
if(NOT TARGET moldau OR NOT TARGET python_binding OR MOLDAU_SANITIZE)
  return()
endif()
set(common KIND faults SLOW PROGRAM READS tests/upgrade
           ENVIRONMENT MOLDAU_BUILD=${PROJECT_BINARY_DIR} MOLDAU_WORD_COUNT=$<TARGET_FILE:streams_word_count>)
# The tests with these packages also download MinIO, MongoDB, chDB, OpenSearch and Iceberg's Java library.
set(servers NEEDS parquet PACKAGES test_databases test_java test_mqtt)
file(GLOB recordings CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR}/recordings recordings/*/*.tar.zst)
foreach(release 0.1 0.2 0.3 0.4 0.5 0.6 0.7 0.8)
  string(REPLACE "." "_" suffix ${release})
  if(${release}/cluster.tar.zst IN_LIST recordings)
    moldau_test(upgrade.recorded_${suffix} PYTHON run.py test_recordings -v NEEDS python_binding sql_engine
                ${common} MOLDAU_RELEASE=${release})
  else()
    moldau_test(upgrade.unrecorded_${suffix} PYTHON run.py test_unrecorded -v NEEDS python_binding sql_engine ${servers}
                TIMEOUT 5400 ${common} MOLDAU_RELEASE=${release})
  endif()
endforeach()
if(recordings MATCHES servers.tar.zst)
  moldau_test(upgrade.recorded_servers PYTHON run.py test_servers -v ${servers} ${common})
endif()
# Its first run builds the last release, with clang 19.
moldau_test(upgrade.rolling PYTHON run.py test_rolling_upgrade -v NEEDS python_binding sql_engine PACKAGES test_java
            TIMEOUT 5400 ${common})
