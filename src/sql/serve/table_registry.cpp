#include "sql/serve/table_registry.hpp"

#include <fmt/format.h>

#include <vector>

#include "sql/serve/follower.hpp"

namespace moldau::serve {
namespace {

constexpr int unused_seconds_max = 3600;
/// A topic without a copy may become compacted, or a view's.
constexpr int plain_topic_seconds = 2;

}  // namespace

std::shared_ptr<served_table> table_registry::find(const std::string& name) const {
  const std::scoped_lock lock(mutex_);
  const auto found = entries_.find(name);
  return found == entries_.end() || found->second.table->stop.stop_requested() ? nullptr : found->second.table;
}

result<std::shared_ptr<served_table>> table_registry::open(const std::string& name) {
  const std::scoped_lock lock(mutex_);
  const auto found = entries_.find(name);
  if (found != entries_.end() && !found->second.table->stop.stop_requested()) {
    found->second.table->is_used = true;
    return found->second.table;
  }
  if (found == entries_.end() && entries_.size() >= tables_max) {
    return fail(errc::would_block,
                fmt::format("one process serves at most {} topics; run another for the others", tables_max));
  }
  const auto self = std::make_shared<std::weak_ptr<served_table>>();
  const auto added = std::make_shared<served_table>(
      name, [this, self] { home_.post([table = self->lock()] { table->changed.notify_all(); }); });
  *self = added;
  entries_[name] = {added};
  home_.post([this, added] { start(added); });
  return added;
}

void table_registry::start(const std::shared_ptr<served_table>& table) {
  const auto watch = [this, table] {
    home_.post(
        [this, table] { home_.run_on_worker([this, table] { watch_view_status(*table, options_, admin_); }, [] {}); });
  };
  home_.run_on_worker(
      [this, table, watch] {
        try {
          follow_table(*table, options_, admin_, blocks_, watch);
        } catch (const std::exception& why) {
          table->fail({errc::unknown_server_error, fmt::format("'{}' can't be served: {}", table->name(), why.what())});
        }
      },
      [] {});
}

void table_registry::tick() {
  std::vector<std::shared_ptr<served_table>> all;
  {
    const std::scoped_lock lock(mutex_);
    for (auto next = entries_.begin(); next != entries_.end();) {
      entry& one = next->second;
      all.push_back(one.table);
      one.unused_seconds = one.table->is_used.exchange(false) ? 0 : one.unused_seconds + 1;
      const auto state = one.table->state();
      const bool is_plain = state && *state && !(*state)->followed();
      if (is_plain ? ++one.age_seconds >= plain_topic_seconds : one.unused_seconds >= unused_seconds_max)
        one.table->stop.request_stop();
      next = one.table->stop.stop_requested() ? entries_.erase(next) : std::next(next);
    }
  }
  for (const std::shared_ptr<served_table>& table : all) {
    table->update_warning(home_.wall_ms());
    table->changed.notify_all();
  }
}

table_registry::totals table_registry::count() const {
  totals out;
  const std::scoped_lock lock(mutex_);
  for (const auto& [name, one] : entries_) {
    const auto state = one.table->state();
    if (!state || !*state || !(*state)->followed()) continue;
    ++out.copies;
    out.stale_copies += (*state)->warning ? 1 : 0;
    out.rows += (*state)->followed()->rows.size();
  }
  return out;
}

}  // namespace moldau::serve
