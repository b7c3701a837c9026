find_package(nlohmann_json REQUIRED)
moldau_library(backup DEPS copy object_store SYSTEM nlohmann_json::nlohmann_json TEST_DEPS client_factory COLD .)
