file(GLOB parts CONFIGURE_DEPENDS access/*.cpp auditing/*.cpp authentication/*.cpp directories/*.cpp handlers/*.cpp
     lag/*.cpp membership/*.cpp publishing/*.cpp quorum/*.cpp replication/*.cpp reports/*.cpp share/*.cpp
     transactions/*.cpp wiring/*.cpp)
moldau_library(broker DEPS balance coord peer replica http SOURCES ${parts} TEST_DEPS sim certificates TEST_SHARDS 3
               COLD . HOT connection dispatch fetch_ metrics request response_room schema_ serve shard topic_view handlers/produce
                          handlers/fetch.cpp access/authorize access/throttle replication/fetch_lane replication/throttle
                          replication/sync_reporter share/record_window)
