moldau_library(manifest DEPS connect copy metadata operations SYSTEM ${MOLDAU_YAML_LIBRARY} TEST_DEPS client_factory COLD .)
target_include_directories(moldau_manifest SYSTEM PRIVATE ${MOLDAU_FOLDER_OF_yaml_cpp_parser_h})
