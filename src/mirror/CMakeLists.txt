find_package(nlohmann_json REQUIRED)
moldau_library(mirror DEPS backup http SYSTEM nlohmann_json::nlohmann_json TEST_DEPS client_factory
               COLD . HOT delivery_tracker plain_copier)
