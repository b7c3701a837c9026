#include "tests/cluster/backup/rig.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <ostream>

#include "admin/copy/acl_matching.hpp"
#include "moldau/client/transaction.hpp"

namespace moldau::backup {
namespace {

constexpr const char* target_defaults = R"(
node.id=1
process.roles=broker,controller
listeners=PLAINTEXT://:9092,CONTROLLER://:9093
advertised.listeners=PLAINTEXT://standby:9092,CONTROLLER://standby:9093
controller.listener.names=CONTROLLER
controller.quorum.bootstrap.servers=standby:9093
log.dirs=/data
offsets.topic.num.partitions=2
offsets.topic.replication.factor=1
share.coordinator.state.topic.num.partitions=1
metadata.max.idle.interval.ms=0
moldau.log.journal.bytes=65536
moldau.admin.port=-1
)";

std::string source_defaults(std::size_t brokers) {
  return fmt::format(R"(
default.replication.factor={0}
min.insync.replicas={1}
offsets.topic.replication.factor={0}
transaction.state.log.replication.factor={0}
transaction.state.log.min.isr={1}
transaction.state.log.num.partitions=1
share.coordinator.state.topic.num.partitions=1
auto.create.topics.enable=false
log.cleaner.backoff.ms=200
metadata.max.idle.interval.ms=0
)",
                     std::min<std::size_t>(brokers, 3), std::min<std::size_t>(brokers, 2));
}

class rig_store final : public object_store::client {
 public:
  explicit rig_store(rig& owner) : rig_(owner) {}

  result<object_store::response> send(const object_store::request& what) override {
    using object_store::operation;
    if (rig_.on_store_request) MOLDAU_TRY(rig_.on_store_request(what));
    object_store::response out;
    if (what.what == operation::put) rig_.objects[what.key] = shared_bytes::copy_of(what.body);
    if (what.what == operation::remove) rig_.objects.erase(what.key);
    if (what.what == operation::get) {
      if (!rig_.objects.contains(what.key)) return fail(errc::not_found, what.key + " doesn't exist");
      out.body = rig_.objects.at(what.key);
    }
    if (what.what == operation::list) {
      for (const auto& [key, content] : rig_.objects) {
        if (key.starts_with(what.key)) out.entries.push_back({key});
      }
    }
    return out;
  }

 private:
  rig& rig_;
};

}  // namespace

testing::sim::disk_image::node copy_tree(const testing::sim::inode& of) {
  auto out = std::make_shared<testing::sim::inode>(of);
  for (auto& [name, entry] : out->entries) entry = copy_tree(*entry);
  out->durable_entries = out->entries;
  return out;
}

void PrintTo(const plain_record& record, std::ostream* to) {
  *to << record.key << '=' << record.value.value_or("null").substr(0, 20);
}

cluster_client::cluster_client(const timing& time, client::client_options options)
    : time_(time), options_(std::move(options)), admin_(must(client::admin::make(options_))) {}

topic_id cluster_client::create(const std::string& topic, std::int32_t partitions,
                                std::map<std::string, std::string> settings) {
  return all(admin_.create_topics({{.name = topic, .partitions = partitions, .configs = std::move(settings)}}))
      .at(topic)
      ->id;
}

record_map cluster_client::write(const topic_partition& to, const std::vector<plain_record>& records, writing how) {
  client::producer_options chosen{.client = options_};
  if (how != writing::plain) chosen.transactional_id = "writer";
  client::producer producer = must(client::producer::make(std::move(chosen)));
  std::optional<client::transaction> open;
  if (how != writing::plain) {
    must(must(time_.wait(producer.init_transactions().nested())));
    open.emplace(must(producer.begin_transaction()));
  }
  std::vector<async<client::delivery>> sent;
  for (const plain_record& one : records) {
    client::outgoing_record record{.topic = to.topic, .partition = to.partition, .key = as_bytes(one.key)};
    if (one.value) record.value = as_bytes(*one.value);
    sent.push_back(open ? open->send(record) : producer.send(record));
  }
  record_map out;
  for (std::size_t i = 0; i < sent.size(); ++i) out[must(time_.wait(std::move(sent[i]))).offset.value()] = records[i];
  if (open) must(must(time_.wait((how == writing::committed ? open->commit() : open->abort()).nested())));
  must(time_.wait(producer.close()));
  return how == writing::aborted ? record_map() : out;
}

record_map cluster_client::read(const topic_partition& from) {
  batch_client reader(options_, time_);
  const offset start(start_of(from));
  const offset end(end_of(from));
  std::vector<std::byte> batches;
  for (read_position at{.next = start}; at.next < end;)
    must(copy::take_committed(must(reader.fetch(from, at.next, 1 << 20)), at, end, batches));
  record_map out;
  wire::codec_context codecs;
  must(copy::for_each_record(batches, codecs, [&](const record_view& one) {
    if (one.offset < start) return;
    plain_record& record = out[one.offset.value()];
    record.key = as_text(one.key.value());
    if (one.value) record.value = as_text(*one.value);
  }));
  return out;
}

std::int64_t cluster_client::start_of(const topic_partition& at) {
  return all(admin_.list_offsets({{at, client::offset_spec::earliest()}})).at(at)->offset.value();
}

std::int64_t cluster_client::end_of(const topic_partition& at) {
  return all(admin_.list_offsets({{at, client::offset_spec::latest()}})).at(at)->offset.value();
}

void cluster_client::commit(const std::string& group, const topic_partition& at, std::int64_t position) {
  all(group.starts_with("queue") ? admin_.alter_share_group_offsets(group, {{at, offset(position)}})
                                 : admin_.alter_group_offsets(group, {{at, {.offset = offset(position)}}}));
}

