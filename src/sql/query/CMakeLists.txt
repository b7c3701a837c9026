# Topics as tables. This library knows DuckDB only through engine.hpp, so the program builds without the download.
moldau_library(sql DEPS client records schema_client SYSTEM fmt::fmt ${CMAKE_DL_LIBS}
               TEST_DEPS client_factory fake_broker_factory
               COLD . HOT column_buffer latest_offsets latest_rules numbers partition_reader record_builder record_condition record_fields
                          record_query record_shape row_decoder text_census topic_scan topic_writer)
