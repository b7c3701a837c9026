#include "bench/streams/topics.hpp"

#include <chrono>
#include <map>

#include "moldau/client/admin.hpp"
#include "moldau/client/consumer.hpp"
#include "moldau/client/producer.hpp"

namespace moldau::bench {

void write_topic(const std::string& bootstrap, const std::string& topic,
                 const std::function<void(const record_sink&)>& generate, int linger_ms) {
  auto options = value_or_give_up(client::producer_options::from_properties(
      {{"bootstrap.servers", bootstrap}, {"batch.size", "131072"}, {"linger.ms", std::to_string(linger_ms)}}));
  options.on_delivery = [](const client::delivery_report& done) {
    if (done.error != nullptr) give_up(done.error->message);
  };
  auto producer = value_or_give_up(client::producer::make(std::move(options)));
  generate([&](std::string_view key, std::string_view value, std::int64_t timestamp_ms) {
    const auto sent = producer.send({.topic = topic,
                                     .partition = partition_id(0),
                                     .key = as_bytes(key),
                                     .value = as_bytes(value),
                                     .timestamp_ms = timestamp_ms},
                                    0);
    if (!sent) give_up(sent.error().message);
  });
  if (const auto done = producer.flush().get(); !done) give_up(done.error().message);
}

void read_topic(const std::string& bootstrap, const std::string& topic, const record_sink& sink) {
  auto consumer = value_or_give_up(client::consumer::make(value_or_give_up(client::consumer_options::from_properties(
      {{"bootstrap.servers", bootstrap}, {"isolation.level", "read_committed"}}))));
  const topic_partition partition{topic, partition_id(0)};
  const auto assigned = consumer.assign(std::map<topic_partition, offset>{{partition, offset(0)}}).get();
  if (!assigned) give_up(assigned.error().message);
  // The high watermark, since the last transaction's marker may still be on its way.
  auto admin = value_or_give_up(client::admin::make({.bootstrap_servers = {bootstrap}}));
  const auto ends = value_or_give_up(admin.list_offsets({{partition, client::offset_spec::latest()}}).get());
  const offset end = value_or_give_up(ends.at(partition)).offset;
  while (value_or_give_up(consumer.position(partition).get()) < end) {
    const client::polled got = value_or_give_up(consumer.poll(std::chrono::seconds(1)).get());
    for (const client::record_batch& batch : got.batches) {
      for (const record_view& record : batch) {
        sink(as_text(record.key.value_or(bytes_view())), as_text(record.value.value_or(bytes_view())),
             record.timestamp_ms);
      }
    }
  }
}

}  // namespace moldau::bench
