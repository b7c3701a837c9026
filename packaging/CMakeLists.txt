# The installed manual page, completions and guide, and the Debian packages that `./dev package` makes with CPack:
# moldau (the program, its connectors and services), libmoldau<ABI> (the shared libraries) and libmoldau-dev (their headers).

# moldau_printed_file(path word...): share/<path> holds the output of `moldau word...`.
set(printed_files)
function(moldau_printed_file path)
  set(file ${PROJECT_BINARY_DIR}/share/${path})
  get_filename_component(folder ${path} DIRECTORY)
  file(MAKE_DIRECTORY ${PROJECT_BINARY_DIR}/share/${folder})
  add_custom_command(OUTPUT ${file} COMMAND moldau ${ARGN} > ${file} DEPENDS moldau VERBATIM)
  install(FILES ${file} DESTINATION share/${folder} COMPONENT program OPTIONAL)
  set(printed_files ${printed_files} ${file} PARENT_SCOPE)
endfunction()
moldau_printed_file(man/man1/moldau.1 manual)
moldau_printed_file(bash-completion/completions/moldau completion bash)
moldau_printed_file(zsh/vendor-completions/_moldau completion zsh)
moldau_printed_file(fish/vendor_completions.d/moldau.fish completion fish)
add_custom_target(manual ALL DEPENDS ${printed_files})
add_dependencies(product manual)
install(CODE "set(source \"${PROJECT_SOURCE_DIR}\")" SCRIPT install_docs.cmake COMPONENT program)
install(DIRECTORY monitoring DESTINATION share/moldau COMPONENT program)
install(FILES container/compose.yaml DESTINATION share/moldau/container COMPONENT program)

# Only packages get these components.
install(FILES debian/moldau.service debian/moldau-connect.service debian/moldau-mirror.service debian/moldau-serve.service
        DESTINATION /lib/systemd/system COMPONENT debian EXCLUDE_FROM_ALL)
install(FILES debian/server.properties debian/connect.properties debian/mirror.properties DESTINATION /etc/moldau
        PERMISSIONS OWNER_READ OWNER_WRITE GROUP_READ COMPONENT debian EXCLUDE_FROM_ALL)
install(PROGRAMS debian/keep-private-tmp DESTINATION libexec/moldau COMPONENT debian EXCLUDE_FROM_ALL)
install(FILES ${PROJECT_SOURCE_DIR}/LICENSE DESTINATION share/doc/moldau RENAME copyright
        COMPONENT debian EXCLUDE_FROM_ALL)
install(FILES ${PROJECT_SOURCE_DIR}/LICENSE DESTINATION share/doc/libmoldau-dev RENAME copyright
        COMPONENT debian_dev EXCLUDE_FROM_ALL)
set(runtime_package libmoldau${MOLDAU_ABI})
install(FILES ${PROJECT_SOURCE_DIR}/LICENSE DESTINATION share/doc/${runtime_package} RENAME copyright
        COMPONENT debian_runtime EXCLUDE_FROM_ALL)
install(FILES ${PROJECT_SOURCE_DIR}/NOTICE DESTINATION share/doc/${runtime_package} COMPONENT debian_runtime EXCLUDE_FROM_ALL)
# The site is built straight into the package, so that it is never out of date, and no other build needs its tools.
install(CODE "execute_process(COMMAND python3 -B -m tools.site
                                      \"\$ENV{DESTDIR}\${CMAKE_INSTALL_PREFIX}/share/doc/moldau/html\"
                              WORKING_DIRECTORY \"${PROJECT_SOURCE_DIR}\" COMMAND_ERROR_IS_FATAL ANY)"
        COMPONENT site EXCLUDE_FROM_ALL)

set(CPACK_GENERATOR DEB)
set(CPACK_PACKAGE_DIRECTORY ${PROJECT_BINARY_DIR}/packages)
set(CPACK_PROJECT_CONFIG_FILE ${CMAKE_CURRENT_SOURCE_DIR}/version.cmake)
set(CPACK_PACKAGE_CONTACT "The moldau maintainers")
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "Apache Kafka's ecosystem in native C++")
set(CPACK_STRIP_FILES ON)
set(CPACK_INSTALL_DEFAULT_DIRECTORY_PERMISSIONS
    OWNER_READ OWNER_WRITE OWNER_EXECUTE GROUP_READ GROUP_EXECUTE WORLD_READ WORLD_EXECUTE)
set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)
set(CPACK_COMPONENTS_ALL program debian site client streams schema testing connect debian_dev debian_runtime)

set(CPACK_COMPONENT_PROGRAM_GROUP server)
set(CPACK_COMPONENT_DEBIAN_GROUP server)
set(CPACK_COMPONENT_SITE_GROUP server)
set(CPACK_DEBIAN_SERVER_PACKAGE_NAME moldau)
set(CPACK_DEBIAN_SERVER_PACKAGE_SECTION net)
set(CPACK_DEBIAN_SERVER_DESCRIPTION "The broker, the Connect worker with its connectors, and the command-line tools.")
# Kerberos, the SQL shell and the database connectors load their libraries at run time, where dpkg-shlibdeps can't see them.
set(CPACK_DEBIAN_SERVER_PACKAGE_DEPENDS "passwd, tzdata, libgssapi-krb5-2, libpq5, libmariadb3, libmongoc-1.0-0, libedit2")
set(CPACK_DEBIAN_SERVER_PACKAGE_RECOMMENDS ca-certificates)
set(CPACK_DEBIAN_SERVER_PACKAGE_CONTROL_EXTRA conffiles preinst postinst prerm postrm)
list(TRANSFORM CPACK_DEBIAN_SERVER_PACKAGE_CONTROL_EXTRA PREPEND ${CMAKE_CURRENT_SOURCE_DIR}/debian/)

set(CPACK_COMPONENT_DEBIAN_RUNTIME_GROUP runtime)
set(CPACK_DEBIAN_RUNTIME_PACKAGE_NAME ${runtime_package})
set(CPACK_DEBIAN_RUNTIME_PACKAGE_SECTION libs)
set(CPACK_DEBIAN_RUNTIME_DESCRIPTION "The client, Streams, schema and testing libraries, for the programs that link them.")
# The client loads Kerberos at its first GSSAPI login.
set(CPACK_DEBIAN_RUNTIME_PACKAGE_RECOMMENDS libgssapi-krb5-2)
set(CPACK_DEBIAN_RUNTIME_PACKAGE_CONTROL_EXTRA ${CMAKE_CURRENT_SOURCE_DIR}/debian/triggers)

foreach(component CLIENT STREAMS SCHEMA TESTING CONNECT DEBIAN_DEV)
  set(CPACK_COMPONENT_${component}_GROUP development)
endforeach()
set(CPACK_DEBIAN_DEVELOPMENT_PACKAGE_NAME libmoldau-dev)
set(CPACK_DEBIAN_DEVELOPMENT_PACKAGE_SECTION libdevel)
set(CPACK_DEBIAN_DEVELOPMENT_DESCRIPTION "The headers and build files of the libraries, and Connect's headers.")
set(CPACK_DEBIAN_DEVELOPMENT_PACKAGE_SUGGESTS "nlohmann-json3-dev, libprotobuf-dev")
set(CPACK_PRE_BUILD_SCRIPTS ${CMAKE_CURRENT_SOURCE_DIR}/split_libraries.cmake)
include(CPack)
