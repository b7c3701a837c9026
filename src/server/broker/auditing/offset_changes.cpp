#include "server/broker/auditing/offset_changes.hpp"

#include <vector>

#include "core/base/assert.hpp"
#include "server/broker/auditing/events.hpp"
#include "server/broker/node_services.hpp"
#include "server/broker/shard.hpp"

namespace moldau::broker {

bool is_audited_commit(shard& at, const coord::commit_request& commit) {
  return commit.generation < 0 && at.owner().audit_log() != nullptr;
}

std::vector<offset> offsets_before(const coord::group_coordinator& coordinator, const coord::commit_request& commit) {
  std::vector<offset> out;
  for (const coord::offset_to_commit& one : commit.offsets) {
    const auto* held = coordinator.offsets().find(commit.group, one.topic, one.partition);
    out.push_back(held != nullptr ? held->offset : no_offset);
  }
  return out;
}

void audit_offset_changes(shard& at, const request& what, const coord::commit_request& commit,
                          std::span<const offset> before, const coord::commit_result& done,
                          std::optional<std::string_view> transactional_id) {
  using security::audit::outcome;
  MOLDAU_ASSERT(before.size() == commit.offsets.size());
  const bool is_stored = done.error == errc::none;
  std::vector<std::size_t> changed;
  for (std::size_t i = 0; i < before.size(); ++i) {
    if (before[i] != commit.offsets[i].offset && (!is_stored || done.offsets[i] == errc::none)) changed.push_back(i);
  }
  if (changed.empty()) return;
  // A write that has timed out, or whose leader has changed, may still be committed.
  const outcome how = is_stored ? outcome::success : is_retriable(done.error) ? outcome::unknown : outcome::failure;
  audit_request(at, what, security::audit::event_kind::offset_change, how, [&](security::audit::json_line& line) {
    line.text("action", "alter_offsets").text("resource_type", "Group").text("resource", commit.group);
    if (!is_stored) line.text("error", name(done.error));
    if (transactional_id) line.text("transactional_id", transactional_id);
    line.open_array("offsets");
    for (const std::size_t i : changed) {
      const coord::offset_to_commit& one = commit.offsets[i];
      line.open_object({}).text("topic", one.topic).number("partition", one.partition.value());
      line.number("offset", one.offset.value());
      if (before[i] != no_offset) line.number("old_offset", before[i].value());
      line.close();
    }
    line.close();
  });
}

}  // namespace moldau::broker
