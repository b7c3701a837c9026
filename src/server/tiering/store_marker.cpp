#include "server/tiering/store_marker.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "server/broker/node_services.hpp"
#include "server/tiering/object_keys.hpp"

namespace moldau::tiering {
namespace {

bool has_uploaded_segments(const metadata::image& image) {
  return std::ranges::any_of(*image.remote_topics, [&](const auto& topic) {
    return image.find_topic(topic.first) != nullptr &&
           std::ranges::any_of(topic.second->partitions, [](const auto& one) { return !one.second->segments.empty(); });
  });
}

rt::task<result<void>> read_marker(core_context& core, bool may_create) {
  const std::string key = cluster_folder(core.shard().owner().cluster_id()) + "marker";
  const auto found = co_await core.send({.key = key, .size_bytes = 1});
  if (found) co_return result<void>();
  if (found.error().code != errc::not_found) co_return std::unexpected(found.error());
  if (!may_create) {
    co_return fail(errc::io_error, fmt::format("this store lacks the object {}, so it isn't the one with the earlier "
                                               "segments. Check its URL, and that its folder is mounted",
                                               key));
  }
  const auto content = shared_bytes::copy_of(as_bytes(std::string_view("moldau's tiered storage\n")));
  MOLDAU_CO_TRY(co_await core.send({.what = object_store::operation::put, .key = key, .body = content}));
  co_return result<void>();
}

}  // namespace

rt::task<result<void>> check_store_marker(core_context& core) {
  return read_marker(core, false);
}

rt::task<result<void>> ensure_store_marker(core_context& core) {
  return read_marker(core, !has_uploaded_segments(*core.shard().view().image));
}

}  // namespace moldau::tiering
