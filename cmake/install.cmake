# The installed shared libraries, linked from the archives: moldau::client (libmoldau_client.so), by
# find_package(moldau) and by pkg-config as moldau-client; moldau::testing, a cluster in memory and the simulator, by
# find_package(moldau COMPONENTS testing) and as moldau-testing; moldau::streams and moldau::schema likewise.
#
#   cmake --install build/release                       # everything, with the program and its connectors
#   cmake --install build/release --component client    # or testing, streams, schema, connect (headers), program

include(CMakePackageConfigHelpers)
# The number in the libraries' file names. Raise it when a public struct changes: programs that were linked before keep
# the library that they were built for, which is in the Debian package libmoldau<number>.
set(MOLDAU_ABI 3)
set(MOLDAU_CMAKE_DIR ${CMAKE_INSTALL_LIBDIR}/cmake/moldau)
# The system's libstdc++ may be older than the compiler's, so an installation brings that one. The program and the
# libraries have a copy each, because they are installed separately. The system's other programs don't look in these folders.
set(MOLDAU_PROGRAM_RUNTIME lib/moldau/runtime)
set(MOLDAU_LIBRARY_RUNTIME libmoldau${MOLDAU_ABI})
set(built_runtime ${PROJECT_BINARY_DIR}/${MOLDAU_PROGRAM_RUNTIME})

# moldau_install_runtime(folder word...): installs the compiler's libraries. The words are further arguments of install().
function(moldau_install_runtime folder)
  install(FILES ${built_runtime}/libstdc++.so.6 ${built_runtime}/libgcc_s.so.1
                ${PROJECT_SOURCE_DIR}/packaging/gcc-runtime-LICENSE.txt DESTINATION ${folder} ${ARGN})
endfunction()

# moldau_version_script(file namespace...): gives the visible symbols of these namespaces their version, and hides all
# others. Hidden visibility isn't enough: the standard library and Boost declare their own templates visible.
function(moldau_version_script file)
  set(patterns "")
  foreach(namespace IN LISTS ARGN)
    string(REPLACE "::" ";" parts ${namespace})
    set(mangled "")
    foreach(part IN LISTS parts)
      string(LENGTH ${part} length)
      string(APPEND mangled ${length}${part})
    endforeach()
    # Functions and variables; const and ref-qualified members; vtables, VTTs, type information and type names.
    foreach(prefix N N[KRO] NK[RO] T[VTIS]N)
      string(APPEND patterns "    _Z${prefix}${mangled}*;\n")
    endforeach()
  endforeach()
  file(CONFIGURE OUTPUT ${file} CONTENT "MOLDAU_${MOLDAU_ABI} {\n  global:\n${patterns}  local: *;\n};\n")
endfunction()

