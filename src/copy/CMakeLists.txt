find_package(nlohmann_json REQUIRED)
moldau_library(copy DEPS client config SYSTEM nlohmann_json::nlohmann_json COLD .)
