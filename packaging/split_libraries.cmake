# CPack runs this file between staging and packing. The components that libmoldau-dev is made of have the shared libraries,
# because `cmake --install --component client` must be complete. Of the packages, only the runtime package may have them.
file(GLOB_RECURSE libraries ${CPACK_TEMPORARY_DIRECTORY}/development/libmoldau_*.so.*)
if(NOT libraries)
  message(FATAL_ERROR "there are no shared libraries in ${CPACK_TEMPORARY_DIRECTORY}/development")
endif()
file(REMOVE ${libraries})
