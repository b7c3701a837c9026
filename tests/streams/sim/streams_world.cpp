#include "tests/streams/sim/streams_world.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "streams/runtime/application/application_impl.hpp"

namespace moldau::streams {

using namespace std::chrono_literals;

simulated_instance::simulated_instance(moldau::testing::sim::simulator& world, const std::string& name)
    : world_(world), host_(world.add_host(name)) {
  replace_disk();
}

void simulated_instance::start(const builder& flow, application_options options,
                               std::optional<std::size_t> cache_bytes) {
  kill();
  host_.restart();
  rt::world& home = host_.core();
  options.client.world = moldau::world(home);
  options.client.log = [this, &home](client::log_severity severity, std::string_view line) {
    if (severity < client::log_severity::warn) return home.log().debug("{}", line);
    home.log().warn("{}", line);
    warnings_.append(line).append("\n");
  };
  auto started = application::impl::start(flow.graph(), std::move(options),
                                          std::make_unique<simulated_keeper>(folder_, cache_bytes));
  if (!started) throw std::runtime_error(started.error().message);
  app_.emplace(*std::move(started));
}

void simulated_instance::kill() {
  if (host_.running()) host_.kill();
  app_.reset();
}

void simulated_instance::replace_disk() {
  std::array<std::byte, 16> id{};
  for (std::byte& each : id) each = static_cast<std::byte>(world_.random().next());
  folder_ = {.process_id = uuid(id)};
}

std::string simulated_instance::failure() {
  const result<void> outcome = app().wait();
  return outcome ? "" : outcome.error().message;
}

void simulated_instance::check_standbys() const {
  if (!app_) return;
  const application_metrics now = app_->metrics();
  for (const standby_metrics& standby : now.standbys) {
    if (std::ranges::find(now.tasks, standby.id, &task_metrics::id) == now.tasks.end()) continue;
    throw std::runtime_error(fmt::format("task {} is active and standby on one instance", standby.id));
  }
}

streams_world::streams_world(moldau::testing::sim::simulator& world, std::size_t brokers)
    : world_(world),
      brokers_(world, brokers,
               fmt::format("default.replication.factor={0}\noffsets.topic.replication.factor={0}\n"
                           "min.insync.replicas={1}\nauto.create.topics.enable=false\nlog.cleaner.backoff.ms=1000\n"
                           "group.initial.rebalance.delay.ms=0\ntransaction.state.log.num.partitions=2\n"
                           "transaction.state.log.replication.factor={0}\ntransaction.state.log.min.isr={1}\n",
                           brokers, std::min<std::size_t>(brokers, 2)),
               verdict_),
      tool_(world.add_host("tool")) {
  brokers_.start();
  const client::client_options cluster{.bootstrap_servers = brokers_.addresses(),
                                       .request_timeout_ms = 5'000,
                                       .api_timeout_ms = 300'000,
                                       .world = moldau::world(tool_.core())};
  admin_ = client::admin::make(cluster).value();
  client::producer_options writing{.client = cluster, .max_block_ms = 600'000, .delivery_timeout_ms = 600'000};
  writing.on_delivery = [this](const client::delivery_report& report) {
    if (report.error != nullptr) write_failure_ = *report.error;
  };
  producer_ = client::producer::make(std::move(writing)).value();
  reader_ = client::consumer::make({.client = cluster,
                                    .offset_reset = client::offset_reset::earliest,
                                    .isolation = client::isolation::read_committed})
                .value();
}

streams_world::~streams_world() {
  tool_.kill();
}

simulated_instance& streams_world::add_instance() {
  return instances_.emplace_back(world_, fmt::format("instance-{}", instances_.size()));
}

application_options streams_world::options(client::properties more) const {
  more.insert({{"application.id", "app"},
               {"processing.guarantee", "at_least_once"},
               {"commit.interval.ms", "500"},
               {"poll.ms", "500"},
               {"fetch.max.wait.ms", "500"},
               {"session.timeout.ms", "6000"},
               {"heartbeat.interval.ms", "1000"},
               {"request.timeout.ms", "4000"},
               {"delivery.timeout.ms", "10000"},
               {"max.block.ms", "3000"}});
  application_options out = application_options::from_properties(more).value();
  out.bootstrap_servers = brokers_.addresses();
  return out;
}

application_options streams_world::exactly_once_options(client::properties more) const {
  more["processing.guarantee"] = "exactly_once_v2";
  return options(std::move(more));
}

application_options streams_world::default_options() const {
  return {.application_id = "app", .bootstrap_servers = brokers_.addresses()};
}

void streams_world::create(const std::string& topic, std::int32_t partitions,
                           std::map<std::string, std::string> configs) {
  const auto made =
      get(admin_->create_topics({{.name = topic, .partitions = partitions, .configs = std::move(configs)}}));
  // The request may have been repeated.
  if (!made.at(topic) && made.at(topic).error().code != errc::topic_already_exists) {
    throw std::runtime_error(made.at(topic).error().message);
  }
}

void streams_world::configure(const std::string& topic, const std::string& name, const std::string& value) {
  std::map<client::config_resource, std::vector<client::config_change>> changes;
  changes[{.name = topic}].push_back({.name = name, .value = value});
  for (const auto& [resource, outcome] : get(admin_->alter_configs(std::move(changes)))) {
    if (!outcome) throw std::runtime_error(outcome.error().message);
  }
}

void streams_world::send(const std::string& topic, const text_record& record, std::optional<partition_id> partition) {
  client::outgoing_record out{.topic = topic, .partition = partition, .key = as_bytes(record.key)};
  if (record.value) out.value = as_bytes(*record.value);
  out.timestamp_ms = record.timestamp_ms >= 0 ? record.timestamp_ms : wall_ms();
  producer_->send(out, 0).value();
}

void streams_world::flush() {
  get(producer_->flush());
  if (write_failure_) throw std::runtime_error("the test's input is lost: " + write_failure_->message);
}

void streams_world::write(const std::string& topic, const std::vector<text_record>& records) {
  for (const text_record& each : records) send(topic, each);
  flush();
}

std::map<topic_partition, offset> streams_world::ends(const std::string& topic) {
  std::map<topic_partition, client::offset_spec> all;
  const auto described = get(admin_->describe_topics({topic}));
  for (const auto& each : described.at(topic).value().partitions) all[{topic, each.id}] = {};
  std::map<topic_partition, offset> out;
  for (const auto& [partition, end] : get(admin_->list_offsets(all))) out[partition] = end.value().offset;
  return out;
}

std::vector<text_record> streams_world::read(const std::string& topic, std::optional<std::int32_t> partition) {
  std::vector<text_record> out;
  for (const auto& [each, end] : ends(topic)) {
    if (partition && *partition != each.partition.value()) continue;
    get(reader_->assign(get(reader_->beginning_offsets({each}))));
    while (get(reader_->position(each)) < end) {
      const client::polled polled = get(reader_->poll(1s));
      for (const client::record_batch& batch : polled.batches) {
        for (const record_view& record : batch) {
          text_record& kept = out.emplace_back(std::string(as_text(record.key.value_or(bytes_view()))), std::nullopt,
                                               record.timestamp_ms, record.offset.value());
          if (record.value) kept.value = as_text(*record.value);
          for (const header_view& header : record.headers) {
            kept.headers[std::string(header.key)] = as_text(header.value.value_or(bytes_view()));
          }
        }
      }
    }
  }
  get(reader_->unsubscribe());
  return out;
}

std::map<std::string, std::string> streams_world::read_table(const std::string& topic,
                                                             std::optional<std::int32_t> partition) {
  std::map<std::string, std::string> out;
  for (const text_record& each : read(topic, partition)) {
    if (each.value) {
      out[each.key] = *each.value;
    } else {
      out.erase(each.key);
    }
  }
  return out;
}

std::int64_t streams_world::committed(const std::string& topic) {
  std::int64_t sum = 0;
  for (const auto& [partition, position] : get(admin_->group_offsets("app"))) {
    if (partition.topic == topic) sum += position.offset.value();
  }
  return sum;
}

bool streams_world::is_committed(const std::string& topic) {
  std::int64_t sum = 0;
  for (const auto& [partition, end] : ends(topic)) sum += end.value();
  return committed(topic) == sum;
}

bool streams_world::is_settled(int standby_replicas) {
  std::map<std::string, int> missing;
  for (simulated_instance& instance : instances_) {
    if (!instance.is_up()) continue;
    const application_metrics now = instance.app().metrics();
    if (now.state != application_state::running || !now.is_balanced) return false;
    for (const task_metrics& task : now.tasks) missing[task.id] += task.stores.empty() ? 0 : standby_replicas;
    for (const standby_metrics& standby : now.standbys) {
      if (standby.lag != 0 || standby.is_warmup) return false;
      --missing[standby.id];
    }
  }
  return std::ranges::all_of(missing, [](const auto& each) { return each.second == 0; });
}

void streams_world::live(rt::duration time) {
  brokers_.live(time);
  if (!verdict_.passed()) throw std::runtime_error(verdict_.first().front());
}

bool streams_world::await(const std::function<bool()>& condition, rt::duration limit) {
  const rt::duration end = world_.now() + limit;
  while (!condition()) {
    if (world_.now() >= end) return false;
    live(500ms);
  }
  return true;
}

std::string streams_world::close(simulated_instance& instance) {
  static_cast<void>(instance.app().close());
  if (!await([&] { return instance.has_ended(); }, 10min)) return "it doesn't end";
  std::string failure = instance.failure();
  instance.kill();
  return failure;
}

}  // namespace moldau::streams
