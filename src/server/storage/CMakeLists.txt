file(GLOB parts CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*/*.cpp)
list(FILTER parts EXCLUDE REGEX "/tests/[^/]*$")
moldau_library(storage DEPS rt wire config SOURCES ${parts} TEST_DEPS sim
               COLD bulk_sync checkpoint_file directory_ file_names folder_scan journal/replay journal/restore log_copy log_damage
                    log_bulk_close log_integrity log_manager log_set_aside log_summary manager_ meta_properties parallel_jobs recovery/
                    segment_inventory segments/set_aside
               HOT recovery/batch recovery/producers)
