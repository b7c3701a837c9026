# Upgrades from each released commit to the installed product. A first run builds that commit; releases.py lists them.
if(NOT TARGET moldau OR MOLDAU_SANITIZE)
  return()
endif()
set(common KIND install SLOW PROGRAM NEEDS product parquet python_binding READS . PACKAGES test_databases test_java test_mqtt
           TIMEOUT 5400 ENVIRONMENT MOLDAU_BUILD=${PROJECT_BINARY_DIR})
foreach(commit 052bb61 e22d06f 4323cc81 793025f8 47a3b7bb 0ebcaebb 8bb30d81)
  moldau_test(upgrade.from_${commit} PYTHON run.py test_upgrade Upgrade ${common} MOLDAU_RELEASE=${commit})
endforeach()
moldau_test(upgrade.cluster_goes_back PYTHON run.py test_way_back Cluster ${common} MOLDAU_RELEASE=8bb30d81)
moldau_test(upgrade.workers_go_back PYTHON run.py test_way_back Workers ${common} MOLDAU_RELEASE=8bb30d81)
moldau_test(upgrade.linked_programs PYTHON run.py test_upgrade LinkedPrograms ${common} MOLDAU_RELEASE=8bb30d81)
moldau_test(upgrade.linked_programs_of_0ebcaebb PYTHON run.py test_upgrade LinkedPrograms ${common} MOLDAU_RELEASE=0ebcaebb)
moldau_test(upgrade.linked_programs_of_47a3b7bb PYTHON run.py test_upgrade LinkedPrograms ${common} MOLDAU_RELEASE=47a3b7bb)
moldau_test(upgrade.linked_programs_of_793025f8 PYTHON run.py test_upgrade LinkedPrograms ${common} MOLDAU_RELEASE=793025f8)
moldau_test(upgrade.connect_bytes UNITTEST test_released_bytes WORKING_DIRECTORY ${PROJECT_SOURCE_DIR}/tests/connect/connectors
            ${common} MOLDAU_RELEASE=8bb30d81 MOLDAU_CONNECTORS=${CMAKE_BINARY_DIR}/lib/connectors)
