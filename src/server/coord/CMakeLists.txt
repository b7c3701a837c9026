file(GLOB parts CONFIGURE_DEPENDS share/*.cpp streams/*.cpp)
moldau_library(coord DEPS metadata SOURCES ${parts} SYSTEM fmt::fmt ${MOLDAU_RE2_LIBRARY} COLD .)
target_include_directories(moldau_coord SYSTEM PRIVATE ${MOLDAU_RE2_INCLUDE_DIR})
