# moldau as part of another project, by FetchContent or add_subdirectory: the static libraries moldau::client and, with
# MOLDAU_STREAMS and MOLDAU_SCHEMA, moldau::streams and moldau::schema. Nothing is installed, and only the libraries that a target links are built.
option(MOLDAU_STREAMS "Also offer moldau::streams, which needs RocksDB" OFF)
option(MOLDAU_SCHEMA "Also offer moldau::schema: the schema registry's client and serdes" OFF)

set(MOLDAU_TESTS OFF)
set(MOLDAU_UNITY ON)
include(${CMAKE_CURRENT_LIST_DIR}/moldau.cmake)

set(folders include src/core/base src/core/bytes src/core/rt src/core/real_world src/core/http src/core/wire src/core/security src/core/peer src/client)
if(MOLDAU_STREAMS OR MOLDAU_SCHEMA)
  list(APPEND folders src/core/values)
else()
  list(APPEND folders src/core/values/pattern)
endif()
if(MOLDAU_SCHEMA)
  list(APPEND folders src/core/schema)
endif()
if(MOLDAU_STREAMS)
  list(APPEND folders src/core/config src/streams src/streams/testing)
endif()
foreach(folder IN LISTS folders)
  add_subdirectory(${folder} EXCLUDE_FROM_ALL)
endforeach()

# The client calls back into its factory. GNU ld, unlike lld, resolves that only if the archives are named twice.
target_link_libraries(moldau_client INTERFACE $<LINK_ONLY:moldau_client_factory>)

# As in the shared library, a client without a log function warns on standard error.
target_compile_definitions(moldau_client PRIVATE MOLDAU_DEFAULT_LOG)

moldau_offer(client client_factory)
if(MOLDAU_SCHEMA)
  moldau_offer(schema schema_client client_factory)
endif()
if(MOLDAU_STREAMS)
  moldau_offer(streams streams_rows topology_driver client_factory)
endif()