std::map<topic_partition, std::int64_t> cluster_client::offsets_of(const std::string& group) {
  std::map<topic_partition, std::int64_t> out;
  if (group.starts_with("queue")) {
    for (const auto& [at, one] : all(admin_.share_group_offsets(group))) {
      if (one->start) out[at] = one->start->value();
    }
    return out;
  }
  for (const auto& [at, one] : must(time_.wait(admin_.group_offsets(group)))) out[at] = one.offset.value();
  return out;
}

std::string cluster_client::setting(const std::string& topic, const std::string& name) {
  const client::config_resource resource{.name = topic};
  const auto described = all(admin_.describe_configs({resource}));
  for (const client::config_entry& one : *described.at(resource)) {
    if (one.name == name) return one.value.value_or("null");
  }
  return "absent";
}

std::vector<topic_id> cluster_client::ancestors_of(const std::string& topic) {
  return config::topic_origin::parse(setting(topic, "moldau.origin")).value_or(config::topic_origin()).ancestors;
}

std::set<client::acl_binding> cluster_client::acls() {
  const auto listed = must(time_.wait(admin_.describe_acls()));
  return {listed.begin(), listed.end()};
}

void cluster_client::add_acls(std::vector<client::acl_binding> acls) {
  all(admin_.create_acls(std::move(acls)));
}

void cluster_client::remove_acl(const client::acl_binding& acl) {
  all(admin_.delete_acls({copy::filter_for(acl)}));
}

bool cluster_client::serves_empty_batches(const topic_partition& of) {
  batch_client reader(options_, time_);
  const offset end(end_of(of));
  for (offset at(start_of(of)); at < end; ++at) {
    const fetched_batches got = must(reader.fetch(of, at, 1 << 20));
    wire::batch_iterator walk(got.bytes);
    while (const auto batch = must(walk.next())) {
      if (batch->record_count() == 0) return true;
    }
  }
  return false;
}

producer_id cluster_client::write_with_new_producer(const topic_partition& to) {
  const offset at(write(to, {{"key", "value"}}).begin()->first);
  const fetched_batches got = must(batch_client(options_, time_).fetch(to, at, 1));
  return must(wire::first_batch(got.bytes)).producer_id();
}

rig::rig(testing::sim::simulator& simulation, std::size_t brokers, const std::string& source_properties,
         const std::string& target_properties)
    : world(simulation),
      time{.wall_ms = [this] { return home.wall_ms(); },
           .sleep_ms = [this](std::int64_t ms) { world.run_for(std::chrono::milliseconds(ms)); },
           .simulate_until = [this](const std::function<bool()>& holds) { world.run_until(holds); }},
      source_brokers(world, brokers, source_defaults(brokers) + source_properties, found),
      tiered_store(world),
      target_broker(world.add_host("standby"), target_defaults + target_properties),
      home(world.add_host("tool")) {
  if (target_properties.contains("moldau.tiering.url"))
    target_broker.set_object_store([this](rt::world& from) { return tiered_store.connect(from); });
  target_broker.start();
  source_brokers.start();
  if (!world.run_until([&] { return target_broker.ready(); })) throw std::runtime_error("the standby doesn't start");
  client::client_options options{.bootstrap_servers = source_brokers.addresses(), .world = moldau::world(home.core())};
  source.emplace(time, options);
  options.bootstrap_servers = {"standby:9092"};
  target.emplace(time, options);
}

rig::~rig() {
  source.reset();
  target.reset();
  time.sleep_ms(1000);
  for (const auto& host : world.hosts()) host->kill();
}

archive rig::open_archive() {
  return {std::make_unique<rig_store>(*this), time, [this](const std::string& line) { notes.push_back(line); }};
}

bool rig::has_noted(std::string_view part) const {
  return std::ranges::any_of(notes, [&](const std::string& line) { return line.contains(part); });
}

result<catalog> rig::run_tool(cluster_client& against, const timing& waits, const timing& batch_waits,
                              const std::function<result<catalog>(const surroundings&)>& action) {
  notes.clear();
  copied_bytes = 0;
  archive store = open_archive();
  client::admin admin = must(client::admin::make(against.options()));
  batch_client batches(against.options(), batch_waits);
  worker only{store, batches};
  return action({.admin = admin,
                 .store = store,
                 .run_each = [&](std::size_t count, const auto& job) -> result<void> {
                   for (std::size_t i = 0; i < count; ++i) MOLDAU_TRY(job(only, i));
                   return {};
                 },
                 .time = waits,
                 .note = [this](const std::string& line) { notes.push_back(line); },
                 .count_copied = [this](std::uint64_t bytes) { copied_bytes += bytes; }});
}

result<catalog> rig::back_up(create_options options) {
  // A few batches then take several fetches and pieces.
  options.piece_bytes = 400;
  options.fetch_bytes = 250;
  timing waits = time;
  waits.simulate_until = [this](const std::function<bool()>& holds) {
    if (meanwhile) meanwhile();
    world.run_until(holds);
    if (meanwhile) meanwhile();
  };
  return run_tool(*source, waits, waits, [&](const surroundings& with) { return create_backup(with, options); });
}

result<catalog> rig::restore(const restore_options& options) {
  restore_options for_one_broker = options;
  for_one_broker.replication_factor = 1;
  timing waits = time;
  waits.simulate_until = [this](const std::function<bool()>& holds) {
    world.run_until(holds);
    if (during_restore) during_restore();
  };
  return run_tool(*target, waits, time, [&](const surroundings& with) { return restore_backup(with, for_one_broker); });
}

}  // namespace moldau::backup
