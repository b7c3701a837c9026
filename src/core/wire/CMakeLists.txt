pkg_check_modules(zstd REQUIRED IMPORTED_TARGET libzstd)
pkg_check_modules(lz4 REQUIRED IMPORTED_TARGET liblz4)
pkg_check_modules(zlib REQUIRED IMPORTED_TARGET zlib)
pkg_check_modules(snappy REQUIRED IMPORTED_TARGET snappy)
find_package(Python3 REQUIRED COMPONENTS Interpreter)

# Messages: one header and source each, generated from schemas/. What the generator writes depends on the definitions
# alone, so its list of outputs is asked for here and again whenever a definition changes.
file(GLOB_RECURSE schemas CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/schemas/*.schema)
file(GLOB generator CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/tools/generate/*.py)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${schemas} ${generator})
set(generate ${Python3_EXECUTABLE} -B ${PROJECT_SOURCE_DIR}/tools/generate/generate.py
             --schemas ${PROJECT_SOURCE_DIR}/schemas --out ${PROJECT_BINARY_DIR}/generated)
execute_process(COMMAND ${generate} --list OUTPUT_VARIABLE outputs OUTPUT_STRIP_TRAILING_WHITESPACE
                COMMAND_ERROR_IS_FATAL ANY)
string(REPLACE "\n" ";" outputs "${outputs}")
# The stamp is the output that always changes; the others keep their time when their content stays, so that an edited
# definition compiles one message and what includes it.
add_custom_command(
  OUTPUT ${PROJECT_BINARY_DIR}/generated/wire.stamp
  BYPRODUCTS ${outputs}
  COMMAND ${generate}
  COMMAND ${CMAKE_COMMAND} -E touch ${PROJECT_BINARY_DIR}/generated/wire.stamp
  DEPENDS ${schemas} ${generator}
  COMMENT "Generating messages"
  VERBATIM)
add_custom_target(wire_generated DEPENDS ${PROJECT_BINARY_DIR}/generated/wire.stamp)

set(messages ${outputs})
list(FILTER messages INCLUDE REGEX "/generated/core/wire/.*\\.cpp$")
moldau_library(wire DEPS bytes SYSTEM PkgConfig::zstd PkgConfig::lz4 PkgConfig::zlib PkgConfig::snappy)
set(record_messages ${messages})
list(FILTER record_messages INCLUDE REGEX "/(produce|fetch)_(request|response)\\.cpp$")
list(REMOVE_ITEM messages ${record_messages})
moldau_grouped(hot moldau_wire_messages SIZE 4 SOURCES ${record_messages})
moldau_grouped(cold moldau_wire_messages_cold SIZE 96 SOURCES ${messages})
set_source_files_properties(${cold} PROPERTIES COMPILE_OPTIONS "${MOLDAU_COLD_OPTIONS}")
target_sources(moldau_wire PRIVATE ${hot} ${cold})
target_include_directories(moldau_wire PUBLIC ${PROJECT_BINARY_DIR}/generated)
add_dependencies(moldau_wire wire_generated)

moldau_test(wire.generator KIND unit PYTHON -m unittest discover -s ${PROJECT_SOURCE_DIR}/tools/generate/tests
            READS . TIMEOUT 120)

if(MOLDAU_TESTS OR MOLDAU_FUZZ)
  # Every message behind one signature, for the golden test and the fuzzers.
  set(roundtrips ${outputs})
  list(FILTER roundtrips INCLUDE REGEX "/generated/wire_roundtrip/.*\\.cpp$")
  moldau_grouped(roundtrips wire_roundtrip SIZE 4 SOURCES ${roundtrips})
  add_library(wire_roundtrip STATIC EXCLUDE_FROM_ALL ${roundtrips})
  target_link_libraries(wire_roundtrip PUBLIC moldau_wire)
  moldau_test_code(wire_roundtrip)
endif()
