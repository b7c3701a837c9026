find_package(nlohmann_json REQUIRED)
find_package(OpenSSL REQUIRED)
file(GLOB parts CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*/*.cpp)
list(FILTER parts EXCLUDE REGEX /tests/)
moldau_library(connect DEPS values http security config client records SOURCES ${parts} SYSTEM nlohmann_json::nlohmann_json fmt::fmt OpenSSL::Crypto
               TEST_DEPS client_factory
               COLD . HOT converters/ data/ transforms/ tasks/chain tasks/errors tasks/read_ahead tasks/sink tasks/source.cpp)
target_link_libraries(moldau_connect PRIVATE moldau_sql)
