# CPack runs this file between staging and packing. The components that libmoldau-dev is made of have the shared libraries,
# because `cmake --install --component client` must be complete. Of the packages, only the runtime package may have them.
file(GLOB_RECURSE libraries ${CPACK_TEMPORARY_DIRECTORY}/development/libmoldau_*.so.*)
if(NOT libraries)
  message(FATAL_ERROR "there are no shared libraries in ${CPACK_TEMPORARY_DIRECTORY}/development")
endif()
file(GLOB compiler_libraries ${CPACK_TEMPORARY_DIRECTORY}/development/usr/lib*/${CPACK_DEBIAN_RUNTIME_PACKAGE_NAME})
file(REMOVE_RECURSE ${libraries} ${compiler_libraries})
