# Today's build opens the recorded data of each release, and takes over a running cluster of the last one.
if(NOT TARGET moldau OR NOT TARGET python_binding OR MOLDAU_SANITIZE)
  return()
endif()
set(common KIND faults SLOW PROGRAM READS tests/upgrade
           ENVIRONMENT MOLDAU_BUILD=${PROJECT_BINARY_DIR} MOLDAU_WORD_COUNT=$<TARGET_FILE:streams_word_count>)
foreach(release 0.1 0.2 0.3 0.4 0.5 0.6 0.7 0.8)
  string(REPLACE "." "_" suffix ${release})
  moldau_test(upgrade.recorded_${suffix} PYTHON run.py test_recordings -v NEEDS python_binding sql_engine
              ${common} MOLDAU_RELEASE=${release})
endforeach()
# It downloads MinIO, MongoDB, chDB, OpenSearch and Iceberg's Java library.
moldau_test(upgrade.recorded_servers PYTHON run.py test_servers -v NEEDS parquet PACKAGES test_databases test_java test_mqtt
            ${common})
# Its first run builds the last release, with clang 19.
moldau_test(upgrade.rolling PYTHON run.py test_rolling_upgrade -v NEEDS python_binding sql_engine PACKAGES test_java
            TIMEOUT 5400 ${common})
