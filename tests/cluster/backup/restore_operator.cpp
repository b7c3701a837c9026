#include "tests/cluster/backup/restore_operator.hpp"

#include <gtest/gtest.h>

#include <chrono>
#include <map>
#include <set>
#include <stdexcept>
#include <utility>

#include "admin/backup/restore_groups.hpp"

namespace moldau::backup {
namespace {

struct tool_killed {};

}  // namespace

void restore_operator::restore(const catalog& made) {
  // The guide says to delete a topic that was re-created.
  for (const auto& [name, topic] : made.topics) {
    if (std::exchange(restored_.try_emplace(name, topic.id).first->second, topic.id) != topic.id) delete_topic(name);
  }
  for (int run = 1;; ++run) {
    const auto done = run <= 3 ? run_disturbed(made) : rig_.restore();
    if (done) break;
    if (run == 12 || !follow_advice(made, done.error().message)) throw std::runtime_error(done.error().message);
  }
  if (random_.chance(0.3)) {
    must(rig_.restore());
    EXPECT_EQ(rig_.copied_bytes, 0U);
  }
  if (member_) must(rig_.time.wait(std::exchange(member_, std::nullopt)->close()));
}

result<catalog> restore_operator::run_disturbed(const catalog& made) {
  auto waits_left = random_.chance(0.3) ? random_.between(1, 70) : 0;
  auto reads_left = random_.chance(0.3) ? random_.between(1, 15) : 0;
  const bool restarts_broker = random_.chance(0.3);
  bool awaits_consumers = random_.chance(0.5);
  rig_.during_restore = [&] {
    if (rig_.copied_bytes > 0 && awaits_consumers && random_.chance(0.5) && std::exchange(awaits_consumers, false))
      start_consumers(made);
    if (waits_left > 0 && --waits_left == 0) throw tool_killed();
  };
  rig_.on_store_request = [&](const object_store::request& what) -> result<void> {
    if (rig_.copied_bytes == 0 || !what.key.ends_with(".log") || reads_left == 0 || --reads_left > 0) return {};
    if (!restarts_broker) return fail(errc::io_error, "interrupted");
    rig_.target_broker.restart();
    return {};
  };
  result<catalog> out = fail(errc::io_error, "interrupted");
  try {
    out = rig_.restore();
  } catch (const tool_killed&) {
    // The next run finds whatever this one has left.
  }
  rig_.during_restore = nullptr;
  rig_.on_store_request = nullptr;
  return out;
}

bool restore_operator::follow_advice(const catalog& made, const std::string& message) {
  if (message == "interrupted") return true;
  if (member_ && (message.contains("Stop the members") || message.contains("Stop its members"))) {
    must(rig_.time.wait(std::exchange(member_, std::nullopt)->close()));
    return true;
  }
  for (const auto& [name, topic] : made.topics) {
    if (message.contains("'" + name + "' is compacted otherwise")) {
      EXPECT_LT(std::stoll(topic.retention.at("delete.retention.ms")), 60'000);
    } else if (!has_damaged_pieces_ || !message.contains("'" + name + "' has records that aren't the backup's")) {
      continue;
    }
    delete_topic(name);
    return true;
  }
  return false;
}

/// A group without an offset begins at the partition's end, and commits that. One member may also stay.
void restore_operator::start_consumers(const catalog& made) {
  cluster_client& target = *rig_.target;
  for (const auto& [name, group] : made.groups) {
    if (member_ && name == "billing") continue;
    const auto present = target.offsets_of(name);
    std::map<topic_partition, std::int64_t> ends;
    std::set<std::string> lagging_topics;
    for (const auto& [at, planned] : plan_offsets(made, group)) {
      if (present.contains(at)) continue;
      if (const std::int64_t end = target.end_of(at); end > planned.offset.value()) {
        ends[at] = end;
      } else if (planned.offset > made.partition(at).start) {
        lagging_topics.insert(at.topic);
      }
    }
    for (const auto& [at, end] : ends) {
      // A restore keeps an own offset below the backup's, which the model doesn't track. A share group would get one,
      // because it begins all added partitions of a topic together, at their starts.
      if (!group.is_share_group || !lagging_topics.contains(at.topic)) target.commit(name, at, end);
    }
  }
  if (member_ || random_.chance(0.5)) return;
  member_.emplace(
      must(client::consumer::make({.client = target.options(), .group_id = "billing", .auto_commit = false})));
  must(rig_.time.wait(member_->subscribe({"orders"})));
  must(rig_.time.wait(member_->poll(std::chrono::seconds(5))));
}

void restore_operator::delete_topic(const std::string& name) {
  rig_.target->all(rig_.target->admin().delete_topics({name}));
}

void restore_operator::damage_piece(const catalog& made) {
  const std::vector<piece> pieces = made.pieces();
  if (pieces.empty()) return;
  shared_bytes& content = rig_.objects.at(pieces[random_.below(pieces.size())].key);
  content.writable()[random_.below(content.size())] ^= std::byte{1};
  has_damaged_pieces_ = true;
}

}  // namespace moldau::backup
