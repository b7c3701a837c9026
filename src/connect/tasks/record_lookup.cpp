#include "connect/tasks/record_lookup.hpp"

#include <algorithm>
#include <chrono>
#include <map>
#include <utility>
#include <vector>

#include "moldau/client/consumer.hpp"
#include "sql/records/view_header.hpp"

namespace moldau::connect {
namespace {

constexpr std::chrono::milliseconds lookup_poll_time{200};
constexpr std::chrono::seconds lookup_timeout{60};

/// Also true if the user may not read the topic's configuration.
result<bool> may_be_compacted(task_status& status, client::admin& admin, const std::string& topic) {
  const client::config_resource resource{.name = topic};
  MOLDAU_TRY_ASSIGN(const auto described,
                    status.wait(admin.describe_configs({resource}), stall::brokers, "the brokers"));
  const auto& entries = described.at(resource);
  if (!entries) return entries.error().retriable() ? result<bool>(std::unexpected(entries.error())) : true;
  return std::ranges::none_of(
      *entries, [](const client::config_entry& one) { return one.name == "cleanup.policy" && one.value == "delete"; });
}

result<client::consumer> make_lookup_consumer(const environment& env) {
  MOLDAU_TRY_ASSIGN(auto options, env.worker->consumer_options(env.id, env.config));
  options.group_id.reset();
  options.instance_id.reset();
  options.interceptors.clear();
  options.auto_commit = false;
  options.allow_auto_create_topics = false;
  options.offset_reset = client::offset_reset::earliest;
  options.poll_records_max = 1;
  options.fetch_max_wait_ms = static_cast<std::int32_t>(lookup_poll_time.count());
  return client::consumer::make(std::move(options));
}

}  // namespace

result<value> look_up_record(const environment& env, task_status& status, client::admin& admin,
                             const topic_partition& partition, std::int64_t from) {
  const auto wait = [&](auto call) { return status.wait(std::move(call), stall::brokers, "the brokers"); };
  MOLDAU_TRY_ASSIGN(client::consumer reader, make_lookup_consumer(env));
  MOLDAU_TRY_ASSIGN(const auto ends, wait(reader.end_offsets({partition})));
  MOLDAU_TRY(
      wait(reader.assign(std::map<topic_partition, offset>{{partition, offset(std::max<std::int64_t>(from, 0))}})));
  value found_offset;
  value found_timestamp;
  bool is_from_view = false;
  const auto deadline = env.now() + lookup_timeout;
  for (std::int64_t position = from; position < ends.at(partition).value();) {
    if (env.wishes->is_stopping()) return fail(errc::cancelled, "the task is stopping");
    if (env.now() > deadline) return fail(errc::timed_out, "the brokers send no record");
    MOLDAU_TRY_ASSIGN(const client::polled got, wait(reader.poll(lookup_poll_time)));
    const auto batch = std::ranges::find_if(got.batches, [](const auto& one) { return one.size() > 0; });
    if (batch != got.batches.end()) {
      const auto& first = batch->records().front();
      found_offset = value(std::int64_t{first.offset.value()});
      if (first.timestamp_ms >= 0) found_timestamp = value(first.timestamp_ms);
      is_from_view = records::find_view_header(first.headers).has_value();
      break;
    }
    MOLDAU_TRY_ASSIGN(const offset next, wait(reader.position(partition)));
    position = next.value();
  }
  MOLDAU_TRY_ASSIGN(const auto starts, wait(reader.beginning_offsets({partition})));
  MOLDAU_TRY_ASSIGN(const bool is_compacted, may_be_compacted(status, admin, partition.topic));
  return value::map({{"offset", found_offset},
                     {"timestamp", found_timestamp},
                     {"is_from_view", is_from_view},
                     {"may_be_removed", is_compacted || from < starts.at(partition).value()}});
}

}  // namespace moldau::connect
