find_package(OpenSSL REQUIRED GLOBAL)
find_package(nlohmann_json REQUIRED GLOBAL)
find_library(MOLDAU_CRYPT_LIBRARY crypt REQUIRED)
file(GLOB parts CONFIGURE_DEPENDS tls/*.cpp sasl/*.cpp oauth/*.cpp kerberos/*.cpp audit/*.cpp)
# Only the headers: the library is loaded at run time. cmake/requirements demands them, except in a subproject.
find_path(MOLDAU_KERBEROS_INCLUDE_DIR gssapi/gssapi_ext.h)
if(MOLDAU_KERBEROS_INCLUDE_DIR)
  include_directories(SYSTEM ${MOLDAU_KERBEROS_INCLUDE_DIR})
  list(FILTER parts EXCLUDE REGEX "/kerberos/without_mit.cpp$")
else()
  list(FILTER parts EXCLUDE REGEX "/kerberos/mit_[a-z]*.cpp$")
endif()
moldau_library(security DEPS http wire SYSTEM OpenSSL::SSL OpenSSL::Crypto nlohmann_json::nlohmann_json ${CMAKE_DL_LIBS}
               ${MOLDAU_CRYPT_LIBRARY} SOURCES ${parts} TEST_DEPS sim certificates COLD . HOT tls/connection)
