# moldau_schema: Avro, and what the registry and its client share. Protobuf and RE2 come with formats/ only, so that the
# installed serdes need neither.
moldau_library(schema DEPS base values)
add_subdirectory(formats/mapping)
add_subdirectory(client)
if(PROJECT_IS_TOP_LEVEL)
  add_subdirectory(formats)
endif()