# moldau_shared_library(name OBJECTS a b DEPS c d NAMESPACE ns... DESCRIPTION text LINKS e): libmoldau_<name>.so of all
# that the archives OBJECTS hold and what they need of the archives DEPS. It exports the declarations in NAMESPACE that
# have MOLDAU_API. LINKS names other shared libraries of ours that it stands on.
function(moldau_shared_library name)
  cmake_parse_arguments(arg "" "DESCRIPTION" "NAMESPACE;OBJECTS;DEPS;LINKS" ${ARGN})
  set(target moldau_${name}_shared)
  set(map ${CMAKE_CURRENT_BINARY_DIR}/moldau_${name}.map)
  moldau_version_script(${map} ${arg_NAMESPACE})
  set(objects)
  # Hot code first, as in moldau_link_hot_code_first.
  foreach(mode EXCLUDE INCLUDE)
    foreach(each IN LISTS arg_OBJECTS)
      list(APPEND objects $<FILTER:$<TARGET_OBJECTS:moldau_${each}>,${mode},_cold_>)
    endforeach()
  endforeach()
  list(TRANSFORM arg_OBJECTS PREPEND moldau_)
  list(TRANSFORM arg_DEPS PREPEND moldau_)

  add_library(${target} SHARED ${objects})
  add_dependencies(${target} ${arg_OBJECTS})
  add_dependencies(product ${target})
  set_target_properties(${target} PROPERTIES
    OUTPUT_NAME moldau_${name} EXPORT_NAME ${name} VERSION ${MOLDAU_ABI}.0.0 SOVERSION ${MOLDAU_ABI}
    LINKER_LANGUAGE CXX LINK_DEPENDS ${map}
    BUILD_WITH_INSTALL_RPATH ON INSTALL_RPATH "$ORIGIN;$ORIGIN/${MOLDAU_LIBRARY_RUNTIME}")
  target_link_options(${target} PRIVATE -Wl,--version-script=${map} -Wl,-z,defs -Wl,--gc-sections)
  foreach(each IN LISTS arg_LINKS)
    target_link_libraries(${target} PUBLIC moldau_${each}_shared)
  endforeach()
  target_link_libraries(${target} PRIVATE ${arg_DEPS})
  target_include_directories(${target} INTERFACE $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
  target_compile_features(${target} INTERFACE cxx_std_23)

  install(TARGETS ${target} EXPORT moldau_${name} COMPONENT ${name} LIBRARY DESTINATION ${CMAKE_INSTALL_LIBDIR}
          NAMELINK_COMPONENT ${name})
  install(TARGETS ${target} LIBRARY DESTINATION ${CMAKE_INSTALL_LIBDIR} COMPONENT debian_runtime EXCLUDE_FROM_ALL
          NAMELINK_SKIP)
  install(EXPORT moldau_${name} NAMESPACE moldau:: DESTINATION ${MOLDAU_CMAKE_DIR} COMPONENT ${name})
  set(MOLDAU_PC_NAME ${name})
  file(RELATIVE_PATH MOLDAU_PC_UP "/${CMAKE_INSTALL_LIBDIR}/pkgconfig" "/")
  set(MOLDAU_PC_DESCRIPTION ${arg_DESCRIPTION})
  set(MOLDAU_PC_REQUIRES)
  foreach(each IN LISTS arg_LINKS)
    list(APPEND MOLDAU_PC_REQUIRES moldau-${each})
  endforeach()
  configure_file(${PROJECT_SOURCE_DIR}/cmake/moldau.pc.in ${CMAKE_CURRENT_BINARY_DIR}/moldau-${name}.pc @ONLY)
  install(FILES ${CMAKE_CURRENT_BINARY_DIR}/moldau-${name}.pc DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig
          COMPONENT ${name})
endfunction()

# A sanitized library can't be used outside of this build.
if(MOLDAU_SANITIZE)
  return()
endif()

file(MAKE_DIRECTORY ${built_runtime})
foreach(library libstdc++.so.6 libgcc_s.so.1)
  execute_process(COMMAND ${CMAKE_STRIP} --strip-unneeded -o ${built_runtime}/${library}
                          ${MOLDAU_CXX_RUNTIME}/${library} COMMAND_ERROR_IS_FATAL ANY)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${MOLDAU_CXX_RUNTIME}/${library})
endforeach()

# Plug-ins and the SQL engine use the libstdc++ that their program has loaded.
moldau_install_runtime(${MOLDAU_PROGRAM_RUNTIME} COMPONENT program)
set(helper_programs moldau-demo moldau-view shop-revenue)
set_target_properties(moldau PROPERTIES INSTALL_RPATH $ORIGIN/../${MOLDAU_PROGRAM_RUNTIME})
set_target_properties(${helper_programs} PROPERTIES INSTALL_RPATH $ORIGIN/../../${MOLDAU_PROGRAM_RUNTIME})
# Otherwise CMake would end their search path in the build folder with an empty entry, which means the working directory.
set_target_properties(moldau ${helper_programs} PROPERTIES BUILD_WITH_INSTALL_RPATH ON)
# DT_RPATH, unlike DT_RUNPATH, takes precedence over an older libstdc++ in the user's LD_LIBRARY_PATH.
set_property(TARGET moldau ${helper_programs} APPEND PROPERTY LINK_OPTIONS -Wl,--disable-new-dtags)

