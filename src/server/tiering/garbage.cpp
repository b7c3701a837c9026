#include "server/tiering/garbage.hpp"

#include <algorithm>
#include <chrono>
#include <functional>
#include <utility>
#include <vector>

#include "server/broker/node_services.hpp"
#include "server/storage/file_names.hpp"
#include "server/tiering/object_keys.hpp"
#include "server/tiering/store_marker.hpp"

namespace moldau::tiering {
namespace {

/// A former leader's requests may reach the store this long after its topic was deleted.
constexpr auto late_upload_time = std::chrono::minutes(15);

object_store::request removal_of(const object_store::entry& one, object_store::operation listing) {
  using object_store::operation;
  return {.what = listing == operation::list ? operation::remove : operation::abort_upload,
          .key = one.key,
          .token = one.upload_id};
}

bool is_listed(const metadata::remote_log& remote, const metadata::remote_segment& upload) {
  const auto found = std::ranges::lower_bound(remote.segments, upload.number, {}, &metadata::remote_segment::number);
  return found != remote.segments.end() && found->number == upload.number && found->attempt == upload.attempt;
}

bool is_missing_from_both_tiers(const metadata::remote_log& remote, offset local_start, offset at) {
  if (at < remote.start || at >= local_start) return false;
  const auto holding = remote.find(at);
  return holding == remote.segments.end() || holding->base > at;
}

}  // namespace

rt::task<result<void>> for_each_object(core_context& core, object_store::operation listing, std::string folder,
                                       std::function<rt::task<result<void>>(const object_store::entry&)> visit) {
  std::string token;
  for (bool has_more = true; has_more; has_more = !token.empty()) {
    MOLDAU_CO_TRY_ASSIGN(auto page, co_await core.send({.what = listing, .key = folder, .token = token}));
    token = std::move(page.token);
    for (const object_store::entry& one : page.entries) MOLDAU_CO_TRY(co_await visit(one));
  }
  co_return result<void>();
}

rt::task<result<std::size_t>> remove_folder(core_context& core, std::string folder) {
  MOLDAU_ASSERT(folder.size() > 1 && folder.ends_with('/'));
  std::size_t count = 0;
  for (const auto listing : {object_store::operation::list, object_store::operation::list_uploads}) {
    const auto remove = [&](const object_store::entry& one) -> rt::task<result<void>> {
      MOLDAU_CO_TRY(co_await core.send(removal_of(one, listing)));
      ++count;
      co_return result<void>();
    };
    MOLDAU_CO_TRY(co_await for_each_object(core, listing, folder, remove));
  }
  co_return count;
}

rt::task<result<sweep_result>> sweep_partition(core_context& core, std::string folder,
                                               std::shared_ptr<const metadata::remote_log> remote, offset local_start) {
  struct unlisted_segment {
    std::int64_t number = 0;
    bool is_kept = false;
    std::vector<object_store::request> removals;
  };
  // Nothing is removed during the listing, because a segment's keep marker comes after its batches.
  std::map<std::string, unlisted_segment> unlisted;
  for (const auto listing : {object_store::operation::list, object_store::operation::list_uploads}) {
    const auto note = [&](const object_store::entry& one) -> rt::task<result<void>> {
      const auto upload = parse_segment_key(folder, one.key);
      if (!upload || is_listed(*remote, *upload)) co_return result<void>();
      const std::string_view name = std::string_view(one.key).substr(one.key.rfind('/') + 1);
      const auto base = storage::parse_segment_file_name(name, storage::names::log);
      if (base && is_missing_from_both_tiers(*remote, local_start, *base)) co_return result<void>();
      unlisted_segment& segment = unlisted[segment_folder(folder, *upload)];
      segment.number = upload->number;
      segment.is_kept |= name == keep_marker_name;
      segment.removals.push_back(removal_of(one, listing));
      co_return result<void>();
    };
    MOLDAU_CO_TRY(co_await for_each_object(core, listing, folder, note));
  }
  sweep_result out;
  for (const auto& [name, segment] : unlisted) {
    if (segment.is_kept) {
      ++out.kept_segments;
    } else if (segment.number == remote->next_number) {
      out.has_next_number = true;
    } else if (segment.number < remote->next_number) {
      for (const object_store::request& removal : segment.removals) MOLDAU_CO_TRY(co_await core.send(removal));
    }
  }
  co_return out;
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
  // An empty mount point would pass for a folder without objects.
  MOLDAU_CO_TRY(co_await check_store_marker(core_));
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
