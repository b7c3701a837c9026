if(NOT TARGET moldau)
  return()
endif()

# Our own client as a program of these tests.
file(GLOB interop_client_sources CONFIGURE_DEPENDS clients/moldau/*.cpp)
add_executable(interop_client ${interop_client_sources})
target_link_libraries(interop_client PRIVATE moldau_client_factory fmt::fmt Threads::Threads)
moldau_test_code(interop_client)
moldau_group_sources(interop_client)

# Real clients against the broker. They are installed into ~/.cache/moldau/peers.
moldau_test(interop.peers KIND interop PYTHON peers/install.py SETUP interop_peers LOCKS maven)
set(common KIND interop PROGRAM REQUIRES interop_peers)

foreach(suite java confluent aiokafka franz sarama kafkajs kcat tools directory share_groups access)
  moldau_test(interop.${suite} PYTHON run.py --broker moldau ${suite} TIMEOUT 300 ${common})
endforeach()
moldau_test(interop.image_tools PYTHON image_tools_test.py -v TIMEOUT 600 ${common})
moldau_test(interop.secure_clients PYTHON secure_clients_test.py -v TIMEOUT 600 ${common})
moldau_test(interop.librdkafka_defaults PART client KIND interop REQUIRES interop_peers PYTHON librdkafka_defaults_test.py -v)
moldau_test(interop.python_guide PYTHON python_guide_test.py -v READS docs/guide/python-client.md ${common})
moldau_test(interop.copies PYTHON copies_test.py -v TIMEOUT 900 ${common})

# Apache Kafka's own tests. The whole suite is too long for the sanitized build, whose release stage runs the sample.
set(kafka_suite -m tests.interop.kafka_suite.run)
moldau_test(interop.kafka_suite_table KIND tools UNITTEST tests.interop.kafka_suite.test_table)
moldau_test(interop.kafka_suite_jars KIND interop PYTHON -m tests.interop.kafka_suite.jars SETUP kafka_suite LOCKS maven)
moldau_test(interop.kafka_suite_sample KIND interop PROGRAM REQUIRES kafka_suite
            PYTHON ${kafka_suite} --again --jobs 1 --folder ${CMAKE_CURRENT_BINARY_DIR}/kafka_sample @kafka_suite/sample.list)
if(NOT MOLDAU_SANITIZE)
  moldau_test(interop.kafka_suite PART kafka_suite KIND interop PROGRAM REQUIRES kafka_suite TIMEOUT 7200
              PYTHON ${kafka_suite} --again --second-try --folder ${CMAKE_CURRENT_BINARY_DIR}/kafka_suite)
endif()

# Our client against both brokers, alone, in groups with other clients, and while leaders change.
list(APPEND common PART client TIMEOUT 300 ENVIRONMENT MOLDAU_CLIENT=$<TARGET_FILE:interop_client>)
foreach(suite "moldau moldau" "moldau kafka" "mixed moldau" "mixed kafka" "leaders kafka" "consumer_groups moldau")
  separate_arguments(words UNIX_COMMAND "${suite}")
  list(GET words 0 name)
  list(GET words 1 broker)
  moldau_test(interop.client_${name}_${broker} PYTHON run.py --broker ${broker} ${name} ${common})
endforeach()
moldau_test(interop.client_transactions PYTHON client_transactions_test.py -v ${common})
