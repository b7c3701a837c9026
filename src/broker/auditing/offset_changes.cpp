#include "broker/auditing/offset_changes.hpp"

#include <vector>

#include "base/assert.hpp"
#include "broker/auditing/events.hpp"

namespace moldau::broker {

void audit_offset_changes(shard& at, const request& what, const coord::commit_request& commit,
                          std::span<const offset> before, const coord::commit_result& done) {
  using security::audit::outcome;
  MOLDAU_ASSERT(before.size() == commit.offsets.size());
  // A write that has timed out, or whose leader has changed, may still be committed.
  const bool is_certain = done.error == errc::none;
  if (!is_certain && !is_retriable(done.error)) return;
  std::vector<std::size_t> changed;
  for (std::size_t i = 0; i < before.size(); ++i) {
    if (before[i] != commit.offsets[i].offset && (!is_certain || done.offsets[i] == errc::none)) changed.push_back(i);
  }
  if (changed.empty()) return;
  const outcome how = is_certain ? outcome::success : outcome::unknown;
  audit_request(at, what, security::audit::event_kind::offset_change, how, [&](security::audit::json_line& line) {
    line.text("action", "alter_offsets").text("resource_type", "Group").text("resource", commit.group);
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
