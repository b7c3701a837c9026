file(GLOB tables CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/tables/*.cpp)
moldau_library(config DEPS base values SOURCES ${tables} COLD .)
