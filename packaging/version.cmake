# CPack reads this file when it packs. Each commit gives a higher version than those before it:
# 0.5.0+git20261225.203000.0123abcdef
get_filename_component(source ${CMAKE_CURRENT_LIST_DIR} DIRECTORY)
include(${source}/cmake/commit.cmake)
moldau_commit(${source} commit)
if(NOT commit STREQUAL unknown)
  execute_process(COMMAND env TZ=UTC git -c safe.directory=${source} log -1 --format=%cd --date=format-local:%Y%m%d.%H%M%S
                  WORKING_DIRECTORY ${source} OUTPUT_VARIABLE time OUTPUT_STRIP_TRAILING_WHITESPACE
                  COMMAND_ERROR_IS_FATAL ANY)
  string(REPLACE "-" "." commit ${commit})
  set(CPACK_DEBIAN_PACKAGE_VERSION ${CPACK_PACKAGE_VERSION}+git${time}.${commit})
endif()

if(NOT CPACK_DEBIAN_PACKAGE_VERSION)
  set(CPACK_DEBIAN_PACKAGE_VERSION ${CPACK_PACKAGE_VERSION})
endif()
set(CPACK_DEBIAN_DEVELOPMENT_PACKAGE_DEPENDS "${CPACK_DEBIAN_RUNTIME_PACKAGE_NAME} (= ${CPACK_DEBIAN_PACKAGE_VERSION})")
