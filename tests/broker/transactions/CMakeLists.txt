# The broker's transactions with librdkafka, Java's client and tools, Kafka Streams and Apache Kafka itself.
foreach(suite producers handover replacement streams streams_groups)
  moldau_test(transactions.${suite} KIND interop PROGRAM UNITTEST test_${suite} REQUIRES interop_peers TIMEOUT 600)
endforeach()
