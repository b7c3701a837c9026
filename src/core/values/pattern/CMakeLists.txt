# ../java_pattern.hpp. It is a library by itself because the client needs it, and none of the other dependencies of `values`.
pkg_check_modules(pcre2 REQUIRED IMPORTED_TARGET GLOBAL libpcre2-8)
moldau_library(java_pattern DEPS core)
target_link_libraries(moldau_java_pattern PRIVATE fmt::fmt PkgConfig::pcre2)
