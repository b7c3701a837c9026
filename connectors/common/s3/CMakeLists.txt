find_package(OpenSSL REQUIRED GLOBAL)
find_package(pugixml REQUIRED GLOBAL)
moldau_connector_library(s3 SYSTEM moldau_connector_common_http OpenSSL::Crypto pugixml::pugixml)
