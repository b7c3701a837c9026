# The Python wheel, made of this build's archive and installed in a new virtual environment.
if(NOT TARGET moldau OR MOLDAU_SANITIZE)
  return()
endif()
set(packed product python_binding sql_engine)
if(MOLDAU_X86_64)
  list(APPEND packed parquet)
endif()
moldau_test(install.wheel KIND install SLOW PROGRAM NEEDS ${packed} READS . PACKAGES portable test_databases TIMEOUT 1800
            ENVIRONMENT MOLDAU_BUILD=${PROJECT_BINARY_DIR} UNITTEST test_installed_wheel)
