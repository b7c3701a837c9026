find_package(ZLIB REQUIRED GLOBAL)
pkg_check_modules(avro_codecs REQUIRED IMPORTED_TARGET GLOBAL libzstd snappy)
moldau_connector_library(avro SYSTEM PkgConfig::avro_codecs ZLIB::ZLIB)
