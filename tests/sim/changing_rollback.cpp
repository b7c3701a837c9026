#include "tests/sim/changing_rollback.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/wire/batch_builder.hpp"
#include "core/wire/compression.hpp"
#include "core/wire/protocol/init_producer_id_request.hpp"
#include "core/wire/protocol/init_producer_id_response.hpp"
#include "core/wire/protocol/produce_request.hpp"
#include "core/wire/protocol/produce_response.hpp"
#include "server/broker/quorum/applied_metadata.hpp"
#include "server/metadata/image.hpp"
#include "server/metadata/reassignment.hpp"
#include "tests/sim/broker_group.hpp"
#include "tests/sim/cluster_operator.hpp"
#include "tests/sim/partition_mover.hpp"
#include "tests/sim/session.hpp"
#include "tests/sim/tiered_history.hpp"

namespace moldau::scenarios {
namespace {

using namespace std::chrono_literals;
namespace sim = moldau::testing::sim;

class rollback_run {
 public:
  rollback_run(sim::simulator& world, bool hides_evidence)
      : world_(world),
        hides_evidence_(hides_evidence),
        first_broker_(world.random().chance(0.3) ? 3 : 0),
        has_tiering_(!hides_evidence && world.random().chance(0.5)),
        brokers_(world, first_broker_ == 0 ? 4 : 6,
                 fmt::format("log.segment.delete.delay.ms=500\n{}", has_tiering_ ? tiered_history::properties : ""),
                 found_, first_broker_ == 0 ? controller_roles::combined : controller_roles::dedicated),
        operator_(world, brokers_, found_) {
    if (has_tiering_) history_.emplace(world, brokers_, operator_, found_);
  }

  rollback_run(const rollback_run&) = delete;
  rollback_run& operator=(const rollback_run&) = delete;
  /// The brokers use the history's store.
  ~rollback_run() {
    for (const auto& host : world_.hosts()) host->kill();
  }

  run_result run(std::size_t changes);

 private:
  /// Contents by the path below a folder.
  using folder_files = std::map<std::string, std::string>;
  static constexpr std::string_view metadata_folder = "data/__cluster_metadata-0";
  static constexpr rt::duration limit = 5min;

  sim::disk& disk(std::size_t node) { return brokers_.at(node).host().disk(); }
  std::size_t some_broker() { return first_broker_ + world_.random().below(brokers_.size() - first_broker_); }
  void note(const std::string& what) { world_.logs().add("nemesis", base::log_level::warn, "nemesis", what); }
  folder_files read_folder(std::size_t node, std::string_view folder);
  void replace_folder(std::size_t node, std::string_view folder, const folder_files& files);
  [[nodiscard]] std::optional<metadata::partition> partition_of(const std::string& topic) const;

  /// Writes one record with a new producer id.
  rt::task<result<void>> write(std::string topic, std::size_t asked_for_id);
  void write_to_both();
  void settle();
  void change_cluster();
  void end_all();
  /// Starts all nodes. Returns the messages of those that stop, by node.
  std::map<std::size_t, std::string> start_all();
  void follow_advice(std::size_t node, const std::string& message);
  void recover(std::optional<std::size_t> current_copy);
  void check_records();

