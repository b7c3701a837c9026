#include <fmt/format.h>
#include <fmt/ranges.h>

#include <charconv>
#include <limits>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/config/property_parser.hpp"
#include "core/rt/world.hpp"
#include "moldau/client/io_thread.hpp"
#include "moldau/streams/application.hpp"
#include "streams/runtime/application/host_and_port.hpp"
#include "streams/runtime/services/client_settings.hpp"

namespace moldau::streams {
namespace {

constexpr std::uint64_t properties_file_max_bytes = std::uint64_t{1} << 20U;

/// Kafka Streams has them, and they change nothing here. The log names them at the start.
constexpr std::string_view known_without_effect[] = {
    "allow.os.group.write.access",
    "built.in.metrics.version",
    "config.providers",
    "default.client.supplier",
    "default.dsl.store",
    "default.key.serde",
    "default.list.key.serde.inner",
    "default.list.key.serde.type",
    "default.list.value.serde.inner",
    "default.list.value.serde.type",
    "default.value.serde",
    "dsl.store.format",
    "dsl.store.suppliers.class",
    "ensure.explicit.internal.resource.naming",
    "log.summary.interval.ms",
    "processing.exception.handler.global.enabled",
    "processor.wrapper.class",
    "rack.aware.assignment.non_overlap_cost",
    "rack.aware.assignment.strategy",
    "rack.aware.assignment.tags",
    "rack.aware.assignment.traffic_cost",
    "rocksdb.config.setter",
    "task.assignor.class",
    "topology.optimization",
    "upgrade.from",
    "window.size.ms",
    "windowed.inner.class.serde",
    "group.protocol",
};

/// Takes the properties of Streams out, so that the rest is the clients'.
class streams_properties {
 public:
  explicit streams_properties(client::properties from) : rest_(std::move(from)) {
    constexpr std::string_view blanks = " \t\r\n\f\v";
    for (auto& [name, value] : rest_) {
      value.erase(value.find_last_not_of(blanks) + 1);
      value.erase(0, value.find_first_not_of(blanks));
    }
  }

  [[nodiscard]] std::optional<std::string> take(std::string_view name) {
    const auto found = rest_.find(name);
    if (found == rest_.end()) return std::nullopt;
    std::string out = std::move(found->second);
    rest_.erase(found);
    return out;
  }

  template <typename T>
  void take_number(std::string_view name, T& into, std::int64_t least) {
    const auto text = take(name);
    if (!text) return;
    std::int64_t value = 0;
    const char* const end = text->data() + text->size();
    const auto read = std::from_chars(text->data(), end, value);
    if (read.ec != std::errc() || read.ptr != end || value < least || !std::in_range<T>(value)) {
      return wrong(name, fmt::format("must be a number from {}", least));
    }
    into = static_cast<T>(value);
  }

  /// By the names of Kafka's own handlers. Those that continue use the dead-letter topic, if there is one.
  void take_policy(std::string_view name, error_policy& into, bool has_dead_letter_topic) {
    const auto text = take(name);
    if (!text) return;
    if (text->find("LogAndContinue") != std::string::npos) {
      into = has_dead_letter_topic ? on_error::dead_letter : on_error::skip;
    } else if (text->find("LogAndFail") != std::string::npos ||
               text->find("DefaultProductionExceptionHandler") != std::string::npos) {
      into = on_error::fail;
    } else {
      wrong(name,
            "must be one of Kafka's own handlers, LogAndFail… or LogAndContinue…: others are functions here, in "
            "application_options");
    }
  }

  void wrong(std::string_view name, std::string_view why) { mistakes_.push_back(fmt::format("{} {}", name, why)); }
  [[nodiscard]] client::properties& rest() { return rest_; }
  [[nodiscard]] std::vector<std::string>& mistakes() { return mistakes_; }

