# Test programs, and the registration of tests. docs/internals/checks.md describes parts, kinds and costs.

set(MOLDAU_TEST_PARTS common broker cluster client streams connect registry console cli tools kafka_suite packaging upgrade)
set(MOLDAU_TEST_KINDS unit tools golden fuzz cli faults interop sim demo install)

# The part that the tests in a folder belong to, unless they name one. The first match counts.
set(MOLDAU_FOLDER_PARTS
    "src/server/(raft|metadata|balance|replica|tiering)|src/core/object_store|src/admin/(copy|backup|mirror)|tests/cluster=cluster"
    "src/core/schema|src/sql/records|src/server/registry|tests/registry=registry"
    "src/connect|src/core/values|connectors|tests/connect=connect"
    "src/core/[a-z_]+|testing/(sim|certificates)|tests/common=common"
    "src/server/[a-z_]+|tests/(broker|interop|sim)|apps/moldau-sim=broker"
    "src/client|testing/fake_broker|tests/client=client"
    "src/streams|tests/streams=streams"
    "src/admin/(console|operations)|tests/console=console"
    "src/(admin|sql)/[a-z_]+|tests/(cli|sql|serve|views|view_queries|view_chains)=cli"
    "tools|bench=tools"
    "tests/packaging=packaging"
    "tests/upgrade=upgrade")

if(MOLDAU_TESTS)
  find_package(Python3 REQUIRED COMPONENTS Interpreter)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/tests/costs.table)
  file(STRINGS ${PROJECT_SOURCE_DIR}/tests/costs.table MOLDAU_TEST_COSTS REGEX "^[^#]")
  # The program with everything that it loads or starts.
  add_custom_target(program_under_test)
  add_dependencies(program_under_test moldau connectors)
  cmake_language(DEFER CALL moldau_write_test_list)
endif()

