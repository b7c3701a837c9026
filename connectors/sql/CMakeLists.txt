# Like the other client libraries, SQLite's is loaded when a connector names it. Building needs its header.
find_package(PkgConfig REQUIRED)
pkg_check_modules(sqlite3 REQUIRED sqlite3)
add_library(moldau_sql_headers INTERFACE)
target_include_directories(moldau_sql_headers SYSTEM INTERFACE ${sqlite3_INCLUDE_DIRS})
moldau_connector(sql PARTS source sink dialects SYSTEM moldau_connector_common_sql moldau_sql_headers)
