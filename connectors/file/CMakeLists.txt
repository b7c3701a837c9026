find_package(ZLIB REQUIRED)
moldau_connector(file SYSTEM moldau_connector_common_text moldau_java_pattern ZLIB::ZLIB)
