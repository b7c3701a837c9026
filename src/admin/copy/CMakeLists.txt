find_package(nlohmann_json REQUIRED)
file(GLOB parts CONFIGURE_DEPENDS log/*.cpp survey/*.cpp)
moldau_library(copy DEPS client config SOURCES ${parts} SYSTEM nlohmann_json::nlohmann_json COLD .)
