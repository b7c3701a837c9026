moldau_library(schema_formats DEPS schema_mapping SYSTEM ${MOLDAU_RE2_LIBRARY} ${MOLDAU_PROTOBUF_ARCHIVE})
target_include_directories(moldau_schema_formats SYSTEM PRIVATE ${MOLDAU_RE2_INCLUDE_DIR})
