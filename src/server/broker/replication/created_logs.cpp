#include "server/broker/replication/created_logs.hpp"

#include <algorithm>
#include <array>
#include <cstddef>
#include <string_view>
#include <utility>

#include "core/base/assert.hpp"
#include "core/bytes/endian.hpp"
#include "core/rt/spawn.hpp"

namespace moldau::broker {
namespace {

constexpr std::string_view created_logs_file = ".moldau-created-logs";
/// An entry is a topic id and a partition number. One that a crash has torn names no log.
constexpr std::size_t created_topic_bytes = 16;
constexpr std::size_t created_entry_bytes = created_topic_bytes + 4;

std::array<std::byte, created_entry_bytes> encode_created_log(const topic_id_partition& log) {
  std::array<std::byte, created_entry_bytes> out{};
  std::ranges::copy(log.topic.bytes(), out.begin());
  bytes::store_be(out.data() + created_topic_bytes, log.partition.value());
  return out;
}

topic_id_partition decode_created_log(bytes_view entry) {
  std::array<std::byte, created_topic_bytes> topic{};
  std::ranges::copy(entry.first(created_topic_bytes), topic.begin());
  return {topic_id(topic), partition_id(bytes::load_be<std::int32_t>(entry.data() + created_topic_bytes))};
}

}  // namespace

rt::task<result<void>> created_logs::load(std::vector<std::string> directories, bool is_stale_copy) {
  MOLDAU_ASSERT(directories.size() == logs_.directory_ids().size());
  for (const std::string& directory : directories) {
    list& one = lists_.emplace_back();
    one.directory = lists_.size() - 1;
    one.path = rt::join_path(directory, created_logs_file);
    if (logs_.has_failed(one.directory)) continue;
    const auto content = co_await world_.offload([&] { return world_.files().read_file(one.path); });
    if (!content && content.error().code == errc::not_found) continue;
    if (!content) {
      MOLDAU_CO_TRY(fail_directory(one, content.error()));
      continue;
    }
    if (is_stale_copy) {
      MOLDAU_CO_TRY(co_await discard(one));
      continue;
    }
    one.exists = true;
    for (; one.size_bytes + created_entry_bytes <= content->size(); one.size_bytes += created_entry_bytes) {
      one.logs.insert(decode_created_log(content->view().subspan(one.size_bytes, created_entry_bytes)));
    }
  }
  co_return result<void>{};
}

rt::task<result<void>> created_logs::save() {
  MOLDAU_ASSERT(!is_saved_);
  is_saved_ = true;
  result<void> out;
  rt::gate replacing;
  for (list& one : lists_) replacing.spawn(replace(one, out));
  co_await replacing.drained();
  co_return out;
}

rt::task<void> created_logs::replace(list& which, result<void>& failure) {
  if (logs_.has_failed(which.directory)) co_return;
  which.is_being_replaced = true;
  while (which.appends > 0) co_await write_ended_.wait();
  which.logs.clear();
  for (const auto& [key, known] : logs_.logs()) {
    if (known.directory == which.directory) which.logs.insert(key);
  }
  std::vector<std::byte> content;
  for (const topic_id_partition& log : which.logs) {
    const auto entry = encode_created_log(log);
    content.insert(content.end(), entry.begin(), entry.end());
  }
  which.exists = true;
  which.size_bytes = content.size();
  auto written = co_await logs_.run_on_disk(which.directory, [&files = world_.files(), path = which.path, content] {
    return files.write_file_atomically(path, content);
  });
  if (auto checked = co_await check_write(which, std::move(written)); !checked) failure = std::move(checked);
  which.is_being_replaced = false;
  write_ended_.notify_all();
}

rt::task<result<void>> created_logs::add(topic_id_partition log) {
  list& to = lists_.at(logs_.logs().at(log).directory);
  while (to.is_being_replaced) co_await write_ended_.wait();
  if (!to.exists || !to.logs.insert(log).second) co_return result<void>{};
  ++to.appends;
  const std::uint64_t position = std::exchange(to.size_bytes, to.size_bytes + created_entry_bytes);
  auto written = co_await logs_.run_on_disk(
      to.directory, [&files = world_.files(), path = to.path, log, position]() -> result<void> {
        MOLDAU_TRY_ASSIGN(const auto file, files.open(path, rt::open_mode::write));
        const auto entry = encode_created_log(log);
        MOLDAU_TRY(file->write_at(position, bytes_view(entry)));
        return file->sync_data();
      });
  auto checked = co_await check_write(to, std::move(written));
  if (--to.appends == 0) write_ended_.notify_all();
  co_return checked;
}

rt::task<result<void>> created_logs::check_write(list& of, result<void> written) {
  // Another write may have found the disk full meanwhile.
  if (written) co_return written;
  if (written.error().code != errc::disk_full && of.exists) co_return fail_directory(of, written.error());
  if (of.exists) {
    world_.log().warn(
        "the disk is full, so {} is dropped: after a crash, new partitions may wait for all their replicas", of.path);
  }
  co_return co_await discard(of);
}

rt::task<result<void>> created_logs::discard(list& which) {
  which.exists = false;
  const auto done =
      co_await logs_.run_on_disk(which.directory, [&files = world_.files(), path = which.path]() -> result<void> {
        auto removed = files.remove(path);
        if (!removed && removed.error().code != errc::not_found) return removed;
        return files.sync_directory(rt::parent_path(path));
      });
  co_return done ? done : fail_directory(which, done.error());
}

result<void> created_logs::fail_directory(list& of, const error& why) {
  if (!logs_.can_spare(of.directory)) return std::unexpected<error>(why);
  of.exists = false;
  logs_.fail_directory(of.directory, why);
  return {};
}

bool created_logs::was_never_created(const topic_id_partition& log, const directory_id& in) const {
  const auto& ids = logs_.directory_ids();
  const auto found = std::ranges::find(ids, in);
  if (found == ids.end()) return false;
  // A log may have been made in another directory than the controller had assigned.
  return std::ranges::all_of(lists_, [&](const list& one) { return one.exists && !one.logs.contains(log); });
}

}  // namespace moldau::broker
