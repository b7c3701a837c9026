#include "tiering/garbage.hpp"

#include <algorithm>
#include <chrono>
#include <functional>
#include <utility>

#include "broker/node.hpp"
#include "storage/file_names.hpp"
#include "tiering/object_keys.hpp"

namespace moldau::tiering {
namespace {

/// A former leader's requests may reach the store this long after its topic was deleted.
constexpr auto late_upload_time = std::chrono::minutes(15);

rt::task<result<std::size_t>> remove_objects_if(core_context& core, const std::string& folder,
                                                std::function<bool(const std::string&)> is_garbage) {
  using object_store::operation;
  std::size_t count = 0;
  for (const operation listing : {operation::list, operation::list_uploads}) {
    std::string token;
    for (bool has_more = true; has_more; has_more = !token.empty()) {
      MOLDAU_CO_TRY_ASSIGN(auto page, co_await core.send({.what = listing, .key = folder, .token = token}));
      token = std::move(page.token);
      for (const object_store::entry& one : page.entries) {
        if (!is_garbage(one.key)) continue;
        const operation removal = listing == operation::list ? operation::remove : operation::abort_upload;
        MOLDAU_CO_TRY(co_await core.send({.what = removal, .key = one.key, .token = one.upload_id}));
        ++count;
      }
    }
  }
  co_return count;
}

}  // namespace

rt::task<result<std::size_t>> remove_folder(core_context& core, std::string folder) {
  MOLDAU_ASSERT(folder.size() > 1 && folder.ends_with('/'));
  co_return co_await remove_objects_if(core, folder, [](const std::string&) { return true; });
}

rt::task<result<bool>> sweep_partition(core_context& core, std::string folder,
                                       std::shared_ptr<const metadata::remote_log> remote, offset local_start) {
  bool has_next_number = false;
  MOLDAU_CO_TRY(co_await remove_objects_if(core, folder, [&](const std::string& key) {
    const auto found = parse_segment_key(folder, key);
    if (!found) return false;
    const auto base =
        storage::parse_segment_file_name(std::string_view(key).substr(key.rfind('/') + 1), storage::names::log);
    if (base && *base >= remote->start && *base < local_start) {
      const auto holding = remote->find(*base);
      if (holding == remote->segments.end() || holding->base > *base) return false;
    }
    has_next_number |= found->number == remote->next_number;
    const auto listed =
        std::ranges::lower_bound(remote->segments, found->number, {}, &metadata::remote_segment::number);
    const bool is_listed =
        listed != remote->segments.end() && listed->number == found->number && listed->attempt == found->attempt;
    return found->number < remote->next_number && !is_listed;
  }));
  co_return has_next_number;
}

rt::task<void> deleted_topics::sweep() {
  const auto image = core_.shard().view().image;
  const auto first = std::ranges::find_if(*image->brokers, [](const auto& one) { return one.second->active(); });
  if (is_running_ || first == image->brokers->end() || first->first != core_.shard().owner().id()) co_return;
  is_running_ = true;
  std::erase_if(empty_since_, [&](const auto& one) { return !image->remote_topics->contains(one.first); });
  for (const auto& [id, topic] : *image->remote_topics) {
    if (image->find_topic(id) != nullptr) continue;
    if (const auto done = co_await sweep_topic(id, topic->name); !done) {
      core_.note_failure(core_context::activity::deletion, "the deleted topic " + topic->name, done.error());
    }
  }
  is_running_ = false;
}

rt::task<result<void>> deleted_topics::sweep_topic(topic_id id, std::string name) {
  const auto known = empty_since_.find(id);
  const bool has_waited = known != empty_since_.end() && core_.world().now() - known->second >= late_upload_time;
  MOLDAU_CO_TRY_ASSIGN(const std::size_t count,
                       co_await remove_folder(core_, topic_folder(core_.shard().owner().cluster_id(), name, id)));
  core_.note_success(core_context::activity::deletion);
  if (count > 0) {
    core_.log().info("{} objects of the deleted topic {} were removed", count, name);
    empty_since_.erase(id);
  } else if (has_waited) {
    co_return co_await core_.commit({.what = metadata::remote_change::kind::forget, .id = {id, partition_id(0)}});
  } else {
    empty_since_.emplace(id, core_.world().now());
  }
  co_return result<void>();
}

}  // namespace moldau::tiering
