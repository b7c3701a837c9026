#include "server/tiering/upload.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "core/bytes/crc32c.hpp"
#include "server/broker/node_services.hpp"
#include "server/broker/topic_view.hpp"
#include "server/storage/disk_scheduler.hpp"
#include "server/storage/file_names.hpp"
#include "server/tiering/garbage.hpp"
#include "server/tiering/object_keys.hpp"
#include "server/tiering/segment_scan.hpp"
#include "server/tiering/store_marker.hpp"

namespace moldau::tiering {
namespace {

using object_store::operation;

constexpr auto upload_commit_timeout = std::chrono::seconds(30);
constexpr auto between_commit_attempts = std::chrono::seconds(1);

class segment_upload {
 public:
  segment_upload(core_context& core, const replica::partition& partition)
      : core_(core),
        disk_(partition.log().disk_world()),
        scheduler_(partition.log().scheduler()),
        change_{.id = partition.id(), .current_epoch = partition.epoch()},
        folder_(core.folder_of(partition)) {}

  rt::task<result<bool>> run(bool& has_garbage) {
    MOLDAU_CO_TRY_ASSIGN(const bool has_segment, co_await open());
    if (!has_segment) co_return false;
    if (!has_entry_) {
      // The entry comes before the first object: only with it are the objects of a deleted topic removed.
      MOLDAU_CO_TRY(co_await change_remote_log(core_, change_, core_.world().now() + upload_commit_timeout));
      co_return true;
    }
    MOLDAU_CO_TRY(co_await ensure_store_marker(core_));
    MOLDAU_CO_TRY(co_await scan());
    auto done = co_await send_objects();
    if (done) done = co_await check_store_marker(core_);
    if (done) done = co_await commit();
    if (done) {
      core_.uploaded_bytes().add(scanned_.segment.size_bytes);
      co_return true;
    }
    has_garbage = true;
    const bool is_topic_deleted =
        done.error().code == errc::unknown_topic_id || core_.shard().find_topic(change_.id.topic) == nullptr;
    if (!may_be_recorded_ || is_topic_deleted) static_cast<void>(co_await remove_folder(core_, objects_));
    co_return std::unexpected(std::move(done).error());
  }

 private:
  [[nodiscard]] replica::partition* partition() { return core_.find_led(change_.id, change_.current_epoch); }
  [[nodiscard]] result<void> check_leader() {
    if (partition() == nullptr) return fail(errc::not_leader_or_follower);
    return {};
  }

  rt::task<result<bool>> open() {
    MOLDAU_CO_TRY(check_leader());
    const replica::partition::use held(*partition());
    const auto remote = held->remote();
    has_entry_ = remote != nullptr;
    change_.start = held->log_start();
    from_ = std::max(held->log().log_start(), has_entry_ ? remote->end() : offset(0));
    number_ = has_entry_ ? remote->next_number : 0;
    index_interval_bytes_ = held->log().options().index_interval_bytes;
    if (held->log().is_damaged()) co_return fail(errc::corrupt_message, "the local log is damaged");
    for (const storage::epoch_entry& one : held->log().epochs().entries()) {
      if (one.start_offset <= from_) change_.epochs.clear();
      change_.epochs.push_back({one.epoch, one.start_offset});
    }
    MOLDAU_CO_TRY_ASSIGN(source_, co_await held->log().open_finished(from_, held->last_stable_offset()));
    if (!has_entry_) change_.epochs.clear();
    co_return source_.has_value();
  }

  rt::task<result<void>> scan() {
    segment_scan scan(*source_, from_, index_interval_bytes_);
    for (result<bool> has_more = true; *has_more;) {
      co_await storage::run_background_job(scheduler_, disk_, [&] { has_more = scan.step(); });
      // A replica that has lost the lead may have cut the file.
      MOLDAU_CO_TRY(check_leader());
      partition()->log().report_read(has_more, source_->base);
      if (!has_more && has_more.error().code == errc::corrupt_message) {
        partition()->log().report_damage(source_->base, has_more.error().message);
      }
      MOLDAU_CO_TRY(has_more);
    }
    scanned_ = scan.finish();
    scanned_.segment.number = number_;
    scanned_.segment.attempt = core_.world().random();
    objects_ = segment_folder(folder_, scanned_.segment);
    co_return result<void>();
  }

  rt::task<result<shared_bytes>> read_part(std::uint64_t position) {
    shared_bytes out =
        shared_bytes::allocate(std::min(object_store::part_bytes, scanned_.segment.size_bytes - position));
    MOLDAU_CO_TRY(co_await core_.pace_upload(change_.id, out.size()));
    result<std::size_t> count;
    co_await storage::run_background_job(
        scheduler_, disk_, [&] { count = source_->file->read_at(scanned_.position + position, out.writable()); });
    MOLDAU_CO_TRY(check_leader());
    partition()->log().report_read(count, source_->base);
    MOLDAU_CO_TRY(count);
    if (*count != out.size()) co_return fail(errc::io_error, "the local segment has become shorter");
    co_return out;
  }

  rt::task<result<void>> send_parts(const std::string& key, const std::string& upload_id) {
    std::vector<std::string> tags;
    for (std::uint64_t position = 0; position < scanned_.segment.size_bytes; position += object_store::part_bytes) {
      MOLDAU_CO_TRY_ASSIGN(shared_bytes part, co_await read_part(position));
      MOLDAU_CO_TRY_ASSIGN(auto sent, co_await core_.send({.what = operation::upload_part,
                                                           .key = key,
                                                           .body = std::move(part),
                                                           .position = position,
                                                           .token = upload_id}));
      tags.push_back(std::move(sent.token));
    }
    MOLDAU_CO_TRY(co_await core_.send(
        {.what = operation::complete_upload, .key = key, .token = upload_id, .part_tags = std::move(tags)}));
    co_return result<void>();
  }