# moldau_test(name KIND kind ...): registers a test with ctest and with `./dev test`. Its cost is in tests/costs.table.
#
#   COMMAND words        a program target or a path, and its arguments; or
#   PYTHON words         the Python interpreter's arguments; or
#   UNITTEST names       modules, classes or cases for Python's unittest
#   PART part            by default the folder's (MOLDAU_FOLDER_PARTS)
#   SLOW                 plain `./dev test` leaves it out
#   TEXT                 a cheap check of the sources: it reads the whole checkout, and runs first
#   PROGRAM              it runs `moldau`, whose path it gets as MOLDAU_BIN
#   NEEDS targets        everything else that it runs or loads. $<TARGET_FILE:x> in its command or environment counts.
#   READS paths          scripts and data beyond the defaults of tools/checks/inputs.py, relative to the checkout
#   PACKAGES lists       the lists of tools/packages that it needs beyond build and test
#   ENVIRONMENT A=b ...
#   SETUP fixture, REQUIRES fixtures, LOCKS names, TIMEOUT seconds, WORKING_DIRECTORY folder: as in ctest
function(moldau_test name)
  if(NOT MOLDAU_TESTS)
    return()
  endif()
  cmake_parse_arguments(arg "SLOW;TEXT;PROGRAM" "PART;KIND;SETUP;TIMEOUT;WORKING_DIRECTORY"
                        "COMMAND;PYTHON;UNITTEST;NEEDS;READS;PACKAGES;ENVIRONMENT;REQUIRES;LOCKS" ${ARGN})
  file(RELATIVE_PATH folder ${PROJECT_SOURCE_DIR} ${CMAKE_CURRENT_SOURCE_DIR})
  foreach(row IN LISTS MOLDAU_FOLDER_PARTS)
    string(REPLACE "=" ";" row "${row}")
    list(GET row 0 folders)
    if(NOT arg_PART AND folder MATCHES "^(${folders})(/|$)")
      list(GET row 1 arg_PART)
    endif()
  endforeach()
  if(arg_UNPARSED_ARGUMENTS OR NOT arg_PART IN_LIST MOLDAU_TEST_PARTS OR NOT arg_KIND IN_LIST MOLDAU_TEST_KINDS)
    message(FATAL_ERROR "Test ${name} has the part '${arg_PART}', the kind '${arg_KIND}' and the unknown arguments "
                        "'${arg_UNPARSED_ARGUMENTS}'. cmake/tests.cmake lists the parts and kinds.")
  endif()

  set(script true)
  if(arg_UNITTEST)
    set(arg_COMMAND ${Python3_EXECUTABLE} -B -m unittest -v ${arg_UNITTEST})
  elseif(arg_PYTHON)
    set(arg_COMMAND ${Python3_EXECUTABLE} -B ${arg_PYTHON})
  else()
    set(script false)
    list(POP_FRONT arg_COMMAND program)
    if(TARGET ${program})
      set(program $<TARGET_FILE:${program}>)
    endif()
    list(PREPEND arg_COMMAND ${program})
  endif()
  if(NOT arg_WORKING_DIRECTORY AND script)
    set(arg_WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
  elseif(NOT arg_WORKING_DIRECTORY)
    # __FILE__, by which tests find their data, is relative to the build folder where the compiler cache serves it.
    set(arg_WORKING_DIRECTORY ${PROJECT_BINARY_DIR})
  endif()
  if(NOT arg_TIMEOUT)
    set(arg_TIMEOUT 900)
  endif()
  string(REGEX MATCHALL "TARGET_FILE:[^>]+" named "${arg_COMMAND};${arg_ENVIRONMENT}")
  list(TRANSFORM named REPLACE "TARGET_FILE:" "")
  list(APPEND arg_NEEDS ${named})
  if(arg_PROGRAM)
    list(APPEND arg_NEEDS program_under_test)
    list(APPEND arg_ENVIRONMENT MOLDAU_BIN=$<TARGET_FILE:moldau>)
  endif()
  if(MOLDAU_SANITIZE STREQUAL thread)
    list(APPEND arg_ENVIRONMENT "TSAN_OPTIONS=halt_on_error=1:suppressions='${PROJECT_SOURCE_DIR}/tests/soak/tsan.supp'")
  endif()
  if(MOLDAU_QUICK_SANITIZERS AND arg_NEEDS)
    # Recording long stacks for every allocation would take a sixth of the time.
    set(options ASAN_OPTIONS=handle_sigill=1:malloc_context_size=8)
    list(TRANSFORM arg_ENVIRONMENT REPLACE "^ASAN_OPTIONS=" "${options}:")
    if(NOT arg_ENVIRONMENT MATCHES "ASAN_OPTIONS=")
      list(APPEND arg_ENVIRONMENT ${options})
    endif()
  endif()
  if(arg_TEXT)
    list(APPEND arg_READS .)
  endif()
  if(arg_KIND STREQUAL interop)
    list(APPEND arg_PACKAGES test_java)
  endif()
  # The sanitized build is much slower in the simulator, and repeats the optimised build's first seeds.
  if(MOLDAU_SANITIZE AND arg_KIND STREQUAL sim)
    set(arg_SLOW TRUE)
  endif()
  set(labels ${arg_KIND} part:${arg_PART})
  if(arg_SLOW)
    list(APPEND labels slow)
  endif()
  moldau_test_cost(${name} ${arg_KIND} seconds cores memory_mb)

  add_test(NAME ${name} COMMAND ${arg_COMMAND} WORKING_DIRECTORY ${arg_WORKING_DIRECTORY})
  set_tests_properties(${name} PROPERTIES LABELS "${labels}" TIMEOUT ${arg_TIMEOUT} COST ${seconds}
                       FIXTURES_SETUP "${arg_SETUP}" FIXTURES_REQUIRED "${arg_REQUIRES}" RESOURCE_LOCK "${arg_LOCKS}")
  # No test may ask the machine for its AWS role, or use the developer's current profile.
  moldau_test_environment(${name} PYTHONDONTWRITEBYTECODE=1 AWS_EC2_METADATA_DISABLED=true MOLDAU_PROFILE=
                          PYTHONPATH=${PROJECT_SOURCE_DIR}/testing/python:${PROJECT_SOURCE_DIR} ${arg_ENVIRONMENT})

  string(TOLOWER "\"slow\": ${arg_SLOW}, \"text\": ${arg_TEXT}, \"script\": ${script}" entry)
  string(APPEND entry ", \"name\": \"${name}\", \"part\": \"${arg_PART}\", \"kind\": \"${arg_KIND}\", "
         "\"folder\": \"${folder}\", \"directory\": \"${arg_WORKING_DIRECTORY}\", \"setup\": \"${arg_SETUP}\", "
         "\"timeout\": ${arg_TIMEOUT}, \"seconds\": ${seconds}, \"cores\": ${cores}, \"memory_mb\": ${memory_mb}")
  foreach(field command needs reads packages requires locks)
    string(TOUPPER ${field} upper)
    moldau_json_strings(strings ${arg_${upper}})
    string(APPEND entry ", \"${field}\": ${strings}")
  endforeach()
  set_property(GLOBAL PROPERTY moldau_test_${name} "${entry}")
  set_property(GLOBAL APPEND PROPERTY moldau_tests ${name})
  set_property(GLOBAL APPEND PROPERTY moldau_needed_targets ${arg_NEEDS})
endfunction()

# moldau_test_environment(name A=b ...): adds to the environment of a test of this folder, if the build has it.
# `./dev test` doesn't see properties that are set on a test directly.
function(moldau_test_environment name)
  if(TEST ${name})
    set_property(TEST ${name} APPEND PROPERTY ENVIRONMENT ${ARGN})
    set_property(GLOBAL APPEND PROPERTY moldau_environment_${name} ${ARGN})
  endif()
endfunction()

# moldau_test_cost(name kind seconds cores memory_mb): reads the test's row of tests/costs.table, or else its kind's.
function(moldau_test_cost name kind seconds cores memory_mb)
  string(REPLACE "." "\\." pattern ${name})
  foreach(key ${pattern} kind:${kind})
    set(row ${MOLDAU_TEST_COSTS})
    list(FILTER row INCLUDE REGEX "^${key} ")
    if(row)
      break()
    endif()
  endforeach()
  if(NOT row MATCHES "^[^ ]+ +([0-9.]+) +([0-9.]+) +([0-9.]+) +([0-9.]+) +([0-9]+)$")
    message(FATAL_ERROR "tests/costs.table needs one row of five numbers for ${name}, and has '${row}'")
  endif()
  if(MOLDAU_SANITIZE)
    set(${seconds} ${CMAKE_MATCH_3} PARENT_SCOPE)
    set(${cores} ${CMAKE_MATCH_4} PARENT_SCOPE)
  else()
    set(${seconds} ${CMAKE_MATCH_1} PARENT_SCOPE)
    set(${cores} ${CMAKE_MATCH_2} PARENT_SCOPE)
  endif()
  set(${memory_mb} ${CMAKE_MATCH_5} PARENT_SCOPE)
endfunction()

function(moldau_json_strings out)
  set(strings ${ARGN})
  list(TRANSFORM strings REPLACE "([\"\\])" "\\\\\\1")
  list(TRANSFORM strings REPLACE "(.+)" "\"\\1\"")
  list(JOIN strings ", " strings)
  set(${out} "[${strings}]" PARENT_SCOPE)
endfunction()

# Writes tests.jsonl for tools/checks. A target ready.<x> prints a line once <x> is built, so that its tests can start
# while ninja goes on.
function(moldau_write_test_list)
  get_property(names GLOBAL PROPERTY moldau_tests)
  set(entries)
  foreach(name IN LISTS names)
    get_property(entry GLOBAL PROPERTY moldau_test_${name})
    get_property(environment GLOBAL PROPERTY moldau_environment_${name})
    moldau_json_strings(environment ${environment})
    string(APPEND entries "{${entry}, \"environment\": ${environment}}\n")
  endforeach()
  file(GENERATE OUTPUT ${PROJECT_BINARY_DIR}/tests.jsonl CONTENT "${entries}")
  get_property(targets GLOBAL PROPERTY moldau_needed_targets)
  list(APPEND targets wire_generated arrow_libraries duckdb_library)
  list(REMOVE_DUPLICATES targets)
  foreach(target IN LISTS targets)
    add_custom_target(ready.${target} COMMAND echo "ready: ${target}" COMMENT "Built ${target}" VERBATIM)
    add_dependencies(ready.${target} ${target})
  endforeach()
endfunction()

# moldau_test_code(target... [SIMULATOR]): code that only tests run. The optimised build doesn't optimise it, since
# compiling takes longer than running it. SIMULATOR marks code that runs for many seeds, which gets -Og.
function(moldau_test_code)
  cmake_parse_arguments(arg "SIMULATOR" "" "" ${ARGN})
  foreach(target IN LISTS arg_UNPARSED_ARGUMENTS)
    target_compile_options(${target} PRIVATE "$<$<CONFIG:Release>:-O$<IF:$<BOOL:${arg_SIMULATOR}>,g,0>;-g0>")
    # GoogleTest's macros end in an else, and tests loop over lists of literals.
    target_compile_options(${target} PRIVATE -Wno-dangling-else -Wno-range-loop-construct)
  endforeach()
endfunction()

# moldau_tests(name DEPS a b): the test program <name>_tests of every .cpp in tests/.
function(moldau_tests name)
  cmake_parse_arguments(arg "" "SHARDS" "DEPS;SYSTEM;ALONE" ${ARGN})
  file(GLOB tests CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/tests/*.cpp)
  if(NOT MOLDAU_TESTS OR NOT tests)
    return()
  endif()
  list(TRANSFORM arg_DEPS PREPEND moldau_)
  moldau_test_program(${name} SOURCES ${tests} DEPS ${arg_DEPS} ${arg_SYSTEM} ALONE ${arg_ALONE}
                      SHARDS ${arg_SHARDS})
endfunction()

# moldau_test_program(name SOURCES a.cpp DEPS targets KIND k REQUIRES fixture SHARDS n): the program <name>_tests. Its
# test is <name>, or with SHARDS <name>.1 to <name>.n: processes that share its cases, so that a long program uses every
# core. The kind is `unit` if no other is given.
function(moldau_test_program name)
  cmake_parse_arguments(arg "" "KIND;SHARDS" "SOURCES;DEPS;REQUIRES;ALONE" ${ARGN})
  if(NOT arg_KIND)
    set(arg_KIND unit)
  endif()
  add_executable(${name}_tests ${arg_SOURCES})
  target_link_libraries(${name}_tests PRIVATE ${arg_DEPS} GTest::gmock GTest::gtest_main)
  if(arg_KIND STREQUAL sim)
    moldau_test_code(${name}_tests SIMULATOR)
  else()
    moldau_test_code(${name}_tests)
  endif()
  moldau_group_sources(${name}_tests ALONE ${arg_ALONE})
  if(NOT arg_SHARDS)
    set(arg_SHARDS 1)
  endif()
  # These start database servers.
  set(packages)
  if(CMAKE_CURRENT_SOURCE_DIR MATCHES "/connectors/(sql|cdc|cdc_mysql)$")
    set(packages test_databases)
  endif()
  foreach(shard RANGE 1 ${arg_SHARDS})
    set(test ${name})
    if(arg_SHARDS GREATER 1)
      set(test ${name}.${shard})
    endif()
    math(EXPR index "${shard} - 1")
    moldau_test(${test} KIND ${arg_KIND} COMMAND ${name}_tests --gtest_brief=1 REQUIRES ${arg_REQUIRES}
                PACKAGES ${packages} ENVIRONMENT GTEST_TOTAL_SHARDS=${arg_SHARDS} GTEST_SHARD_INDEX=${index})
  endforeach()
endfunction()
