# `moldau serve`: copies of views and compacted topics, over HTTP and PostgreSQL's protocol.
file(GLOB sources CONFIGURE_DEPENDS copy/*.cpp http/*.cpp postgres/*.cpp query/*.cpp)
moldau_library(serve SOURCES ${sources} DEPS http real_world security views_runner SYSTEM fmt::fmt
               TEST_DEPS client_factory ALONE pg_catalog.cpp
               COLD . HOT access cell_text channel copy/ http/ postgres/ query/copy_table query/tokens served_table)
