find_package(ZLIB REQUIRED)
pkg_check_modules(avro_codecs REQUIRED IMPORTED_TARGET GLOBAL libzstd snappy)
moldau_connector(s3 SYSTEM moldau_connector_common_s3 moldau_connector_common_text
                           moldau_schema_mapping PkgConfig::avro_codecs ZLIB::ZLIB Threads::Threads ${CMAKE_DL_LIBS})
