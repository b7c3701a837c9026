# The installed product, the Debian packages, the image's scripts, the dashboard and alert rules, and programs outside of
# the tree: by each way to find the libraries.
if(NOT TARGET moldau OR MOLDAU_SANITIZE)
  return()
endif()
add_custom_target(installable DEPENDS moldau_client_shared moldau_testing_shared moldau_streams_shared)

add_executable(streams_metrics streams_metrics.cpp)
target_include_directories(streams_metrics PRIVATE ${PROJECT_SOURCE_DIR}/include)
target_link_libraries(streams_metrics PRIVATE moldau_streams_shared)
set_target_properties(streams_metrics PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bin)
moldau_test_code(streams_metrics)

# For the linters: test_examples builds them against the installed library.
add_library(install_guest OBJECT EXCLUDE_FROM_ALL outside/guest.cpp outside/callbacks.cpp)
target_link_libraries(install_guest PRIVATE moldau_core)

set(installed product sql_engine)
if(MOLDAU_X86_64)
  list(APPEND installed parquet)
endif()

# moldau_install_test(name labels words...): `words` tell unittest what to run, and may end with arguments of moldau_test.
function(moldau_install_test name labels)
  set(flag)
  if("slow" IN_LIST labels)
    set(flag SLOW)
  endif()
  moldau_test(install.${name} KIND install ${flag} PROGRAM NEEDS ${installed} READS . TIMEOUT 1800
              ENVIRONMENT MOLDAU_BUILD=${PROJECT_BINARY_DIR} UNITTEST ${ARGN})
endfunction()
moldau_install_test(product install test_product.Installed)
moldau_install_test(packages "install;slow" test_product.Packages NEEDS python_binding PACKAGES package docs
                    test_databases)
moldau_install_test(archive "install;slow" test_archive PACKAGES portable)
moldau_install_test(variables install test_variables)
moldau_install_test(supervision install test_supervision)
moldau_install_test(exports install test_exports)
moldau_install_test(gcc install test_examples.Some)
moldau_install_test(examples "install;slow" test_examples.All)
moldau_install_test(starters "install;slow" test_starters PACKAGES test_image)
moldau_install_test(monitoring "install;slow" test_monitoring NEEDS streams_metrics)
moldau_install_test(outside "install;slow" test_outside)
moldau_install_test(fetch_content "install;slow" test_fetch_content)
