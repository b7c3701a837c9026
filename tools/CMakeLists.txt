# The project's own checks. Those of a tree that this build compiles whole; each has tests that must find a defect.
moldau_test(tools.format KIND tools TEXT PYTHON -m tools.lint.formatting TIMEOUT 600)
moldau_test(tools.layers KIND tools TEXT PYTHON layers/layers.py TIMEOUT 60)
if(MOLDAU_SANITIZE)
  # Only the optimised build has the shared library that the first links, and checks the reference with the second.
  set(left_out --without tests/packaging/install/streams_metrics.cpp --without tools/reference/definitions.cpp)
  # A sanitized build has no shared client library.
  list(APPEND left_out --without src/client/shared_library)
  # Python can't load a sanitized module.
  list(APPEND left_out --without python/binding)
endif()
moldau_test(tools.tidy KIND tools TEXT PYTHON tidy/tidy.py --compile-commands ${CMAKE_BINARY_DIR}/compile_commands.json
            ${left_out} TIMEOUT 600)
moldau_test(tools.lint KIND tools TEXT PYTHON -m tools.lint.python_lint TIMEOUT 1200)
moldau_test(tools.tests KIND tools PYTHON -m unittest discover -s tests -p test_*.py READS . TIMEOUT 300)
if(NOT MOLDAU_SANITIZE)
  moldau_test(tools.release_parts KIND tools UNITTEST tests.soak.test_parts ENVIRONMENT MOLDAU_BUILD=${PROJECT_BINARY_DIR})
  # Slow, so that ./dev test needn't install the linters.
  moldau_test(tools.gcc_coroutines KIND tools SLOW UNITTEST tools.lint.tests.test_gcc_coroutines READS .
              PACKAGES test_lint)
  # Slow, because it downloads actionlint.
  moldau_test(tools.workflows KIND tools SLOW PYTHON -m tools.lint.workflows)
endif()

# The reference and the site. They are the same in every build, so only the optimised one checks them.
if(NOT TARGET moldau OR MOLDAU_SANITIZE)
  return()
endif()
add_executable(reference_definitions reference/definitions.cpp)
target_link_libraries(reference_definitions PRIVATE moldau_connect moldau_client_factory)
set_target_properties(reference_definitions PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bin)
moldau_test_code(reference_definitions)

moldau_test(docs.reference PART packaging KIND install PROGRAM NEEDS reference_definitions PACKAGES docs test_docs READS .
            PYTHON -m unittest discover -v -s reference/tests TIMEOUT 600)
moldau_test(docs.site PART packaging KIND install PACKAGES docs READS . PYTHON site/tests/test_site.py -v Site Mistakes)
moldau_test(docs.search PART packaging KIND install SLOW PACKAGES docs test_browser READS .
            PYTHON site/tests/test_site.py -v Search)