# It also exports the classes of moldau/core, and rt::detached_frames::current for the other libraries.
moldau_shared_library(client
  OBJECTS client client_first client_factory
  DEPS peer security java_pattern http real_world wire rt bytes base
  NAMESPACE moldau
  DESCRIPTION "Kafka client: producer, consumer, admin")
target_sources(moldau_client_shared PRIVATE ${PROJECT_SOURCE_DIR}/src/client/shared_library/defaults.cpp)
set(library_runtime ${CMAKE_INSTALL_LIBDIR}/${MOLDAU_LIBRARY_RUNTIME})
moldau_install_runtime(${library_runtime} COMPONENT client)
moldau_install_runtime(${library_runtime} COMPONENT debian_runtime EXCLUDE_FROM_ALL)
# A program loads libstdc++ before the libraries can ask for theirs, so it needs the folder too. moldau.pc.in does the same.
target_link_options(moldau_client_shared INTERFACE "$<INSTALL_INTERFACE:LINKER:-rpath,$<INSTALL_PREFIX>/${library_runtime}>")
install(DIRECTORY include/moldau/core include/moldau/client DESTINATION ${CMAKE_INSTALL_INCLUDEDIR}/moldau
        COMPONENT client)
install(DIRECTORY include/moldau_adapters DESTINATION ${CMAKE_INSTALL_INCLUDEDIR} COMPONENT client)
install(FILES LICENSE NOTICE DESTINATION share/doc/libmoldau-dev COMPONENT client)
install(FILES LICENSE NOTICE DESTINATION share/doc/moldau COMPONENT program)

# It stands on the client's library: what the simulator runs, and the coroutines of what runs in it, meet in one list.
moldau_shared_library(testing
  OBJECTS fake_broker fake_broker_factory sim
  DEPS real_world wire rt bytes base
  NAMESPACE moldau::testing
  LINKS client
  DESCRIPTION "Kafka in memory and a simulator, for tests of programs that use Kafka")
install(DIRECTORY include/moldau/testing DESTINATION ${CMAKE_INSTALL_INCLUDEDIR}/moldau COMPONENT testing)

# It stands on the client's library too, and needs RocksDB. The driver for users' tests is in it, for it runs the very tasks
# that applications do.
moldau_shared_library(streams
  OBJECTS streams streams_rows topology_driver
  DEPS config values wire rt bytes base
  NAMESPACE moldau::streams moldau::streams_testing
  LINKS client
  DESCRIPTION "Stream processing on Kafka topics, with state that survives")
target_link_libraries(moldau_streams_shared PRIVATE PkgConfig::rocksdb)
install(DIRECTORY include/moldau/streams include/moldau/streams_testing
        DESTINATION ${CMAKE_INSTALL_INCLUDEDIR}/moldau COMPONENT streams)

# The registry's client and the serdes. Its Protobuf serde is a header, so it doesn't need libprotobuf.
moldau_shared_library(schema
  OBJECTS schema_client
  DEPS schema_mapping schema values security http wire rt bytes base
  NAMESPACE moldau::schema
  LINKS client
  DESCRIPTION "A schema registry's client, and serdes for Avro and Protobuf")
install(DIRECTORY include/moldau/schema include/moldau/connect DESTINATION ${CMAKE_INSTALL_INCLUDEDIR}/moldau
        COMPONENT schema)

# A connector needs headers only.
install(DIRECTORY include/moldau/core include/moldau/connect DESTINATION ${CMAKE_INSTALL_INCLUDEDIR}/moldau
        COMPONENT connect)

configure_package_config_file(cmake/moldauConfig.cmake.in ${CMAKE_CURRENT_BINARY_DIR}/moldauConfig.cmake
                              INSTALL_DESTINATION ${MOLDAU_CMAKE_DIR})
write_basic_package_version_file(${CMAKE_CURRENT_BINARY_DIR}/moldauConfigVersion.cmake COMPATIBILITY SameMajorVersion)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/moldauConfig.cmake ${CMAKE_CURRENT_BINARY_DIR}/moldauConfigVersion.cmake
        DESTINATION ${MOLDAU_CMAKE_DIR} COMPONENT client)