  sim::simulator& world_;
  bool hides_evidence_;
  verdict found_;
  std::size_t first_broker_;
  bool has_tiering_;
  broker_group brokers_;
  cluster_operator operator_;
  std::optional<tiered_history> history_;
  std::set<producer_id> producer_ids_;
  /// Topics and values.
  std::vector<std::pair<std::string, std::string>> acknowledged_;
  std::size_t topics_ = 0;
};

rollback_run::folder_files rollback_run::read_folder(std::size_t node, std::string_view folder) {
  folder_files out;
  for (const std::string& path : disk(node).files()) {
    if (path.starts_with(fmt::format("{}/", folder)))
      out[path.substr(folder.size())] = disk(node).content_of(path).value_or("");
  }
  return out;
}

void rollback_run::replace_folder(std::size_t node, std::string_view folder, const folder_files& files) {
  if (disk(node).image().find(folder) != nullptr) disk(node).image().unlink(folder);
  disk(node).image().sync_all();
  for (const auto& [name, content] : files) disk(node).put(fmt::format("/{}{}", folder, name), as_bytes(content));
}

std::optional<metadata::partition> rollback_run::partition_of(const std::string& topic) const {
  const auto image = brokers_.newest_image();
  const metadata::partition* found = image == nullptr ? nullptr : image->find_partition(topic, partition_id(0));
  return found == nullptr ? std::nullopt : std::optional(*found);
}

rt::task<result<void>> rollback_run::write(std::string topic, std::size_t asked_for_id) {
  constexpr std::uint16_t port = 9092;
  rt::world& on = operator_.host().core();
  session any("writer", on, {brokers_.at(asked_for_id).host().name(), port}, found_);
  MOLDAU_CO_TRY(co_await any.connect());
  wire::protocol::init_producer_id_request init;
  init.transactional_id.reset();
  MOLDAU_CO_TRY_ASSIGN(const auto id, co_await any.call<wire::protocol::init_producer_id_response>(init, 4));
  if (id.message.error_code != errc::none) co_return fail(id.message.error_code);
  const producer_id writer = id.message.producer_id;
  if (!producer_ids_.insert(writer).second) found_.fail(fmt::format("producer id {} is given twice", writer.value()));

  const auto partition = partition_of(topic);
  if (!partition || partition->leader == no_broker) co_return fail(errc::leader_not_available);
  session leader("writer", on, {fmt::format("broker-{}", partition->leader.value()), port}, found_);
  MOLDAU_CO_TRY(co_await leader.connect());
  std::string value = fmt::format("<record {}>", producer_ids_.size());
  wire::batch_builder builder;
  wire::codec_context codecs;
  builder.begin({.producer_id = writer, .producer_epoch = id.message.producer_epoch, .base_sequence = 0});
  MOLDAU_CO_TRY(builder.append(on.wall_ms(), as_bytes(topic), as_bytes(value)));
  MOLDAU_CO_TRY_ASSIGN(const shared_bytes batch, builder.finish(codecs));
  wire::protocol::produce_request request;
  request.acks = -1;
  request.timeout_ms = 5'000;
  auto& to = request.topic_data.emplace_back();
  to.name = topic;
  to.partition_data.emplace_back().records = batch.view();
  MOLDAU_CO_TRY_ASSIGN(const auto got, co_await leader.call<wire::protocol::produce_response>(request, 9));
  const errc code = got.message.responses.at(0).partition_responses.at(0).error_code;
  if (code != errc::none) co_return fail(code);
  acknowledged_.emplace_back(std::move(topic), std::move(value));
  co_return result<void>{};
}

void rollback_run::write_to_both() {
  for (const std::string topic : {"single", "replicated"}) {
    const rt::duration deadline = world_.now() + limit;
    while (found_.passed() && !world_.run(operator_.host(), write(topic, some_broker()))) {
      if (world_.now() >= deadline) return found_.fail(fmt::format("topic {} takes no writes", topic));
      world_.run_for(500ms);
    }
  }
}

void rollback_run::settle() {
  const auto is_settled = [&] {
    if (!brokers_.find_gap().empty()) return false;
    return std::ranges::all_of(std::vector<std::string>{"single", "replicated"}, [&](const std::string& topic) {
      const auto partition = partition_of(topic);
      return partition && !metadata::is_reassigning(*partition) && find_leftover_file(brokers_, topic).empty();
    });
  };
  if ((!brokers_.all_ready() || !brokers_.live_until(is_settled, limit)) && found_.passed()) {
    found_.fail(fmt::format("the cluster doesn't settle: {}", brokers_.find_gap()));
  }
}

/// `broker_group` fails the run if a node takes one of these crashes for a rollback, and stops.
void rollback_run::change_cluster() {
  sim::random_source& random = world_.random();
  const std::size_t target = some_broker();
  const std::uint64_t kind = random.below(5);
  if (kind == 0) {
    operator_.perform(operator_.create_topic(fmt::format("later{}", topics_++), {}, {}));
  } else if (kind <= 2) {
    note(fmt::format("topic single moves to node {}", target + 1));
    operator_.perform(operator_.reassign({"single", partition_id(0)}, std::vector{target}));
  }
  brokers_.live(rt::duration(random.below(static_cast<std::uint64_t>(rt::duration(30ms).count()))));
  if (kind == 3 || random.chance(0.2)) {
    note("all nodes lose power");
    for (std::size_t i = 0; i < brokers_.size(); ++i) brokers_.at(i).host().crash();
  } else if (kind == 4) {
    brokers_.at(random.below(brokers_.size())).host().crash();
  }
  brokers_.live(1s);
  settle();
  write_to_both();
  if (history_) history_->write();
  settle();
}

void rollback_run::end_all() {
  for (std::size_t i = 0; i < brokers_.size(); ++i) {
    sim::host& host = brokers_.at(i).host();
    if (!host.running()) continue;
    if (brokers_.at(i).ready() && world_.random().chance(0.2)) {
      brokers_.at(i).stop();
      world_.run_until([&] { return !host.running(); }, limit);
    } else if (world_.random().chance(0.5)) {
      host.crash();
    } else {
      host.kill();
    }
  }
}

std::map<std::size_t, std::string> rollback_run::start_all() {
  for (std::size_t i = 0; i < brokers_.size(); ++i) {
    brokers_.at(i).restart();
    world_.run_for(std::chrono::milliseconds(world_.random().below(1'500)));
  }
  std::map<std::size_t, std::string> stopped;
  const auto is_decided = [&] {
    bool are_all_ready = true;
    for (std::size_t i = 0; i < brokers_.size(); ++i) {
      if (const auto& failure = brokers_.at(i).failure()) stopped[i] = failure->message;
      are_all_ready = are_all_ready && brokers_.at(i).ready();
    }
    return are_all_ready || !stopped.empty();
  };
  if (!world_.run_until(is_decided, limit)) found_.fail("the nodes neither serve nor stop");
  if (stopped.empty()) return stopped;
  // The nodes that still run must keep whatever they acknowledge.
  for (const std::string topic : {"single", "replicated"}) {
    [[maybe_unused]] const auto written = world_.run(operator_.host(), write(topic, some_broker()));
  }
  is_decided();
  return stopped;
}

void rollback_run::follow_advice(std::size_t node, const std::string& message) {
  note(fmt::format("node {} has stopped: {}", node + 1, message));
  if (message.contains(broker::lost_metadata_advice)) return;
  if (!message.contains("were deleted since: single-0. Copy")) return found_.fail("no advice helps: " + message);
  // The last owner's folder has the most records.
  folder_files best;
  const std::string segment = "/00000000000000000000.log";
  for (std::size_t other = first_broker_; other < brokers_.size(); ++other) {
    for (const std::string& path : disk(other).files()) {
      if (!path.starts_with("data/single-0") || !path.ends_with(segment)) continue;
      folder_files files = read_folder(other, path.substr(0, path.rfind('/')));
      if (files[segment].size() >= best[segment].size()) best = std::move(files);
    }
  }
  replace_folder(node, "data/single-0", best);
}

void rollback_run::recover(std::optional<std::size_t> current_copy) {
  constexpr int attempts_max = 5;
  for (int attempt = 0; attempt < attempts_max && found_.passed(); ++attempt) {
    const std::map<std::size_t, std::string> stopped = start_all();
    if (stopped.empty()) return;
    for (std::size_t i = 0; i < brokers_.size(); ++i) {
      if (brokers_.at(i).host().running()) brokers_.at(i).host().kill();
    }
    for (const auto& [node, message] : stopped) follow_advice(node, message);
    if (const auto source = std::exchange(current_copy, std::nullopt)) {
      note(fmt::format("all nodes get the metadata of node {}", *source + 1));
      const folder_files files = read_folder(*source, metadata_folder);
      for (std::size_t i = 0; i < brokers_.size(); ++i) replace_folder(i, metadata_folder, files);
      continue;
    }
    note("the brokers accept the older metadata");
    for (std::size_t i = first_broker_; i < brokers_.size(); ++i) {
      disk(i).put(fmt::format("/data/{}", broker::applied_metadata::acceptance_file_name), {});
    }
  }
  if (found_.passed()) found_.fail("the advice doesn't bring the cluster back");
}

void rollback_run::check_records() {
  for (const auto& [topic, value] : acknowledged_) {
    const auto partition = partition_of(topic);
    if (!partition || partition->leader == no_broker) return found_.fail(fmt::format("{} has no leader", topic));
    const auto leader = static_cast<std::size_t>(partition->leader.value() - 1);
    const std::string log =
        disk(leader).content_of(fmt::format("/data/{}-0/00000000000000000000.log", topic)).value_or("");
    if (!log.contains(value)) return found_.fail(fmt::format("topic {} has lost the acknowledged {}", topic, value));
  }
}

run_result rollback_run::run(std::size_t changes) {
  sim::random_source& random = world_.random();
  brokers_.start();
  const std::map<std::string, std::vector<std::size_t>> topics{
      {"single", {some_broker()}}, {"replicated", {first_broker_, first_broker_ + 1, first_broker_ + 2}}};
  for (const auto& [name, replicas] : topics) {
    while (found_.passed() && !partition_of(name)) {
      operator_.perform(operator_.create_topic(name, replicas, {}));
      brokers_.live(500ms);
    }
  }
  if (history_) history_->create(topics.at("replicated"));
  settle();
  if (random.chance(0.7)) write_to_both();
  if (random.chance(0.3)) change_cluster();
  std::vector<folder_files> snapshots;
  snapshots.reserve(brokers_.size());
  for (std::size_t i = 0; i < brokers_.size(); ++i) snapshots.push_back(read_folder(i, metadata_folder));
  for (std::uint64_t left = 1 + random.below(changes); left > 0 && found_.passed(); --left) change_cluster();

  // The node that keeps its metadata gets time to fetch all that the others have acted on.
  std::optional<std::size_t> spared;
  if (!hides_evidence_ && random.chance(0.5)) spared = random.below(brokers_.size());
  const bool spares_brokers = spared && *spared >= 3 && random.chance(0.5);
  if (spared) {
    brokers_.live(10s);
    settle();
    for (std::size_t i = 0; i < brokers_.size(); ++i) brokers_.at(i).host().kill();
  }
  end_all();
  for (std::size_t i = 0; i < brokers_.size(); ++i) {
    if (i == spared || (spares_brokers && i >= 3)) continue;
    note(fmt::format("the metadata of node {} is rolled back", i + 1));
    replace_folder(i, metadata_folder, snapshots[i]);
    const std::string evidence = fmt::format("data/{}", broker::applied_metadata::file_name);
    if (hides_evidence_) replace_folder(i, evidence, {});
  }
  recover(spared);
  for (int i = 0; i < 3; ++i) write_to_both();
  if (found_.passed() && !world_.run_until([&] { return brokers_.find_gap().empty(); }, limit)) {
    found_.fail(fmt::format("after the rollback, {}", brokers_.find_gap()));
  }
  if (found_.passed()) check_records();
  if (history_ && found_.passed()) history_->check();
  return {.found = found_, .acknowledged = acknowledged_.size(), .trace_hash = world_.trace_hash()};
}

}  // namespace

run_result run_rollback(const scenario& what, sim::simulator& world) {
  return rollback_run(world, false).run(what.strikes);
}

run_result run_unnoticed_rollback(sim::simulator& world) {
  return rollback_run(world, true).run(3);
}

}  // namespace moldau::scenarios
