find_package(nlohmann_json REQUIRED)
moldau_library(mirror DEPS backup http SYSTEM nlohmann_json::nlohmann_json COLD .)
