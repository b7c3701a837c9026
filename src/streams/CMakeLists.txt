# Debian's package has a CMake file of its own, which asks for more than it needs.
pkg_check_modules(rocksdb REQUIRED IMPORTED_TARGET GLOBAL rocksdb)
file(GLOB parts CONFIGURE_DEPENDS topology/*.cpp operators/*.cpp state/*.cpp query/*.cpp runtime/*/*.cpp)
moldau_library(streams DEPS client config wire rt SOURCES ${parts} SYSTEM PkgConfig::rocksdb TEST_DEPS client_factory
               COLD topology/ query/ runtime/
               HOT runtime/restore/global_state runtime/restore/restorer runtime/task/change_format
                   runtime/task/ordered_node runtime/task/task runtime/live/input_order runtime/live/live_task
                   runtime/live/sender runtime/live/task_queue runtime/live/transaction_journal
                   runtime/thread/session_guard runtime/thread/stream_thread)
add_subdirectory(rows)
