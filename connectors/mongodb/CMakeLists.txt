# libmongoc is loaded when a task starts (client/connection.cpp), so only its headers are needed here.
pkg_check_modules(libmongoc REQUIRED libmongoc-1.0)
pkg_check_modules(libbson REQUIRED IMPORTED_TARGET GLOBAL libbson-1.0)
file(GLOB parts CONFIGURE_DEPENDS bson/*.cpp client/*.cpp debezium/*.cpp sink/*.cpp source/*.cpp)
add_library(moldau_mongodb STATIC ${parts})
target_include_directories(moldau_mongodb SYSTEM PRIVATE ${libmongoc_INCLUDE_DIRS})
# src/core/security reads Java's key stores.
target_link_libraries(moldau_mongodb PUBLIC moldau_cdc_postgres PkgConfig::libbson moldau_security moldau_real_world OpenSSL::SSL)
# Before glibc 2.34, shm_unlink is in librt.
target_link_libraries(moldau_mongodb PUBLIC -lrt)
# The time for each record goes into reading and writing BSON and JSON.
moldau_compile(moldau_mongodb COLD bson/ client/ debezium/ sink/ source/ HOT bson/bson bson/json_)
moldau_connector(mongodb SYSTEM moldau_mongodb)
