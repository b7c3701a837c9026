pkg_check_modules(isal REQUIRED IMPORTED_TARGET libisal)
moldau_library(bytes DEPS base SYSTEM PkgConfig::isal)
