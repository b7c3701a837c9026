find_package(nlohmann_json REQUIRED)
file(GLOB parts CONFIGURE_DEPENDS handover/*.cpp plain/*.cpp records/*.cpp)
moldau_library(mirror DEPS copy http SOURCES ${parts} SYSTEM nlohmann_json::nlohmann_json TEST_DEPS client_factory
               COLD . HOT plain/delivery_tracker plain/plain_copier)