 private:
  client::properties rest_;
  std::vector<std::string> mistakes_;
};

/// Also makes the checks that would otherwise fail when the producer and the consumer are created.
result<client_settings> check_client_properties(const application_options& options) {
  MOLDAU_TRY_ASSIGN(client_settings clients, settle_clients(options));
  const client::consumer_options& member = clients.main_consumer;
  if (member.heartbeat_interval_ms >= member.session_timeout_ms) {
    return fail(errc::invalid_argument, "heartbeat.interval.ms must be below session.timeout.ms");
  }
  if (member.instance_id && member.instance_id->empty()) {
    return fail(errc::invalid_argument, "group.instance.id can't be empty");
  }
  client::producer_options producer = clients.producer;
  // The program may set the brokers' addresses later.
  producer.client = {.bootstrap_servers = {"localhost:9092"}};
  MOLDAU_TRY(producer.validate());
  return clients;
}

/// Properties that all clients share become fields, which the program may still change. The others stay properties.
void read_client_properties(streams_properties& in, application_options& out) {
  out.client_properties = in.rest();
  const result<client_settings> checked = check_client_properties(out);
  if (!checked) return in.mistakes().push_back(checked.error().message);
  if (checked->main_consumer.offset_reset != client::offset_reset::by_duration) {
    out.offset_reset = checked->main_consumer.offset_reset;
    std::erase_if(out.client_properties, [](const auto& each) { return each.first.ends_with("auto.offset.reset"); });
  }
  client::properties shared;
  std::erase_if(out.client_properties, [&](const auto& each) {
    if (!is_shared_client_property(each.first)) return false;
    shared.insert(each);
    return true;
  });
  result<client::client_options> common = client::client_options::from_properties(shared);
  if (!common) return in.mistakes().push_back(common.error().message);
  out.client = *std::move(common);
}

}  // namespace

result<application_options> application_options::from_properties(const client::properties& from) {
  streams_properties in(from);
  application_options out;
  if (auto id = in.take("application.id")) {
    out.application_id = *std::move(id);
  } else {
    in.wrong("application.id", "is missing");
  }
  in.take_number("num.stream.threads", out.threads, 1);
  if (auto folder = in.take("state.dir")) out.state_dir = *std::move(folder);
  in.take_number("commit.interval.ms", out.commit_interval_ms, 0);
  in.take_number("replication.factor", out.replication_factor, -1);
  in.take_number("max.task.idle.ms", out.task_idle_max_ms, -1);
  in.take_number("task.timeout.ms", out.task_timeout_ms, 0);
  in.take_number("poll.ms", out.poll_ms, 0);
  in.take_number("repartition.purge.interval.ms", out.purge_interval_ms, 0);
  in.take_number("state.cleanup.delay.ms", out.state_cleanup_delay_ms, 0);
  in.take_number("state.cleanup.dir.max.age.ms", out.state_age_max_ms, -1);
  in.take_number("state.memory.max.bytes", out.state_memory_bytes, std::int64_t{8} << 20U);
  in.take_number("windowstore.changelog.additional.retention.ms", out.changelog_extra_retention_ms, 0);
  in.take_number("num.standby.replicas", out.standby_replicas, 0);
  in.take_number("acceptable.recovery.lag", out.acceptable_recovery_lag, 0);
  in.take_number("max.warmup.replicas", out.warmup_replicas_max, 1);
  in.take_number("probing.rebalance.interval.ms", out.probing_rebalance_interval_ms, 60'000);
  if (auto server = in.take("application.server"); server && !server->empty()) {
    if (is_host_and_port(*server)) {
      out.application_server = *std::move(server);
    } else {
      in.wrong("application.server", "must be host:port, with a port from 1 to 65535");
    }
  }
  if (in.rest().contains("buffered.records.per.partition")) {
    in.take_number("buffered.records.per.partition", out.buffered_records_max.emplace(), 0);
  }
  if (const auto extractor = in.take("default.timestamp.extractor");
      extractor && !extractor->ends_with("FailOnInvalidTimestamp")) {
    in.wrong("default.timestamp.extractor",
             "can only be FailOnInvalidTimestamp: others are functions here, in source_options::timestamp_of");
  }
  if (auto topic = in.take("errors.dead.letter.queue.topic.name")) out.dead_letter_topic = *std::move(topic);
  const bool has_dead_letters = !out.dead_letter_topic.empty();
  for (const std::string_view prefix : {"default.", ""}) {
    in.take_policy(fmt::format("{}deserialization.exception.handler", prefix), out.on_read_error, has_dead_letters);
    in.take_policy(fmt::format("{}production.exception.handler", prefix), out.on_write_error, has_dead_letters);
  }
  if (const auto policy = in.take("bad.record.policy")) {
    const std::map<std::string, on_error> policies{
        {"fail", on_error::fail}, {"skip", on_error::skip}, {"dead_letter", on_error::dead_letter}};
    if (policies.contains(*policy)) {
      out.on_bad_record = policies.at(*policy);
    } else {
      in.wrong("bad.record.policy", "must be fail, skip or dead_letter");
    }
  }
  in.take_policy("processing.exception.handler", out.on_processing_error, has_dead_letters);
  if (const auto wanted = in.take("processing.guarantee"); wanted == "exactly_once_v2") {
    out.guarantee = streams::guarantee::exactly_once;
  } else if (wanted == "at_least_once") {
    out.guarantee = streams::guarantee::at_least_once;
  } else if (wanted) {
    in.wrong("processing.guarantee", "must be at_least_once or exactly_once_v2");
  }
  // The later name wins, as in Kafka Streams.
  in.take_number("cache.max.bytes.buffering", out.record_cache_bytes, 0);
  in.take_number("statestore.cache.max.bytes", out.record_cache_bytes, 0);
  std::vector<std::string> ignored;
  for (const std::string_view name : known_without_effect) {
    if (in.take(name)) ignored.emplace_back(name);
  }
  std::erase_if(in.rest(), [&](const auto& each) {
    // The latter are for serdes, which get no properties here.
    if (!each.first.starts_with("client.tag.") && !each.first.starts_with("schema.registry.")) return false;
    ignored.push_back(each.first);
    return true;
  });
  constexpr std::string_view of_topics = "topic.";
  std::erase_if(in.rest(), [&](const auto& each) {
    if (!each.first.starts_with(of_topics)) return false;
    out.topic_settings[each.first.substr(of_topics.size())] = each.second;
    return true;
  });

  read_client_properties(in, out);
  if (!in.mistakes().empty()) {
    return fail(errc::invalid_argument, fmt::format("{}", fmt::join(in.mistakes(), "\n")));
  }
  out.client.ignored_properties.insert(out.client.ignored_properties.end(), ignored.begin(), ignored.end());
  return out;
}

result<application_options> application_options::from_file(const std::string& path,
                                                           const client::properties& overrides) {
  const std::shared_ptr<client::io_thread> thread = client::io_thread::start();
  const promise<shared_bytes> read;
  thread->post([&path, read, world = thread->world()] {
    read.set(world.get()->files().read_file(path, properties_file_max_bytes));
  });
  MOLDAU_TRY_ASSIGN(const shared_bytes content, read.get_async().get());
  const std::string_view text = as_text(content);
  if (text.contains('\0')) {
    return fail(errc::invalid_argument, path + " has zero bytes: save it as UTF-8, not as UTF-16");
  }
  config::parsed_properties parsed = config::parse_properties(text);
  if (!parsed.mistakes.empty()) return fail(errc::invalid_argument, config::to_text(parsed.mistakes, path));
  client::properties all;
  for (config::property_line& line : parsed.properties) all[line.key] = std::move(line.value);
  for (const auto& [name, value] : overrides) all[name] = value;
  return from_properties(all);
}

}  // namespace moldau::streams
