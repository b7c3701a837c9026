#include "streams/runtime/checks/processor_keys.hpp"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <string_view>
#include <utility>

#include "streams/state/waiting_records.hpp"

namespace moldau::streams {
namespace {

bool has_keys_of_processor(const topology_parts& parts, const store_spec& store) {
  const auto contents = parts.contents.find(store.name);
  if (contents != parts.contents.end() && !contents->second.has_any_keys) return false;
  const auto is_user = [&](const auto& each) {
    return each.second.is_user_processor && std::ranges::count(each.second.stores, store.name) > 0;
  };
  return store.kind == store_kind::key_value && !holds_waiting_records(store) &&
         !parts.batch_stores.contains(store.name) && std::ranges::any_of(parts.nodes, is_user);
}

}  // namespace

void warn_of_shared_processor_keys(const thread_services& with, task_id task,
                                   const std::map<std::string, row_map*>& rows) {
  constexpr std::int64_t rows_max = 1'024;
  // One or two rows may be a processor's notes on its own task, such as a counter.
  constexpr int shared_keys_min = 3;
  const topology_parts& parts = with.plan.parts();
  for (const auto& [name, each] : rows) {
    if (!has_keys_of_processor(parts, parts.stores.at(name)) || std::cmp_greater(each->totals().rows, rows_max))
      continue;
    const std::string subject = "the rows of " + name;
    int shared_keys = 0;
    each->walk({}, {}, [&](bytes_view key, bytes_view, std::int64_t) {
      const std::size_t hash = std::hash<std::string_view>()(as_text(key));
      if (with.held->keys().add(subject, hash, {.partition = task.partition}, INT64_MAX)) ++shared_keys;
      return true;
    });
    if (shared_keys < shared_keys_min || !with.held->placements().is_new_warning(subject)) continue;
    with.warn(
        "store {} has equal keys in several tasks, and each task sees only its own rows. If a key's row should cover "
        "all partitions, as for finding duplicates, make that key the record's key with select_key(), call "
        "repartition() before the processor, and reset the application",
        name);
  }
}

}  // namespace moldau::streams
