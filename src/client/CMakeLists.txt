file(GLOB_RECURSE parts CONFIGURE_DEPENDS admin/*.cpp cluster/*.cpp consumer/*.cpp group/*.cpp producer/*.cpp
                                          share/*.cpp transactions/*.cpp)
# The first program of `./dev up` needs everything but the admin client and the share consumer.
file(GLOB first *.cpp)
list(APPEND first ${parts})
list(TRANSFORM first REPLACE ".*/" "")
list(FILTER first EXCLUDE REGEX "^(acknowledgement_queue|acquired_records|admin|group_member.cpp|share_|transactional_processor)")
moldau_library(client DEPS peer java_pattern SOURCES ${parts} TEST_DEPS sim client_factory fake_broker_factory
               FIRST ${first}
               COLD . HOT producer/accumulator consumer/consumer.cpp consumer/consumer_fetch
                          consumer/consumer_impl consumer/consumer_poll consumer/fetch handler_queue
                          producer/partitioning producer/producer.cpp producer/producer_batch producer/producer_impl
                          producer/producer_reports producer/producer_requests producer/producer_send
                          producer/producer_topics consumer/record_decoder share/)
add_subdirectory(factory)
