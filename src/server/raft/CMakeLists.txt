find_package(nlohmann_json REQUIRED)
moldau_library(raft DEPS wire SYSTEM fmt::fmt nlohmann_json::nlohmann_json COLD .)