  rt::task<result<void>> send_batches(const std::string& key) {
    if (scanned_.segment.size_bytes <= object_store::part_bytes) {
      MOLDAU_CO_TRY_ASSIGN(shared_bytes whole, co_await read_part(0));
      MOLDAU_CO_TRY(co_await core_.send({.what = operation::put, .key = key, .body = std::move(whole)}));
      co_return result<void>();
    }
    MOLDAU_CO_TRY_ASSIGN(const auto begun, co_await core_.send({.what = operation::begin_upload, .key = key}));
    auto done = co_await send_parts(key, begun.token);
    if (!done)
      static_cast<void>(co_await core_.send({.what = operation::abort_upload, .key = key, .token = begun.token}));
    co_return done;
  }

  rt::task<result<void>> verify_batches(const std::string& key) {
    std::span<const chunk> rest = scanned_.chunks;
    while (!rest.empty()) {
      const auto some = rest.first(std::min(rest.size(), chunks_per_request));
      rest = rest.subspan(some.size());
      MOLDAU_CO_TRY(check_leader());
      MOLDAU_CO_TRY_ASSIGN(const chunk_receiver got,
                           co_await core_.download_chunks({.key = key}, some, chunk_receiver::mode::check_only));
      for (std::size_t i = 0; i < some.size(); ++i) {
        if (got.is_intact(i)) continue;
        co_return fail(errc::corrupt_message, fmt::format("the object {} differs from the uploaded bytes", key));
      }
    }
    co_return result<void>();
  }

  rt::task<result<void>> send_objects() {
    // The small ones come first: a store that is down then costs no reading of parts.
    for (const auto& [name, content] : scanned_.files) {
      MOLDAU_CO_TRY(check_leader());
      MOLDAU_CO_TRY(co_await core_.send({.what = operation::put, .key = objects_ + name, .body = content}));
      MOLDAU_CO_TRY(
          co_await core_.download({.key = objects_ + name, .size_bytes = content.size()}, bytes::crc32c(content)));
    }
    const std::string key = objects_ + storage::segment_file_name(scanned_.segment.base, storage::names::log);
    MOLDAU_CO_TRY(co_await send_batches(key));
    co_return co_await verify_batches(key);
  }

  /// Repeats the request while its outcome is unknown: a leader that is cut off must not upload again and again.
  rt::task<result<void>> commit() {
    change_.next_number = number_ + 1;
    change_.segments = {scanned_.segment};
    std::erase_if(change_.epochs, [&](const metadata::remote_epoch& one) { return one.start >= scanned_.segment.end; });
    while (true) {
      MOLDAU_CO_TRY(check_leader());
      auto done = co_await change_remote_log(core_, change_, core_.world().now() + upload_commit_timeout);
      // A refusal may last, and each retry would leave another copy of the segment.
      may_be_recorded_ |= done || done.error().code != errc::invalid_config;
      if (done || done.error().code != errc::timed_out) co_return done;
      core_.note_failure(core_context::activity::upload, folder_, done.error());
      MOLDAU_CO_TRY(co_await core_.sleep_until(core_.world().now() + between_commit_attempts));
    }
  }

  core_context& core_;
  /// Reads the local segment.
  rt::world& disk_;
  storage::disk_scheduler* scheduler_;
  metadata::remote_change change_;
  std::string folder_;
  bool has_entry_ = false;
  bool may_be_recorded_ = false;
  offset from_{0};
  std::int64_t number_ = 0;
  std::uint32_t index_interval_bytes_ = 0;
  std::optional<storage::finished_segment> source_;
  segment_scan::outcome scanned_;
  std::string objects_;
};

}  // namespace

rt::task<result<bool>> upload_next_segment(core_context& core, topic_id_partition id, leader_epoch epoch,
                                           bool& has_garbage) {
  const replica::partition* partition = core.find_led(id, epoch);
  const broker::topic_view* topic = core.shard().find_topic(id.topic);
  if (partition == nullptr || !partition->log().options().is_tiered || topic == nullptr ||
      topic->config.remote_log_copy_disable) {
    co_return false;
  }
  segment_upload upload(core, *partition);
  co_return co_await upload.run(has_garbage);
}

rt::task<result<void>> change_remote_log(core_context& core, metadata::remote_change change, rt::time_point deadline) {
  const auto left = std::chrono::duration_cast<std::chrono::milliseconds>(deadline - core.world().now());
  MOLDAU_CO_TRY(co_await core.commit(change, left.count()));
  while (true) {
    const replica::partition* partition = core.find_led(change.id, change.current_epoch);
    if (partition == nullptr) co_return fail(errc::not_leader_or_follower);
    const auto& remote = partition->remote();
    if (remote != nullptr && remote->start >= change.start && remote->next_number >= change.next_number) {
      co_return result<void>();
    }
    if (core.world().now() >= deadline) co_return fail(errc::timed_out, "this broker's metadata lags behind");
    MOLDAU_CO_TRY(co_await core.wait_for(change.id, deadline));
  }
}

}  // namespace moldau::tiering
