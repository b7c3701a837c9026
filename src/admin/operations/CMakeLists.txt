find_package(nlohmann_json REQUIRED)
moldau_library(operations DEPS balance client config http SYSTEM nlohmann_json::nlohmann_json fmt::fmt TEST_DEPS client_factory COLD .)
target_link_libraries(moldau_operations PRIVATE moldau_connect)
