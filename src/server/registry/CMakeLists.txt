find_package(OpenSSL REQUIRED)
moldau_library(registry DEPS schema_formats config http peer security wire SYSTEM OpenSSL::Crypto COLD .)
