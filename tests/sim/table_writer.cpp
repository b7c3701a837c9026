#include "tests/sim/table_writer.hpp"

#include <fmt/format.h>

#include <chrono>
#include <cstdint>
#include <iterator>

#include "core/wire/batch_builder.hpp"
#include "core/wire/record_control.hpp"
#include "server/broker/node.hpp"
#include "server/metadata/image.hpp"
#include "server/replica/partition.hpp"
#include "server/storage/log_manager.hpp"

namespace moldau::scenarios {
namespace {

using namespace std::chrono_literals;

rt::task<bool> append_and_commit(broker_group& brokers, std::size_t node, std::string topic, shared_bytes batch,
                                 rt::time_point deadline) {
  replica::partition* found = brokers.find_replica(node, topic, partition_id(0));
  if (found == nullptr) co_return false;
  const replica::partition::use leader(*found);
  const auto appended = leader->append(std::move(batch), true, storage::append_origin::coordinator);
  if (!appended) co_return false;
  co_return (co_await leader->await_committed(appended->last_offset + 1, leader->epoch(), deadline)).has_value();
}

}  // namespace

std::optional<std::size_t> table_writer::leader_of(std::string_view topic) const {
  const auto image = brokers_.newest_image();
  const auto* known = image == nullptr ? nullptr : image->find_partition(std::string(topic), partition_id(0));
  if (known == nullptr || known->leader == no_broker) return std::nullopt;
  return static_cast<std::size_t>(known->leader.value() - 1);
}

void table_writer::write_for(rt::duration time) {
  for (const rt::duration until = world_.now() + time; world_.now() < until && out_.passed();) {
    write_something();
    brokers_.live(std::chrono::milliseconds(world_.random().between(1, 200)));
  }
}

void table_writer::write_something() {
  testing::sim::random_source& random = world_.random();
  const std::string number = std::to_string(committed_batches_);
  open_transaction& transaction = transactions_.at(random.below(transactions_.size()));
  if (random.chance(0.4)) {
    if (!transaction.written.empty() && random.chance(0.6)) return end(transaction);
    write("transactional-" + number, number, &transaction);
    transaction.written["transactional-" + number] = number;
    return;
  }
  const bool is_new = expected_.size() < 10 || random.chance(0.3);
  const std::string key =
      is_new ? "plain-" + number
             : std::next(expected_.begin(), static_cast<std::ptrdiff_t>(random.below(expected_.size())))->first;
  if (!is_new && random.chance(0.7)) {
    write(key, std::nullopt);
    expected_.erase(key);
  } else {
    write(key, number);
    expected_[key] = number;
  }
}

void table_writer::write(const std::string& key, const std::optional<std::string>& value, const open_transaction* in) {
  wire::batch_builder builder(256);
  wire::codec_context codecs;
  if (in == nullptr) {
    builder.begin({});
  } else {
    builder.begin({.producer_id = in->id, .producer_epoch = in->epoch, .base_sequence = 0, .is_transactional = true});
  }
  const auto bytes = value ? std::optional(as_bytes(*value)) : std::nullopt;
  builder.append(brokers_.at(0).host().wall_ms(), as_bytes(key), bytes).value();
  commit(builder.finish(codecs).value());
}

void table_writer::end(open_transaction& transaction) {
  const bool commits = world_.random().chance(0.5);
  // As the new protocol and a fencing do. Compaction then drops the producer's last batch too.
  if (world_.random().chance(0.5)) transaction.epoch = transaction.epoch + std::int16_t{1};
  wire::batch_builder builder(256);
  wire::codec_context codecs;
  const auto type = commits ? wire::control_record_type::commit : wire::control_record_type::abort;
  commit(wire::end_txn_batch({.type = type, .coordinator_epoch = 0}, transaction.id, transaction.epoch,
                             brokers_.at(0).host().wall_ms(), builder, codecs)
             .value());
  if (commits) expected_.merge(transaction.written);
  transaction.written.clear();
}

void table_writer::end_transactions() {
  for (open_transaction& one : transactions_) {
    if (!one.written.empty()) end(one);
  }
}

void table_writer::commit(const shared_bytes& batch) {
  for (const std::string_view topic : topics) {
    const auto is_committed = [&] {
      const auto node = leader_of(topic);
      const replica::partition* leader =
          node ? brokers_.find_replica(*node, std::string(topic), partition_id(0)) : nullptr;
      if (leader == nullptr) return false;
      broker_process& process = brokers_.at(*node);
      const unsigned core = storage::core_of(leader->id().topic, partition_id(0), process.node()->core_count());
      return world_.run(process.host(),
                        append_and_commit(brokers_, *node, std::string(topic), shared_bytes::copy_of(batch),
                                          process.host().core(core).now() + 3s),
                        core);
    };
    if (!brokers_.live_until(is_committed, 5min) && out_.passed()) out_.fail(fmt::format("{} takes no write", topic));
  }
  ++committed_batches_;
}

}  // namespace moldau::scenarios
