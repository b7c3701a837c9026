# Refuses a compiler or Boost that is too old, and names all missing libraries at once. Imported targets stay in
# this folder: each folder finds its own packages again, except RE2, Protobuf and yaml-cpp.

# tools/compile/compilers.py has the same rule. Clang builds only the fuzzers.
if(NOT MOLDAU_FUZZ AND (NOT CMAKE_CXX_COMPILER_ID STREQUAL GNU OR CMAKE_CXX_COMPILER_VERSION VERSION_LESS 16))
  message(FATAL_ERROR "moldau needs GCC 16 or later, and ${CMAKE_CXX_COMPILER} is "
                      "${CMAKE_CXX_COMPILER_ID} ${CMAKE_CXX_COMPILER_VERSION}.")
endif()

set(missing "")

find_package(Boost 1.81 QUIET)
if(NOT Boost_FOUND)
  string(APPEND missing "\n  Boost 1.81 or later")
  if(Boost_VERSION_STRING)
    string(APPEND missing "; ${Boost_INCLUDE_DIR} has Boost ${Boost_VERSION_STRING}")
  endif()
  # The next run must search again, since a newer Boost may be installed elsewhere.
  unset(Boost_INCLUDE_DIR CACHE)
  unset(Boost_DIR CACHE)
endif()

set(packages CLI11 CURL fmt nlohmann_json OpenSSL pugixml spdlog ZLIB)
if(MOLDAU_TESTS)
  list(APPEND packages GTest)
endif()
foreach(package IN LISTS packages)
  find_package(${package} QUIET)
  if(NOT ${package}_FOUND)
    string(APPEND missing "\n  ${package} (CMake package)")
  endif()
endforeach()
if(OPENSSL_FOUND AND OPENSSL_VERSION VERSION_LESS 3)
  string(APPEND missing "\n  OpenSSL 3 or later; this is OpenSSL ${OPENSSL_VERSION}")
endif()

find_package(PkgConfig QUIET)
if(PKG_CONFIG_FOUND)
  foreach(module libisal liblz4 libmariadb libmongoc-1.0 libpcre2-8 libpq libzstd rocksdb snappy sqlite3 zlib)
    pkg_check_modules(requirement_${module} QUIET ${module})
    if(NOT requirement_${module}_FOUND)
      string(APPEND missing "\n  ${module} (pkg-config module)")
    endif()
  endforeach()
else()
  string(APPEND missing "\n  pkg-config")
endif()

# Not by pkg-config: since RE2 depends on Abseil, pkgconf 1.8 is very slow to list its libraries.
find_library(MOLDAU_RE2_LIBRARY re2)
find_path(MOLDAU_RE2_INCLUDE_DIR re2/re2.h)
if(NOT MOLDAU_RE2_LIBRARY OR NOT MOLDAU_RE2_INCLUDE_DIR)
  string(APPEND missing "\n  RE2 (re2/re2.h and libre2)")
endif()
# The archive: the shared library would cost every start of the program time and memory, with or without a registry.
find_library(MOLDAU_PROTOBUF_ARCHIVE libprotobuf.a)
if(NOT MOLDAU_PROTOBUF_ARCHIVE)
  string(APPEND missing "\n  Protobuf 3.21 (libprotobuf.a)")
endif()
# Also the archive, where there is one.
find_library(MOLDAU_YAML_LIBRARY NAMES libyaml-cpp.a yaml-cpp)
if(NOT MOLDAU_YAML_LIBRARY)
  string(APPEND missing "\n  yaml-cpp 0.7 or later (libyaml-cpp)")
endif()
foreach(header crypt.h google/protobuf/compiler/parser.h gssapi/gssapi_ext.h xxhash.h yaml-cpp/parser.h)
  string(MAKE_C_IDENTIFIER ${header} name)
  find_path(MOLDAU_FOLDER_OF_${name} ${header})
  if(NOT MOLDAU_FOLDER_OF_${name})
    string(APPEND missing "\n  ${header} (header)")
  endif()
endforeach()

if(missing)
  message(FATAL_ERROR "The build needs these libraries, with their headers:${missing}\n"
                      "tools/packages/build.txt names Debian's packages. CMAKE_PREFIX_PATH adds folders to the search.")
endif()
