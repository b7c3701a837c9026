# The plan and the operators of materialized views. They do no I/O.
find_package(nlohmann_json REQUIRED)
file(GLOB sources CONFIGURE_DEPENDS planner/*.cpp operators/*.cpp)
moldau_library(views SOURCES ${sources} DEPS sql SYSTEM nlohmann_json::nlohmann_json COLD plan type_dependence)
